import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../../test-cluster/index.js'
import { redisClient } from '../../../testing/redis-client.js'
import { testNode } from '../../../testing/test-node.js'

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

/** Returns the number of memtable records that are sorted while `run` executes. */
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

test.each([
  ['lsm', 1],
  ['bitcask', 1],
  ['lsm', 3],
] as const)('INFO counts expiring keys, and a metric counts the keys alone: %s, %i nodes', async (store, nodes) => {
  const cluster = await createTestCluster({ nodes, partitions: 1, config: { store } })
  onTestFinished(() => cluster.close())
  const { all, last } = await redisClient(cluster.node(1).server)
  const expectLine = async (line: RegExp): Promise<void> => {
    for (const command of ['INFO keyspace', 'INFO']) await expect.poll(() => last(command)).toMatch(line)
  }
  const pairs = (count: number): string => Array.from({ length: count }, (_, i) => `k${i} ${'v'.repeat(50)}`).join(' ')
  await all('SET a 1', 'SET b 1', store === 'lsm' ? `HSET c ${pairs(2000)}` : 'SET c 1')
  await expectLine(/db0:keys=3,expires=0,avg_ttl=0/)
  await all('EXPIRE a 1000', 'EXPIRE c 10000')
  await expectLine(/db0:keys=3,expires=2,avg_ttl=5\d{6}\b/)
  expect(await (await fetch(`${cluster.node(1).url}/metrics`)).text()).toContain('\ncaskade_store_user_keys 3\n')
  await all('PERSIST a', 'DEL c')
  await expectLine(/db0:keys=2,expires=0,avg_ttl=0/)
  await all(`MSET ${pairs(5000)}`, 'EXPIRE k77 1000')
  await expectLine(store === 'lsm' ? /db0:keys=\d{4},expires=1,/ : /db0:keys=\d{4},expires=[1-3],/)
})
