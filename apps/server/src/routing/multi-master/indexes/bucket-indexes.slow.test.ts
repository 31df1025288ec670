import { execFileSync } from 'node:child_process'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { backup, restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { entriesPartition } from '@caskade/cluster/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../../node.js'
import { createTestCluster, type TestClusterOptions } from '../../../test-cluster/index.js'
import { caskade } from '../../../testing/caskade-process.js'
import { type Clients, clientsOf, emptyCluster, linesOf, nodeOn } from '../../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../../testing/test-node.js'
import { BucketIndex } from './bucket-index.js'

const pollOptions = { timeout: 60_000, interval: 20 }
const cities = ['Bern', 'Oslo', 'Riga']
const users = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ key: `user:${i}`, value: { city: cities[i % 3] } }))
const memberOf = (server: Node) => server.partitions!.node
/** The entries of a node under a prefix: a zero byte for the indexes of users, and `k` for key indexes. */
const storedAt = ({ server }: { server: Node }, prefix: string): number =>
  memberOf(server).replicaStore!.scan(entriesPartition, undefined, Number.MAX_SAFE_INTEGER, Buffer.from(prefix)).length

async function indexed(count: number, { config, ...options }: TestClusterOptions = {}, settings = {}) {
  const all = { nodes: 3, partitions: 8, ...options, config: { requestTimeoutMs: 60_000, ...config } }
  const cluster = await createTestCluster(all)
  onTestFinished(() => cluster.close())
  const clients = await clientsOf(cluster.node(1).server)
  expect((await clients.http.create('user:', settings)).status).toBe(200)
  await clients.run('import -', linesOf(users(count)))
  await clients.run('index put by-city city --prefix user:')
  const stored = (prefix = '\0') =>
    cluster.nodes.filter(({ isRunning }) => isRunning).map((each) => storedAt(each, prefix))
  const totalOf = (prefix: string) => stored(prefix).reduce((sum, each) => sum + each, 0)
  const untilStored = (total: number) =>
    expect.poll(() => ['\0', 'k'].map(totalOf), pollOptions).toEqual([total, total])
  return { cluster, ...clients, stored, untilStored }
}

async function keysIn({ http }: Pick<Clients, 'http'>, city: string): Promise<string[]> {
  const { body } = await http.ask('GET', `/api/v1/indexes/by-city/records?eq="${city}"&limit=1000`)
  return body.items?.map(({ key }: { key: string }) => key).sort() ?? body.error
}

const statusAt = async ({ http }: Pick<Clients, 'http'>) => (await http.ask('GET', '/api/v1/indexes/by-city')).body

test('a query gives a record as a read does, and only its latest sibling counts', async () => {
  const clients = await indexed(0, {}, { rule: 'siblings' })
  const { http, run, cluster } = clients
  await http.set('user:1', { city: 'Bern' })
  await http.put('user:1', JSON.stringify({ value: { city: 'Oslo' }, expiresAt: cluster.now() + 600_000 }))
  const read = (await http.get('user:1')).body
  expect(read.siblings).toHaveLength(2)
  expect((await http.ask('GET', '/api/v1/indexes/by-city/records')).body.items).toEqual([read])
  expect(await keysIn(clients, 'Bern')).toEqual([])
  expect(await run('index check by-city')).toBe('Records: 1. Entries: 2.\nThe index matches the records.\n')
  cluster.advance(601_000)
  expect([await keysIn(clients, 'Bern'), await keysIn(clients, 'Oslo')]).toEqual([['user:1'], []])
})

