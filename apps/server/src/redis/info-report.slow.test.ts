import { expect, onTestFinished, test, vi } from 'vitest'
import { redisClient } from '../testing/redis-client.js'
import { testNode } from '../testing/test-node.js'

const writes = 30_000

async function start(keys: number) {
  const { node } = await testNode({ memtableBytes: 64 << 20 })
  const { last } = await redisClient(node)
  const write = () => {
    for (let i = 0; i < writes; i++) node.store.putSync(Buffer.from(`k${i % keys}`), Buffer.from('v'))
  }
  write()
  return { last, write }
}

/** The number of records that memtables sort meanwhile. */
async function sortedBy(run: () => unknown): Promise<number> {
  const sorts = vi.spyOn(Uint32Array, 'from').mockClear()
  onTestFinished(() => sorts.mockRestore())
  await run()
  return sorts.mock.calls.flatMap(([offsets]) => [...offsets]).length
}

test.each([
  [writes, 0],
  [10, 5000],
])('with %i keys and many writes, the first INFO sorts at most %i records', async (keys, most) => {
  const { last } = await start(keys)
  expect(await sortedBy(async () => expect(await last('INFO')).toMatch(/db0:keys=[1-9]/))).toBeLessThanOrEqual(most)
})

test('INFO keyspace counts few keys exactly, and the writer does not sort for the next one', async () => {
  const { last, write } = await start(10)
  for (let round = 0; round < 2; round++) {
    expect(await last('INFO keyspace')).toContain('db0:keys=10,')
    expect(await sortedBy(write)).toBe(0)
  }
})
