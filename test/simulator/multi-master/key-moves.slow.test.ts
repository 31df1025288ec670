import { cursorOf, valueTag } from '@caskade/engine'
import { expect, test, vi } from 'vitest'
import {
  change,
  ended,
  entriesOf,
  type Kind,
  keysByStore,
  kinds,
  namesOf,
  until,
  withBuckets,
} from '../clusters/move-deployments.js'
import { count, type Deployment, keysOf, nobody, write } from '../clusters/range-job-deployments.js'

const keysUnder = (stem: string, total: number): string[] => keysOf(total, (i) => `{${stem}-${i}}`).sort()
const operationOf = (key: string, value = 'v', more = {}) =>
  ({
    type: 'put',
    key: Buffer.from(key),
    value: Buffer.from(value),
    tag: 0,
    expiresAt: 0,
    ttlMs: 0,
    conditions: [],
    ...more,
  }) as const
const put = ({ use }: Deployment, ...operation: Parameters<typeof operationOf>) =>
  use((router) => router.write(operationOf(...operation), {}, nobody))
const remove = (deployment: Deployment, key: string) => put(deployment, key, '', { type: 'delete' })
const recordsOf = async ({ use }: Deployment) =>
  (await use(entriesOf)).map(({ key, value, tag, expiresAt }) => [
    `${Buffer.from(key)}`,
    `${Buffer.from(value)}`,
    tag,
    expiresAt,
  ])
const halfway = (deployment: Deployment) => until(deployment, (move) => move!.keysMoved > 0 && !move!.window)
const directions: [Kind, Kind][] = [
  ['strong', 'lww'],
  ['lww', 'strong'],
  ['lww', 'siblings'],
]

test.each<[Record<string, Kind>, string, Kind | 'none', string]>([
  [{}, '{b', 'lww', '{b'],
  [{}, '', 'lww', ''],
  [{ '{b': 'strong' }, '{b', 'siblings', '{b'],
  [{ '{b': 'lww' }, '{b', 'strong', 'strong'],
  [{ '{b': 'small' }, '{b', 'strong', 'strong'],
  [{ '{b': 'lww' }, '{b', 'siblings', '{b'],
  [{ '{b': 'siblings' }, '{b', 'lww', '{b'],
  [{ '{b': 'lww' }, '{b', 'none', 'strong'],
  [{ '': 'lww' }, '{b', 'strong', 'strong'],
  [{ '': 'lww' }, '{b', 'siblings', '{b'],
  [{ '': 'lww' }, '', 'none', 'strong'],
  [{ '': 'lww', '{b': 'strong' }, '{b', 'none', ''],
  [{ '': 'lww', '{b': 'siblings' }, '{b', 'none', ''],
])(
  'in %j, the keys of "%s" go to %s with their types and expiries, and no others do',
  async (layout, prefix, kind, home) => {
    const deployment = await withBuckets({ ...layout, '{bm': 'lww', '{bs': 'strong' })
    const own = [...keysUnder('b', 40), ...keysUnder('bn', 3), ...keysUnder('bz', 30)]
    await write(deployment, [...own, '{bm}', '{bs}', ...(prefix === '' ? [] : ['{a}', '{c}'])])
    await put(deployment, '{b-json}', '[1]', { tag: valueTag.json, ttlMs: 3_600_000 })
    await remove(deployment, own.pop()!)
    const [records, stores] = [await recordsOf(deployment), await keysByStore(deployment)]
    own.push('{b-json}')

    await change(deployment, prefix, kind)
    expect(deployment.world.topology!.keyMove).toMatchObject({ keysTotal: own.length })
    await ended(deployment)

    expect(await recordsOf(deployment)).toEqual(records)
    const expected = Object.entries({ [home]: [], ...stores })
      .map(
        ([name, keys]) =>
          [name, [...keys.filter((key) => !own.includes(key)), ...(name === home ? own : [])].sort()] as const,
      )
      .filter(([, keys]) => keys.length > 0)
    expect(await keysByStore(deployment)).toEqual(Object.fromEntries(expected))
    expect(deployment.world.topology!.prefixes!.filter((each) => each.prefix === prefix)).toEqual(
      kind === 'none' ? [] : [expect.objectContaining({ state: 'active' })],
    )
  },
)

