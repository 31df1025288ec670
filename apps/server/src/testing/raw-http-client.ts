import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { onTestFinished } from 'vitest'

const responseHead = /HTTP\/1\.1 (\d{3}) [^\r]*\r\n(?:[^\r]+\r\n)*\r\n/g

/** Sends raw text to the HTTP port of a node in this process, and collects the response bytes, both as latin1. */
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

  /**
   * Connects to a loopback port, over TLS if `ca` is given. With `allowHalfOpen`, the client can keep sending after the
   * node has closed its side.
   */
  static async connect(port: number, options: { ca?: string; allowHalfOpen?: boolean } = {}): Promise<RawHttpClient> {
    const isTls = options.ca !== undefined
    const socket = (isTls ? connectTls : (connect as never))({ host: '127.0.0.1', port, ...options })
    onTestFinished(() => void socket.destroy())
    await once(socket, isTls ? 'secureConnect' : 'connect')
    return new RawHttpClient(socket)
  }

  /** Sends the pieces, letting the node read each one before the next is sent. */
  async send(...pieces: string[]): Promise<void> {
    for (const piece of pieces) {
      if (this.socket.writable) this.socket.write(piece, 'latin1')
      await nextTurn()
      await nextTurn()
    }
  }

  /** Status codes of the responses received so far, excluding 100 Continue. */
  get statuses(): number[] {
    return [...this.received.matchAll(responseHead)].map(([, status]) => Number(status)).filter((code) => code !== 100)
  }

  /**
   * Waits until the headers of `count` responses have arrived or the connection closes, and returns the status codes.
   */
  async responses(count: number): Promise<number[]> {
    while (this.statuses.length < count && !this.socket.closed)
      await new Promise<void>((resolve) => (this.#onChange = resolve))
    // After a short write, the node sends the rest of the response in the next event loop turn.
    for (let turn = 0; turn < 3; turn++) await nextTurn()
    return this.statuses
  }

  /** The received text, with each response's headers in lower case and sorted, and the value of `Date` removed. */
  get normalized(): string {
    return this.received.replace(responseHead, (head) => {
      const [status, ...fields] = head.trimEnd().split('\r\n')
      const kept = fields.map((field) => field.toLowerCase().replace(/^date: \w{3}, .* gmt$/, 'date'))
      return `\n${status}\n${kept.sort().join('\n')}\n\n`
    })
  }
}
