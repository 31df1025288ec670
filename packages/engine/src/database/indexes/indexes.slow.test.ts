import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openStore, repairStore, type Store, valueTag } from '../../index.js'
import { hiddenPrefix, hiddenSpace } from '../../keys/hidden-key-format.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { rounds } from '../../testing/rounds.js'
import { SeededRandom } from '../../testing/seeded-random.js'
import { IndexWrites } from './index-writes.js'
import { indexesOf } from './indexes.js'

const keyOf = (i: number) => Buffer.from(`${'abc'[i % 3]}:${String(i).padStart(4, '0')}`)
const json = (value: unknown) => Buffer.from(JSON.stringify(value))
const definition = { prefix: 'b:', paths: ['n'] }
const entryCount = (store: Store) => [...store.scan({ prefix: hiddenPrefix(hiddenSpace.index), keysOnly: true })].length
const isReady = async (store: Store) => (await indexesOf(store).list()).every((index) => index.isReady)

async function untilReady(store: Store): Promise<void> {
  while (!(await isReady(store))) await nextTurn()
}

async function found(store: Store): Promise<string[]> {
  const all: string[] = []
  let cursor: string | undefined
  do {
    const page = await indexesOf(store).query('i', { cursor })
    all.push(...page.entries.map(({ key }) => Buffer.from(key).toString()))
    cursor = page.cursor
  } while (cursor !== undefined)
  return all
}

async function problems(store: Store) {
  const all = { missing: [] as string[], extra: [] as string[] }
  let cursor: string | undefined
  do {
    const step = await indexesOf(store).check('i', cursor)
    for (const kind of ['missing', 'extra'] as const)
      all[kind].push(...step[kind].map((key) => Buffer.from(key).toString()))
    cursor = step.cursor
  } while (cursor !== undefined)
  return all
}

/**
 * Checks the index against the entries expected from parsing every record with `JSON.parse`. A stray entry whose record
 * is gone is detected only by counting entries.
 */
async function assertInStep(store: Store): Promise<void> {
  const expected = [...store.scan({ prefix: Buffer.from('b:') })].flatMap(({ key, value }) => {
    const { n } = value[0] === 0x7b ? JSON.parse(Buffer.from(value).toString()) : { n: [] }
    return [...new Set([n].flat() as number[])].map((each) => ({ n: each, key: Buffer.from(key).toString() }))
  })
  assert.deepEqual((await found(store)).sort(), expected.map(({ key }) => key).sort())
  assert.deepEqual(await problems(store), { missing: [], extra: [] })
  const n = expected[0]?.n ?? 0
  assert.equal(
    (await indexesOf(store).query('i', { eq: [n] })).entries.length,
    expected.filter((each) => each.n === n).length,
  )
}

/** Performs one write of a random kind. */
function write(store: Store, random: SeededRandom, nowMs: number): void {
  const key = () => keyOf(random.below(1500))
  const put = () => {
    const value = [json({ n: random.below(9) }), json({ n: [random.below(4), random.below(4)] }), Buffer.from('text')][
      random.below(3)
    ]!
    store.putSync(key(), value, { expiresAt: random.below(4) === 0 ? nowMs + 1 + random.below(50) : 0 })
  }
  const kind = random.below(200)
  if (kind < 120) put()
  else if (kind < 150) store.deleteSync(key())
  else if (kind < 170) {
    const [from, to] = [key(), key()]
    const record = store.borrow(from, 0, from.length)
    if (record !== undefined)
      store.putFrom(to, 0, to.length, record.bytes, record.valueStart, record.valueEnd, record.expiresAt, 0, 0)
  } else if (kind < 199) {
    const failure = new Error('taken back')
    try {
      store.atomic(() => {
        for (let i = 0; i < 5; i++) put()
        const from = random.below(1500)
        store.deleteRangeSync({ gte: keyOf(from), lt: keyOf(from + 9) })
        if (kind < 180) throw failure
      })
    } catch (error) {
      if (error !== failure) throw error
    }
  } else if (random.below(10) === 0) store.deleteRangeSync({ gte: Buffer.from('a:1'), lt: Buffer.from('c') })
}

/** Keeps writing while the index is built, dropped and rebuilt, with occasional power losses. */
async function runWithCuts(seed: number): Promise<void> {
  const random = new SeededRandom(seed)
  let nowMs = 1_800_000_000_000
  const options = { clock: () => nowMs, memtableBytes: 64 << 10, tableBytes: 64 << 10 }
  let storage = new PowerCutStorage({ mapped: seed % 2 === 0 })
  let store: Store = await openInline(storage, options)
  for (let i = 0; i < 1500; i++) store.putSync(keyOf(i), json({ n: i % 7 }))
  for (let round = 0; round < 8; round++) {
    const changes = random.below(4) === 0 ? [indexesOf(store).drop('i')] : []
    if (changes.length === 0 || random.below(2) === 0) changes.push(indexesOf(store).create('i', definition))
    for (let turns = random.below(8); turns >= 0; turns--) {
      for (let i = 0; i < 40; i++) write(store, random, ++nowMs)
      if (turns > 0) await nextTurn()
    }
    const after = storage.crashClone(random.below(5) / 4, seed + round)
    await Promise.all(changes)
    await store.close()
    storage = after
    store = await openInline(storage, options)
    if (random.below(3) === 0 || (await indexesOf(store).list()).length === 0) continue
    await untilReady(store)
    await assertInStep(store)
  }
  await store.close()
}

test('after any writes and power cuts, also during a build, the entries are those of a full scan', async () => {
  for (let seed = 1; seed <= rounds(40, 6); seed++) await runWithCuts(seed)
}, 300_000)