test("the target's default TTL applies to later writes, and not to the keys that move", async () => {
  const deployment = await withBuckets({})
  await write(deployment, ['{m-1}'])
  await deployment.use(({ buckets }) => buckets.put('{m', { ...kinds.lww, ttlSeconds: 60 }, true))
  await ended(deployment)
  await write(deployment, ['{m-2}'])
  expect((await deployment.use(entriesOf)).map(({ expiresAt }) => expiresAt > 0)).toEqual([false, true])
})

test('a write that only one replica has moves too', async () => {
  const deployment = await withBuckets({ '{m': 'small' })
  const { world } = deployment
  for (const node of world.nodes.slice(0, 2)) node.kill()
  await deployment.advance(3000)
  await deployment.use((router) => router.write(operationOf('{m-1}'), {}, nobody), 2)
  for (const node of world.nodes.slice(0, 2)) node.start()
  await deployment.advance(3000)
  await change(deployment, '{m', 'strong')
  await ended(deployment)
  expect(await keysByStore(deployment)).toEqual({ strong: ['{m-1}'] })
})

test.each(directions)('from %s to %s, every listing and count has each key once', async (from, to) => {
  const deployment = await withBuckets({ '{m': from })
  const keys = ['{a}', ...keysUnder('m', 150), '{z}']
  await write(deployment, keys)
  await change(deployment, '{m', to)
  let round = 0
  for (; deployment.world.topology!.keyMove !== undefined; round++) {
    const range = [{ limit: 7 }, { limit: 60, reverse: true }, { order: 'any' as const }][round % 3]!
    const [listed, counted] = await deployment.use(
      (router) => Promise.all([entriesOf(router, range), router.count({ database: 0 })]),
      round % 3,
    )
    expect([namesOf(listed), counted]).toEqual(['reverse' in range ? keys.toReversed() : keys, keys.length])
  }
  expect(round).toBeGreaterThan(2)
})

test.each(directions)('from %s to %s, a clear leaves no key behind', async (from, to) => {
  for (const waitMs of [0, 60, 90, 130]) {
    const deployment = await withBuckets({ '{m': from })
    await write(deployment, keysUnder('m', 200))
    await change(deployment, '{m', to)
    await halfway(deployment)
    await deployment.advance(waitMs)
    await deployment.use((router) => router.deletePrefix(Buffer.from('{m'), {}, {}), 1)
    expect(await count(deployment)).toBe(0)
    await ended(deployment)
    expect(await keysByStore(deployment)).toEqual({})
  }
})

test('an unordered listing fails if its keys have moved since it began, and only then', async () => {
  const deployment = await withBuckets({ '{m': 'lww', '{x': 'lww' })
  await write(deployment, [...keysUnder('m', 60), ...keysUnder('x', 5)])
  const page = (prefix: string, position: object) =>
    deployment.use((router) => router.list({ database: 0, prefix: Buffer.from(prefix), limit: 2, ...position }))
  const begin = async (prefix: string) => {
    const { last, order } = await page(prefix, { order: 'store' })
    return () => page(prefix, { after: last, order })
  }
  const [moved, other] = [await begin('{m'), await begin('{x')]
  const refusal = { code: 'CASKADE_BAD_CURSOR' }
  await change(deployment, '{m', 'siblings')
  await expect(moved()).rejects.toMatchObject(refusal)
  await ended(deployment)
  await expect(moved()).rejects.toMatchObject(refusal)
  expect((await other()).entries).toHaveLength(2)
  expect((await (await begin('{m'))()).entries).toHaveLength(2)
})

