import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** Stands between a client and the Redis port of a node. */
export class FaultyProxy implements AsyncDisposable {
  /**
   * What happens to the next write. `lose the reply`: the node gets it, and the connection ends instead of the reply.
   * `hold`: the node gets nothing more of this connection until `deliverHeld`.
   */
  nextWrite: 'lose the reply' | 'hold' | undefined
  /** Chunks with writes that clients have sent. */
  writes = 0
  readonly #server = createServer((socket) => this.#serve(socket))
  readonly #sockets = new Set<Socket>()
  readonly #held: [node: Socket, chunk: Buffer][] = []
  #target = 0

  static async start(port: number): Promise<FaultyProxy> {
    const proxy = new FaultyProxy()
    proxy.#target = port
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  get url(): `caskade://${string}` {
    return `caskade://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  #serve(client: Socket): void {
    const node = connect(this.#target, '127.0.0.1')
    let fault: this['nextWrite']
    for (const socket of [client, node]) this.#sockets.add(socket.setNoDelay().on('error', () => {}))
    client.on('data', (chunk: Buffer) => {
      if (chunk.includes('CASKADE.WRITE')) {
        this.writes++
        fault ??= this.nextWrite
        this.nextWrite = undefined
      }
      if (fault === 'hold') this.#held.push([node, chunk])
      else node.write(chunk)
    })
    node.on('data', (chunk: Buffer) => (fault === undefined ? client.write(chunk) : client.destroy()))
    node.on('close', () => client.destroy())
  }

  /** Resolves when the node has answered. */
  async deliverHeld(): Promise<void> {
    for (const [node, chunk] of this.#held.splice(0)) {
      node.write(chunk)
      await once(node, 'data')
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    await once(this.#server.close(), 'close')
  }
}
