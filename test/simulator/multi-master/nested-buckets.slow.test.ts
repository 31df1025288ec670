import { storedKey } from '@caskade/cluster/testing'
import { expect, test, vi } from 'vitest'
import { partitionOf } from '../clusters/caskade-cluster.js'
import { cluster } from '../clusters/deployments.js'
import { count, type Deployment, keysOf, nobody, write } from '../clusters/range-job-deployments.js'
import { leaderOf } from '../faults/targeted.js'

const kinds = { strong: { kind: 'strong' }, lww: { kind: 'multi-master' } } as const
type Layout = Record<string, keyof typeof kinds>

const create = ({ use }: Deployment, prefix: string, kind: keyof typeof kinds) =>
  use(({ clusterParts }) => clusterParts!.bucketSettings.put(prefix, kinds[kind]))
const drop = ({ use }: Deployment, prefix: string) =>
  use(({ clusterParts }) => clusterParts!.bucketSettings.delete(prefix))
const deletePrefix = ({ use }: Deployment, prefix: string) =>
  use((router) => router.deletePrefix(Buffer.from(prefix), {}, {}))
/** The simulator's strong store needs keys that begin with their hash tag. */
const keysUnder = (stem: string, count: number) => keysOf(count, (i) => `{${stem}-${i}}`)
const keyIn = (partition: number) => keysUnder('b', 300).find((key) => partitionOf(key) === partition)!
const put = (key: string) =>
  ({
    type: 'put',
    key: Buffer.from(key),
    value: Buffer.from('1'),
    tag: 0,
    expiresAt: 0,
    ttlMs: 0,
    conditions: [],
  }) as const

async function withBuckets(layout: Layout) {
  const deployment = await cluster()
  for (const [prefix, kind] of Object.entries(layout)) await create(deployment, prefix, kind)
  return deployment
}

async function listed({ use }: Deployment, prefix = '', range = {}) {
  const found: string[] = []
  await use((router) =>
    router.visit(
      { database: 0, prefix: Buffer.from(prefix), limit: 3, ...range },
      ({ key }) => found.push(Buffer.from(key).toString()) > 0,
    ),
  )
  return found
}

