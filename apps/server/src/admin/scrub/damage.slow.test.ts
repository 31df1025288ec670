import { createHash, randomBytes } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { Tasks } from '@caskade/engine/internal'
import { describe, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster, type TestClusterNode } from '../../test-cluster/index.js'
import type { TestNodeConfig } from '../../test-cluster/options.js'
import { clientOf } from '../../testing/api-client.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { caskade } from '../../testing/caskade-process.js'
import { redisClient } from '../../testing/redis-client.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

const pollOptions = { timeout: 90_000, interval: 100 }
const keysOf = (prefix: string, count = 1500) => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const keys = keysOf('key:')
const textOf = (key: string) => createHash('sha512').update(key).digest('base64')

async function fill(node: TestClusterNode, which = keys) {
  const replies = await (await redisClient(node.server)).all(...which.map((key) => `SET ${key} ${textOf(key)}`))
  expect(new Set(replies)).toEqual(new Set(['+OK']))
}

/**
 * Creates a cluster with test data, whose log files `logOf` reads. The background verification of tables at startup
 * (warm-up) is disabled, so that each test controls what detects the corruption.
 */
async function filled(nodes = 3, config: TestNodeConfig = {}) {
  const logs = await temporaryDirectory()
  const cluster = await createTestCluster({
    nodes,
    partitions: 8,
    config: (node) => ({
      requestTimeoutMs: 60_000,
      logLevel: 'info',
      logFile: join(logs, `${node}`),
      warmupBytes: 0,
      ...config,
    }),
  })
  await fill(cluster.node(1))
  // Write the first keys again, so that each partition's last log entry is for one of them. A restarted node reapplies
  // that entry, which must not overwrite the keys of the block that a test corrupts.
  await fill(cluster.node(1), keys.slice(0, 110))
  await expect.poll(() => wrongKeys(cluster.nodes.at(-1)!, 'eventual'), pollOptions).toEqual([])
  const logOf = (node: number) => readFileSync(join(logs, `${node}`), 'utf8')
  const hasLoss = () => cluster.nodes.some(({ number }) => logOf(number).includes('writes-may-be-lost'))
  return Object.assign(cluster, { logOf, hasLoss })
}

async function wrongKeys(node: TestClusterNode, how: 'redis' | 'eventual' = 'redis', which = keys) {
  const values: unknown[] = []
  if (how === 'redis') values.push(...(await (await redisClient(node.server)).all(...which.map((key) => `GET ${key}`))))
  for (let at = 0; how === 'eventual' && at < which.length; at += 500) {
    const body = JSON.stringify({ keys: which.slice(at, at + 500) })
    const response = await clientOf(node.server).ask('POST', '/api/v1/kv/batch?consistency=eventual', body)
    expect(response.status, response.text).toBe(200)
    values.push(...response.body.items.map((item: { value?: string } | null) => item?.value))
  }
  return which.flatMap((key, i) => (values[i] === textOf(key) ? [] : [`${key}: ${values[i]}`]))
}

/** Flips a bit in a block of the largest table. */
function flip(directory: string, part: number | ((bytes: Buffer) => number) = 0.25) {
  const [path] = readdirSync(directory)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => join(directory, name))
    .sort((a, b) => statSync(b).size - statSync(a).size)
  const bytes = readFileSync(path!)
  const at = typeof part === 'number' ? Math.floor(bytes.length * part) : part(bytes)
  const file = openSync(path!, 'r+')
  writeSync(file, Buffer.of(bytes[at]! ^ 1), 0, 1, at)
  closeSync(file)
}

/** Stops the node, corrupts its data directory, and restarts it. */
async function damage(cluster: TestCluster, number: number, harm: (directory: string) => unknown = flip) {
  const { directory } = cluster.node(number).server.store
  await cluster.stop(number)
  await harm(directory)
  await cluster.restart(number)
}

