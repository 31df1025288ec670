import { expect, test } from 'vitest'
import { hiddenSpace, hiddenSpaceOf } from '../../keys/hidden-key-format.js'
import { MemoryStore } from '../../memory-store.js'
import { rounds, SeededRandom } from '../../testing/index.js'
import { Collection, type CollectionPlace, type CollectionType } from './collection.js'
import { Fields, Members } from './members.js'
import { SortedMembers } from './sorted-members.js'
import { Stream, streamIdMax } from './stream.js'
import { StreamGroup } from './stream-group.js'

const none = Buffer.alloc(0)

function setUp(type: CollectionType, pageBytes: number, seed = 1) {
  const store = new MemoryStore()
  const random = new SeededRandom(seed)
  const written: number[] = []
  const hidden: CollectionPlace['hidden'] = {
    borrow: (...key) => store.borrow(...key),
    deleteFrom: (...key) => store.deleteFrom(...key),
    putFrom(...put) {
      written.push(put[5] - put[4])
      return store.putFrom(...put)
    },
  }
  let ids = 0
  const newId = () => Buffer.from(`${++ids}`.padStart(8))
  const place = { heads: store, hidden, storedKey: (key: Uint8Array) => key, newId, pageBytes }
  const open = (name = 'key') => {
    const key = Buffer.from(name)
    return new Collection(place, key, type, store.borrow(key, 0, key.length))
  }
  const change = (work: (collection: Collection) => unknown) => {
    const collection = open()
    work(collection)
    collection.save()
  }
  const stored = (space: number) => [...store.scan()].filter(({ key }) => hiddenSpaceOf(key, 0, key.length) === space)
  const expectIntact = () => {
    const collection = open()
    collection.check()
    expect(stored(hiddenSpace.page).length).toBe([...collection.pageNumbers()].length)
    expect(stored(hiddenSpace.owner).length).toBe(Number(collection.pagesPrefix !== undefined))
  }
  const below = (limit: number) => Math.floor(random.next() * limit)
  /** Returns a random string, which is occasionally longer than a page. */
  const text = (choices: number) => {
    const number = below(choices)
    return `${number % 37 === 0 ? 'x'.repeat(2 * pageBytes) : ''}${number}`
  }
  return { store, place, written, open, change, stored, expectIntact, below, text }
}

/** Yields the test's steps, with weights that make the collection grow and shrink several times. */
function* steps() {
  for (let step = 0; step < rounds(6000, 1200); step++) yield { step, grows: step % 600 < 330 ? 7 : 2 }
}

const take = <T>(entries: Iterable<T>, count: number) => {
  const taken: T[] = []
  for (const entry of entries) if (taken.push(entry) === count) break
  return taken
}

test.each([40, 64, 300])('a list is like an array, with pages of %i bytes', (pageBytes) => {
  const { open, change, expectIntact, below, text } = setUp('list', pageBytes)
  const model: string[] = []
  for (const { step, grows } of steps()) {
    const rankUpTo = (last: number) => [0, last, below(last + 1)][below(3)]!
    change(({ trees: [tree] }) => {
      for (let times = 1 + below(4); times > 0; times--) {
        const value = text(1000)
        const isAdded = model.length === 0 || below(10) < grows
        const rank = rankUpTo(model.length - Number(!isAdded))
        const count = Math.min(model.length - rank, below(30) === 0 ? below(40) : 1)
        if (isAdded) {
          tree!.insertAt(rank, none, Buffer.from(value))
          model.splice(rank, 0, value)
        } else if (below(5) === 0) {
          tree!.replaceAt(rank, none, Buffer.from(value))
          model[rank] = value
        } else {
          tree!.deleteAt(rank, count)
          model.splice(rank, count)
        }
      }
    })
    const tree = open().trees[0]!
    const rank = rankUpTo(model.length)
    const texts = (entries: Iterable<{ value: Buffer }>) => take(entries, 20).map(({ value }) => `${value}`)
    expect(texts(tree.fromRank(rank))).toEqual(model.slice(rank, rank + 20))
    expect(texts(tree.beforeRank(rank))).toEqual(model.slice(Math.max(0, rank - 20), rank).reverse())
    if (step % 20 === 0) expectIntact()
  }
})

