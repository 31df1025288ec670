import { MemoryStore } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { onTestFinished } from 'vitest'
import { RespServer, type RespServerOptions } from '../resp/resp-server.js'

/** Opens a Redis connection that is closed after the test. */
export async function connectTo(port: number): Promise<RespClient> {
  const client = await RespClient.connect(port)
  onTestFinished(() => client.close())
  return client
}

/** Starts a `RespServer` without a node, by default on an in-memory store. It is closed after the test. */
export async function startRespServer(
  options: Partial<RespServerOptions> = {},
): Promise<{ server: RespServer; connect: () => Promise<RespClient> }> {
  const server = new RespServer({ store: new MemoryStore(), ...options })
  onTestFinished(() => server.close(0))
  const { port } = await server.listen(0, '127.0.0.1')
  return { server, connect: () => connectTo(port) }
}