const reportOf = async (node: TestClusterNode) => (await clientOf(node.server).ask('GET', '/api/v1/cluster')).body
const check = (node: TestClusterNode) => caskade(['check', '--cluster', '--url', node.url])
const metricsOf = async (node: TestClusterNode) => (await fetch(`${node.url}/metrics`)).text()

async function expectHealed(cluster: Awaited<ReturnType<typeof filled>>, number: number) {
  await expect.poll(() => cluster.logOf(number), pollOptions).toMatch(/"warn".*store-damaged[\s\S]*damage-healed/)
  expect(await check(cluster.node(1))).toMatchObject({ code: 0, out: expect.stringContaining('No damage was found.') })
  expect(await wrongKeys(cluster.node(number), 'eventual')).toEqual([])
  expect(cluster.hasLoss()).toBe(false)
}

describe('a damaged table at one node of three reaches no client, and heals', () => {
  test.each<[string, (cluster: TestCluster) => Promise<unknown>]>([
    ['a read at the leader', async (cluster) => expect(await wrongKeys(cluster.node(2))).toEqual([])],
    ['a read through another node', async (cluster) => expect(await wrongKeys(cluster.node(1))).toEqual([])],
    ['a read of its own copy', async (cluster) => expect(await wrongKeys(cluster.node(2), 'eventual')).toEqual([])],
    [
      'a listing',
      async ({ nodes }) => expect(await (await redisClient(nodes[0]!.server)).last('DBSIZE')).toBe(':1500'),
    ],
    [
      'a transaction',
      async ({ nodes }) => {
        const client = await redisClient(nodes[0]!.server)
        const sorted = keys.toSorted()
        for (let at = 0; at < sorted.length; at += 50) {
          const part = sorted.slice(at, at + 50)
          const reply = await client.last('MULTI', ...part.map((key) => `APPEND ${key} `), 'EXEC')
          expect(reply).toBe(`*50${' :88'.repeat(50)}`)
        }
      },
    ],
    [
      'a compaction',
      async (cluster) => {
        await fill(cluster.node(1), ['key:0', 'key:999'])
        await expect(cluster.node(2).server.store.compactRange()).rejects.toThrow('is damaged')
      },
    ],
  ])('if %s meets it', async (_, meet) => {
    await using cluster = await filled()
    await damage(cluster, 2)
    await expect.poll(async () => (await reportOf(cluster.node(2))).nodes[1].leads, pollOptions).toBeGreaterThan(1)
    await cluster.ready()
    await meet(cluster)
    await expectHealed(cluster, 2)
  })

  test('if caskade repair has dropped the block', async () => {
    await using cluster = await filled()
    await damage(cluster, 2, async (directory) => {
      flip(directory)
      expect(await caskade(['check', directory])).toMatchObject({ code: 4, out: expect.stringContaining('--cluster') })
      expect((await caskade(['repair', directory])).out).toContain('fetches its records again')
    })
    expect(await wrongKeys(cluster.node(2))).toEqual([])
    await expectHealed(cluster, 2)
  })

  test('if the copy for a new node meets it, while the third node is dead', async () => {
    await using cluster = await filled()
    await damage(cluster, 2)
    await expect.poll(async () => (await reportOf(cluster.node(2))).nodes[1].leads, pollOptions).toBeGreaterThan(1)
    await cluster.kill(3)
    const added = await cluster.add()
    expect(await caskade(['node', 'remove', '3', '--wait', '--url', cluster.node(1).url])).toMatchObject({ code: 0 })
    await expectHealed(cluster, 2)
    expect(await wrongKeys(added, 'eventual')).toEqual([])
  })
})

