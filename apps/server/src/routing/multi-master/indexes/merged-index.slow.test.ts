import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { gates } from '@caskade/cluster/internal'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type Clients, linesOf, nestedCluster, nodeOn } from '../../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../../testing/test-node.js'
import { BucketIndex } from './bucket-index.js'

const pollOptions = { timeout: 60_000, interval: 20 }
/** Of the default bucket, one with small quorums, a strong one, and one with siblings. */
const prefixes = ['user:', 'a:', 'lock:', 'lock:cart:']
/** Runs of one store alternate with records that take turns. */
const recordsOf = (count: number, padding = '') =>
  Array.from({ length: count }, (_, n) => ({
    key: `${prefixes[(n % 40 < 20 ? n : Math.floor(n / 40)) % 4]}${n}`,
    value: { n, padding },
  }))

async function filled(records: readonly object[], nodes = 1): Promise<Clients> {
  const clients = await nestedCluster({ nodes })
  await clients.run('import -', linesOf(records))
  await clients.run('index put by-n n')
  return clients
}

async function pagesOf({ http }: Clients, query: string, between = async (_count: number) => {}): Promise<string[][]> {
  const pages: string[][] = []
  for (let cursor: string | undefined = ''; cursor !== undefined; await between(pages.length)) {
    const path: string = `/api/v1/indexes/by-n/records?${query}${cursor && `&cursor=${cursor}`}`
    const { body } = await http.ask('GET', path)
    expect(body.error).toBeUndefined()
    pages.push(body.items.map(({ key }: { key: string }) => key))
    cursor = body.cursor
  }
  return pages
}

test('a query merges all stores in order, in full pages and in both directions', async () => {
  const records = recordsOf(160)
  const keys = records.map(({ key }) => key)
  const clients = await filled(records, 3)
  for (const limit of [1, 7, 1000])
    for (const reverse of [false, true]) {
      const pages = await pagesOf(clients, `limit=${limit}&reverse=${reverse}`)
      expect(pages.flat()).toEqual(reverse ? keys.toReversed() : keys)
      expect(pages.slice(0, Math.floor(160 / limit)).filter(({ length }) => length !== limit)).toEqual([])
    }
  expect((await pagesOf(clients, 'gte=15&lt=45&limit=9')).flat()).toEqual(keys.slice(15, 45))
  await expect
    .poll(() => clients.run('index check by-n'), pollOptions)
    .toBe('Records: 160. Entries: 160.\nThe index matches the records.\n')
})

test('pages of large values end after about a MiB, and skipped records of each store are found', async () => {
  const records = recordsOf(12, 'x'.repeat(250_000))
  const long = prefixes.map((prefix, i) => ({
    key: `${prefix}long`,
    value: { n: Array.from({ length: 1001 }, (_, j) => 100 + 4 * j + i) },
  }))
  const clients = await filled([...records, ...long])
  const pages = await pagesOf(clients, 'lt=104')
  expect(pages.flat()).toEqual([...records, ...long].map(({ key }) => key))
  expect(pages.map(({ length }) => length)).toEqual([5, 5, 6])
  expect((await clients.http.ask('GET', '/api/v1/indexes/by-n')).body.skipped.longArrays).toBe(4)
})

test('an index without entries explains the records of all stores', async () => {
  const { http } = await filled(prefixes.map((key) => ({ key, value: { other: 1 } })))
  expect((await http.ask('GET', '/api/v1/indexes/by-n')).body.skipped.unmatched).toBe(4)
})

test('an index is ready only once its strong keys and all its buckets are', async () => {
  const { http, server, run } = await nestedCluster()
  await run('import -', linesOf(recordsOf(8)))
  const { node } = server.partitions!
  const full = vi.spyOn(node.replicaStore!, 'refusesValues', 'get').mockReturnValue(true)
  await http.ask('PUT', '/api/v1/indexes/by-n', '{"paths":["n"]}')
  await expect
    .poll(() => node.topology!.catalog!.value.indexes![0]!.building, pollOptions)
    .toEqual({ after: '', scanned: 2, hasStrongEntries: true })
  const status = async () => (await http.ask('GET', '/api/v1/indexes/by-n')).body
  await expect.poll(status, pollOptions).toMatchObject({ isReady: false, problem: { code: 'CASKADE_DISK_FULL' } })
  expect((await status()).buildingNodes).toHaveLength(1)
  full.mockRestore()
  await expect.poll(status, pollOptions).toMatchObject({ isReady: true })
  expect(await run('index check by-n')).toContain('Records: 8. Entries: 8.')
})

