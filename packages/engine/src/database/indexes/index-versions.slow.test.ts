import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type IndexQuery, indexesOf, MemoryStore, openStore, type Store, valueTag } from '../../index.js'
import { hiddenPrefix, hiddenSpace } from '../../keys/hidden-key-format.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { indexDefinitionsIn } from '../copy.js'
import { envOf } from '../store-env.js'
import { numbersPerCount } from './index-policy.js'

const id = 1541815603606036481n
const many = Array.from({ length: 1001 }, (_, i) => i)
const longKey = (length: number) => 'l'.repeat(length)

// The fixtures indexes-v1 (written by release 0.6.0) and indexes-v2 have these records, and the index `i` on `a.b` and `c`.
const records: [key: string, json: string, tag: number][] = [
  ['json', '{"a":{"b":"x"},"c":1}', valueTag.json],
  ['text', '{"a":{"b":"x"},"c":2}', valueTag.text],
  ['binary', '{"a":{"b":"x"},"c":3}', valueTag.binary],
  ['dotted', '{"a.b":"x","c":4}', valueTag.raw],
  ['two', '{"a":{"b":["x"]},"c":[5]}', valueTag.json],
  ['many', `{"a":{"b":[${many},"x"]},"c":6}`, valueTag.json],
  [longKey(5000), '{"a":{"b":"x"},"c":7}', valueTag.json],
  [longKey(65_535), '{"a":{"b":"x"},"c":8}', valueTag.json],
  ['ada', `{"a":{"b":${id}},"c":1}`, valueTag.json],
  ['bob', `{"a":{"b":${id + 1n}},"c":0}`, valueTag.json],
]
const allOfX = records.slice(0, 8).map(([key]) => key)

const put = (store: Store, key: string, json: string, tag: number = valueTag.json) =>
  store.putSync(Buffer.from(key), Buffer.from(json), { tag })
const statusOf = async (store: Store) => (await indexesOf(store).list())[0]!
const entryCount = (store: Store) => [...store.scan({ prefix: hiddenPrefix(hiddenSpace.index), keysOnly: true })].length

async function keys(store: Store, query: IndexQuery): Promise<string[]> {
  const all: string[] = []
  for (let cursor: string | undefined, isFirst = true; isFirst || cursor !== undefined; isFirst = false) {
    const page = await indexesOf(store).query('i', { ...query, cursor })
    all.push(...page.entries.map(({ key }) => `${Buffer.from(key)}`))
    cursor = page.cursor
  }
  return all
}

async function checked(store: Store): Promise<{ wrong: number; unindexed: string[] }> {
  const all = { wrong: 0, unindexed: [] as string[] }
  for (let step = await indexesOf(store).check('i'); ; step = await indexesOf(store).check('i', step.cursor)) {
    all.wrong += step.missing.length + step.extra.length
    all.unindexed.push(...Object.entries(step.unindexed).map(([reason, count]) => `${count}: ${reason}`))
    if (step.cursor === undefined) return all
  }
}

async function fixture(name: string, readOnly: boolean): Promise<Store> {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-indexes-'))
  const archive = fileURLToPath(new URL(`../../../../../test/fixtures/${name}.tar.gz`, import.meta.url))
  execFileSync('tar', ['-xzf', archive], { cwd: directory })
  const store = await openStore(directory, { readOnly })
  onTestFinished(() => store.close().then(() => rmSync(directory, { recursive: true })))
  return store
}

async function expectExact(store: Store): Promise<void> {
  expect(await keys(store, { eq: ['x'], limit: 3 })).toEqual(allOfX)
  expect(await keys(store, { gt: 1000, lt: '' })).toEqual(['ada', 'bob'])
  expect(await checked(store)).toEqual({
    wrong: 0,
    unindexed: [
      '2: the key has more than 4096 bytes, so each query reads the record',
      '1: an array has too many elements, so each query reads the record',
    ],
  })
}

test('an index of version 2 is used as it was stored', async () => {
  await expectExact(await fixture('indexes-v2', true))
})