test.each([40, 64, 300])('a sorted set is like a sorted map, with pages of %i bytes', (pageBytes) => {
  const { open, change, expectIntact, below, text } = setUp('zset', pageBytes)
  const model = new Map<string, number>()
  const sorted = () => [...model].sort(([a, x], [b, y]) => (x !== y ? (x < y ? -1 : 1) : a < b ? -1 : 1))
  const anyScore = () =>
    [below(9) - 4, below(1000) / 8 - 60, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY][below(7) >> 1]!
  for (const { step, grows } of steps()) {
    change((collection) => {
      const members = new SortedMembers(collection)
      for (let times = 1 + below(4); times > 0; times--) {
        const [name, score] = [text(900), anyScore()]
        if (below(10) < grows) {
          members.put(Buffer.from(name), score, model.get(name))
          model.set(name, score)
        } else if (below(2) === 0) expect(members.delete(Buffer.from(name))).toBe(model.delete(name))
        else {
          const rank = below(2) * below(model.size)
          const gone = sorted().slice(rank, rank + below(8))
          members.deleteAt(rank, gone.length)
          for (const [each] of gone) model.delete(each)
        }
      }
    })
    const members = new SortedMembers(open())
    const [all, score] = [sorted(), anyScore()]
    const [from, to] = [members.rankOf(score), members.rankAfter(score)]
    expect([from, to]).toEqual([all.filter(([, x]) => x < score).length, all.filter(([, x]) => x <= score).length])
    const found = [...members.range(from, Math.min(10, all.length - from), true)].reverse()
    expect(found.map(({ member, score }) => [`${member}`, score])).toEqual(all.slice(from, from + 10))
    if (step % 20 === 0) expectIntact()
  }
})

test.each([40, 300])('a hash is like a map, and a scan has each field once, with pages of %i bytes', (pageBytes) => {
  const { open, change, expectIntact, below, text } = setUp('hash', pageBytes)
  const model = new Map<string, string>()
  for (const { step, grows } of steps()) {
    change((collection) => {
      const fields = new Fields(collection)
      const [name, value] = [text(500), text(1000)]
      expect(fields.get(Buffer.from(name))?.toString()).toBe(model.get(name))
      if (below(10) < grows) {
        expect(fields.put(Buffer.from(name), Buffer.from(value))).toBe(!model.has(name))
        model.set(name, value)
      } else if (model.size > 0) {
        const { key } = fields.random(() => below(1000) / 1000)
        expect([fields.delete(key), model.delete(`${key}`)]).toEqual([true, true])
      }
    })
    if (step % 20 !== 0) continue
    expectIntact()
    const found: string[] = []
    let cursor = 0
    do {
      const part = new Fields(open()).scan(cursor, 7)
      found.push(...part.entries.map(({ key, value }) => `${key},${value}`))
      cursor = part.cursor
    } while (cursor !== 0)
    expect(found.sort()).toEqual([...model].map(String).sort())
  }
})

test('a hash keeps the order of its fields as long as Redis does', () => {
  const { open, change, stored } = setUp('hash', 1024)
  const names = Array.from({ length: 129 }, (_, i) => `${(i * 37) % 129}`.padEnd(64))
  for (const name of names.slice(1)) change((hash) => new Fields(hash).put(Buffer.from(name), Buffer.alloc(64)))
  expect([...new Fields(open()).entries()].map(({ key }) => `${key}`)).toEqual(names.slice(1))
  expect(stored(hiddenSpace.page)).toEqual([])
  change((hash) => new Fields(hash).put(Buffer.from(names[0]!), none))
  expect(stored(hiddenSpace.page).length).toBeGreaterThan(16)
})

