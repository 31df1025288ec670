import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { Random } from '@caskade/loadgen/random'
import { encodeCommand } from '@caskade/loadgen/testing'
import { Zipfian } from '@caskade/loadgen/zipfian'

export const valueBytes = 100
const digits = 8
const getBytes = Buffer.from(`*2\r\n$3\r\nGET\r\n$${digits + 4}\r\nkey:${'0'.repeat(digits)}\r\n`)
const setBytes = Buffer.from(
  `*3\r\n$3\r\nSET\r\n$${digits + 4}\r\nkey:${'0'.repeat(digits)}\r\n$${valueBytes}\r\n${'v'.repeat(valueBytes)}\r\n`,
)
/** The key and value of `setBytes`, which are those of an MSET too. */
const pairStart = '*3\r\n$3\r\nSET\r\n'.length
const pairBytes = setBytes.subarray(pairStart)
/** With it, a SET of an existing key is a conditional write. */
const conditionBytes = Buffer.from('$2\r\nXX\r\n')
const waitBytes = Buffer.from('*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$4\r\n1000\r\n')
const getDigitsEnd = getBytes.length - 2
const setDigitsEnd = setBytes.length - 2 - valueBytes - `\r\n$${valueBytes}\r\n`.length

/** The first half of each value is a random piece of this, so that values compress by half. */
const noise = Buffer.from(randomBytes(3 << 18).toString('base64'))

export function writeNoise(out: Buffer, valueStart: number): void {
  const from = Math.floor(Math.random() * (noise.length - valueBytes))
  for (let i = 0; i < valueBytes / 2; i++) out[valueStart + i] = noise[from + i]!
}

/** Over zeros that end at `end`. */
export function writeDigits(out: Uint8Array, end: number, number: number): void {
  for (let index = end - 1, rest = number; rest > 0; rest = Math.floor(rest / 10)) out[index--] = 48 + (rest % 10)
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
  /** So many operations at once. */
  pipeline: number
  next: NextKey
  /** The share of reads. The others are writes. */
  reads: number
  /** All of a pipeline are writes, and sent as one `MSET`. */
  isTogether?: boolean
  /** Writes are `SET … XX`. */
  isConditional?: boolean
  /** Is sent instead of each write. Its last word is the key, and ends with zeros that become the number of the key. */
  command?: readonly string[] | undefined
  /** To the HTTP port of the node. A pipeline of more than one operation is sent as a batch. */
  isHttp?: boolean
  password?: string | undefined
  /** Gets the times of each pipeline, on the clock of `performance.now()`. */
  onAnswer?: ((dueMs: number, sentMs: number, answeredMs: number) => void) | undefined
}

/** A client sends each pipeline when it is due. Only a `RespClient` can have more than one under way: others queue them. */
export abstract class LoadClient {
  /** Microseconds from when a pipeline was due to its last reply. */
  readonly latencies: number[] = []
  /** The part of each that passed before it was sent. */
  readonly lateness: number[] = []
  done = 0
  written = 0
  /** Reads that found no value. */
  absent = 0
  failure = ''
  /** Called after each pipeline. */
  onFree = () => {}
  protected readonly load: Load
  /** When the pipelines under way were due. */
  readonly #dueMs: number[] = []

  constructor(load: Load) {
    this.load = load
  }

  /** Sends a pipeline, or calls `answered` after each part of it. */
  protected abstract send(): void
  abstract close(): void

  due(atMs: number): void {
    this.#dueMs.push(atMs)
    this.lateness.push((performance.now() - atMs) * 1000)
    this.send()
  }

  protected answered(): void {
    const dueMs = this.#dueMs.shift()!
    const nowMs = performance.now()
    this.load.onAnswer?.(dueMs, dueMs + this.lateness[this.latencies.length]! / 1000, nowMs)
    this.latencies.push((nowMs - dueMs) * 1000)
    this.done += this.load.pipeline
    this.onFree()
  }

  /** After everything that is due. */
  async stop(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.onFree = () => {
        if (this.#dueMs.length === 0) resolve()
      }
      this.onFree()
    })
    this.close()
  }
}

/** All connections read into this, which spares a buffer and a stream event for each reply. */
export const received: Buffer = Buffer.alloc(1 << 16)

/** A connection to a server that speaks the Redis protocol. */
export class RespClient extends LoadClient {
  readonly #socket: Socket
  readonly #waits: boolean
  readonly #command: Buffer | undefined
  #out: Buffer
  /** For each pipeline under way: the replies that have not come yet. */
  readonly #missing: number[] = []
  /** The beginning of a reply. */
  #rest: Buffer | undefined
  /** 1 until the first pipeline is sent, if the reply to `AUTH` precedes its replies. */
  #authReplies = 0

