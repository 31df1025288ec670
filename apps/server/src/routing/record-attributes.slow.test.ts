import { valueTag } from '@caskade/engine'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster, type TestClusterNode } from '../test-cluster/index.js'
import type { TestNodeConfig } from '../test-cluster/options.js'
import { bucketClient } from '../testing/bucket-client.js'
import { redisClient } from '../testing/redis-client.js'

// Tests that a record's type, expiry, version and timestamp survive every path between nodes.

const pollOptions = { timeout: 60_000, interval: 50 }
/** A timestamp in the year 2200. */
const expiresAt = 7_258_118_400_000
/** Values that would be read back differently if their type tag were lost. */
const kinds = [{ value: { list: [1] } }, { value: 'dGV4dA==', encoding: 'base64' }]
const fresh = { version: expect.any(Number), timestamp: expect.any(Number) }

interface Item {
  readonly key: string
  readonly version: number
  readonly expiresAt: number
}

/** Returns records with distinct expiry times. The default count is enough to cover all partitions. */
const recordsOf = (prefix: string, count = 12) =>
  Array.from({ length: count }, (_, i) => ({ key: `${prefix}${i + 10}`, ...kinds[i % 2]!, expiresAt: expiresAt + i }))

async function start(nodes: number, config: TestNodeConfig = {}) {
  const cluster = await createTestCluster({ nodes, partitions: 4, config: { requestTimeoutMs: 30_000, ...config } })
  onTestFinished(() => cluster.close())
  return cluster
}

async function putEach(node: TestClusterNode, records: readonly { key: string }[], query = ''): Promise<void> {
  for (const { key, ...body } of records)
    expect((await bucketClient(node).put(key + query, JSON.stringify(body))).status).toBe(200)
}

const getEach = (node: TestClusterNode, records: readonly { key: string }[], query = ''): Promise<Item[]> =>
  Promise.all(records.map(async ({ key }) => (await bucketClient(node).get(key + query)).body))

describe('in strong partitions', () => {
  /** Returns the records in a node's local store, except internal ones. */
  const localReplicas = ({ server }: TestClusterNode) =>
    Array.from(server.store.scan())
      .filter(({ tag }) => tag !== valueTag.hidden)
      .map(({ key, value, sequence: _, ...attributes }) => ({
        key: Buffer.from(key).toString(),
        value: Buffer.from(value).toString(),
        ...attributes,
      }))

  test('every way of writing and of reading keeps them, through every node', async () => {
    const { nodes } = await start(3)
    const [first, second, third] = nodes as [TestClusterNode, TestClusterNode, TestClusterNode]
    const [put, batched, split, transacted, renamed, copied, rewritten] = [...'abcdefg'].map((name) => recordsOf(name))
    await putEach(first, put!)
    expect((await bucketClient(second).write(...batched!)).status).toBe(200)
    const operations = JSON.stringify({ operations: split })
    expect((await bucketClient(third).ask('POST', '/api/v1/kv/batch/write?atomic=false', operations)).status).toBe(200)
    expect((await bucketClient(third).transact(transacted, 'token')).status).toBe(200)
    // COPY and RENAME read a record in one partition, and write it to another.
    const sources = recordsOf('source')
    await putEach(second, sources)
    await putEach(
      second,
      rewritten!.map((record) => ({ ...record, expiresAt: expiresAt - 1 })),
    )
    const { all } = await redisClient(third.server)
    for (const [i, { key }] of sources.entries())
      expect(
        await all(
          'MULTI',
          `COPY ${key} ${copied![i]!.key}`,
          `PEXPIREAT ${rewritten![i]!.key} ${expiresAt + i}`,
          'EXEC',
          `RENAME ${key} ${renamed![i]!.key}`,
        ),
      ).toEqual(['+OK', '+QUEUED', '+QUEUED', '*2 :1 :1', '+OK'])

    const written = [put, batched, split, transacted, renamed, copied, rewritten].flatMap((records) => records!)
    const items = await getEach(first, written)
    expect(items).toEqual(written.map((record) => ({ ...record, ...fresh })))
    const found = items.map((item) => ({ found: true, ...item }))
    const keys = written.map(({ key }) => key)
    for (const node of nodes) {
      const client = bucketClient(node)
      expect(await getEach(node, written)).toEqual(items)
      expect((await client.batch(...keys)).body.items).toEqual(found)
      expect((await client.transact(keys.map((key) => ({ type: 'get', key })))).body.items).toEqual(found)
      expect((await client.ask('GET', '/api/v1/kv')).body.items).toEqual(items)
      await vi.waitFor(
        async () => expect(await getEach(node, written, '?consistency=eventual')).toEqual(items),
        pollOptions,
      )
      await vi.waitFor(() => expect(localReplicas(node)).toEqual(localReplicas(first)), pollOptions)
      const redis = await redisClient(node.server)
      expect(await redis.all(...keys.map((key) => `PEXPIRETIME ${key}`))).toEqual(
        items.map((item) => `:${item.expiresAt}`),
      )
      const { key, version, expiresAt } = items[0]!
      const record = `*4 :${version} :${expiresAt} :${valueTag.json} {"list":[1]}`
      expect(await redis.last(`CASKADE.READ ${key}  `)).toBe(`*1 ${record}`)
      expect(await redis.last(`CASKADE.SCAN    1 forward values`)).toContain(`${key} ${record}`)
    }
  })

  test('an expiry that is given as a duration reaches the leader', async () => {
    const { nodes } = await start(3)
    const ttlMs = 3_600_000
    for (const node of nodes) {
      const [put, batched, transacted] = [...'abc'].map((name) =>
        recordsOf(`${name}${node.number}`, 4).map(({ key }) => ({ key, value: 1, ttlSeconds: ttlMs / 1000 })),
      )
      await putEach(node, put!)
      expect((await bucketClient(node).write(...batched!)).status).toBe(200)
      expect((await bucketClient(node).transact(transacted)).status).toBe(200)
      for (const item of await getEach(node, [...put!, ...batched!, ...transacted!])) {
        expect(item.expiresAt, item.key).toBeGreaterThan(Date.now() + ttlMs / 2)
        expect(item.expiresAt, item.key).toBeLessThan(Date.now() + 2 * ttlMs)
      }
    }
  })

  test('a new node gets them in snapshots, and a node that was away in entries', async () => {
    const cluster = await start(2)
    // Write enough entries that a new replica gets a snapshot instead of replaying the log.
    const early = recordsOf('early', 120)
    await putEach(cluster.node(1), early)
    const before = await getEach(cluster.node(1), early)
    const added = await cluster.add()
    await cluster.ready()
    await cluster.stop(2)
    const late = recordsOf('late')
    await putEach(cluster.node(1), late)
    await cluster.restart(2)
    await cluster.ready()
    const items = [...before, ...(await getEach(cluster.node(1), late))]
    expect(items).toEqual([...early, ...late].map((record) => ({ ...record, ...fresh })))
    for (const node of [added, cluster.node(2)]) {
      await vi.waitFor(() => expect(localReplicas(node)).toEqual(localReplicas(cluster.node(1))), pollOptions)
      expect(await getEach(node, items, '?consistency=eventual')).toEqual(items)
    }
  })
})

