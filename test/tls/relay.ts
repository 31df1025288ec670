import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

/** Passes connections on to a port, and searches all their bytes for some texts. */
export class Relay {
  readonly found = new Set<string>()
  bytes = 0
  readonly #server: Server
  readonly #sockets = new Set<Socket>()

  static async start(target: number, texts: readonly string[]): Promise<Relay> {
    const relay = new Relay(target, texts)
    await once(relay.#server.listen(0, '127.0.0.1'), 'listening')
    return relay
  }

  private constructor(target: number, texts: readonly string[]) {
    const pass = (from: Socket, to: Socket) => {
      // A text may begin in one chunk and end in the next.
      let tail = ''
      this.#sockets.add(from)
      from.on('error', () => to.destroy()).on('close', () => this.#sockets.delete(from))
      from.pipe(to)
      from.on('data', (chunk: Buffer) => {
        const seen = tail + chunk.toString('latin1')
        for (const text of texts) if (seen.includes(text)) this.found.add(text)
        tail = seen.slice(-100)
        this.bytes += chunk.length
      })
    }
    const options = { noDelay: true, allowHalfOpen: true }
    this.#server = createServer(options, (caller) => {
      const called = connect({ port: target, host: '127.0.0.1', ...options })
      pass(caller, called)
      pass(called, caller)
    })
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#server.close()
  }
}
