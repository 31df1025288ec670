import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../../../test-cluster/index.js'
import { bucketKinds } from '../../../testing/bucket-kinds.js'

const names = Array.from({ length: 60 }, (_, i) => `key:${100 + i}`)
const pairs = names.flatMap((name) => [name, '1'])
const config = {
  requestTimeoutMs: 30_000,
  password: 'of the default user',
  clusterSecret: { secrets: ['only the nodes of this test know it'] },
}

async function connect({ port }: { readonly port: number }): Promise<RespClient> {
  const client = await RespClient.connect(port)
  onTestFinished(() => client.close())
  await client.call('AUTH', config.password)
  return client
}

type Step = (cursor: string) => Promise<string>
const scanAt =
  (client: RespClient): Step =>
  (cursor) =>
    client.call('SCAN', cursor, 'MATCH', 'key:*', 'COUNT', '4')
const firstCursor = async (client: RespClient) => stringsIn(await scanAt(client)('0'))[0]!

/**
 * Continues a SCAN to its end, fetching each page of results with the next function in `steps`, and returns the keys
 * found.
 */
async function rest(steps: readonly Step[], from = '0'): Promise<string[]> {
  const found: string[] = []
  for (let [cursor, turn] = [from, 0]; turn === 0 || cursor !== '0'; turn++) {
    const reply = await steps[turn % steps.length]!(cursor)
    expect(reply).not.toContain('-ERR')
    const [next, ...page] = stringsIn(reply) as string[]
    expect(Number.isSafeInteger(Number(next))).toBe(true)
    cursor = next!
    found.push(...page)
  }
  return found
}

describe.each(bucketKinds)('with a $name default bucket', (kind) => {
  let cluster: TestCluster

  beforeAll(async () => {
    cluster = await createTestCluster({ nodes: 1, partitions: 16, defaultBucket: kind.name, config })
  })
  afterAll(() => cluster.close())

  const inKeyOrder = (keys: string[]): string[] => (kind.differs('wholeBucketOrder') ? keys.toSorted() : keys)

  test('a cursor of a node alone goes on at the nodes that join it', async () => {
    const first = await connect(cluster.node(1))
    await first.call('MSET', ...pairs)
    const [cursor, ...page] = stringsIn(await scanAt(first)('0')) as string[]
    const others = [await connect(await cluster.add()), await connect(await cluster.add())]
    await cluster.ready()
    expect(page).toHaveLength(4)
    expect(inKeyOrder([...page, ...(await rest([...others, first].map(scanAt), cursor))])).toEqual(names)
  })

  test('in another database, and for a user who may read only some keys', async () => {
    const pool = await Promise.all(cluster.nodes.map(connect))
    expect(await pool[0]!.call('ACL', 'SETUSER', 'ada', 'on', '>secret', '~key:*', '+@all')).toBe('+OK\r\n')
    for (const client of pool) await client.call('SELECT', '3')
    await pool[0]!.call('MSET', 'hidden', '1', ...pairs.slice(20))
    for (const client of pool) await expect.poll(() => client.call('AUTH', 'ada', 'secret')).toBe('+OK\r\n')
    expect(await rest(pool.map(scanAt))).toEqual(names.slice(10))
    const cursor = await firstCursor(pool[0]!)
    expect(await pool[1]!.call('SCAN', cursor)).toMatch(/^-NOPERM/)
    await pool[1]!.call('SELECT', '0')
    expect(inKeyOrder(await rest([scanAt(pool[1]!)], cursor))).toEqual(names)
  })

  test('the scan of a cluster client stays with the partitions of its first node', async () => {
    const pool = await Promise.all(cluster.nodes.map(({ server }) => connect({ port: server.clusterClientPort })))
    const found: string[] = []
    for (const first of pool.keys()) found.push(...(await rest([...pool.slice(first), ...pool].map(scanAt))))
    expect(found.sort()).toEqual(names)
  })

  if (!kind.differs('collections'))
    test.each([
      ['HSCAN', 'HSET', pairs],
      ['SSCAN', 'SADD', names],
      ['ZSCAN', 'ZADD', pairs.toReversed()],
    ])('%s goes on at every node', async (scan, add, words) => {
      const pool = await Promise.all(cluster.nodes.map(connect))
      await pool[0]!.call(add, scan, ...words, ...Array.from({ length: 1000 }, (_, i) => `${i}`))
      const found = await rest(pool.map((client) => (cursor) => client.call(scan, scan, cursor, 'MATCH', 'key:*')))
      expect(found.filter((word) => word !== '1').sort()).toEqual(names)
      await pool[0]!.call('DEL', scan)
    })

  test('a scan misses no key if the node of its cursor is dead or has started again', async () => {
    const cursor = await firstCursor(await connect(cluster.node(3)))
    const clusterClientCursor = await firstCursor(await connect({ port: cluster.node(3).server.clusterClientPort }))
    await cluster.kill(3)
    const other = await connect(cluster.node(1))
    expect(inKeyOrder(await rest([scanAt(other)], cursor))).toEqual(names)
    expect(await scanAt(other)(clusterClientCursor)).toMatch(/^-ERR invalid cursor: /)
    await cluster.restart(3)
    await cluster.ready()
    expect(inKeyOrder(await rest([scanAt(await connect(cluster.node(3)))], cursor))).toEqual(names)
  })
})

test('a scan that loses each of its cursors ends with an error', async () => {
  const standalone = await createTestCluster({ nodes: 1, config })
  onTestFinished(() => standalone.close())
  await (await connect(standalone)).call('MSET', ...pairs)
  let cursor = '0'
  for (let start = 0; start < 8; start++) {
    const [next, ...page] = stringsIn(await scanAt(await connect(standalone))(cursor))
    expect(page).toEqual(names.slice(0, 4))
    cursor = next!
    await standalone.restart()
  }
  expect(await scanAt(await connect(standalone))(cursor)).toMatch(/^-ERR invalid cursor: /)
})

test('with one partition, plain commands, scripts and EXEC share their cursors', async () => {
  const single = await createTestCluster({ nodes: 3, partitions: 1, config })
  onTestFinished(() => single.close())
  const pool = await Promise.all(single.nodes.map(connect))
  await pool[0]!.call('MSET', ...pairs)
  const steps = pool.flatMap((client): Step[] => [
    scanAt(client),
    (cursor) => client.call('EVAL', "return redis.call('scan', tonumber(ARGV[1]), 'count', 4)", '0', cursor),
    scanAt(client),
    async (cursor) => {
      await client.call('MULTI')
      await scanAt(client)(cursor)
      return client.call('EXEC')
    },
  ])
  expect(await rest(steps)).toEqual(names)
})