test('keys that the target cannot hold are named, and nothing changes', async () => {
  const deployment = await withBuckets({ '{s': 'siblings' })
  await write(deployment, ['{c-plain}', '{s-1}', '{s-2}'])
  await write(deployment, ['{s-2}'])
  await write(deployment, ['{c-long}'], Buffer.alloc(300_000))
  await deployment.command('SADD', '{c-set}', 'a')
  const { epoch } = deployment.world.topology!
  const plan = (prefix: string, kind: Kind) => deployment.use(({ buckets }) => buckets.plan(prefix, kinds[kind]))
  expect(await plan('{c', 'siblings')).toMatchObject({
    keys: 3,
    problems: [
      expect.stringMatching(/"\{c-long\}" has a value above 262144/),
      expect.stringMatching(/"\{c-set\}" is a hash/),
    ],
  })
  expect(await plan('{c-p', 'lww')).toMatchObject({
    keys: 1,
    problems: [],
    notes: expect.arrayContaining([expect.stringContaining('transactions')]),
  })
  expect(await plan('{c', 'strong')).toEqual({ keys: 0, problems: [], notes: [] })
  for (const [prefix, kind, reason] of [
    ['{c', 'lww', '"{c-set}" is a hash'],
    ['{s', 'lww', '"{s-2}" has 2 siblings'],
    ['{s', 'strong', '"{s-2}" has 2 siblings'],
    ['{s', 'none', '"{s-2}" has 2 siblings'],
  ] as const)
    await expect(change(deployment, prefix, kind)).rejects.toMatchObject({
      code: 'CASKADE_BUCKET_NOT_EMPTY',
      message: expect.stringContaining(reason),
    })
  expect(deployment.world.topology!.epoch).toBe(epoch)
})

test('siblings move to a bucket with another siblingsMax', async () => {
  const deployment = await withBuckets({ '{s': 'siblings' })
  for (const value of ['a', 'b', 'c']) await put(deployment, '{s-1}', value)
  await deployment.use(({ buckets }) => buckets.put('{s', { siblingsMax: 3 }, true))
  await ended(deployment)
  const [entry] = await deployment.use(entriesOf)
  expect(entry!.siblings!.map(({ value }) => `${Buffer.from(value)}`)).toEqual(['c', 'b', 'a'])
  await expect(put(deployment, '{s-1}', 'd')).rejects.toMatchObject({ code: 'CASKADE_TOO_MANY_SIBLINGS' })
})

test('siblings that appear during a move stop it until they are merged', async () => {
  const deployment = await withBuckets({ '{s': 'siblings' })
  const keys = keysUnder('s', 100)
  await write(deployment, keys)
  await change(deployment, '{s', 'strong')
  await put(deployment, keys.at(-1)!, 'second')
  await until(deployment, (move) => move!.problem.includes(`"${keys.at(-1)}" has 2 siblings`))
  const { step } = deployment.world.topology!.keyMove!
  await deployment.advance(20_000)
  expect(deployment.world.topology!.keyMove!.step).toBe(step)
  expect(await deployment.command('SET', keys.at(-1)!, 'merged')).toBe('+OK\r\n')
  await ended(deployment)
  expect(await keysByStore(deployment)).toEqual({ strong: keys })
})

test.each<[Kind, Kind, string]>([
  ['strong', 'siblings', '{m-z}'],
  ['siblings', 'strong', '{m-!}'],
])('from %s to %s, the strong keys take only what both buckets hold', async (from, to, key) => {
  const deployment = await withBuckets({ '{m': from })
  await write(deployment, keysUnder('m', 100))
  await change(deployment, '{m', to)
  await halfway(deployment)
  expect(await deployment.command('SADD', key, 'a')).toMatch(/^-WRONGBUCKET A collection needs a strong bucket/)
  await expect(put(deployment, key, 'x'.repeat(300_000))).rejects.toThrow('Such a long key, value or expiry')
  expect(await deployment.command('SADD', '{n}', 'a')).toBe(':1\r\n')
  await ended(deployment)
  expect(await deployment.command('SADD', key, 'a')).toMatch(to === 'strong' ? /^:1/ : /^-WRONGBUCKET/)
})

