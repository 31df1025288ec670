import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'

/** Reserves a port until the returned server is closed. Rejects if the port is in use. */
export async function holdPort(port: number, host: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy()).listen({ port, host, exclusive: true })
  await once(server, 'listening')
  return server.unref()
}

/**
 * Checks that a port is free by listening on it briefly, and returns it. Port 0 picks any free port. Rejects if the
 * port is in use.
 */
export async function listenOnce(port: number, host = '127.0.0.1'): Promise<number> {
  const server = await holdPort(port, host)
  const address = server.address() as AddressInfo
  await once(server.close(), 'close')
  return address.port
}

/**
 * Sends `PING` and returns the first bytes of the reply, or `undefined` if the connection fails or closes without one.
 */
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
