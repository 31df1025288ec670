import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'

/** Keeps a port until the server is closed. Rejects if it is taken. */
export async function holdPort(port: number, host: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy()).listen({ port, host, exclusive: true })
  await once(server, 'listening')
  return server.unref()
}

/** Rejects if the port is taken. For 0, it returns a free one. */
export async function listenOnce(port: number, host = '127.0.0.1'): Promise<number> {
  const server = await holdPort(port, host)
  const address = server.address() as AddressInfo
  await once(server.close(), 'close')
  return address.port
}

/** The first bytes of the reply, or `undefined` if nothing answers at this port. */
export function replyToPing(port: number, host = '127.0.0.1'): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect(port, host, () => socket.write('PING\r\n'))
    socket.once('data', (bytes) => {
      resolve(bytes.toString())
      socket.destroy()
    })
    socket.on('error', () => {}).once('close', () => resolve(undefined))
  })
}