test('no key moves while a long value that was written during the check remains', async () => {
  const deployment = await withBuckets({})
  await write(deployment, keysUnder('m', 100))
  const { bucketSettings, localMember } = deployment.routers[0]!.clusterParts!
  vi.spyOn(bucketSettings, 'becomeCluster').mockImplementationOnce(async () => {
    await deployment.routers[0]!.writePerPartition([operationOf('{m-z}', 'x'.repeat(300_000))], {}, nobody, 'replace')
  })
  await change(deployment, '{m', 'siblings')
  await until(deployment, (move) => move!.problem.includes('"{m-z}" has a value above'))
  expect([localMember.buckets!.move!.keysMoved, localMember.buckets!.copied.all]).toEqual([0, []])
  await remove(deployment, '{m-z}')
  await ended(deployment)
})

test('only one move runs at a time, and it takes no third settings', async () => {
  const deployment = await withBuckets({ '{m': 'lww' })
  await write(deployment, [...keysUnder('m', 200), '{x}'])
  await change(deployment, '{m', 'strong')
  await expect(change(deployment, '{x', 'lww')).rejects.toThrow('only one move runs at a time')
  await expect(change(deployment, '{m-1', 'strong')).rejects.toThrow(/are moving/)
  await expect(change(deployment, '{m', 'siblings')).rejects.toThrow('asking for its earlier kind and rule')
  await expect(change(deployment, '{m', 'none')).rejects.toThrow('asking for its earlier kind and rule')
  expect(await change(deployment, '{m', 'strong')).toMatchObject({ kind: 'strong', state: 'moving' })
})

test.each<[Record<string, Kind>, Kind | 'none', Kind | 'none', string]>([
  [{}, 'lww', 'none', 'strong'],
  [{}, 'lww', 'strong', 'strong'],
  [{ '{m': 'lww' }, 'none', 'lww', '{m'],
  [{ '{m': 'siblings' }, 'lww', 'siblings', '{m'],
])('in %j, a move to %s is reversed by asking for %s', async (layout, to, back, home) => {
  const deployment = await withBuckets(layout)
  const keys = keysUnder('m', 100)
  await write(deployment, keys)
  await change(deployment, '{m', to)
  await halfway(deployment)
  await remove(deployment, keys.shift()!)
  await change(deployment, '{m', back, 1)
  await ended(deployment)
  expect(await keysByStore(deployment)).toEqual({ [home]: keys })
  expect(deployment.world.topology!.prefixes?.length).toBe(back === 'none' ? undefined : 1)
})

test.each(directions)('from %s to %s, the copies of a failed step revive no deleted key', async (from, to) => {
  const deployment = await withBuckets({ '{m': from })
  const { world } = deployment
  const keys = keysUnder('m', 20)
  await write(deployment, keys)
  const { bucketSettings } = deployment.routers[0]!.clusterParts!
  const changeTopology = bucketSettings.changeTopology.bind(bucketSettings)
  let hasCopied = false
  vi.spyOn(bucketSettings, 'changeTopology').mockImplementation((each) => {
    hasCopied = each.type === 'keyMove' && each.step === 'switch'
    return hasCopied ? new Promise(() => {}) : changeTopology(each)
  })
  await change(deployment, '{m', to)
  await until(deployment, () => hasCopied)
  world.nodes[0]!.kill()
  await until(deployment, (move) => move!.problem.includes('node 1 is down'))
  await deployment.use((router) => router.write(operationOf(keys.shift()!, '', { type: 'delete' }), {}, nobody), 1)
  expect(namesOf(await deployment.use(entriesOf, 1))).toEqual(keys)
  world.nodes[0]!.start()
  await ended(deployment)
  expect(Object.values(await keysByStore(deployment))).toEqual([keys])
})

