import { randomInt } from 'node:crypto'
import { listenOnce } from '../ports.js'

/**
 * Number of ports in each concurrent test worker's range. The ranges start at 10000, so they avoid both the test
 * clusters' ports (28000 and up) and the ephemeral ports (32768 and up).
 */
const rangeLength = 1000
const rangeStart = 10_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % 8) * rangeLength

let next = randomInt(rangeLength)

/**
 * Returns consecutive free loopback ports. They lie outside the ephemeral range, so they stay free while a server
 * starts or restarts.
 */
export async function freePorts(count: number): Promise<number[]> {
  if (next + count > rangeLength) next = 0
  const ports = Array.from({ length: count }, () => rangeStart + next++)
  return Promise.all(ports.map((port) => listenOnce(port))).catch(() => freePorts(count))
}

export const freePort = async (): Promise<number> => (await freePorts(1))[0]!