test('an index of version 1 keeps its rules until it is upgraded, but rechecks long numbers', async () => {
  const store = await fixture('indexes-v1', true)
  expect(await statusOf(store)).toMatchObject({
    isOutdated: true,
    skipped: { longArrays: 1, twoArrays: 1, longKeys: 2 },
  })
  const queries = [{ eq: ['x'] }, { eq: [id] }, { gt: id, lt: '' }, { eq: [Number(id)] }, { eq: [999] }]
  expect(await Promise.all(queries.map((query) => keys(store, query)))).toEqual([
    ['json'],
    ['ada'],
    ['bob'],
    [],
    ['many'],
  ])
  expect(await checked(store)).toEqual({
    wrong: 0,
    unindexed: [
      '2: the value is stored as a string or bytes, which the index takes only after its upgrade',
      '1: a.b is missing',
      '2: the key has more than 4096 bytes',
      '1: two paths have arrays',
    ],
  })
})

test('an index of release 0.6.0 upgrades itself, answers meanwhile, and leaves no old entries', async () => {
  const store = await fixture('indexes-v1', false)
  const queries = Array.from({ length: 20 }, async (_, turns) => {
    for (let i = 0; i < turns; i++) await nextTurn()
    do {
      expect(await keys(store, { eq: ['x', 1] })).toEqual(['json'])
      await nextTurn()
    } while ((await statusOf(store)).isOutdated)
  })
  await Promise.all(queries)
  await expectExact(store)
  await expect.poll(() => entryCount(store)).toBe(records.length)
})

test('upgrades go one at a time, give way to a new index, and survive writes and power cuts', async () => {
  let storage = new PowerCutStorage({ mapped: false })
  let store: Store = await openInline(storage, {})
  const indexes = ['i', 'j'].map((name, i) => ({ name, prefix: '', paths: ['n'], number: (i + 1) * numbersPerCount }))
  for (let i = 0; i < 3000; i++) put(store, `k${i}`, '{"n":1}', valueTag.text)
  await store.catalog!.change((catalog) => ({ ...catalog, indexCount: 2, indexes }))
  await store.sync()
  const names = () =>
    store.catalog!.value!.indexes!.map(({ name, building }) => (building ? `(${name})` : name)).join(' ')
  for (let round = 0; round < 4; round++) {
    while (names() === 'i j') await nextTurn()
    expect([names(), indexDefinitionsIn(store.catalog!.value).length]).toEqual(['i (i) j', 2])
    for (let i = 0; i < 3; i++, await nextTurn()) put(store, `k${3 * round + i}`, '{"n":2}', round % 2)
    const after = storage.crashClone(round / 3, round)
    await store.close()
    storage = after
    store = await openInline(storage, {})
  }
  await indexesOf(store).create('new', { prefix: 'none:', paths: ['n'] })
  while (names().includes('(new)')) await nextTurn()
  expect(names()).toBe('i (i) j new')
  while ((await indexesOf(store).list()).some(({ isOutdated }) => isOutdated)) await nextTurn()
  expect([names(), (await keys(store, {})).length, await checked(store)]).toEqual([
    'i j new',
    3000,
    { wrong: 0, unindexed: [] },
  ])
  await store.close()
})

async function indexed(): Promise<Store> {
  const store = new MemoryStore()
  onTestFinished(() => store.close())
  await indexesOf(store).create('i', { paths: ['v'] })
  while (!(await statusOf(store)).isReady) await nextTurn()
  return store
}

test('a query is refused if too many records are skipped, or too large ones', async () => {
  const refusal = (text: string) => ({ code: 'CASKADE_TOO_LARGE', message: expect.stringContaining(text) })
  const store = await indexed()
  const keyOf = (i: number) => longKey(4097) + i
  for (let i = 0; i < 10_000; i++) put(store, keyOf(i), `{"v":${i}}`)
  expect(await keys(store, { eq: [77] })).toEqual([keyOf(77)])
  put(store, keyOf(-1), '{"v":1}')
  await expect(keys(store, { eq: [77] })).rejects.toMatchObject(refusal('more than 10000'))
  expect((await statusOf(store)).skipped.longKeys).toBe(10_000)
  store.deleteRangeSync({})
  for (let i = 0; i < 17; i++) put(store, keyOf(i), `{"v":1,"text":"${'x'.repeat(4 << 20)}"}`)
  await expect(keys(store, { eq: [77] })).rejects.toMatchObject(refusal('more than 64 MiB'))
}, 120_000)

