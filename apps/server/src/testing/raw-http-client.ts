import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { onTestFinished } from 'vitest'

const responseHead = /HTTP\/1\.1 (\d{3}) [^\r]*\r\n(?:[^\r]+\r\n)*\r\n/g

/** Sends text to the HTTP port of a node in this process, and collects what comes back, both as latin1. */
export class RawHttpClient {
  readonly socket: Socket
  readonly closed: Promise<unknown>
  received = ''
  #onChange = (): void => {}

  private constructor(socket: Socket) {
    this.socket = socket.setNoDelay().on('error', () => {})
    this.closed = new Promise((resolve) => socket.once('close', resolve)).then(() => this.#onChange())
    socket.on('data', (chunk: Buffer) => {
      this.received += chunk.toString('latin1')
      this.#onChange()
    })
  }

  /** With `ca`, over TLS. With `allowHalfOpen`, the client can go on sending after the node has closed its side. */
  static async connect(port: number, options: { ca?: string; allowHalfOpen?: boolean } = {}): Promise<RawHttpClient> {
    const isTls = options.ca !== undefined
    const socket = (isTls ? connectTls : (connect as never))({ host: '127.0.0.1', port, ...options })
    onTestFinished(() => void socket.destroy())
    await once(socket, isTls ? 'secureConnect' : 'connect')
    return new RawHttpClient(socket)
  }

  /** Lets the node read each piece before the next is sent. */
  async send(...pieces: string[]): Promise<void> {
    for (const piece of pieces) {
      if (this.socket.writable) this.socket.write(piece, 'latin1')
      await nextTurn()
      await nextTurn()
    }
  }

  /** Of the final responses so far. */
  get statuses(): number[] {
    return [...this.received.matchAll(responseHead)].map(([, status]) => Number(status)).filter((code) => code !== 100)
  }

  /** Waits until so many responses have begun, or the connection is closed. Returns their statuses. */
  async responses(count: number): Promise<number[]> {
    while (this.statuses.length < count && !this.socket.closed)
      await new Promise<void>((resolve) => (this.#onChange = resolve))
    return this.statuses
  }

  /** What was received, with the headers of each response in lower case, sorted, and without the value of `Date`. */
  get normalized(): string {
    return this.received.replace(responseHead, (head) => {
      const [status, ...fields] = head.trimEnd().split('\r\n')
      const kept = fields.map((field) => field.toLowerCase().replace(/^date: \w{3}, .* gmt$/, 'date'))
      return `\n${status}\n${kept.sort().join('\n')}\n\n`
    })
  }
}
