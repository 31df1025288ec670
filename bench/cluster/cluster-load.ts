import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { Random } from '@caskade/loadgen/random'
import { HttpResponseReader } from '@caskade/loadgen/testing'
import { Zipfian } from '@caskade/loadgen/zipfian'

export const valueBytes = 100
const digits = 8
const getBytes = Buffer.from(`*2\r\n$3\r\nGET\r\n$${digits + 4}\r\nkey:${'0'.repeat(digits)}\r\n`)
const setBytes = Buffer.from(
  `*3\r\n$3\r\nSET\r\n$${digits + 4}\r\nkey:${'0'.repeat(digits)}\r\n$${valueBytes}\r\n${'v'.repeat(valueBytes)}\r\n`,
)
/** The key and value of `setBytes`, which are those of an MSET too. */
const pairStart = '*3\r\n$3\r\nSET\r\n'.length
const waitBytes = Buffer.from('*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$4\r\n1000\r\n')
const getDigitsEnd = getBytes.length - 2
const setDigitsEnd = setBytes.length - 2 - valueBytes - `\r\n$${valueBytes}\r\n`.length

/** The first half of each value is a random piece of this, so that values compress by half. */
const noise = Buffer.from(randomBytes(3 << 18).toString('base64'))

function writeNoise(out: Buffer, valueStart: number): void {
  const from = Math.floor(Math.random() * (noise.length - valueBytes))
  for (let i = 0; i < valueBytes / 2; i++) out[valueStart + i] = noise[from + i]!
}

/** Over zeros that end at `end`. */
function writeDigits(out: Buffer, end: number, number: number): void {
  for (let place = end - 1, rest = number; rest > 0; rest = Math.floor(rest / 10)) out[place--] = 48 + (rest % 10)
}

export const keyOf = (number: number): string => `key:${String(number).padStart(digits, '0')}`

/** The number of the next key. */
export type NextKey = () => number
export type Distribution = 'uniform' | 'zipfian'

const random = new Random(1)

/** With `zipfian`, most operations are for few keys: see `Zipfian`. They are spread over all of `keys`. */
export function chooseFrom(keys: Int32Array, distribution: Distribution): NextKey {
  if (distribution === 'uniform') return () => keys[random.below(keys.length)]!
  const ranks = new Zipfian(random, keys.length)
  return () => keys[(ranks.next() * 7919) % keys.length]!
}

/** What a client sends. */
export interface Load {
  /** So many operations at once. The next ones follow when all of them are answered. */
  pipeline: number
  next: NextKey
  /** The share of reads. The others are writes. */
  reads: number
  /** All of a pipeline are writes, and sent as one `MSET`. */
  isTogether?: boolean
  /** To the HTTP port of the node, without pipelines. */
  isHttp?: boolean
}

/** A client that has one pipeline under way, or none. */
export abstract class LoadClient {
  /** Microseconds from when a pipeline was due to its last reply. */
  readonly latencies: number[] = []
  done = 0
  written = 0
  failure = ''
  /** Called after each pipeline. */
  onFree = () => {}
  protected readonly load: Load
  #dueMs = 0
  #isBusy = false
  /** When the pipelines were due that wait for the one under way. */
  readonly #late: number[] = []

  constructor(load: Load) {
    this.load = load
  }

  /** Sends a pipeline, or calls `answered` after each part of it. */
  protected abstract send(): void
  abstract close(): void

  due(atMs: number): void {
    if (this.#isBusy) {
      this.#late.push(atMs)
      return
    }
    this.#isBusy = true
    this.#dueMs = atMs
    this.send()
  }

  protected answered(): void {
    this.latencies.push((performance.now() - this.#dueMs) * 1000)
    this.done += this.load.pipeline
    this.#isBusy = false
    const lateMs = this.#late.shift()
    if (lateMs !== undefined) this.due(lateMs)
    this.onFree()
  }

  /** After everything that is due. */
  async stop(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.onFree = () => {
        if (!this.#isBusy) resolve()
      }
      this.onFree()
    })
    this.close()
  }
}

/** A connection to a server that speaks the Redis protocol. */
export class RespClient extends LoadClient {
  readonly #socket: Socket
  readonly #waits: boolean
  readonly #out: Buffer
  #missing = 0
  #rest: Buffer = Buffer.alloc(0)

  /** `waits`: a pipeline with writes ends with `WAIT 1 1000`, so that a replica has them too. */
  constructor(port: number, load: Load, waits = false) {
    super(load)
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#waits = waits
    this.#out = Buffer.alloc(load.pipeline * setBytes.length + waitBytes.length)
    this.#socket.on('data', (chunk) => this.#receive(chunk))
  }

