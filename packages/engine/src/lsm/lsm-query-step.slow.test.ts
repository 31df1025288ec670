import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { recordKeyOf } from '../database/indexes/index-key-format.js'
import { IndexRange } from '../database/indexes/index-query.js'
import { indexesOf } from '../database/indexes/indexes.js'
import { type QueryStepRange, queryStep } from '../interface/query-step.js'
import type { Store } from '../interface/store.js'
import type { IndexQuery } from '../interface/store-indexes.js'
import { openInline, storeDirectory } from '../testing/inline-store.js'
import { PowerCutStorage } from '../testing/power-cut-storage.js'
import { rounds } from '../testing/rounds.js'
import { SeededRandom } from '../testing/seeded-random.js'
import type { LsmOptions } from './lsm-store.js'
import { RunCursor } from './memtable/run-cursor.js'

const keyOf = (i: number) => Buffer.from(`r:${String(i).padStart(5, '0')}`)
const json = (n: unknown) => Buffer.from(JSON.stringify({ n }))
const text = (bytes: Uint8Array, start?: number, end?: number) =>
  Buffer.from(bytes.subarray(start, end)).toString('latin1')
const large = { memtableBytes: 8 << 20, tableBytes: 8 << 20 }

async function indexed(options: Partial<LsmOptions>, records = 0, storage = new PowerCutStorage({ mapped: true })) {
  const store: Store = await openInline(storage, options)
  onTestFinished(() => store.close())
  await indexesOf(store).create('i', { prefix: 'r:', paths: ['n'] })
  while (store.catalog!.value!.indexes![0]!.building) await nextTurn()
  for (let i = 0; i < records; i++) store.putSync(keyOf(i), json(i % 10))
  return { store, storage }
}

function rangeOf(store: Store, query: IndexQuery): QueryStepRange {
  const { gte, lt } = new IndexRange(store.catalog!.value!.indexes![0]!, query)
  return { gte, lt, after: undefined, reverse: query.reverse ?? false, limit: query.limit ?? 10, bytesMax: 1 << 20 }
}

/** Runs one query step. Each result row holds an index entry's key, followed by the key and value of its record. */
function step(store: Store, range: QueryStepRange) {
  const rows: string[][] = []
  const end = queryStep(store, range, {
    take: (keys, entryStart, keyStart, end, { bytes, valueStart, valueEnd }) =>
      rows.push([text(keys, entryStart, end), text(keys, keyStart, end), text(bytes, valueStart, valueEnd)]),
  })
  return end && { rows, last: end.last }
}

const scanned = (store: Store, { bytesMax: _, ...range }: QueryStepRange) =>
  Array.from(store.scan(range), ({ key }) => [
    text(key),
    text(recordKeyOf(key)),
    text(store.getSync(recordKeyOf(key))!),
  ])

const valueFrom = (random: SeededRandom) =>
  random.pick([random.below(9), `${'long '.repeat(random.pick([0, 20]))}${random.below(9)}`])

function write(store: Store, random: SeededRandom, nowMs: number): void {
  const i = random.below(300)
  const kind = random.below(1000)
  const expiresAt = random.chance(0.2) ? nowMs + 1 + random.below(200) : 0
  const put = () => store.putSync(keyOf(i), json([valueFrom(random), valueFrom(random)]), { expiresAt })
  if (kind < 800) put()
  else if (kind < 900) store.deleteSync(keyOf(i))
  else if (kind < 920) store.deleteRangeSync({ gte: keyOf(i), lt: keyOf(i + 5) })
  else if (kind < 922) store.deleteRangeSync({ prefix: Buffer.from('r:') })
  else assert.throws(() => store.atomic(() => put() && assert.fail('taken back')), /taken back/)
}

test('between any writes, flushes and compactions, a step finds what a scan and gets do', async () => {
  const counts = { steps: 0, refused: 0, rows: 0 }
  for (let seed = 1; seed <= rounds(12, 2); seed++) {
    const random = new SeededRandom(seed)
    let nowMs = 1_800_000_000_000
    const options = { clock: () => nowMs, memtableBytes: random.pick([16 << 10, 128 << 10]) }
    const { store } = await indexed(options, 0, new PowerCutStorage({ mapped: seed % 2 === 0 }))
    for (let round = 0; round < 250; round++) {
      for (let writes = random.pick([0, 1, 20]); writes > 0; writes--) write(store, random, ++nowMs)
      if (random.chance(0.3)) await nextTurn()
      const [a, b] = [valueFrom(random), valueFrom(random)]
      const bounds = random.pick<IndexQuery>([{}, { eq: [a] }, { gte: a }, { gt: a, lte: b }, { startsWith: 'long' }])
      let range = rangeOf(store, { ...bounds, reverse: random.chance(0.5), limit: random.pick([1, 10, 70]) })
      for (let pages = 0; pages < 3; pages++) {
        const page = step(store, range)
        counts[page === undefined ? 'refused' : 'steps']++
        if (page === undefined) break
        counts.rows += page.rows.length
        assert.deepEqual(page.rows, scanned(store, range), `seed ${seed}, round ${round}`)
        assert.equal(page.last && text(page.last), page.rows[range.limit - 1]?.[0])
        if (page.last === undefined) break
        range = { ...range, after: page.last }
      }
    }
  }
  expect(counts.steps).toBeGreaterThan(5 * counts.refused)
  expect(counts.rows).toBeGreaterThan(5000)
}, 300_000)