test('a queue mostly writes one page for a push or a pop, and has full pages', () => {
  const { change, written, stored } = setUp('list', 1024)
  const push = ({ trees: [tree] }: Collection) => tree!.insertAt(tree!.count, none, Buffer.alloc(30))
  change((list) => Array.from({ length: 20_000 }, () => push(list)))
  expect(stored(hiddenSpace.page).length).toBeLessThan(1.03 * 625)
  written.length = 0
  for (let i = 0; i < 1000; i++) {
    change(push)
    change(({ trees: [tree] }) => tree!.deleteAt(0))
  }
  expect(written.length).toBeLessThan(2300)
})

test('thin pages are joined', () => {
  const { change, stored } = setUp('set', 256)
  const names = Array.from({ length: 5000 }, (_, i) => Buffer.from(`${i}`))
  change((set) => names.map((name) => new Members(set.trees[0]!).put(name)))
  change((set) => names.slice(250).map((name) => new Members(set.trees[0]!).delete(name)))
  expect(stored(hiddenSpace.page).length).toBeLessThan(45)
})

test('a long entry is not written again for its neighbours', () => {
  const { change, written } = setUp('list', 64)
  for (const length of [1, 10_000])
    change(({ trees: [tree] }) => tree!.insertAt(tree!.count, none, Buffer.alloc(length)))
  written.length = 0
  for (const rank of [2, 1]) change(({ trees: [tree] }) => tree!.insertAt(rank, none, Buffer.alloc(1)))
  expect(Math.max(...written)).toBeLessThan(100)
})

test('pages change their owner within a slot, are copied otherwise, and are deleted at once if they are few', () => {
  const { store, place, open, change, stored } = setUp('list', 64)
  change(({ trees: [tree] }) => Array.from({ length: 8 }, (_, i) => tree!.insertAt(i, none, Buffer.alloc(20, i))))
  const pages = stored(hiddenSpace.page).length
  const values = (name: string) => [...open(name).trees[0]!.fromRank(0)].map(({ value }) => value[0])
  const owners = () => stored(hiddenSpace.owner).map(({ value }) => `${Buffer.from(value)}`)

  expect(open().writeTo(place, Buffer.from('{key}2'), true)).toBe(true)
  store.deleteSync(Buffer.from('key'))
  expect([stored(hiddenSpace.page).length, owners()]).toEqual([pages, ['{key}2']])
  expect(open('{key}2').writeTo(place, Buffer.from('other'), true)).toBe(false)
  expect(open('{key}2').deletePages()).toBe(true)
  expect([stored(hiddenSpace.page).length, owners()]).toEqual([pages, ['other']])
  expect(values('other')).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
})

test('a stream keeps its entries and its last id', () => {
  const { open, change } = setUp('stream', 64)
  const entries = [1n, 2n ** 70n].map((id) => ({
    id,
    fields: ['a', '', 'bc', 'x'.repeat(200)].map((each) => Buffer.from(each)),
  }))
  change((collection) => {
    const stream = new Stream(collection)
    for (const { id, fields } of entries) stream.add(id, fields)
    stream.store()
  })
  const stream = new Stream(open())
  expect([stream.lastId, stream.added, ...stream.range(0n, streamIdMax, 10).entries]).toEqual([
    2n ** 70n,
    2,
    ...entries,
  ])
})

test('a missing page is an error', () => {
  const { store, open, change, stored } = setUp('list', 64)
  change(({ trees: [tree] }) => Array.from({ length: 50 }, () => tree!.insertAt(0, none, Buffer.alloc(20))))
  store.deleteSync(stored(hiddenSpace.page)[3]!.key)
  expect(() => open().check()).toThrow(/page \d+ is missing/)
})

test('a consumer has the bytes of release 62fa0fa2, followed by the time of its last entry', () => {
  const collection = setUp('stream', 1024).open()
  const group = new StreamGroup(new Stream(collection), Buffer.from('g'))
  const [name, key] = [Buffer.from('c'), Buffer.from('01000000016763', 'hex')]
  collection.trees[1]!.put(key, Buffer.from('0000000000408f400000000000000040', 'hex'))
  expect(group.consumer(name)).toEqual({ name, seenMs: 1000, pending: 2, activeMs: 1000 })
  group.see(name, 2000)
  expect(collection.trees[1]!.get(key)!.toString('hex')).toBe('0000000000409f4000000000000000400000000000408f40')
})