  protected send(): void {
    const { pipeline, next, reads, isTogether = false } = this.load
    const out = this.#out
    const writtenBefore = this.written
    let at = isTogether ? out.write(`*${2 * pipeline + 1}\r\n$4\r\nMSET\r\n`) : 0
    for (let i = 0; i < pipeline; i++) {
      const isRead = Math.random() < reads
      const start = at
      at += (isRead ? getBytes : setBytes).copy(out, at, isTogether ? pairStart : 0)
      writeDigits(out, start + (isRead ? getDigitsEnd : setDigitsEnd) - (isTogether ? pairStart : 0), next())
      if (isRead) continue
      writeNoise(out, at - 2 - valueBytes)
      this.written++
    }
    this.#missing = isTogether ? 1 : pipeline
    if (this.#waits && this.written > writtenBefore) {
      at += waitBytes.copy(out, at)
      this.#missing++
    }
    // The socket may still need the bytes: the next pipeline is written after all replies.
    this.#socket.write(out.subarray(0, at))
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    for (;;) {
      const lineEnd = bytes.indexOf(10, at) + 1
      if (lineEnd === 0) break
      let end = lineEnd
      if (bytes[at] === 0x24 && bytes[at + 1] !== 0x2d) end += Number(bytes.toString('latin1', at + 1, lineEnd - 2)) + 2
      if (end > bytes.length) break
      if (bytes[at] === 0x2d) this.failure = bytes.toString('latin1', at, lineEnd - 2)
      if (bytes[at] === 0x3a && bytes[at + 1] === 0x30) this.failure = 'no replica has a write after a second'
      at = end
      this.#missing--
    }
    this.#rest = bytes.subarray(at)
    if (this.#missing === 0) this.answered()
  }

  close(): void {
    this.#socket.destroy()
  }
}

const httpHead = (method: string) => `${method} /api/v1/kv/${keyOf(0)} HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n`
const httpBody = `{"value":"${'v'.repeat(valueBytes)}"}`
const httpGet = `${httpHead('GET')}\r\n`
const httpPut = `${httpHead('PUT')}Content-Type: application/json\r\nContent-Length: ${httpBody.length}\r\n\r\n${httpBody}`
const httpDigitsEnd = httpGet.indexOf(' HTTP')

/** A connection that is kept alive, with one GET or PUT of a key under way. */
export class HttpClient extends LoadClient {
  readonly #socket: Socket
  readonly #out = Buffer.alloc(httpPut.length)
  readonly #reader = new HttpResponseReader()
  #received: Buffer | undefined

  constructor(port: number, load: Load) {
    super(load)
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#socket.on('data', (chunk) => this.#receive(chunk))
  }

  protected send(): void {
    const isRead = Math.random() < this.load.reads
    const length = this.#out.write(isRead ? httpGet : httpPut, 'latin1')
    writeDigits(this.#out, httpDigitsEnd, this.load.next())
    if (!isRead) {
      writeNoise(this.#out, length - valueBytes - 2)
      this.written++
    }
    this.#socket.write(this.#out.subarray(0, length))
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#received === undefined ? chunk : Buffer.concat([this.#received, chunk])
    const isWhole = this.#reader.next(bytes, 0, bytes.length) >= 0
    this.#received = isWhole ? undefined : bytes
    if (!isWhole) return
    if (this.#reader.status !== 200) this.failure = bytes.toString()
    this.answered()
  }

  close(): void {
    this.#socket.destroy()
  }
}

/**
 * Lets pipelines be due at a constant rate, on one client after the other, however fast the servers are. Returns what
 * ends it.
 */
export function openLoop(clients: readonly LoadClient[], pipelinesPerSecond: number): () => void {
  const startMs = performance.now()
  let count = 0
  const poll = () => {
    const now = performance.now()
    for (;;) {
      const dueMs = startMs + (count * 1000) / pipelinesPerSecond
      if (dueMs > now) return
      clients[count++ % clients.length]!.due(dueMs)
    }
  }
  for (const client of clients) client.onFree = poll
  const timer = setInterval(poll, 1)
  return () => clearInterval(timer)
}

/** Each client always has a pipeline under way. */
export function closedLoop(clients: readonly LoadClient[]): () => void {
  for (const client of clients) {
    client.onFree = () => client.due(performance.now())
    client.onFree()
  }
  return () => {}
}