test('long values cost few listings, and a group that is too large to sort is refused unless eq fixes it', async () => {
  const store = await indexed()
  for (let i = 0; i < 900; i++) put(store, `k${i}`, `{"v":"${1000 + i}${'x'.repeat(300)}"}`)
  const list = vi.spyOn(envOf(store), 'list')
  expect((await indexesOf(store).query('i', { limit: 500 })).entries).toHaveLength(500)
  expect(list.mock.calls.length).toBeLessThan(10)
  list.mockRestore()
  const long = 'y'.repeat(256)
  for (let i = 0; i < 102_000; i++) put(store, `y${i}`, `{"v":"${long}"}`)
  await expect(keys(store, { gte: 'y' })).rejects.toThrow('ask for one value with eq')
  expect((await indexesOf(store).query('i', { eq: [long] })).entries).toHaveLength(1000)
}, 120_000)

test('a page of skipped records ends after about a MiB', async () => {
  const store = await indexed()
  put(store, 'k', `{"v":[${many}],"text":"${'x'.repeat(400_000)}"}`)
  expect((await indexesOf(store).query('i')).entries).toHaveLength(3)
  expect(await keys(store, { gte: 990, reverse: true })).toHaveLength(11)
})

test('an entry that stands for millions of combinations yields only those of the page', async () => {
  const store = new MemoryStore()
  onTestFinished(() => store.close())
  await indexesOf(store).create('i', { paths: ['a', 'b'] })
  while (!(await statusOf(store)).isReady) await nextTurn()
  const texts = Array.from({ length: 10_000 }, (_, i) => 'x'.repeat(256) + i)
  put(store, 'k', JSON.stringify({ a: texts, b: texts }))
  expect(await indexesOf(store).query('i')).toMatchObject({ entries: [{}], cursor: expect.any(String) })
})

test.each([false, true])('a cursor finds its long value in a skipped record (reverse: %s)', async (reverse) => {
  const store = await indexed()
  const textOf = (last: string) => 'x'.repeat(3000) + last
  put(store, 'a', JSON.stringify({ v: textOf('a') }))
  put(store, 'many', JSON.stringify({ v: [...many, textOf('b'), textOf('d')] }))
  put(store, 'c', JSON.stringify({ v: textOf('c') }))
  const all = ['a', 'many', 'c', 'many']
  expect(await keys(store, { gte: '', limit: 1, reverse })).toEqual(reverse ? all.toReversed() : all)
})

test.each([false, true])('a cursor whose long value is gone repeats no row (reverse: %s)', async (reverse) => {
  const store = await indexed()
  const order = reverse ? ['d', 'c', 'b', 'a'] : ['a', 'b', 'c', 'd']
  for (const key of order) put(store, key, JSON.stringify({ v: 'x'.repeat(3000) + key }))
  const { cursor } = await indexesOf(store).query('i', { limit: 2, reverse })
  const next = () => indexesOf(store).query('i', { reverse, cursor })
  store.deleteRangeSync({ prefix: Buffer.from(order[1]!) })
  expect((await next()).entries.map(({ key }) => `${Buffer.from(key)}`)).toEqual(order.slice(2))
  store.deleteRangeSync({ prefix: Buffer.from(order[2]!) })
  await expect(next()).rejects.toMatchObject({ code: 'CASKADE_BAD_CURSOR' })
  store.deleteRangeSync({})
  put(store, 'later', JSON.stringify({ v: reverse ? 'w' : 'y' }))
  expect((await next()).entries.map(({ key }) => `${Buffer.from(key)}`)).toEqual(['later'])
})

test.each([false, true])(
  'a cursor after the last of similar long values needs none of them (reverse: %s)',
  async (reverse) => {
    const store = await indexed()
    const order = reverse ? ['c', 'b', 'a'] : ['a', 'b', 'c']
    const headOf = (key: string) => 'x'.repeat(1000) + (key === order[2] ? key : 'b').repeat(2000)
    for (const key of order) put(store, key, JSON.stringify({ v: headOf(key) + key }))
    const { cursor } = await indexesOf(store).query('i', { limit: 2, reverse })
    store.deleteRangeSync({ prefix: Buffer.from(order[1]!) })
    const { entries } = await indexesOf(store).query('i', { reverse, cursor })
    expect(entries.map(({ key }) => `${Buffer.from(key)}`)).toEqual([order[2]])
  },
)