describe('a flipped bit in a log that a running node writes reaches no client', () => {
  /** Flips a bit in the logged value of each given key. */
  function flipValues(directory: string, which: readonly string[]) {
    let flipped = 0
    for (const name of readdirSync(directory).filter((each) => each.endsWith('.log'))) {
      const bytes = readFileSync(join(directory, name))
      const file = openSync(join(directory, name), 'r+')
      for (const at of which.map((key) => bytes.indexOf(textOf(key))).filter((each) => each >= 0))
        flipped += writeSync(file, Buffer.of(bytes[at]! ^ 1), 0, 1, at)
      closeSync(file)
    }
    expect(flipped).toBe(which.length)
  }

  test('in the records', async () => {
    await using cluster = await filled()
    flipValues(cluster.node(2).server.store.directory, keys.slice(0, 50))
    expect(await wrongKeys(cluster.node(2))).toEqual([])
    await expectHealed(cluster, 2)
  })

  test('in the journal, which a node that was away needs', async () => {
    await using cluster = await filled()
    const later = keysOf('later:', 100)
    await cluster.stop(3)
    await fill(cluster.node(1), later)
    await expect.poll(() => wrongKeys(cluster.node(2), 'eventual', later), pollOptions).toEqual([])
    flipValues(join(cluster.node(2).server.store.directory, 'cluster/journal'), later)
    await cluster.restart(3)
    await expect.poll(() => wrongKeys(cluster.node(3), 'eventual', later), pollOptions).toEqual([])
    expect(cluster.logOf(2)).toContain('journal-damaged')
    expect(cluster.logOf(2)).not.toContain('strong-storage-failed')
    await expect.poll(async () => (await check(cluster.node(1))).code, pollOptions).toBe(0)
    const before = cluster.logOf(2).length
    await cluster.restart(2)
    expect(cluster.logOf(2).slice(before)).not.toContain('journal-damaged')
    expect(cluster.hasLoss()).toBe(false)
  })

  test('in the state of the node, which it still knows after a restart', async () => {
    await using cluster = await filled()
    const directory = join(cluster.node(2).server.store.directory, 'cluster/node')
    const path = join(directory, readdirSync(directory).findLast((name) => name.endsWith('.log'))!)
    const at = readFileSync(path).lastIndexOf('\xff\xfftopology', 'latin1')
    const file = openSync(path, 'r+')
    writeSync(file, 'T', at + 2)
    closeSync(file)
    expect(await check(cluster.node(1))).toMatchObject({ code: 4, out: expect.stringContaining('has been repaired') })
    await expectHealed(cluster, 2)
    await cluster.restart(2)
    expect(cluster.logOf(2)).not.toContain('state-damaged')
    expect(cluster.node(2).server.partitions!.node.member).toBe(2)
  })

  test('in a multi-master bucket', async () => {
    await using cluster = await filled()
    const own = keysOf('m:', 100)
    await bucketClient(cluster.node(1)).create('m:', { n: 3, r: 1, w: 3 })
    await fill(cluster.node(1), own)
    flipValues(join(cluster.node(2).server.store.directory, 'cluster/node'), own.slice(0, 10))
    expect(await wrongKeys(cluster.node(2), 'redis', own)).toEqual([])
    await expect.poll(async () => (await check(cluster.node(1))).code, pollOptions).toBe(0)
    await Promise.all([cluster.kill(1), cluster.kill(3)])
    expect(await wrongKeys(cluster.node(2), 'redis', own)).toEqual([])
  })
})

test('the warm-up finds damage that no client has read, and the node heals', async () => {
  await using cluster = await filled(3, { warmupBytes: 2 ** 30 })
  await damage(cluster, 2)
  await expect.poll(() => cluster.logOf(2), pollOptions).toMatch(/warmup-failed.*store-damaged/s)
  await expectHealed(cluster, 2)
})

test('two damaged nodes of three heal from the third', async () => {
  await using cluster = await filled()
  await damage(cluster, 2)
  await damage(cluster, 3, (directory) => flip(directory, 0.6))
  const { code, out, err } = await check(cluster.node(1))
  expect({ code, out }).toEqual({ code: 4, out: expect.stringContaining('The damage has been repaired.') })
  expect(err).toContain('verifying checksums')
  for (const number of [2, 3]) await expectHealed(cluster, number)
})

