import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * The system hands out no port below 32768 by itself. A node also listens 10000 above its Redis port, and test
 * clusters begin at 28000. Test files that run at the same time get different ranges.
 */
const rangeLength = 2000
const rangeStart = 10_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % 4) * rangeLength

let next = randomInt(rangeLength)

/** Consecutive free loopback ports. They stay free while a server starts, or starts again. */
export async function freePorts(count: number): Promise<number[]> {
  if (next + count > rangeLength) next = 0
  const ports = Array.from({ length: count }, () => rangeStart + next++)
  return (await Promise.all(ports.map(isFree))).includes(false) ? freePorts(count) : ports
}

export const freePort = async (): Promise<number> => (await freePorts(1))[0]!

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  const listens = await once(server, 'listening').then(
    () => true,
    () => false,
  )
  await new Promise((closed) => server.close(closed))
  return listens
}