test('listings, counts and clears treat each key once, by its own bucket', async () => {
  const deployment = await withBuckets({ '{l': 'strong', '{lc': 'lww', '{lcs': 'strong', '': 'lww', '{m': 'lww' })
  const stems = ['a', 'la', 'lc', 'lcs', 'lcz', 'lz', 'm', 'z']
  const keys = stems.flatMap((stem) => keysUnder(stem, 7))
  await write(deployment, keys)
  const bucketOrder = (await listed(deployment, '', { order: 'any' })).map((key) =>
    key
      .replace(/^\{(\w+).*/, '$1')
      .replace(/^z$/, 'a')
      .replace('lcz', 'lc'),
  )
  expect(bucketOrder.filter((stem, i) => stem !== bucketOrder[i - 1])).toEqual(['a', 'la', 'lc', 'lcs', 'lz', 'm'])
  for (const prefix of ['', '{', '{l', '{la', '{lc', '{lcs', '{lcz', '{z']) {
    const expected = keys.filter((key) => key.startsWith(prefix))
    expect(await listed(deployment, prefix), prefix).toEqual(expected)
    expect(await listed(deployment, prefix, { reverse: true }), prefix).toEqual(expected.toReversed())
    expect((await listed(deployment, prefix, { order: 'any' })).sort(), prefix).toEqual(expected)
    const selection = { database: 0, prefix: Buffer.from(prefix) }
    expect(await deployment.use((router) => router.count(selection)), prefix).toBe(expected.length)
  }
  await expect(listed(deployment, '{l', { reverse: true, order: 'store' })).rejects.toThrow('"{lc" cannot be reversed')
  await deletePrefix(deployment, '{lc')
  expect((await listed(deployment)).sort()).toEqual(keys.filter((key) => !key.startsWith('{lc')).sort())
  await deployment.use((router) => router.clear(0))
  expect(await count(deployment)).toBe(0)
})

test.each<[Layout, 'create' | 'delete', keyof typeof kinds]>([
  [{}, 'create', 'lww'],
  [{ '{': 'strong' }, 'create', 'lww'],
  [{ '': 'lww' }, 'create', 'strong'],
  [{ '': 'lww' }, 'create', 'lww'],
  [{ '': 'lww', '{b': 'strong' }, 'delete', 'strong'],
  [{ '': 'lww', '{b': 'lww' }, 'delete', 'lww'],
  [{ '{b': 'lww' }, 'delete', 'lww'],
])('in %j, a key prevents the %s of a %s bucket, unless a nested bucket has it', async (layout, action, kind) => {
  const deployment = await withBuckets({ ...layout, '{bm': 'lww', '{bs': 'strong' })
  const others = ['{a}', '{bm}', '{bs}', '{c}']
  await write(deployment, [...others, '{bz}'])
  const change = () => (action === 'create' ? create(deployment, '{b', kind) : drop(deployment, '{b'))
  await expect(change()).rejects.toMatchObject({
    code: 'CASKADE_BUCKET_NOT_EMPTY',
    message: expect.stringMatching(/^the key "\{bz\}" exists, .*"caskade bucket put"/),
  })
  expect(await listed(deployment, '{bz')).toEqual(['{bz}'])
  await deletePrefix(deployment, '{bz')
  await change()
  await write(deployment, ['{bz}'])
  expect((await listed(deployment)).sort()).toEqual([...others, '{bz}'].sort())
})

test('a strong bucket in a strong one comes and goes with its keys, also while a node is dead', async () => {
  const deployment = await withBuckets({ '': 'lww', '{a': 'strong' })
  await write(deployment, ['{ab}'])
  deployment.world.nodes[2]!.kill()
  await deployment.advance(8000)
  await create(deployment, '{ab', 'strong')
  await drop(deployment, '{ab')
  expect(await listed(deployment)).toEqual(['{ab}'])
  await expect(create(deployment, '{b', 'strong')).rejects.toThrow(
    'the bucket cannot be changed while node 3 is unreachable, because that node may have keys of the default bucket',
  )
})

test('a bucket that is larger than a page is searched to its end, by one node, while its other keys are written', async () => {
  const deployment = await withBuckets({ '': 'lww' })
  const { routers, world } = deployment
  await write(deployment, keysUnder('a', 4500))
  for (const key of [keyIn(0), keyIn(31)]) {
    await write(deployment, [key])
    await expect(create(deployment, '{b', 'strong')).rejects.toThrow(key)
    await deployment.use((router) => router.write({ ...put(key), type: 'delete' }, {}, nobody))
  }
  const searches = routers.map(({ clusterParts, runtime }) => {
    const find = clusterParts!.bucketKeys.find.bind(clusterParts!.bucketKeys)
    return vi
      .spyOn(clusterParts!.bucketKeys, 'find')
      .mockImplementation((...all) => runtime.sleep(5000).then(() => find(...all)))
  })
  let isCreated = false
  for (const node of world.nodes)
    node.process!.server!.use(
      async (router) => {
        while (!isCreated) await router.write(put(`{a-${node.index}}`), {}, nobody)
      },
      (_, error) => expect(error).toBeUndefined(),
    )
  await create(deployment, '{b', 'strong')
  isCreated = true
  expect(searches.map(({ mock }) => mock.calls.length)).toEqual([2, 0, 0])
})

test('a change waits for a write that a node has admitted before it', async () => {
  const deployment = await withBuckets({ '': 'lww' })
  const server = deployment.world.nodes[1]!.process!.server!
  const { requests, runtime } = server.member
  const submit = requests.submit.bind(requests)
  const held = vi.spyOn(requests, 'run').mockReturnValue()
  const written = vi.fn()
  server.use((router) => router.write(put('{b}'), {}, nobody), written)
  server.use(async () => {
    await runtime.sleep(1000)
    held.mockRestore()
    // Another request makes the queue run again.
    submit({ type: 'get', id: requests.nextId(), bucket: '', key: Buffer.from('a'), deadlineMs: 0 }, () => {})
  })
  await expect(create(deployment, '{b', 'strong')).rejects.toThrow('the key "{b}"')
  expect(written).toHaveBeenCalledWith(expect.objectContaining({ version: expect.any(Number) }), undefined)
})

test.each(['strong', 'lww'] as const)(
  'a request that has missed the creation of a %s bucket is refused',
  async (kind) => {
    const deployment = await withBuckets({ '': 'lww' })
    const key = Buffer.from('{b}')
    const parent = deployment.routers[0]!.multiMasterOf(key)!
    await create(deployment, '{b', kind)
    const refusal = { code: 'CASKADE_UNAVAILABLE' }
    await expect(
      deployment.use(
        (router) =>
          new Promise((succeeded, failed) =>
            router.multiMaster!.writeOne(parent, put('{b}'), {}, nobody, { succeeded, failed }),
          ),
      ),
    ).rejects.toMatchObject(refusal)
    await expect(
      deployment.use(
        (router) =>
          new Promise((succeeded, failed) => router.multiMaster!.read(parent, key, {}, nobody, { succeeded, failed })),
      ),
    ).rejects.toMatchObject(refusal)
  },
)

test('changes of buckets that overlap wait for each other', async () => {
  const deployment = await cluster()
  const { bucketSettings } = deployment.routers[0]!.clusterParts!
  await deployment.use(async ({ runtime, clusterParts }) => {
    const outer = bucketSettings.put('{', kinds.lww)
    while (clusterParts!.localMember.buckets === undefined) await runtime.sleep(1)
    expect(clusterParts!.localMember.buckets.named('{')!.state).toBe('creating')
    await Promise.all([outer, bucketSettings.put('{b', kinds.strong)])
  })
  expect(deployment.world.topology!.prefixes!.map(({ state }) => state)).toEqual(['active', 'active'])
})

test.each(['strong', 'lww'] as const)(
  'a creation succeeds if another has made the %s bucket during its search',
  async (kind) => {
    const deployment = await withBuckets({ '': 'lww' })
    const { clusterParts, runtime } = deployment.routers[1]!
    const { bucketKeys } = clusterParts!
    const find = bucketKeys.find.bind(bucketKeys)
    vi.spyOn(bucketKeys, 'find').mockImplementationOnce((...all) => runtime.sleep(1000).then(() => find(...all)))
    const ended = vi.fn()
    deployment.world.nodes[1]!.process!.server!.use(
      ({ clusterParts }) => clusterParts!.bucketSettings.put('{b', kinds[kind]),
      ended,
    )
    await create(deployment, '{b', kind)
    await write(deployment, ['{b}'])
    await deployment.advance(1200)
    expect(ended).toHaveBeenCalledWith(expect.objectContaining({ prefix: '{b', state: 'active' }), undefined)
  },
)

test('a page that ends at a deleted key of another bucket does not derail the listing', async () => {
  const deployment = await withBuckets({ '': 'lww' })
  const { clusterParts } = deployment.routers[0]!
  const keys = [...keysUnder('a', 10), ...keysUnder('z', 10)]
  await write(deployment, keys)
  await create(deployment, '{b', 'strong')
  await write(deployment, keysUnder('b', 5))
  // Each scan stops early once, as it does after thousands of tombstones.
  const next = clusterParts!.bucketPages.next.bind(clusterParts!.bucketPages)
  const first = keyIn(0)
  expect(keys.map(partitionOf)).not.toContain(0)
  vi.spyOn(clusterParts!.bucketPages, 'next')
    .mockResolvedValueOnce({ found: [], last: Buffer.from(first) })
    .mockImplementationOnce(async (...all) => ({ ...(await next(...all)), last: Buffer.from(first) }))
  const list = clusterParts!.scans.list.bind(clusterParts!.scans)
  vi.spyOn(clusterParts!.scans, 'list')
    .mockResolvedValueOnce({ records: new Uint8Array(), last: Buffer.from('{a-0}') })
    .mockImplementation(async (range) => {
      const page = await list(range)
      return page.last === undefined && page.records.length > 0 ? { ...page, last: Buffer.from('{z-0}') } : page
    })
  expect((await listed(deployment, '', { order: 'store' })).sort()).toEqual([...keys, ...keysUnder('b', 5)].sort())
})

test.each([0, 2])('with r = w = 1, a conditional write sees the plain write that only node %i has', async (node) => {
  const { world, use, command } = await cluster()
  await use(({ clusterParts }) => clusterParts!.bucketSettings.put('', { kind: 'multi-master', r: 1, w: 1 }))
  const key = keysUnder('a', 50).find((each) => leaderOf(world, each)!.index === 1)!
  await use((router) => router.write({ ...put(key), value: Buffer.from('5') }, { consistency: 'all' }, nobody))
  const stored = storedKey(world.topology!.buckets.at(-1)!.number, Buffer.from(key))
  for (const { index, process } of world.nodes)
    if (index !== node) process!.server!.member.replicaStore!.remove(partitionOf(key), stored)
  expect(await command('INCR', key)).toBe(':6\r\n')
})

test('a cluster that is multi-master as a whole lists and counts its keys without a leader', async () => {
  const deployment = await cluster()
  await deployment.use(({ clusterParts }) => clusterParts!.bucketSettings.put('', { kind: 'multi-master', r: 1, w: 3 }))
  await write(deployment, keysUnder('a', 5))
  for (const node of deployment.world.nodes.slice(1)) node.kill()
  await deployment.advance(8000)
  expect([await count(deployment), (await listed(deployment)).length]).toEqual([5, 5])
})
