import { expect, test } from 'vitest'
import { redisClient } from '../../../testing/redis-client.js'
import { deployments } from '../../../testing/test-node.js'

/** For each collection type, the number of times that it stores a member, and a command that adds one. */
const types: [copies: number, add: (member: string) => string][] = [
  [1, (member) => `HSET a ${member} 1`],
  [1, (member) => `RPUSH a ${member}`],
  [1, (member) => `SADD a ${member}`],
  [2, (member) => `ZADD a 1 ${member}`],
  [1, (member) => `XADD a * f ${member}`],
]

test.each(deployments)(
  'MEMORY USAGE has the pages of a collection, within a factor of 2: $where',
  async ({ testNode }) => {
    const { last } = await redisClient((await testNode()).node)
    const usage = async (options = '') => Number((await last(`MEMORY USAGE a${options}`)).slice(1))
    for (const [copies, add] of types)
      for (const [length, bytes] of [
        [2, 100],
        [800, 200],
        [20, 30_000],
      ] as const) {
        await last('DEL a', ...Array.from({ length }, (_, i) => add(`${i}`.padEnd(bytes, 'x'))))
        const estimate = await usage()
        expect(Math.abs(Math.log2(estimate / (copies * length * bytes))), add(`${length}`)).toBeLessThan(1)
        // The keys `a` and `b` are in different partitions.
        expect(await last('MULTI', 'GET b', 'MEMORY USAGE a', 'EXEC')).toBe(`*2 $-1 :${estimate}`)
      }
    await last('DEL a', `RPUSH a ${'x'.repeat(3e6)}${` ${'x'.repeat(500)}`.repeat(2000)}`)
    expect((await usage(' SAMPLES 0')) / 4e6).toBeCloseTo(1, 1)
  },
)
