import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** The system hands out no port below 32768 by itself. Test files that run at the same time get different ranges. */
const rangeLength = 5000
const rangeStart = 10_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % 4) * rangeLength

const given = new Set<number>()

/** A free loopback port. It stays free while a server starts, or starts again. */
export async function freePort(): Promise<number> {
  if (given.size > rangeLength / 2) given.clear()
  const port = rangeStart + randomInt(rangeLength)
  if (given.has(port)) return freePort()
  given.add(port)
  const server = createServer().listen(port, '127.0.0.1')
  const isFree = await once(server, 'listening').then(
    () => true,
    () => false,
  )
  await new Promise((closed) => server.close(closed))
  return isFree ? port : freePort()
}

export const freePorts = (count: number): Promise<number[]> => Promise.all(Array.from({ length: count }, freePort))