test.each(['write', 'deleteRange'] as const)('that test finds it if %s forgets the entries', async (method) => {
  const bug = vi.spyOn(IndexWrites.prototype, method).mockImplementation(() => {})
  onTestFinished(() => bug.mockRestore())
  await expect(runWithCuts(1).then(() => runWithCuts(2))).rejects.toThrow(assert.AssertionError)
})

async function filledStore(records = 3000) {
  const root = mkdtempSync(join(tmpdir(), 'caskade-indexes-'))
  const opened: Store[] = []
  onTestFinished(() => Promise.all(opened.map((each) => each.close())).then(() => rmSync(root, { recursive: true })))
  const open = async (name = 'store', options = {}) =>
    opened[opened.push(await openStore(join(root, name), options)) - 1]!
  const store = await open()
  for (let i = 0; i < records; i++) store.putSync(keyOf(i), json({ n: i }), { tag: valueTag.json })
  return { store, open, root }
}

async function indexedStore() {
  const filled = await filledStore()
  await indexesOf(filled.store).create('i', definition)
  await untilReady(filled.store)
  return filled
}

test('check names the records whose entries are missing or wrong', async () => {
  const { store } = await indexedStore()
  const bug = vi.spyOn(IndexWrites.prototype, 'write').mockImplementation(() => {})
  store.putSync(keyOf(1), json({ n: -1 }))
  store.deleteSync(keyOf(4))
  store.putSync(Buffer.from('b:new'), json({ n: 1 }))
  bug.mockRestore()
  expect(await problems(store)).toEqual({ missing: ['b:0001', 'b:new'], extra: ['b:0001', 'b:0004'] })
})

test('a query fails until the index is ready, and a build goes on after the next open where it has noted', async () => {
  const { store, open } = await filledStore()
  const after = keyOf(1501).toString('base64')
  const index = { ...definition, name: 'i', number: 2 ** 24, building: { after, scanned: 501 } }
  const changed = store.catalog!.change((catalog) => ({ ...catalog, indexCount: 1, indexes: [index] }))
  await expect(found(store)).rejects.toMatchObject({
    code: 'CASKADE_INDEX_NOT_READY',
    message: expect.stringContaining('501 records'),
  })
  await Promise.all([store.close(), changed])
  const reader = await open('store', { readOnly: true })
  expect(await indexesOf(reader).list()).toMatchObject([{ isReady: false, problem: { code: 'CASKADE_READ_ONLY' } }])
  await reader.close()
  const again = await open()
  await untilReady(again)
  // The saved progress claimed that 501 records were already indexed. The build resumed after them, so only the other
  // 499 are found.
  expect(await found(again)).toHaveLength(499)
})

test('a write that changes neither value nor expiry writes no entry, and other keys are not read', async () => {
  const { store } = await indexedStore()
  const writesOf = (call: () => unknown) => {
    const before = store.stats().sequence
    call()
    return store.stats().sequence - before
  }
  expect(writesOf(() => store.putSync(keyOf(1), json({ n: 1, other: 2 })))).toBe(1)
  expect(writesOf(() => store.putSync(keyOf(1), json({ n: 2 })))).toBe(3)
  const borrow = vi.spyOn(store, 'borrow')
  expect(writesOf(() => store.putSync(keyOf(0), json({ n: 2 })))).toBe(1)
  expect(borrow).not.toHaveBeenCalled()
})

test('ingest builds the indexes of its keys again, and their old entries are removed', async () => {
  const { store } = await indexedStore()
  await store.ingest([{ key: keyOf(0), value: json({ n: 1 }) }])
  expect(await isReady(store)).toBe(true)
  await store.ingest([1, 4].map((i) => ({ key: keyOf(i), value: json({ n: [-1, -2] }) })))
  await untilReady(store)
  await assertInStep(store)
  await expect.poll(() => entryCount(store), { timeout: 30_000 }).toBe(1002)
  await indexesOf(store).drop('i')
  await expect.poll(() => entryCount(store), { timeout: 30_000 }).toBe(0)
})

test('a checkpoint has its indexes at once; after a repair, or after writes as a member of a cluster, they are built again', async () => {
  const { store, open, root } = await indexedStore()
  const numberIn = (each: Store) => each.catalog!.value!.indexes![0]!.number
  await store.checkpoint(join(root, 'copy'))
  const copy = await open('copy')
  expect(await found(copy)).toHaveLength(1000)
  await copy.close()
  const table = readdirSync(join(root, 'copy')).find((name) => name.endsWith('.sst'))!
  rmSync(join(root, 'copy', table))
  await repairStore(join(root, 'copy'))
  const repaired = await open('copy')
  expect(numberIn(repaired)).toBeGreaterThan(numberIn(store))

  store.catalog!.handOver()
  await expect(found(store)).rejects.toMatchObject({ code: 'CASKADE_WRONG_STORE' })
  store.putSync(keyOf(1), json({ n: -5 }))
  await store.checkpoint(join(root, 'member'))
  store.catalog!.takeBack()
  for (const each of [repaired, store, await open('member')]) {
    await untilReady(each)
    await assertInStep(each)
  }
})

test('a Bitcask store refuses', async () => {
  const { open } = await filledStore(0)
  const indexes = indexesOf(await open('bitcask', { store: 'bitcask' }))
  await expect(indexes.create('i', definition)).rejects.toMatchObject({
    code: 'CASKADE_WRONG_STORE',
    message: expect.stringContaining('caskade convert'),
  })
  expect(await indexes.list()).toEqual([])
})