test('status, doctor and the metrics show a damaged node until it has healed', async () => {
  await using cluster = await filled()
  await damage(cluster, 2)
  cluster.partition(2, { silent: true })
  await expect(async () => [...cluster.node(2).server.store.scan()]).rejects.toThrow('is damaged')
  await expect.poll(() => metricsOf(cluster.node(2)), pollOptions).toMatch(/^caskade_cluster_partitions_damaged 8/m)
  const expectedSummary = 'Node 2 had damaged data, and is fetching 8 partitions again from the other replicas.'
  for (const command of ['status', 'doctor'])
    expect((await caskade([command, '--url', cluster.node(2).url])).out).toContain(expectedSummary)
  cluster.heal()
  await expect.poll(() => metricsOf(cluster.node(2)), pollOptions).toMatch(/^caskade_cluster_partitions_damaged 0/m)
  await expect.poll(async () => (await reportOf(cluster.node(1))).summary[0], pollOptions).toContain('and 3 copies')
})

test('on five nodes under writes, the check finds copies that differ although all checksums match', async () => {
  await using cluster = await filled(5)
  await fill(cluster.node(1), keysOf('more:', 4000))
  let isOver = false
  const writing = (async () => {
    const client = await redisClient(cluster.node(3).server)
    while (!isOver) await client.all(...keysOf('hot:', 20).flatMap((key) => [`DEL ${key}`, `INCR ${key}`]))
  })()
  expect(await check(cluster.node(4))).toMatchObject({ code: 0, out: expect.stringContaining('No damage was found.') })
  const leader = cluster.leaderOf('key:7')
  leader.server.store.deleteSync(Buffer.from('key:7'))
  const { code, out } = await check(cluster.node(4))
  isOver = true
  await writing
  expect(code).toBe(4)
  expect(out).toMatch(
    new RegExp(
      `^Node ${leader.number} had records that differed from the majority in 1 partition.\n.*1 key: "key:7".\n.*\nThe damage has been repaired`,
    ),
  )
  expect(await wrongKeys(cluster.node(1))).toEqual([])
  expect(await check(cluster.node(4))).toMatchObject({ code: 0 })
  expect(cluster.hasLoss()).toBe(false)
})

test('a check without an answer of each node does not end with 0', async () => {
  await using cluster = await filled()
  await cluster.stop(3)
  const { code, out } = await check(cluster.node(1))
  expect(code).toBe(1)
  expect(out).toContain(
    'Not checked, because there was no answer: node 3.\nThe replicas of 8 partitions could not be compared.',
  )
})

test('the scrub in the background finds damage in a running node that no client reads', async () => {
  // Throttle the scrub less, because on a slow machine it would pause for minutes. tasks.test.ts covers the pauses in
  // simulated time.
  const realAdd = Tasks.prototype.add
  using add = vi.spyOn(Tasks.prototype, 'add').mockImplementation(function (this: Tasks, task) {
    return realAdd.call(this, { ...task, pace: 'shared' })
  })
  await using cluster = await filled(3, { scrubIntervalSeconds: 1 })
  expect(add).toHaveBeenCalledWith(expect.objectContaining({ name: 'scrub', pace: 'slow' }))
  const { store } = cluster.node(2).server
  await store.flush()
  flip(store.directory)
  await expectHealed(cluster, 2)
  await expect
    .poll(() => metricsOf(cluster.node(3)), pollOptions)
    .toMatch(/^caskade_cluster_scrub_ended_timestamp_seconds 1/m)
})

