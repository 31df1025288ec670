import { randomInt } from 'node:crypto'
import { listenOnce } from '../ports.js'

/**
 * The system hands out no port below 32768 by itself. A node also listens 10000 above its Redis port, and test
 * clusters begin at 28000. Test files that run at the same time get different ranges.
 */
const rangeLength = 1000
const rangeStart = 10_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % 8) * rangeLength

let next = randomInt(rangeLength)

/** Consecutive free loopback ports. They stay free while a server starts, or starts again. */
export async function freePorts(count: number): Promise<number[]> {
  if (next + count > rangeLength) next = 0
  const ports = Array.from({ length: count }, () => rangeStart + next++)
  return Promise.all(ports.map((port) => listenOnce(port))).catch(() => freePorts(count))
}

export const freePort = async (): Promise<number> => (await freePorts(1))[0]!