test('a query needs a read quorum but no leader, and a node that was away catches up', async () => {
  const clients = await indexed(30, { config: { requestTimeoutMs: 2000 } })
  const { cluster, http, run, untilStored } = clients
  await cluster.kill(3)
  await expect.poll(() => keysIn(clients, 'Oslo'), pollOptions).toHaveLength(10)
  await vi.waitFor(
    () =>
      run('index del by-city')
        .catch(() => {})
        .then(() => run('index put by-city city --prefix user:')),
    pollOptions,
  )
  await http.set('user:new', { city: 'Oslo' })
  await expect.poll(() => run('index check by-city'), pollOptions).toContain('Records: 31. Entries: 31.')
  await cluster.kill(2)
  expect(await keysIn(clients, 'Oslo')).toMatchObject({
    code: 'CASKADE_UNAVAILABLE',
    message: expect.stringContaining('too few replicas'),
  })
  await cluster.restart(3)
  await expect.poll(() => keysIn(clients, 'Oslo'), pollOptions).toHaveLength(11)
  await cluster.restart(2)
  await untilStored(93)

  const single = await indexed(30, { config: { requestTimeoutMs: 2000 } }, { r: 1, w: 3 })
  for (const node of [2, 3]) await single.cluster.kill(node)
  expect(await keysIn(single, 'Oslo')).toHaveLength(10)
})

test('moves, changes of N, expiry, FLUSHALL and drops leave no entries', async () => {
  const config = { repairIntervalSeconds: 1 }
  const clients = await indexed(300, { config })
  const { cluster, http, redis, run, stored, untilStored } = clients
  await untilStored(900)
  await cluster.add()
  await expect.poll(() => stored()[3], pollOptions).toBeGreaterThan(100)
  await untilStored(900)
  for (const n of [2, 3]) {
    await vi.waitFor(async () => expect((await http.create('user:', { n, r: 2, w: 2 })).status).toBe(200), pollOptions)
    await untilStored(300 * n)
    expect(await keysIn(clients, 'Oslo')).toHaveLength(100)
    expect(await run('index check by-city')).toBe('Records: 300. Entries: 300.\nThe index matches the records.\n')
  }
  await redis.all(...users(100).map(({ key }) => `PEXPIRE ${key} 1`))
  cluster.advance(600_000)
  await untilStored(600)
  await redis.last('FLUSHALL')
  await untilStored(0)
  await http.set('user:1', { city: 'Oslo' })
  await run('index del by-city')
  await expect.poll(() => stored(), pollOptions).toEqual([0, 0, 0, 0])

  await run('index put by-city city --prefix user:')
  await redis.last('PEXPIRE user:1 1')
  await vi.waitFor(async () => expect((await http.drop('user:')).status).toBe(200), pollOptions)
  await expect.poll(() => stored(), pollOptions).toEqual([0, 0, 0, 0])
})

test('the list shows the builds of nodes, and fails only on a problem that blocks the index', async () => {
  const clients = await indexed(30)
  const { cluster, run, attempt } = clients
  const fill = (node: number) =>
    vi.spyOn(memberOf(cluster.node(node).server).replicaStore!, 'refusesValues', 'get').mockReturnValue(true)
  const rebuild = () => run('index del by-city').then(() => attempt('index put by-city city --prefix user:'))
  const [third, problem] = [fill(3), { code: 'CASKADE_DISK_FULL' }]
  const [second, number] = [2, 3].map((node) => memberOf(cluster.node(node).server).member)
  expect((await rebuild()).code).toBe(0)
  expect(await statusAt(clients)).toMatchObject({
    isReady: true,
    buildingNodes: [{ node: number, scanned: 0, problem }],
  })
  expect(await run('index list')).toContain(`by-city: node ${number} is building its entries: the disk is too full`)
  const spy = fill(2)
  expect((await rebuild()).err).toContain(`node ${Math.min(second!, number!)}: the disk is too full for index entries`)
  await expect.poll(() => statusAt(clients), pollOptions).toMatchObject({ isReady: false, scanned: 10, problem })
  expect(await keysIn(clients, 'Oslo')).toMatchObject({ message: 'the index by-city is being built: try again later' })
  for (const each of [third, spy]) each.mockRestore()
  await expect
    .poll(() => statusAt(clients), pollOptions)
    .toEqual({
      name: 'by-city',
      prefix: 'user:',
      paths: ['city'],
      isReady: true,
      skipped: { longArrays: 0, twoArrays: 0, longKeys: 0 },
    })
})

