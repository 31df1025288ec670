import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Batches } from '../../interface/batches.js'
import type { Store } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import { hiddenPrefix, hiddenSpace } from '../../keys/hidden-key-format.js'
import { MemoryStore } from '../../memory-store.js'
import { openStore } from '../../open.js'
import { rounds, SeededRandom } from '../../testing/index.js'
import { openInlineBitcask } from '../../testing/inline-bitcask.js'
import { openInline } from '../../testing/inline-store.js'
import { PowerCutStorage } from '../../testing/power-cut-storage.js'
import { Collection, type CollectionPlace } from './collection.js'
import { pageKey } from './collection-format.js'
import { PageCache } from './page-cache.js'
import { hasRedoMark, isRedoKey, redoKey } from './redo-format.js'
import { SortedMembers } from './sorted-members.js'
import { damagedCollections, storedCollection } from './stored-collections.js'

const key = Buffer.from('{a}')
type Scores = Map<string, number>
let ids = 0

function setUp(store: Store, pageBytes: number, cacheBytes = 8 << 20) {
  const cache = new PageCache(cacheBytes)
  const batches = store.batches ?? new Batches()
  const gate = { isOpen: true }
  const place: CollectionPlace = {
    ...{ heads: store, hidden: store, pageBytes, cache, batches },
    storedKey: (each) => each,
    newId: () => Buffer.from(`${++ids}`.padStart(8)),
    admitRedo: () => gate.isOpen,
  }
  function use(work: (collection: Collection) => unknown): void {
    const collection = new Collection(place, key, 'zset', store.borrow(key, 0, key.length))
    try {
      store.atomic(() => work(collection))
    } finally {
      collection.close()
      cache.endCommand()
      cache.shrink()
    }
  }
  function add(scores: Iterable<[string, number]>): void {
    use((collection) => {
      put(collection, scores)
      collection.save()
    })
  }
  /** Fills the set, and then changes each member once, by itself. Returns the scores. */
  function fill(count: number): Scores {
    const scores = new Map(Array.from({ length: count }, (_, i) => [`member ${i}`, i]))
    add(scores)
    for (const [name, score] of scores) add(new Map([[name, scores.set(name, (7 * score) % count).get(name)!]]))
    return scores
  }
  return { place, gate, cache, batches, use, add, fill }
}

function put(collection: Collection, scores: Iterable<[string, number]>): void {
  const members = new SortedMembers(collection)
  for (const [name, score] of scores) members.put(Buffer.from(name), score, members.score(Buffer.from(name)))
}

const ranked = (scores: Scores): [string, number][] => [...scores].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1))
const pageRecords = (store: Store, prefix = hiddenPrefix(hiddenSpace.page)) => [...store.scan({ prefix })]

/** Reads both trees without the cache. Checks that the collection's id has exactly the records that it needs. */
function stored(store: Store, name = key): { scores: Scores; redone: number } {
  const head = store.borrow(name, 0, name.length)
  if (head === undefined) return { scores: new Map(), redone: 0 }
  const collection = storedCollection(store, name, head)!
  collection.check()
  const members = new SortedMembers(collection)
  const scores: Scores = new Map()
  for (const { member, score } of members.range(0, members.size)) {
    scores.set(`${member}`, score)
    assert.equal(members.score(member), score)
  }
  const prefix = collection.pagesPrefix
  if (prefix === undefined) return { scores, redone: 0 }
  const pages = [...collection.pageNumbers()]
  const redone = pages.filter((page) => hasRedoMark(store.getSync(pageKey(prefix, page))!, 0, 2))
  const needed = [...pages.map((page) => pageKey(prefix, page)), ...redone.map((page) => redoKey(prefix, page))]
  const names = (keys: Uint8Array[]): string[] => keys.map((each) => each.toHex()).sort()
  assert.deepEqual(names(pageRecords(store, prefix).map((each) => each.key)), names(needed))
  assert(collection.hasRedo || redone.length === 0)
  return { scores, redone: redone.length }
}