describe('a multi-master bucket', () => {
  const own = keysOf('m:', 600)

  test.each(['a listing', 'the check'])('heals when %s meets a damaged table', async (what) => {
    await using cluster = await filled()
    await bucketClient(cluster.node(1)).create('m:', { n: 3, r: 1, w: 3 })
    await fill(cluster.node(1), own)
    await damage(cluster, 2, (directory) => flip(join(directory, 'cluster/node')))
    await cluster.ready()
    if (what === 'a listing') expect(await bucketClient(cluster.node(2)).keys('prefix=m:')).toHaveLength(own.length)
    else
      expect(await check(cluster.node(1))).toMatchObject({ code: 4, out: expect.stringContaining('has been repaired') })
    expect(await wrongKeys(cluster.node(2), 'redis', own)).toEqual([])
    await expect.poll(() => cluster.logOf(2), pollOptions).toMatch(/records-discarded[\s\S]*partition-refetched/)
    await expect.poll(async () => (await check(cluster.node(1))).code, pollOptions).toBe(0)
    await Promise.all([cluster.kill(1), cluster.kill(3)])
    expect(await wrongKeys(cluster.node(2), 'redis', own)).toEqual([])
  })

  async function withBucket(nodes: number, settings: object = {}, config: TestNodeConfig = {}) {
    const cluster = await filled(nodes, config)
    await bucketClient(cluster.node(1)).create('m:', settings)
    await fill(cluster.node(1), own)
    return cluster
  }
  const flipBuckets = (part?: number) => (directory: string) => flip(join(directory, 'cluster/node'), part)

  test('heals at two nodes of three', async () => {
    await using cluster = await withBucket(3, { r: 1, w: 3 })
    await damage(cluster, 2, flipBuckets())
    await damage(cluster, 3, flipBuckets(0.6))
    expect(await check(cluster.node(1))).toMatchObject({ code: 4, out: expect.stringContaining('has been repaired') })
    for (const node of cluster.nodes) expect(await wrongKeys(node, 'redis', own)).toEqual([])
    expect(cluster.hasLoss()).toBe(false)
  })

  test('heals while the third node is dead, and the status reports a possible loss until that one returns', async () => {
    await using cluster = await withBucket(3)
    const summary = async () => (await reportOf(cluster.node(1))).summary.join(' ')
    await cluster.stop(3)
    await damage(cluster, 2, flipBuckets())
    expect(await wrongKeys(cluster.node(2), 'redis', own)).toEqual([])
    await expect
      .poll(summary, pollOptions)
      .toContain('Node 2 has reported since its last start that writes may have been lost')
    await expect.poll(summary, pollOptions).not.toContain('is fetching')
    await cluster.restart(3)
    await expect.poll(summary, pollOptions).not.toContain('may be lost')
  })

  test('with N=1, the keys of the damaged block fail, and all others are served', async () => {
    await using cluster = await withBucket(3, { n: 1, r: 1, w: 1 }, { requestTimeoutMs: 3000 })
    await damage(cluster, 2, flipBuckets())
    expect(await check(cluster.node(1))).toMatchObject({
      code: 4,
      out: expect.stringContaining('Still damaged: node 2'),
    })
    expect((await reportOf(cluster.node(1))).summary.join(' ')).toContain('the only copy of some multi-master records')
    const client = bucketClient(cluster.node(1))
    const statuses = await Promise.all(own.map(async (key) => (await client.get(key)).status))
    expect(new Set(statuses)).toEqual(new Set([200, 503]))
    expect(statuses.filter((status) => status === 503).length).toBeLessThan(100)
  })

  test('the check removes a value that all other replicas have deleted, and names one that only one lacks', async () => {
    await using cluster = await withBucket(3, { r: 1, w: 3 })
    // Purge the records directly to simulate tombstone collection, which would take minutes.
    for (const { number, server } of cluster.nodes) {
      // biome-ignore lint/complexity/useLiteralKeys: the member is protected
      const { local } = server.partitions!.node['core']!.node!
      const store = server.partitions!.node.replicaStore!
      const gone = [[], ['m:1'], ['m:1', 'm:2']][number - 1]!
      for (let partition = 0; partition < 8; partition++) {
        local.watermarks.markRepaired(partition, Date.now() + 1000)
        for (const { key, record } of store.scan(partition, undefined, own.length))
          if (gone.includes(Buffer.from(key).toString('latin1', 4))) local.purge(partition, key, record)
      }
    }
    const { code, out } = await check(cluster.node(2))
    expect(code).toBe(4)
    for (const text of [
      'Node 1 had records that differed from the majority in 1 partition.',
      '"m:1"',
      '"m:2"',
      'still differ',
    ])
      expect(out).toContain(text)
    const client = bucketClient(cluster.node(1))
    const statuses = ['m:1', 'm:2'].map(async (key) => (await client.get(`${key}?consistency=all`)).status)
    expect(await Promise.all(statuses)).toEqual([404, 200])
    await client.del('m:2')
    expect(await check(cluster.node(2))).toMatchObject({ code: 0 })
  })
})