test('the list leaves out an index that is dropped while it asks the nodes', async () => {
  const { http } = await indexed(3)
  const { builds } = BucketIndex.prototype
  using _ = vi.spyOn(BucketIndex.prototype, 'builds').mockImplementationOnce(async function (this: BucketIndex) {
    await http.ask('DELETE', '/api/v1/indexes/by-city')
    return builds.call(this)
  })
  expect((await http.ask('GET', '/api/v1/indexes')).body).toEqual({ indexes: [] })
})

test('a page ends after about a MiB, and its cursor is none of a check', async () => {
  const { http } = await indexed(0)
  for (const i of [1, 2, 3, 4]) await http.set(`user:${i}`, { city: `c${i}`, about: 'x'.repeat(400_000) })
  const pageAfter = async (cursor: string) => (await http.ask('GET', `/api/v1/indexes/by-city/records?${cursor}`)).body
  const first = await pageAfter('')
  const second = await pageAfter(`cursor=${first.cursor}`)
  expect([first.items.length, second.items.length, second.cursor]).toEqual([3, 1, undefined])
  const { body } = await http.ask('GET', `/api/v1/indexes/by-city/check?cursor=${first.cursor}`)
  expect(body.error.code).toBe('CASKADE_BAD_CURSOR')
})

test('pages in both directions pass over many deleted entries', async () => {
  const { http, run } = await indexed(0, { nodes: 1 })
  const many = Array.from({ length: 30_000 }, (_, i) => ({ key: `user:gone:${i}`, value: { city: 'Oslo' } }))
  await run('import -', linesOf(many))
  await run('del --prefix user:gone:')
  for (const city of ['Bern', 'Riga']) await http.set(`user:${city}`, { city })
  expect((await run('query by-city -o ndjson')).match(/user:\w+/g)).toEqual(['user:Bern', 'user:Riga'])
  expect((await run('query by-city --reverse -o ndjson')).match(/user:\w+/g)).toEqual(['user:Riga', 'user:Bern'])
})

test('the space that a move needs includes the entries', async () => {
  const { server, run } = await indexed(3000, { nodes: 1 })
  const bytesOfBucket = async (): Promise<number> => {
    await run('compact')
    return Object.values(memberOf(server).spaceReport(false)!.bucketBytes!)[0]!
  }
  const withEntries = await bytesOfBucket()
  await run('index del by-city')
  expect(withEntries).toBeGreaterThan(1.2 * (await bytesOfBucket()))
})

test('a node with corrupt entries builds them again, and the count of keys leaves them out', async () => {
  const clients = await indexed(6000)
  const { cluster, run, untilStored } = clients
  await untilStored(18_000)
  expect(memberOf(cluster.node(2).server).replicaRecordsEstimate).toBeLessThan(6500)
  await (await clientsOf(cluster.node(2).server)).run('compact')
  const directory = join(cluster.node(2).server.config.dataDir, 'cluster', 'node')
  await cluster.stop(2)
  const [name] = (await readdir(directory)).filter((each) => each.endsWith('.sst'))
  const table = await readFile(join(directory, name!))
  // The entries follow the records.
  table[Math.floor(0.85 * table.length)]! ^= 1
  await writeFile(join(directory, name!), table)
  await cluster.restart(2)
  await vi.waitFor(
    async () => expect(await run('index check by-city')).toContain('Records: 6,000. Entries: 6,000.'),
    pollOptions,
  )
  await untilStored(18_000)
  await expect.poll(async () => (await clients.attempt('check --cluster')).code, pollOptions).toBe(0)
})