test('a cursor stays valid while the records change their stores', async () => {
  const records = recordsOf(40)
  const clients = await filled(records)
  const { http, run } = clients
  const rewritten = async (prefix: string, change: () => Promise<{ status: number }>): Promise<void> => {
    await run(`del --prefix ${prefix}`)
    expect((await change()).status).toBe(200)
    await run('import -', linesOf(records.filter(({ key }) => key.startsWith(prefix))))
  }
  const changes = [
    () => rewritten('user:', () => http.create('user:', { kind: 'strong' })),
    () => rewritten('user:2', () => http.create('user:2')),
    () => rewritten('lock:cart:', () => http.drop('lock:cart:')),
    () => rewritten('a:', () => http.drop('a:')),
  ]
  const pages = await pagesOf(clients, 'limit=6', async (count) => changes[count - 1]?.())
  expect(pages.flat()).toEqual(records.map(({ key }) => key))
  expect(await run('index check by-n')).toContain('Records: 40. Entries: 40.')
})

test('a page is read again if a record changes its store meanwhile', async () => {
  const clients = await filled([{ key: 'user:1', value: { n: 1 } }])
  const { http } = clients
  const { candidates } = BucketIndex.prototype
  let moving: Promise<void> | undefined
  const move = async (): Promise<void> => {
    await http.del('user:1')
    await http.create('user:')
    await http.set('user:1', { n: 1 })
  }
  using _ = vi.spyOn(BucketIndex.prototype, 'candidates').mockImplementation(async function (this: BucketIndex, range) {
    moving ??= move()
    await moving
    return candidates.call(this, range)
  })
  expect(await pagesOf(clients, '')).toEqual([['user:1']])
})

test('an index of a part of a bucket follows its keys to another bucket, and to the strong partitions', async () => {
  const { http, run } = await nestedCluster()
  await run('index put by-city city --prefix lock:user:')
  for (const key of ['lock:cart:1', 'user:1']) await http.set(key, { city: 'Oslo' })
  for (const change of [() => http.create('lock:u'), () => http.drop('lock:u'), () => http.drop('lock:')]) {
    expect((await change()).status).toBe(200)
    await http.set('lock:user:2', { city: 'Oslo' })
    expect((await run('query by-city Oslo')).match(/\S*:\d/g)).toEqual(['lock:user:2'])
    expect(await run('index check by-city')).toContain('Records: 1. Entries: 1.')
    await http.del('lock:user:2')
  }
})

test('before the gate, an index has one store, whichever of index and bucket comes first', async () => {
  const { protocol } = gates.spanningIndexes
  Reflect.set(gates.spanningIndexes, 'protocol', protocol + 1)
  onTestFinished(() => void Reflect.set(gates.spanningIndexes, 'protocol', protocol))
  const { http, run, attempt } = await nestedCluster()
  for (const flag of ['', ' --prefix l', ' --prefix lock:'])
    expect((await attempt(`index put refused city${flag}`)).err, flag).toContain('covers several buckets')
  await run('index put by-city city --prefix lock:user:')
  expect((await http.create('lock:user:x')).body.error.message).toContain('drop the index first')
  expect((await http.create('lock:other:')).status).toBe(200)
})

// The first format of scoped entries and of the limits of buckets: a cluster of one with the multi-master buckets `a:`
// and `b:`, and the strong `page:` and `page:pinned:`. Its index was built before it had records. The archive never changes.
const archive = fileURLToPath(new URL('../../../../../../test/fixtures/spanning-indexes-v1.tar.gz', import.meta.url))

test('the stored entries of the fixture are used without a build, and its limit applies', async () => {
  const dataDir = await temporaryDirectory()
  execFileSync('tar', ['-xzf', archive], { cwd: dataDir })
  const node = await nodeOn(dataDir)
  expect(await pagesOf(node, '')).toEqual([['b:0', 'page:1', 'a:2', 'b:3', 'c:4', 'a:5']])
  const { indexes, bucketLimits } = node.server.partitions!.node.topology!.catalog!.value
  expect(await node.server.clusterParts!.bucketIndexes.of(indexes![0]!)!.builds()).toMatchObject({ scanned: 0 })
  expect(bucketLimits).toEqual([{ prefix: 'page:', maxBytes: 1_000_000, nested: ['page:pinned:'] }])
  await expect.poll(() => node.run('status'), pollOptions).toContain('977 KiB; 13 B at the last count')
})