test('the only copy of a record stays damaged: clients get an error, and never "no such key"', async () => {
  await using cluster = await filled(1)
  await bucketClient(cluster.node(1)).create('m:')
  await damage(cluster, 1)
  await cluster.ready()
  const wrong = await wrongKeys(cluster.node(1))
  expect(wrong.length).toBeGreaterThan(0)
  for (const reply of wrong) expect(reply).toContain('is damaged')
  expect((await reportOf(cluster.node(1))).summary.join(' ')).toContain(
    'Node 1 has damage that it cannot repair automatically',
  )
  expect(await check(cluster.node(1))).toMatchObject({
    code: 4,
    out: expect.stringContaining('Still damaged: node 1.'),
  })
})

test.each(['lsm', 'bitcask'] as const)('a node alone with the store %s verifies its files', async (store) => {
  const { node, url } = await testNode({ store })
  await node.store.put(Buffer.from('key'), randomBytes(100))
  expect(await caskade(['check', '--cluster', '--url', url])).toMatchObject({
    code: 0,
    out: expect.stringContaining('No damage was found.'),
  })
  expect(await caskade(['check', '--cluster', './data'])).toMatchObject({ code: 2 })
})

test.each([
  ['an entry', 'indexOf'],
  ['a record', 'lastIndexOf'],
] as const)(
  'an index is rebuilt after all replicas have lost %s, and never answers wrongly',
  async (_what, find) => {
    const cluster = await filled()
    const run = (...args: string[]) => caskade([...args, '--url', cluster.node(1).url])
    const client = await redisClient(cluster.node(1).server)
    expect((await run('index', 'put', 'by-text', 'text', '--prefix', 'z:')).code).toBe(0)
    await client.all(...keysOf('z:', 600).map((key) => `SET ${key} ${JSON.stringify({ text: textOf(key) })}`))
    // Later writes trim the journals, from which the replicas would otherwise heal.
    for (let i = 0; i < 100; i++) await client.last(`SET key:${i % 30} ${'x'.repeat(200_000)}`)
    const members = cluster.nodes.map(({ server }) => server.partitions!.node)
    await expect
      .poll(() => Promise.all(members.map(({ files }) => files!.canJournalShrink())), pollOptions)
      .not.toContain(true)
    const numberOf = () => cluster.node(1).server.partitions!.node.topology!.catalog!.value.indexes![0]!.number
    const before = numberOf()
    for (const { server } of cluster.nodes) await server.store.compactRange()
    const directories = cluster.nodes.map(({ server }) => server.store.directory)
    await Promise.all(cluster.nodes.map(({ number }) => cluster.stop(number)))
    // The text is in the entry's key, which sorts first, and in the record.
    const text = textOf('z:300').slice(20, 40)
    for (const directory of directories) flip(directory, (bytes) => bytes[find](text))
    await Promise.all(cluster.nodes.map(({ number }) => cluster.restart(number)))

    const keysIn = (out: string) => out.match(/"key": "z:\d+"/g)!.sort()
    const firstAnswer = await vi.waitFor(async () => {
      const { code, out, err } = await run('query', 'by-text', '-o', 'ndjson', '--limit', '10000')
      expect(code, err).toBe(0)
      return keysIn(out)
    }, pollOptions)
    expect(firstAnswer).toEqual(keysIn((await run('export', '--prefix', 'z:')).out))
    expect([cluster.hasLoss(), numberOf() > before]).toEqual([true, true])
    expect(await run('index', 'check', 'by-text')).toMatchObject({ code: 0 })
  },
  300_000,
)