describe('in a multi-master bucket', () => {
  /** Reads the records from a node's local replica, with their attributes as the HTTP API reports them. */
  function localReplicas({ server }: TestClusterNode, records: readonly { key: string }[]) {
    const { localMember, bucketKeys } = server.clusterParts!
    const { buckets, clock } = localMember
    return records.map(({ key }) => {
      const bytes = Buffer.from(key)
      return bucketKeys.localRecords(buckets!.multiMasterOf(bytes)!).read(bytes, clock())
    })
  }

  test.for([
    ['hints', {}],
    ['repair', { repairIntervalSeconds: 1 }],
  ] as const)('forwarded writes, reads, %s and moves keep them', async ([variant, config]) => {
    const cluster = await start(3, config)
    const [first, second] = [cluster.node(1), cluster.node(2)]
    expect((await bucketClient(first).create('m:')).status).toBeLessThan(300)
    await cluster.ready()
    await cluster.stop(3)
    const [put, batched, changed] = ['m:a', 'm:b', 'm:c'].map((prefix) => recordsOf(prefix))
    await putEach(first, put!)
    const operations = JSON.stringify({ operations: batched })
    expect((await bucketClient(second).ask('POST', '/api/v1/kv/batch/write?atomic=false', operations)).status).toBe(200)
    await putEach(
      second,
      changed!.map((record) => ({ ...record, expiresAt: expiresAt - 1 })),
    )
    const { last } = await redisClient(first.server)
    for (const { key, expiresAt } of changed!) expect(await last(`PEXPIREAT ${key} ${expiresAt}`)).toBe(':1')
    const written = [...put!, ...batched!, ...changed!]
    const items = await getEach(second, written)
    expect(items).toMatchObject(written.map((record) => ({ ...record, ...fresh })))
    expect(await getEach(first, written)).toEqual(items)
    expect((await bucketClient(first).ask('GET', '/api/v1/kv?prefix=m:')).body.items).toEqual(
      expect.arrayContaining(written.map((record) => expect.objectContaining({ ...record, ...fresh }))),
    )
    const replicaRecords = localReplicas(first, written)

    if (variant === 'repair')
      for (const { server } of [first, second]) {
        const store = server.partitions!.node.replicaStore!
        for (const { name } of store.scanMeta('hint/', undefined, 1000)) store.removeMeta(name)
      }
    await cluster.restart(3)
    await vi.waitFor(() => expect(localReplicas(cluster.node(3), written)).toEqual(replicaRecords), pollOptions)

    const added = await cluster.add()
    const change = JSON.stringify({ drain: [1] })
    expect((await bucketClient(added).ask('POST', '/api/v1/cluster/changes', change)).status).toBe(200)
    await vi.waitFor(() => expect(localReplicas(added, written)).toEqual(replicaRecords), pollOptions)
  })
})