test.each([
  [100, 8 << 20],
  [200, 48 << 10],
  [400, 8 << 20],
])(
  'a sorted set stays right through cuts, rollbacks and evictions: pages of %i bytes in %i',
  async (pageBytes, bytes) => {
    await using store = await openInline(new PowerCutStorage({ mapped: false }))
    const { gate, batches, use, fill } = setUp(store, pageBytes, bytes)
    const random = new SeededRandom(pageBytes)
    let model = fill(400)
    let redone = 0
    for (let step = 0; step < rounds(6000, 500); step++) {
      const added = Array.from({ length: random.pick([0, 1, 1, 1, 2, 3, 30]) }, (): [string, number] => {
        const number = random.below(700)
        return [`${number % 233 === 0 ? 'x'.repeat(3000) : ''}member ${number}`, random.below(500)]
      })
      const all = ranked(new Map([...model, ...added]))
      const rank = random.pick([0, random.below(all.length)])
      const count = Math.min(all.length - rank, random.chance(0.02) ? random.below(300) : random.below(4))
      const fate = random.chance(0.97) ? 'saved' : random.pick(['dropped', 'undone', 'uncached'])
      gate.isOpen = random.chance(0.98)
      if (fate === 'uncached') batches.invalidateAll()
      const change = (): void =>
        use((collection) => {
          put(collection, added)
          new SortedMembers(collection).deleteAt(rank, count)
          if (fate !== 'dropped') collection.save()
          if (fate === 'undone') throw new Error('undone')
        })
      if (fate === 'undone') assert.throws(change, /undone/)
      else change()
      if (fate === 'saved' || fate === 'uncached') model = new Map(all.toSpliced(rank, count))
      if (step % 10 !== 0) continue
      const found = stored(store)
      assert.deepEqual(found.scores, model)
      redone += found.redone
    }
    expect(redone).toBeGreaterThan(300)
    use((collection) => [new SortedMembers(collection).deleteAt(0, collection.size), collection.save()])
    expect(pageRecords(store)).toEqual([])
  },
)

test('a small change writes a quarter of the bytes, once its pages have been written while cached', () => {
  const store = new MemoryStore()
  const { place, gate, batches, add, fill } = setUp(store, 1024)
  const random = new SeededRandom(1)
  let bytes = 0
  const putFrom: Store['putFrom'] = (...all) => {
    bytes += all[5] - all[4]
    return store.putFrom(...all)
  }
  Object.assign(place, {
    hidden: { borrow: store.borrow.bind(store), deleteFrom: store.deleteFrom.bind(store), putFrom },
  })
  function bytesPerChange(before?: () => void): number {
    bytes = 0
    for (let i = 0; i < 1000; i++) {
      before?.()
      add([[`member ${random.below(2000)}`, random.below(2000)]])
    }
    return bytes / 1000
  }
  fill(2000)
  const withRedo = bytesPerChange()
  expect(stored(store).redone).toBeGreaterThan(100)
  const whole = bytesPerChange(() => batches.invalidateAll())
  expect([withRedo < whole / 4, stored(store).redone]).toEqual([true, 0])
  gate.isOpen = false
  expect([bytesPerChange() > 0.9 * whole, stored(store).redone]).toEqual([true, 0])
})

test('a collection of few pages, and one whose place does not admit them, keep the format of 0.6.0', () => {
  for (const isOpen of [true, false]) {
    const store = new MemoryStore()
    const { gate, fill } = setUp(store, 1024)
    gate.isOpen = isOpen
    fill(isOpen ? 200 : 1000)
    expect([store.getSync(key)![0], stored(store).redone]).toEqual([1, 0])
  }
})

