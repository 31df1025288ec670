import { connect } from '@caskade/client'
import { expect, test, vi } from 'vitest'
import { encodeOperations } from '../../keyspace/forwarded-command-format.js'
import { withoutValue } from '../../keyspace/operations.js'
import { createTestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

const start = (nodes: number) => createTestCluster({ nodes, partitions: 4, config: { requestTimeoutMs: 20_000 } })
const pollOptions = { timeout: 30_000 }

test('a bucket of a node alone survives a restart, joins, and the end of that node', async () => {
  await using cluster = await start(1)
  const first = () => bucketClient(cluster.node(1))
  await first().set('old:1', 'strong')
  expect(await first().createEmpty('old:')).toBe('CASKADE_BUCKET_NOT_EMPTY')
  expect(first().node.partitions!.isClustered).toBe(false)
  expect((await first().create('ü/')).body).toEqual({
    prefix: 'ü/',
    kind: 'multi-master',
    state: 'active',
    n: 3,
    r: 2,
    w: 2,
    rule: 'lww',
  })
  for (let i = 0; i < 20; i++) await first().set(`ü/${i}`, i)
  await cluster.kill(cluster.node(1))
  await cluster.restart(cluster.node(1))
  expect((await first().get('ü/7')).body.value).toBe(7)
  await cluster.add()
  await cluster.add()
  const third = bucketClient(cluster.node(3))
  await cluster.ready()
  expect(third.node.partitions!.node.topology!.claim.flat()).toHaveLength(12)
  await cluster.kill(cluster.node(1))
  expect(await third.keys('')).toHaveLength(21)
  expect((await third.create('new:')).status).toBe(200)
  expect((await third.drop('new:')).body.error.message).toContain('node 1 is unreachable')
})

test('a write just after the first look for keys makes a creation or deletion fail', async () => {
  await using cluster = await start(3)
  const [a, b] = [bucketClient(cluster.node(1)), bucketClient(cluster.node(2))]
  const { node } = a.node.partitions!
  const change = node.change.bind(node)
  const spy = vi.spyOn(node, 'change')
  for (const act of [() => a.createEmpty('x:'), () => a.dropEmpty('x:')]) {
    spy.mockImplementationOnce((...all) => b.set('x:1?consistency=one', 'kept').then(() => change(...all)))
    expect(await act()).toBe('CASKADE_BUCKET_NOT_EMPTY')
    expect((await b.get('x:1?consistency=all')).body.value).toBe('kept')
    await b.del('x:1')
    // Once the bucket change has made its final check that the prefix has no keys, no node may accept a write to the
    // prefix.
    spy.mockImplementationOnce(change).mockImplementationOnce(async (...all) => {
      expect((await b.set('x:2', 'refused')).status).toBe(503)
      const write = { ...withoutValue('get', Buffer.from('x:2')), type: 'put' as const }
      const partitions = b.node.partitions!
      const { reply } = await partitions.execute(partitions.of(write.key, 0, 3), encodeOperations([write]), true)
      expect(Buffer.from(reply).toString()).toContain('CASKADE_UNAVAILABLE')
      return change(...all)
    })
    expect(await act()).toBe('ok')
  }
})

test('a change waits for a node that does not know it yet, and still takes writes', async () => {
  await using cluster = await start(3)
  const leader = cluster.leaderOf('x:1')
  const [late, other] = [bucketClient(leader), bucketClient(cluster.nodes.find((each) => each !== leader)!)]
  const { localMember } = late.node.clusterParts!
  for (const act of [() => other.createEmpty('x:'), () => other.dropEmpty('x:')]) {
    const { topology } = localMember.node
    const adopt = vi.spyOn(localMember, 'adopt').mockReturnValue()
    const known = vi.spyOn(localMember.node, 'topology', 'get').mockReturnValue(topology)
    const changing = act()
    // Wait until the bucket change has repeatedly polled the node that still has the old topology.
    await expect.poll(() => known.mock.calls.length, pollOptions).toBeGreaterThan(20)
    expect((await late.set('x:1', 'kept')).status).toBe(200)
    adopt.mockRestore()
    known.mockRestore()
    localMember.adopt(localMember.node.topology!)
    expect(await changing).toBe('CASKADE_BUCKET_NOT_EMPTY')
    await other.del('x:1')
    expect(await act()).toBe('ok')
  }
})

test('no acknowledged write is hidden while a bucket is created and deleted again and again', async () => {
  await using cluster = await start(3)
  const clients = cluster.nodes.map(bucketClient)
  for (let round = 0; round < 16; round++) {
    const [a, b] = [clients[round % 3]!, clients[(round + 1) % 3]!]
    const exists = a.node.clusterParts!.localMember.buckets !== undefined
    const changing = exists ? a.drop('x:') : a.create('x:')
    for (let i = 0; i < round % 8; i++) await b.get('other')
    const { status } = await b.set(`x:${round}`, round)
    expect([200, 202]).toContain((await changing).status)
    await expect
      .poll(() => clients.some(({ node }) => node.clusterParts!.localMember.buckets?.move), pollOptions)
      .toBe(false)
    expect((await a.get(`x:${round}`)).status).toBe(status === 200 ? 200 : 404)
    await a.del(`x:${round}`)
  }
  expect(clients[0]!.node.partitions!.node.topology!.buckets).toHaveLength(1)
})

test('other nodes complete a creation whose node has died', async () => {
  await using cluster = await start(3)
  const options = { n: 3, r: 2, w: 2, resolution: { rule: 'lww' } } as const
  await cluster
    .node(1)
    .server.partitions!.node.change({ type: 'prefix', step: 'create', prefix: 'x:', ttlMs: 0, options }, 20_000)
  const b = bucketClient(cluster.node(2))
  const state = async () => (await b.ask('GET', '/api/v1/buckets/x:')).body.state
  await expect.poll(state, pollOptions).toBeDefined()
  await cluster.kill(cluster.node(1))
  await expect.poll(state, pollOptions).toBe('active')
  expect((await b.set('x:1', 1)).status).toBe(200)
})

test('all nodes create the same bucket at once, and both sides of a cut network write to it', async () => {
  await using cluster = await start(3)
  const clients = cluster.nodes.map(bucketClient)
  for (const { status } of await Promise.all(clients.map(({ create }) => create('x:', { rule: 'siblings' }))))
    expect(status).toBe(200)
  const [a, b] = [clients[0]!, clients[1]!]
  await expect.poll(() => a.node.partitions!.node.topology!.claim.flat().length, pollOptions).toBe(12)
  cluster.partition(cluster.node(1))
  await expect.poll(async () => (await a.set('x:1?consistency=one', 'a')).status, pollOptions).toBe(200)
  await expect.poll(async () => (await b.set('x:1', 'b')).status, pollOptions).toBe(200)
  cluster.heal()
  await expect.poll(async () => (await b.get('x:1?consistency=all')).body.siblings?.length, pollOptions).toBe(2)
  // That read says nothing about the link from node 1 to node 3, and a change is refused while a node seems dead.
  await expect.poll(async () => (await a.ask('GET', '/api/v1/cluster')).body.spareNodes, pollOptions).toBe(1)
  expect((await a.create('x:', { r: 1, w: 3 })).body).toMatchObject({ r: 1, w: 3, rule: 'siblings' })
  await expect.poll(async () => (await b.ask('GET', '/api/v1/buckets/x:')).body.state, pollOptions).toBe('active')
  expect((await b.get('x:1')).status).toBe(300)
  expect((await b.ask('GET', '/api/v1/cluster')).body.spareNodes).toBe(0)
})

test('the ports list each key of nested buckets once, and the default bucket ends at database 0', async () => {
  await using cluster = await start(3)
  const [a, b] = [bucketClient(cluster.node(1)), bucketClient(cluster.node(2))]
  const { all, last } = await redisClient(b.node)
  await all('SELECT 3', 'RPUSH list a', 'SELECT 0', 'SET \0binary 1')
  const plan = await a.ask('POST', '/api/v1/bucket-plans', '{"prefix":"","settings":{"kind":"multi-master"}}')
  expect([plan.body, await a.createEmpty('')]).toMatchObject([{ keys: 1, problems: [] }, 'CASKADE_BUCKET_NOT_EMPTY'])
  await last('FLUSHDB')
  for (const [prefix, kind] of [
    ['lock:', 'strong'],
    ['', 'multi-master'],
    ['lock:cart:', 'multi-master'],
  ] as const)
    expect((await a.create(prefix, { kind })).status).toBe(200)
  const keys = ['\0', '\0caskade\0e', '\0caskade\0~', 'a', 'lock:', 'lock:cart:', 'lock:z', 'z'].flatMap((prefix) =>
    Array.from({ length: 150 }, (_, i) => `${prefix}${i}`),
  )
  await all(...keys.map((key) => `SET ${key} 1`))
  expect(await all('DBSIZE', 'LPUSH lock:list a', 'DEL lock:list', 'LPUSH list a')).toEqual([
    `:${keys.length}`,
    ':1',
    ':1',
    expect.stringMatching(
      /^-WRONGBUCKET .* default bucket: .*"caskade bucket put PREFIX --kind strong", or .* databases 1 to 15/,
    ),
  ])
  keys.sort()
  expect((await b.keys('limit=70')).sort()).toEqual(keys)
  expect((await last('KEYS *')).split(' ').slice(1).sort()).toEqual(keys)
  const client = await connect(`caskade://127.0.0.1:${b.node.resp.port}`)
  const scanned: string[] = []
  for await (const page of client.pages()) scanned.push(...page.map(({ key }) => Buffer.from(key).toString()))
  await client.close()
  expect(scanned.sort()).toEqual(keys)
  const drawn = await all(...Array<string>(80).fill('RANDOMKEY'))
  expect(new Set(drawn.filter((key) => !key.startsWith('lock:'))).size).toBeGreaterThan(5)
  expect(await last('FLUSHDB', 'SELECT 3', 'RPUSH list b')).toBe(':2')
  expect((await a.drop('')).status).toBe(200)
})