  /** `waits`: a pipeline with writes ends with `WAIT 1 1000`, so that a replica has them too. */
  constructor(port: number, load: Load, waits = false) {
    super(load)
    const callback = (length: number): boolean => {
      this.#receive(length)
      return true
    }
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true, onread: { buffer: received, callback } })
    this.#waits = waits
    this.#command = load.command && encodeCommand(load.command)
    const writeBytes = Math.max(this.#command?.length ?? 0, setBytes.length + conditionBytes.length)
    this.#out = Buffer.alloc(load.pipeline * writeBytes + waitBytes.length)
    if (load.password === undefined) return
    this.#socket.write(`*2\r\n$4\r\nAUTH\r\n$${Buffer.byteLength(load.password)}\r\n${load.password}\r\n`)
    this.#authReplies = 1
  }

  protected send(): void {
    const { pipeline, next, reads, isTogether = false, isConditional = false } = this.load
    const out = this.#out
    const writtenBefore = this.written
    let at = isTogether ? out.write(`*${2 * pipeline + 1}\r\n$4\r\nMSET\r\n`) : 0
    for (let i = 0; i < pipeline; i++) {
      const isRead = Math.random() < reads
      if (!isRead && this.#command !== undefined) {
        at += this.#command.copy(out, at)
        writeDigits(out, at - 2, next())
        this.written++
        continue
      }
      const start = at
      const command = isRead ? getBytes : isTogether ? pairBytes : setBytes
      out.set(command, at)
      at += command.length
      writeDigits(out, start + (isRead ? getDigitsEnd : setDigitsEnd) - (isTogether ? pairStart : 0), next())
      if (isRead) continue
      writeNoise(out, at - 2 - valueBytes)
      this.written++
      if (!isConditional) continue
      out.write('4', start + 1)
      at += conditionBytes.copy(out, at)
    }
    const waits = this.#waits && this.written > writtenBefore
    if (waits) at += waitBytes.copy(out, at)
    this.#missing.push((isTogether ? 1 : pipeline) + Number(waits) + this.#authReplies)
    this.#authReplies = 0
    this.#socket.write(out.subarray(0, at))
    // The socket still needs the bytes that the system has not taken.
    if (this.#socket.writableLength > 0) this.#out = Buffer.alloc(out.length)
  }

  #receive(count: number): void {
    const bytes = this.#rest === undefined ? received : Buffer.concat([this.#rest, received.subarray(0, count)])
    const length = count + (this.#rest?.length ?? 0)
    let at = 0
    while (at < length) {
      let lineEnd = at + 1
      let number = 0
      for (; lineEnd < length && bytes[lineEnd] !== 13; lineEnd++) number = (10 * number + bytes[lineEnd]! - 48) | 0
      lineEnd += 2
      const end = bytes[at] === 0x24 && bytes[at + 1] !== 0x2d ? lineEnd + number + 2 : lineEnd
      if (end > length) break
      if (bytes[at] === 0x2d) this.failure = bytes.toString('latin1', at, lineEnd - 2)
      if (bytes[at] === 0x3a && bytes[at + 1] === 0x30) this.failure = 'no replica has a write after a second'
      if (bytes[at] === 0x24 && end === lineEnd) this.absent++
      at = end
      if (--this.#missing[0]! > 0) continue
      this.#missing.shift()
      this.answered()
    }
    this.#rest = at < length ? Buffer.from(bytes.subarray(at, length)) : undefined
  }

  close(): void {
    this.#socket.destroy()
  }
}

const sleeper = new Int32Array(new SharedArrayBuffer(4))

/**
 * Lets pipelines be due at random times (Poisson arrivals), on one client after the other, however fast the servers are. They
 * are sent every `stepMs`, so that the sender sleeps in between. Returns what ends it.
 */
export function openLoop(clients: readonly LoadClient[], pipelinesPerSecond: number, stepMs = 1): () => void {
  let dueMs = performance.now()
  let count = 0
  const gapMs = (): number => (-1000 * Math.log(1 - Math.random())) / pipelinesPerSecond
  const poll = () => {
    for (const now = performance.now(); dueMs <= now; dueMs += gapMs()) clients[count++ % clients.length]!.due(dueMs)
  }
  const timer = setInterval(poll, Math.max(1, stepMs))
  // Timers are too coarse for a shorter step. Replies wait during the sleep, and that counts as their latency.
  const step = (): void => {
    Atomics.wait(sleeper, 0, 0, Math.max(0, stepMs - (performance.now() - stepper.atMs)))
    stepper.atMs = performance.now()
    poll()
    stepper.next = setImmediate(step)
  }
  const stepper = { atMs: 0, next: stepMs < 1 ? setImmediate(step) : undefined }
  return () => {
    clearInterval(timer)
    clearImmediate(stepper.next)
    poll()
  }
}

/** Each client always has a pipeline under way. */
export function closedLoop(clients: readonly LoadClient[]): () => void {
  for (const client of clients) {
    client.onFree = () => client.due(performance.now())
    client.onFree()
  }
  return () => {}
}