test('backups bring the index back, with history and encryption on', async () => {
  const encryption = { keys: [Buffer.alloc(32, 0x77)] }
  const keyFile = join(await temporaryDirectory(), 'keys')
  await writeFile(keyFile, `${'7'.repeat(64)}\n`, { mode: 0o600 })
  const from = await indexed(30, { config: { encryption } })
  await from.http.ask('PUT', '/api/v1/history', '{}')
  const expected = await keysIn(from, 'Oslo')
  const clientOf = async ({ server }: Clients) => {
    const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
    onTestFinished(() => client.close())
    return client
  }
  const target = await temporaryDirectory()
  await backup(await clientOf(from), target, { encryption: false, once: true, jobs: 1 })
  const to = await emptyCluster({ nodes: 3 })
  await restore(target, await clientOf(to))
  expect([await keysIn(to, 'Oslo'), storedAt(to, '\0') > 0]).toEqual([expected, true])

  const { path } = JSON.parse(await from.run('backup -o json'))
  const dataDir = join(await temporaryDirectory(), 'restored')
  const restored = await caskade(['restore', path, '--data-dir', dataDir, '--encryption-key-file', keyFile])
  expect(restored.code, restored.err).toBe(0)
  const node = await nodeOn(dataDir, { encryption })
  await expect.poll(() => keysIn(node, 'Oslo'), pollOptions).toEqual(expected)
})

test("a query needs the permission to read all keys with the index's prefix", async () => {
  const { redis } = await indexed(3, { config: { clusterSecret: { secrets: ['a secret that only the nodes know'] } } })
  expect(await redis.last('ACL SETUSER default resetkeys %R~user:1*')).toBe('+OK')
  expect(await redis.last('CASKADE.QUERY by-city')).toMatch(/^-NOPERM/)
  await redis.last('ACL SETUSER default %R~user:*')
  expect(await redis.last('CASKADE.QUERY by-city')).toContain('user:2')
})

// The first format of index entries: a cluster of one with the index by-city of `users(9)`, where user:0 also has an
// earlier sibling in Oslo, and user:1 expires in 2100. The archive never changes.
const archive = fileURLToPath(new URL('../../../../../../test/fixtures/bucket-indexes-v1.tar.gz', import.meta.url))

test.each([false, true])(
  'the stored entries of the fixture are used, and built again after a repair: %s',
  async (isRepaired) => {
    const dataDir = await temporaryDirectory()
    execFileSync('tar', ['-xzf', archive], { cwd: dataDir })
    if (isRepaired) {
      const directory = join(dataDir, 'cluster', 'node')
      for (const name of await readdir(directory))
        if (name.startsWith('MANIFEST')) await writeFile(join(directory, name), 'x')
      expect((await caskade(['repair', directory])).code).toBe(0)
    }
    const node = await nodeOn(dataDir)
    await expect.poll(() => keysIn(node, 'Oslo'), pollOptions).toEqual(['user:1', 'user:4', 'user:7'])
    expect(await node.run('index check by-city')).toBe('Records: 9. Entries: 10.\nThe index matches the records.\n')
    // The fixture's index was built before it had records.
    const index = memberOf(node.server).topology!.catalog!.value.indexes![0]!
    expect(await node.server.clusterParts!.bucketIndexes.of(index)!.builds()).toMatchObject({
      scanned: isRepaired ? 9 : 0,
    })
  },
)

// The first format of key entries: a cluster of one with `user:0` to `user:8` in its default bucket, of which user:1
// expires in 2100 and user:2 is deleted. The archive never changes.
test('the stored key index of the fixture is used without a build', async () => {
  const dataDir = await temporaryDirectory()
  execFileSync('tar', ['-xzf', join(archive, '../key-index-v1.tar.gz')], { cwd: dataDir })
  const member = memberOf((await nodeOn(dataDir)).server)
  const { epoch, buckets } = member.topology!
  const range = { gte: '', lt: undefined, reverse: false, limit: 9, wallMs: 4_102_444_800_000 }
  const request = { about: 'index-entries', epoch, number: -1 - buckets[0]!.number, ...range } as const
  await expect
    .poll(() => member.indexes!.handleRequest(request, member.now), pollOptions)
    .toMatchObject({ entries: [0, 3, 4, 5, 6, 7, 8].map((i) => `user:${i}`), unbuilt: [] })
  expect(member.indexes!.handleRequest({ ...request, limit: 0 }, member.now)).toMatchObject({ scanned: 0 })
})
