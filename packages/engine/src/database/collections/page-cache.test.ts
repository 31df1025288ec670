import { expect, test } from 'vitest'
import { Batches } from '../../interface/batches.js'
import { pageKeys } from '../../keys/spaces.js'
import { MemoryStore } from '../../memory-store.js'
import { rounds, SeededRandom } from '../../testing/index.js'
import { Collection, type CollectionType } from './collection.js'
import { Members } from './members.js'
import { PageCache } from './page-cache.js'
import { SortedMembers } from './sorted-members.js'
import { storedCollection } from './stored-collections.js'

const key = Buffer.from('key')
const none = Buffer.alloc(0)

function setUp(type: CollectionType, pageBytes: number, cacheBytes: number) {
  const store = new MemoryStore()
  const cache = new PageCache(cacheBytes)
  const batches = new Batches()
  let ids = 0
  const newId = () => Buffer.from(`${++ids}`.padStart(8))
  const place = { heads: store, hidden: store, storedKey: () => key, newId, pageBytes, cache, batches }
  const use = <T>(work: (collection: Collection) => T) => {
    const collection = new Collection(place, key, type, store.borrow(key, 0, key.length))
    const result = work(collection)
    collection.close()
    cache.endCommand()
    cache.shrink()
    return result
  }
  const change = (work: (collection: Collection) => unknown) => use((each) => [work(each), each.save()])
  /** Verifies the stored collection, bypassing the cache. */
  const expectIntact = () => {
    const head = store.borrow(key, 0, key.length)
    const stored = head && storedCollection(store, key, head)
    stored?.check()
    const records = [...(stored?.pageNumbers() ?? [])].length + Number(stored?.pagesPrefix !== undefined)
    expect([...store.scan(pageKeys)].length).toBe(records)
  }
  return { store, cache, batches, use, change, expectIntact }
}

const fill = (count: number) => (list: Collection) => {
  for (let i = 0; i < count; i++) list.trees[0]!.insertAt(list.size, none, Buffer.from(`${i}`.padEnd(100)))
}
const elementsOf = ({ trees }: Collection) => Array.from(trees[0]!.fromRank(0), ({ value }) => `${value}`.trim())

test.each([
  [40, 0],
  [100, 64 << 10],
  [1024, 32 << 10],
  [200, 8 << 20],
])('large cuts and dropped changes leave a sorted set right, with pages of %i bytes in %i', (pageBytes, cacheBytes) => {
  const { cache, use, change, expectIntact } = setUp('zset', pageBytes, cacheBytes)
  const random = new SeededRandom(pageBytes)
  let model: [string, number][] = []
  for (let step = 0; step < rounds(1000, 40); step++) {
    const isSaved = random.chance(0.8)
    const added = Array.from({ length: random.pick([1, 5, 200]) }, (): [string, number] => {
      const number = random.below(3000)
      return [`${number % 97 === 0 ? 'x'.repeat(1500) : ''}${number}`, random.below(20) - 5]
    })
    const all = [...new Map([...model, ...added])].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1))
    const rank = random.pick([0, random.below(all.length)])
    const count = Math.min(all.length - rank, random.pick([0, 1, 20, 20, 60, 60, random.below(1000)]))
    const work = (collection: Collection) => {
      const members = new SortedMembers(collection)
      for (const [name, score] of added) members.put(Buffer.from(name), score, members.score(Buffer.from(name)))
      members.deleteAt(rank, count)
    }
    if (isSaved) change(work)
    else use(work)
    if (isSaved) model = all.toSpliced(rank, count)
    use((collection) => {
      const members = new SortedMembers(collection)
      const found = Array.from(members.range(0, members.size, true), ({ member }) => [member, members.score(member)])
      expect(found.reverse().join()).toBe(model.join())
    })
    expectIntact()
    expect(cache.memory.bytes.length).toBe(Math.max(8192, cacheBytes))
  }
})

test('pages are read again only if their head has another version, or their batch does not stand', () => {
  const { store, cache, batches, use, change } = setUp('list', 1024, 1 << 20)
  const pagesRead = () => -cache.misses + use((list) => elementsOf(list) && cache.misses)
  change(fill(100))
  expect(pagesRead()).toBe(0)
  batches.begin()
  batches.rollBack()
  expect(pagesRead()).toBe(0)
  const writeHead = () => store.putSync(key, store.getSync(key)!, { tag: store.getEntry(key)!.tag })
  for (const event of [writeHead, () => batches.rollBack(), () => batches.invalidateAll()]) {
    event()
    expect([pagesRead(), pagesRead()]).toEqual([11, 0])
  }
})

test('scans of a list that is larger than the cache need no more memory', () => {
  const { cache, use, change } = setUp('list', 1024, 128 << 10)
  change(fill(3000))
  const { memory } = cache
  for (let i = 0; i < 8; i++) expect(use(elementsOf).at(-1)).toBe('2999')
  expect(cache.memory).toBe(memory)
})

test('a long head does not push other pages out', () => {
  const { cache, use, change } = setUp('list', 1024, 128 << 10)
  change(({ trees }) => trees[0]!.insertAt(0, none, Buffer.alloc(4000)))
  cache.memory.add(cache.newGeneration(), 1, 1000)
  for (let i = 0; i < 200; i++) use(elementsOf)
  expect(cache.stats.evictions).toBe(0)
})

test('a trim reads few pages, and does not delete most of them one by one', () => {
  const { store, cache, batches, use, change } = setUp('list', 1024, 8 << 20)
  change(fill(10_000))
  batches.invalidateAll()
  const { sequence } = store.stats()
  change((list) => {
    list.trees[0]!.deleteAt(2, 9996)
    expect(list.leaveRemovedPages()).toBe(true)
  })
  // The list had 1,000 leaves and 12 inner pages.
  expect(cache.misses).toBeLessThan(30)
  expect(store.stats().sequence - sequence).toBeLessThan(10)
  batches.invalidateAll()
  expect(use(elementsOf)).toEqual(['0', '1', '9998', '9999'])
})

test('a member that has a leaf to itself is not chosen much more often than others', () => {
  const { use } = setUp('set', 1024, 0)
  const random = new SeededRandom(1)
  use((set) => {
    const tree = set.trees[0]!
    for (let i = 0; set.pagesPrefix === undefined; i++) tree.put(Buffer.alloc(20, i), none)
    const chosen = Array.from({ length: 1000 }, () => new Members(tree).random(() => random.next()).key[0])
    expect(chosen.filter((number) => number === set.size - 1).length).toBeLessThan(3000 / set.size)
  })
})