test.each(directions)('from %s to %s, one refused copy fails its window, and no key is lost', async (from, to) => {
  const deployment = await withBuckets({ '{m': from })
  const keys = keysUnder('m', 20)
  await write(deployment, keys)
  const refusal = { code: 'CASKADE_UNAVAILABLE', message: 'refused' } as const
  const hasKey = (bytes: Uint8Array): boolean => Buffer.from(bytes).includes(keys[3]!)
  let refusals = 0
  const refuses = (bytes: Uint8Array): boolean => hasKey(bytes) && refusals++ === 0
  for (const { partitions, multiMaster } of deployment.routers.map(({ clusterParts }) => clusterParts!)) {
    const [execute, submitWrite] = [partitions.execute.bind(partitions), multiMaster.submitWrite.bind(multiMaster)]
    vi.spyOn(partitions, 'execute').mockImplementation((...args) =>
      refuses(args[1]) ? Promise.reject(Object.assign(new Error(), refusal)) : execute(...args),
    )
    vi.spyOn(multiMaster, 'submitWrite').mockImplementation((...args) =>
      refuses(args[1]) ? args[4]({ status: 'error', ...refusal }) : submitWrite(...args),
    )
  }
  await change(deployment, '{m', to)
  await until(deployment, (move) => move!.problem !== '')
  expect(deployment.world.topology!.keyMove!.keysMoved).toBe(0)
  await ended(deployment)
  expect(Object.values(await keysByStore(deployment))).toEqual([keys])
})

test.each(directions)('from %s to %s, a stream gets each key as a put, and no deletion', async (from, to) => {
  const deployment = await withBuckets({ '{m': from })
  const keys = keysUnder('m', 60)
  await write(deployment, keys)
  await deployment.use(({ history }) => history.set({}))
  await deployment.advance(8000)
  const read = (request: object) => deployment.use(({ history }) => history.read({ limit: 1000, ...request }))
  const since = `${Math.floor(deployment.world.nodes[0]!.wallMs) - 1000}`
  await change(deployment, '{m', to)
  const strongOnly = { database: 0, multiMaster: false }
  await read({ since, ...strongOnly })
  await ended(deployment)
  await deployment.advance(10_000)
  async function changesOf(request: object): Promise<string[]> {
    const changes: string[] = []
    for (let cursor = since, isNewest = false; !isNewest;) {
      const page = await read({ since: cursor, ...request })
      changes.push(...page.changes.map(({ type, key }) => `${type} ${Buffer.from(key)}`))
      ;[cursor, isNewest] = [cursorOf(page.id, page.end), page.isNewest]
    }
    return changes
  }
  const puts = keys.map((key) => `put ${key}`)
  for (const request of [{ database: 0 }, { multiMaster: true }])
    expect([...new Set(await changesOf(request))].sort()).toEqual(puts)
  // A stream of only strong keys has missed that keys have left, or that a failed copy was removed.
  const strong = await changesOf(strongOnly)
  expect(strong.splice(to === 'strong' ? keys.length : 0)).toEqual(to === 'siblings' ? [] : ['reset '])
  expect(strong.sort()).toEqual(to === 'strong' ? puts : [])
  expect(await changesOf({ ...strongOnly, prefix: Buffer.from('{x') })).toEqual([])
  expect((await changesOf({})).filter((each) => each === 'reset ')).toEqual([])
})

test.each(directions)('from %s to %s, every query finds each key once', async (from, to) => {
  const deployment = await withBuckets({ '{m': from })
  const keys = ['{a}', ...keysUnder('m', 150)]
  await write(deployment, keys)
  await deployment.use(({ indexes }) => indexes.create('n', { paths: ['n'] }))
  while (!(await deployment.use(({ indexes }) => indexes.list()))[0]!.isReady) await deployment.advance(200)
  const query = (node: number): Promise<string[]> =>
    deployment.use(async ({ indexes }) => {
      const found: string[] = []
      let cursor: string | undefined
      do {
        const page = await indexes.query('n', { eq: [1], limit: 40, cursor })
        found.push(...namesOf(page.entries))
        cursor = page.cursor
      } while (cursor !== undefined)
      return found.sort()
    }, node)
  await change(deployment, '{m', to)
  let round = 0
  for (; deployment.world.topology!.keyMove !== undefined; round++) expect(await query(round % 3)).toEqual(keys)
  expect(round).toBeGreaterThan(2)
  expect(await query(0)).toEqual(keys)
  expect(await deployment.use(({ indexes }) => indexes.check('n'))).toMatchObject({ missing: [], extra: [] })
})
