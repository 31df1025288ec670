import { connect, type Socket } from 'node:net'
import { HttpResponseReader } from '@caskade/loadgen/testing'
import { keyOf, type Load, LoadClient, received, valueBytes, writeDigits, writeNoise } from './cluster-load.js'

const [key, value] = [keyOf(0), 'v'.repeat(valueBytes)]

/** The method, path and body of a read and of a write of so many keys. */
type Api = (keys: number) => Record<'read' | 'write', readonly [methodAndPath: string, body?: string]>

const caskadeApi: Api = (keys) => {
  if (keys === 1)
    return { read: [`GET /api/v1/kv/${key}`], write: [`PUT /api/v1/kv/${key}`, JSON.stringify({ value })] }
  return {
    read: ['POST /api/v1/kv/batch?atomic=false', JSON.stringify({ keys: Array(keys).fill(key) })],
    write: [
      'POST /api/v1/kv/batch/write?atomic=false',
      JSON.stringify({ operations: Array(keys).fill({ key, value }) }),
    ],
  }
}

/** For a `siblings` bucket, where a batch would otherwise add a sibling to each key. */
export const replacingApi: Api = (keys) => {
  const { read, write } = caskadeApi(keys)
  return { read, write: [`${write[0]}&replace=true`, write[1]] }
}

export const webdisApi: Api = () => ({ read: [`GET /GET/${key}`], write: [`PUT /SET/${key}`, value] })

/** A request with placeholders, and the positions at which each request gets its own keys and values. */
interface Template {
  readonly bytes: Buffer
  readonly keyEnds: readonly number[]
  readonly valueStarts: readonly number[]
}

/** With the headers that client libraries send by default. */
function templateOf([methodAndPath, body]: ReturnType<Api>['read'], password: string | undefined): Template {
  const text = [
    `${methodAndPath} HTTP/1.1`,
    'Host: 127.0.0.1',
    'User-Agent: caskade-bench',
    'Accept: application/json',
    'Accept-Encoding: gzip',
    'Connection: keep-alive',
    ...(password === undefined ? [] : [`Authorization: Bearer ${password}`]),
    ...(body === undefined ? [] : ['Content-Type: application/json', `Content-Length: ${body.length}`]),
    '',
    body ?? '',
  ].join('\r\n')
  const startsOf = (part: string): number[] => Array.from(text.matchAll(RegExp(part, 'g')), ({ index }) => index)
  return { bytes: Buffer.from(text), keyEnds: startsOf(key).map((at) => at + key.length), valueStarts: startsOf(value) }
}

/** A keep-alive connection with one request in flight: for a single key, or for a batch that only reads or only writes. */
export class HttpClient extends LoadClient {
  readonly #socket: Socket
  readonly #read: Template
  readonly #write: Template
  readonly #out: Buffer
  readonly #reader = new HttpResponseReader()
  #isRead = false
  /** The request in flight, and those that are due behind it. */
  #unanswered = 0
  /** The beginning of a response. */
  #rest: Buffer | undefined

  constructor(port: number, load: Load, api: Api = caskadeApi) {
    super(load)
    const { read, write } = api(load.pipeline)
    this.#read = templateOf(read, load.password)
    this.#write = templateOf(write, load.password)
    this.#out = Buffer.alloc(this.#write.bytes.length)
    const callback = (length: number): boolean => {
      this.#receive(length)
      return true
    }
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true, onread: { buffer: received, callback } })
    this.#socket.on('end', () => this.#socket.destroy(new Error('the server has closed a keep-alive connection')))
  }

  protected send(): void {
    if (++this.#unanswered === 1) this.#sendNext()
  }

  #sendNext(): void {
    this.#isRead = Math.random() < this.load.reads
    const { bytes, keyEnds, valueStarts } = this.#isRead ? this.#read : this.#write
    this.#out.set(bytes)
    for (const end of keyEnds) writeDigits(this.#out, end, this.load.next())
    for (const start of valueStarts) writeNoise(this.#out, start)
    this.written += valueStarts.length
    this.#socket.write(this.#out.subarray(0, bytes.length))
  }

  #receive(count: number): void {
    const bytes = this.#rest === undefined ? received : Buffer.concat([this.#rest, received.subarray(0, count)])
    const length = count + (this.#rest?.length ?? 0)
    const isWhole = this.#reader.next(bytes, 0, length) >= 0
    this.#rest = isWhole ? undefined : Buffer.from(bytes.subarray(0, length))
    if (!isWhole) return
    const { status, body, bodyStart, bodyEnd } = this.#reader
    if (status !== 200) this.failure = bytes.toString('utf8', 0, length)
    else if (this.#isRead && bodyEnd - bodyStart < valueBytes) this.absent++
    else if (this.load.pipeline > 1 && body.subarray(bodyStart, bodyEnd).includes('"found":false')) this.absent++
    if (--this.#unanswered > 0) this.#sendNext()
    this.answered()
  }

  close(): void {
    this.#socket.destroy()
  }
}
