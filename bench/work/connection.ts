import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import type { Exchange } from './requests.js'

/** A connection to a node, with one exchange at a time. */
export class Connection implements Disposable {
  readonly #socket: Socket
  #onData: (chunk: Buffer) => void = () => {}
  #fail: (error: unknown) => void = () => {}

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('error', (error) => this.#fail(error))
    socket.on('close', () => this.#fail(new Error('the node has closed the connection')))
  }

  static async open(port: number): Promise<Connection> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    await once(socket, 'connect')
    return new Connection(socket)
  }

  /** Resolves once the whole reply has arrived. Rejects if it is wrong. */
  send({ request, isAnswered }: Exchange): Promise<void> {
    return new Promise((resolve, reject) => {
      let received: Buffer = Buffer.alloc(0)
      this.#fail = reject
      this.#onData = (chunk) => {
        received = Buffer.concat([received, chunk])
        try {
          if (isAnswered(received)) resolve()
        } catch (error) {
          reject(error)
        }
      }
      this.#socket.write(request, (error) => error && reject(error))
    })
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }
}