test('redo records move with their pages, are applied by a copy or a large trim, and are deleted with a small set', () => {
  const store = new MemoryStore()
  const { place, use, fill } = setUp(store, 100)
  const scores = fill(1500)
  const { redone } = stored(store)
  const [moved, copied] = [Buffer.from('{a}moved'), Buffer.from('copied')]
  use((collection) => [collection.writeTo(place, copied, true), collection.writeTo(place, moved, true)])
  expect([stored(store, moved), stored(store, copied)]).toEqual([
    { scores, redone },
    { scores, redone: 0 },
  ])
  use((collection) => {
    new SortedMembers(collection).deleteAt(20, 1480)
    expect(collection.leaveRemovedPages()).toBe(true)
    collection.save()
  })
  expect([stored(store), store.getSync(key)![0]]).toEqual([
    { scores: new Map(ranked(scores).slice(0, 20)), redone: 0 },
    1,
  ])

  const other = new MemoryStore()
  const small = setUp(other, 1024)
  small.fill(700)
  expect(stored(other).redone).toBeGreaterThan(20)
  small.batches.invalidateAll()
  small.use((collection) => expect(collection.deletePages()).toBe(true))
  expect(pageRecords(other)).toEqual([])
})

test.each([
  [undefined, /the redo record of page \d+ is missing/],
  [Buffer.of(255, 127, 1, 0), /does not fit its page/],
])('a check finds the redo record %j', (value, message) => {
  const store = new MemoryStore()
  setUp(store, 200).fill(300)
  const redo = pageRecords(store).find((each) => isRedoKey(each.key))!.key
  if (value === undefined) store.deleteSync(redo)
  else store.putSync(redo, value, { tag: valueTag.page })
  expect([...damagedCollections(store)]).toMatchObject([{ message: expect.stringMatching(message) }])
})

const backends = {
  lsm: (storage: PowerCutStorage) => openInline(storage, { memtableBytes: 64 << 10, tableBytes: 64 << 10 }),
  bitcask: (storage: PowerCutStorage) => openInlineBitcask(storage),
}

test.each(['lsm', 'bitcask'] as const)('kills and power cuts leave a prefix of the changes: %s', async (backend) => {
  for (let seed = 1; seed <= rounds(20, 2); seed++) {
    const random = new SeededRandom(seed)
    const storage = new PowerCutStorage({ mapped: false })
    await using store = await backends[backend](storage)
    const { add, fill } = setUp(store, 200)
    const states = [fill(200)]
    await store.sync()
    const disks: [disk: PowerCutStorage, safe: number][] = []
    for (let step = 1, synced = 0; step <= 30; step++) {
      storage.onChange = () => void disks.push([storage.processCrashClone(), step - 1])
      const change: [string, number] = [`member ${random.below(200)}`, 1000 + step]
      add([change])
      storage.onChange = () => {}
      states.push(new Map([...states.at(-1)!, change]))
      if (step % 3 === 0) disks.push([storage.crashClone(random.below(5) / 4, seed + step), synced])
      if (step % 7 === 0) await store.sync().then(() => (synced = step))
    }
    expect(disks.length).toBeGreaterThanOrEqual(40)
    for (const [disk, safe] of disks) {
      await using after = await backends[backend](disk)
      const { scores, redone } = stored(after)
      const step = Math.max(1000, ...scores.values()) - 1000
      assert(step >= safe && redone > 0)
      assert.deepEqual(scores, states[step])
    }
  }
})

test('the fixture, which `fill(1000)` has written, has its members', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-redo-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const archive = fileURLToPath(new URL('../../../../../test/fixtures/redo-v1.tar.gz', import.meta.url))
  execFileSync('tar', ['-xzf', archive], { cwd: directory })
  await using store = await openStore(directory, { readOnly: true })
  const scores = new Map(Array.from({ length: 1000 }, (_, i) => [`member ${i}`, (7 * i) % 1000]))
  expect(stored(store)).toEqual({ scores, redone: 70 })
})