test('a step ends at its limits of bytes, and the next one goes on there', async () => {
  const { store } = await indexed(large)
  for (let i = 0; i < 50; i++) store.putSync(Buffer.from(`r:${i}`.padEnd(4000)), json(1))
  const range = rangeOf(store, { limit: 100 })
  expect(step(store, { ...range, bytesMax: 10 })!.rows).toHaveLength(2)
  const { rows, last } = step(store, range)!
  expect(rows.length).toBeLessThan(50)
  expect([...rows, ...step(store, { ...range, after: last })!.rows]).toEqual(scanned(store, range))
})

test('many deleted entries, an open batch and a record on the disk are left to a listing', async () => {
  const { store } = await indexed(large, 3000)
  const found = async (query: IndexQuery) => (await indexesOf(store).query('i', { ...query, limit: 10 })).entries
  for (let i = 0; i < 3000; i += 10) store.deleteSync(keyOf(i))
  expect(step(store, rangeOf(store, {}))).toBeUndefined()
  const ones = await found({ eq: [1] })
  expect([ones.length, await found({})]).toEqual([10, ones])

  const range = rangeOf(store, { eq: [1] })
  expect(store.atomic(() => step(store, range))).toBeUndefined()
  vi.spyOn(store.loader!, 'isNeeded', 'get').mockReturnValue(true)
  const load = vi.spyOn(store.loader!, 'load').mockResolvedValueOnce()
  expect(step(store, range)).toBeUndefined()
  load.mockReturnValueOnce(undefined).mockResolvedValueOnce()
  expect(await found({ eq: [1] })).toEqual(ones)
})

test('a query that meets a damaged block fails each time, and others work', async () => {
  const { store: first, storage } = await indexed(large, 3000)
  const [entry] = first.scan(rangeOf(first, { eq: [5] }))
  await first.compactRange()
  await first.close()
  for (const name of storage.list(storeDirectory)) {
    const content = Buffer.from(storage.contentOf(`${storeDirectory}/${name}`))
    const at = content.indexOf(entry!.key)
    if (at >= 0) storage.putFile(`${storeDirectory}/${name}`, content.fill(1, at, at + 1))
  }
  const { store } = await indexed(large, 0, storage)
  for (let round = 0; round < 2; round++) {
    await expect(indexesOf(store).query('i', { eq: [5] })).rejects.toMatchObject({ code: 'CASKADE_CORRUPTION' })
    expect(step(store, rangeOf(store, { eq: [8] }))!.rows).toHaveLength(10)
  }
})

test('the cursors of a step keep no file open', async () => {
  const openFilesWith = async (read: (store: Store) => unknown) => {
    const { store, storage } = await indexed({}, 1000)
    await store.flush()
    store.putSync(keyOf(1), json(2))
    read(store)
    await store.compactRange()
    return storage.openFiles
  }
  const query = (store: Store) => expect(step(store, rangeOf(store, {}))).toBeDefined()
  expect(await openFilesWith(query)).toBe(await openFilesWith(() => {}))
})

test.each(['a load', 'a crash'])('the first query after %s sorts few records', async (event) => {
  let { store, storage } = await indexed(large, 5000)
  if (event === 'a crash') {
    store = await openInline(storage.processCrashClone(), { ...large, readOnly: true })
    onTestFinished(() => store.close())
  }
  const sorts = vi.spyOn(Uint32Array, 'from')
  onTestFinished(() => sorts.mockRestore())
  expect((await indexesOf(store).query('i', { eq: [7], limit: 10 })).entries).toHaveLength(10)
  expect(sorts.mock.calls.flatMap(([offsets]) => [...offsets]).length).toBeLessThanOrEqual(512)
})

test('queries without writes merge the sorted runs into one', async () => {
  const { store } = await indexed(large, 2100)
  const range = rangeOf(store, { eq: [3] })
  const seeks = vi.spyOn(RunCursor.prototype, 'seek')
  onTestFinished(() => seeks.mockRestore())
  const first = step(store, range)
  expect(seeks.mock.calls.length).toBeGreaterThan(2)
  for (let i = 0; i < 200; i++) {
    seeks.mockClear()
    assert.deepEqual(step(store, range), first)
  }
  expect(seeks).toHaveBeenCalledOnce()
})
