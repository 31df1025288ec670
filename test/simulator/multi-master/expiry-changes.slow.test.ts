import { expect, test } from 'vitest'
import { partitionOf } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { fullPartition } from '../faults/partition.js'
import { leaderOf } from '../faults/targeted.js'
import { requester } from '../loads/condition-load.js'

const timeout = 120_000
/** Each node leads some of these keys. */
const keys = [1, 2, 3, 4, 5, 6].map((tag) => `m:{${tag}}`)

async function withKeys(settings: { n?: number; r?: number; w?: number; rule?: 'lww' | 'siblings' }) {
  // With the default grace period, a change of expiry loses to the unseen writes of the last 15 seconds.
  const deployment = await cluster(1, 3, { tombstoneGraceMs: 60_000 })
  await deployment.use(({ clusterParts }) =>
    clusterParts!.bucketSettings.put('m:', { kind: 'multi-master', ...settings }),
  )
  for (const key of keys) await deployment.command('SET', key, 'old')
  await deployment.advance(500)
  return deployment
}

test('without a majority, a bucket with small quorums changes expiries, also right after the failure', {
  timeout,
}, async () => {
  const { world, command, advance } = await withKeys({ r: 1, w: 1 })
  const own = keys.find((key) => leaderOf(world, key)?.index === 1)!
  for (const index of [0, 2]) world.nodes[index]!.pause()
  expect([await command('EXPIRE', own, '100'), await command('PERSIST', own)]).toEqual([':1\r\n', ':1\r\n'])
  await advance(8000)
  for (const key of keys)
    expect([await command('EXPIRE', key, '100'), await command('TTL', key)]).toEqual([':1\r\n', ':100\r\n'])
})

test('a change of expiry on an isolated node does not outrank a deletion on the other side', { timeout }, async () => {
  const { world, command, advance } = await withKeys({ r: 1, w: 1 })
  const heal = fullPartition.begin(world, { side: [1] }, 0)
  await advance(8000)
  for (const key of keys) world.nodes[0]!.process!.server!.call(['DEL', key], () => {})
  await advance(2000)
  for (const key of keys) expect(await command('EXPIRE', key, '100')).toBe(':1\r\n')
  heal()
  await advance(8000)
  for (const key of keys) expect(await command('GET', key)).toBe('$-1\r\n')
})

test('with overlapping quorums, a change of expiry needs the leader, and GETEX without options does not', {
  timeout,
}, async () => {
  const { world, command, advance } = await withKeys({})
  const key = keys.find((each) => leaderOf(world, each)?.index === 0)!
  world.nodes[0]!.pause()
  const beganAtMs = world.nowMs
  expect([await command('GETEX', key), world.nowMs - beganAtMs < 500]).toEqual(['$3\r\nold\r\n', true])
  expect(await command('EXPIRE', key, '100')).toMatch(/^-UNCERTAIN/)
  await advance(3000)
  expect([await command('EXPIRE', key, '200'), await command('TTL', key)]).toEqual([':1\r\n', ':200\r\n'])
})

test('a key with siblings gets no new expiry, but can be deleted by one, or left as it is', { timeout }, async () => {
  const { command, use } = await withKeys({ rule: 'siblings' })
  const [key] = keys as [string]
  const sibling = {
    type: 'put',
    key: Buffer.from(key),
    value: Buffer.from('x'),
    tag: 0,
    expiresAt: 0,
    ttlMs: 0,
    conditions: [],
  } as const
  await use((router) => router.write(sibling, {}, requester))
  expect(await command('EXPIRE', key, '100')).toContain('a new expiry would keep only one of them')
  expect([await command('PERSIST', key), await command('EXPIRE', key, '0'), await command('EXISTS', key)]).toEqual([
    ':0\r\n',
    ':1\r\n',
    ':0\r\n',
  ])
})

test.each([
  ['right after the cut', 0],
  ['after a failover', 2500],
])(
  '%s, a change of expiry on the majority side does not outrank a deletion on an isolated node',
  { timeout },
  async (_, waitMs) => {
    const { world, command, advance } = await withKeys({ r: 1, w: 1 })
    const others = keys.filter((key) => waitMs > 0 || leaderOf(world, key)?.index !== 0)
    const heal = fullPartition.begin(world, { side: [0] }, 0)
    const deleted: unknown[] = []
    for (const key of others) world.nodes[0]!.process!.server!.call(['DEL', key], (reply) => deleted.push(reply))
    await world.run(world.nowMs + 1000, () => deleted.length === others.length)
    await advance(waitMs)
    for (const key of others) expect(await command('EXPIRE', key, '100')).toBe(':1\r\n')
    heal()
    await advance(8000)
    expect(deleted).toEqual(others.map(() => ':1\r\n'))
    for (const key of others) expect(await command('GET', key)).toBe('$-1\r\n')
  },
)

test('a bucket with N = 1 changes expiries while its replica is the only node left', { timeout }, async () => {
  const { world, command, advance } = await withKeys({ n: 1, r: 1, w: 1 })
  const key = keys.find((each) => world.topology!.claim[partitionOf(each)]![0] === 2)!
  for (const index of [0, 2]) world.nodes[index]!.kill()
  await advance(3000)
  expect([await command('EXPIRE', key, '100'), await command('TTL', key)]).toEqual([':1\r\n', ':100\r\n'])
})

test('with small quorums and a dead node, a change of expiry does not starve among increments', {
  timeout,
}, async () => {
  const { world, command, advance } = await withKeys({ r: 1, w: 1 })
  world.nodes[0]!.kill()
  await advance(5000)
  const key = ['m:{a}', 'm:{b}', 'm:{c}', 'm:{d}', 'm:{e}', 'm:{f}'].find((each) => leaderOf(world, each)?.index === 2)!
  let [isStopped, count] = [false, 0]
  const increment = (): void =>
    world.nodes[2]!.process!.server!.call(['INCR', key], (reply) => {
      count += Number(reply!.startsWith(':'))
      if (!isStopped) increment()
    })
  for (let client = 0; client < 3; client++) increment()
  await advance(200)
  for (let i = 0; i < 10; i++) expect(await command('EXPIRE', key, '100')).toBe(':1\r\n')
  isStopped = true
  await advance(200)
  expect([Number(String(await command('GET', key)).split('\r\n')[1]), await command('TTL', key)]).toEqual([
    count,
    ':100\r\n',
  ])
})
