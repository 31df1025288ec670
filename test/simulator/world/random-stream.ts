import { crc32 } from 'node:zlib'
import { SeededRandom } from '@caskade/engine/testing'

/**
 * A random generator for one purpose (a link, a node, the plan) of a run. Each purpose has its own, identified by name.
 * Removing an operation therefore does not change the random numbers of anything else, and a shrunk run stays close to
 * the original one.
 */
export function randomStream(seed: number, purpose: string): SeededRandom {
  return new SeededRandom(crc32(purpose, seed >>> 0) ^ Math.imul(seed, 0x9e37_79b1))
}
