import { MemoryStore } from '@caskade/engine'
import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import type { StrongStore } from '../journal/journal-storage.js'
import type { StrongNode } from '../journal/strong-node.js'
import { WriteCursor } from '../journal/write-list.js'
import { type ListedPage, Listing } from './listing.js'
import {
  type PageRange,
  type PageResponse,
  readPageRequest,
  readPageResponse,
  writePageRequest,
  writePageResponse,
} from './page-format.js'
import { PageReader } from './page-reader.js'

const members = 3
const partitions = 6
const partitionOf = (key: Uint8Array, start = 0) => (key[start + 1]! * 7 + key[start + 2]!) % partitions
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()

/** A leader's view of its term, which is stale until the leader learns of its successor. */
interface LeaderState {
  readonly leader: number
  readonly since: number
}

/**
 * A model of three members, each of which keeps stale records of the partitions that it once led. Member 1 lists the
 * records. All changes are acknowledged immediately.
 */
class Cluster {
  readonly now = { monotonicMs: 0, wallMs: 0 }
  readonly leaderStates: LeaderState[] = Array.from({ length: partitions }, (_, i) => ({
    leader: 1 + (i % members),
    since: 1,
  }))
  readonly #members = [1, 2, 3].map((number) => {
    const store = new MemoryStore()
    const known = this.leaderStates.map((leaderState) => (leaderState.leader === number ? leaderState : undefined))
    const strong = {
      leadsSince: (partition: number) => known[partition]?.since ?? 0,
      hasLease: (partition: number) => known[partition] === this.leaderStates[partition],
      mayMissTransaction: () => false,
    } as unknown as StrongNode
    const records = { records: store, partitionOf } as unknown as StrongStore
    const reader = new PageReader(strong, records, partitions, 40, {
      pending: () => false,
      respond: (_, response: PageResponse) => {
        this.responses++
        const sent = throughWire(response, writePageResponse, readPageResponse)
        this.#messages.push({ from: number, to: 1, deliver: () => this.listing.onResponse(sent) })
        return true
      },
    })
    return { store, known, reader }
  })
  /** Dead members, which neither send nor receive messages. */
  readonly dead = new Set<number>()
  #messages: { from: number; to: number; deliver: () => void }[] = []
  readonly listing = new Listing(1, partitions, partitionOf, (leader, request) => {
    const sent = throughWire(request, writePageRequest, readPageRequest)
    const deliver = () => this.#member(leader).reader.enqueue(1, sent, this.now)
    this.#messages.push({ from: 1, to: leader, deliver })
    return true
  })
  /**
   * The number of each key's latest change. Odd changes write their number as the value, and even changes delete the
   * key.
   */
  readonly changes = new Map<string, number>()
  #change = 0
  responses = 0

  constructor() {
    this.adopt()
  }

  #member(number: number) {
    return this.#members[number - 1]!
  }

  change(key: string, isWrite: boolean): void {
    const bytes = Buffer.from(key)
    const { store } = this.#member(this.leaderStates[partitionOf(bytes)]!.leader)
    this.#change += (this.#change % 2 === 1) === isWrite ? 2 : 1
    if (isWrite) store.putSync(bytes, Buffer.from(`${this.#change}`))
    else store.deleteSync(bytes)
    this.changes.set(key, this.#change)
  }

  /**
   * Moves a partition to a new leader, which gets the records. The old leader keeps its copy, and does not learn of the
   * move yet.
   */
  move(partition: number, leader: number): void {
    const { leader: before, since } = this.leaderStates[partition]!
    if (leader === before) return
    const [from, to] = [this.#member(before).store, this.#member(leader).store]
    const isOf = ({ key }: { key: Uint8Array }) => partitionOf(key) === partition
    for (const { key } of [...to.scan()].filter(isOf)) to.deleteSync(key)
    for (const { key, value } of [...from.scan()].filter(isOf)) to.putSync(key, value)
    this.leaderStates[partition] = { leader, since: since + 1 }
    this.#member(leader).known[partition] = this.leaderStates[partition]
  }

  /** Tells a member which partitions it has lost. */
  syncTopology(number: number): void {
    const { known } = this.#member(number)
    for (const [partition, leaderState] of this.leaderStates.entries())
      if (known[partition] !== leaderState) known[partition] = undefined
  }

  kill(number: number): void {
    this.dead.add(number)
    for (const [partition, { leader }] of this.leaderStates.entries()) if (leader === number) this.move(partition, 1)
    this.listing.disconnected(number)
  }

  /** Tells member 1's `Listing`, which runs the range scans, the current leaders. */
  adopt(): void {
    const leaders = this.leaderStates.map(({ leader }) => leader)
    this.listing.adopt((partition) => leaders[partition]!)
  }

  /** Stores values of `bytes` at all leaders. */
  putLarge(bytes: number): void {
    for (const key of keys.slice(0, 30).map((each) => Buffer.from(each)))
      this.#member(this.leaderStates[partitionOf(key)]!.leader).store.putSync(key, Buffer.alloc(bytes))
  }

  /** The member `slow` reads no page in this turn. */
  turn(slow = 0): void {
    this.now.monotonicMs++
    this.listing.tick(this.now)
    for (const [i, { reader }] of this.#members.entries()) if (i + 1 !== slow) reader.tick(this.now)
    const messages = this.#messages.splice(0)
    for (const { from, to, deliver } of messages) if (!this.dead.has(from) && !this.dead.has(to)) deliver()
  }

  /** Returns the records by key, and counts the pages. */
  list(range: Partial<PageRange>, meanwhile: () => void = () => {}): { found: Map<string, string>; pages: number } {
    const found = new Map<string, string>()
    let after: Uint8Array = new Uint8Array()
    for (let pages = 1; ; pages++) {
      const before = new Map(this.changes)
      const { records, last } = this.#page({ after, ...range }, meanwhile)
      const keys: string[] = []
      for (const cursor = new WriteCursor().begin(records); cursor.next();) {
        const key = text(records.subarray(cursor.keyStart, cursor.keyEnd))
        if (found.has(key)) throw new Error(`${key} comes twice`)
        keys.push(key)
        found.set(key, text(records.subarray(cursor.valueStart, cursor.valueEnd)))
      }
      expect(keys).toEqual([...keys].sort())
      if (range.prefix === undefined) this.#check(before, found, text(after), last && text(last))
      if (last === undefined) return { found, pages }
      after = last
    }
  }

  #page(range: Partial<PageRange>, meanwhile: () => void): ListedPage {
    const wanted = { after: new Uint8Array(), prefix: new Uint8Array(), limit: 30, bytesMax: 1e6, keysOnly: false }
    const pages: (ListedPage | undefined)[] = []
    this.listing.next({ ...wanted, ...range }, this.now.monotonicMs + 1000, (page) => pages.push(page), this.now)
    while (pages.length === 0) {
      meanwhile()
      this.turn()
    }
    if (pages[0] === undefined) throw new Error('a partition has no leader')
    return pages[0]
  }

  /** Checks that a page shows no key in an older state than the key had when the page was requested. */
  #check(before: Map<string, number>, found: Map<string, string>, after: string, last = '~'): void {
    for (const [key, change] of before) {
      if (key <= after || key > last) continue
      const value = found.get(key)
      const isRight = value === undefined ? change % 2 === 0 || this.changes.get(key) !== change : +value >= change
      if (!isRight) throw new Error(`${key} had change ${change}, and the page has ${value}`)
    }
  }
}

function throughWire<T>(value: T, write: (writer: ByteWriter, value: T) => void, read: (reader: ByteReader) => T): T {
  const writer = new ByteWriter()
  write(writer, value)
  const reader = new ByteReader()
  reader.reset(writer.copy())
  const received = read(reader)
  reader.expectEnd()
  return received
}

const keys = Array.from({ length: 300 }, (_, i) => `k${(i * 37) % 300}`.padEnd(4, '.'))

test('a listing has each key that stays exactly once, and nothing old, while leaders change and one dies', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed)
    const cluster = new Cluster()
    for (const key of keys) cluster.change(key, true)
    const { found } = cluster.list({ limit: random.pick([30, 200]) }, () => {
      for (let i = 0; i < 10; i++) cluster.change(keys[random.below(200)]!, random.chance(0.5))
      const isLate = cluster.now.monotonicMs > 30
      if (random.chance(0.4)) cluster.move(random.below(partitions), 1 + random.below(isLate ? 2 : members))
      if (random.chance(0.2)) cluster.syncTopology(1 + random.below(members))
      if (random.chance(0.1)) cluster.adopt()
      if (isLate && !cluster.dead.has(3)) cluster.kill(3)
    })
    expect([...found.keys()]).toEqual(expect.arrayContaining(keys.slice(200)))
  }
})

test.each([
  [100_000, Number.POSITIVE_INFINITY, 30, 30],
  [60_000, 0, 30, 30],
  [100_000, 250_000, 31, 60],
])('ten pages with values of %i bytes and room for %d are each fetched at most twice', (bytes, room, least, most) => {
  const cluster = new Cluster()
  cluster.putLarge(bytes)
  cluster.listing.heldBytesMax = room
  const range = { after: new Uint8Array(), prefix: new Uint8Array(), limit: 30, bytesMax: 1, keysOnly: false }
  const pages: (ListedPage | undefined)[] = []
  for (let i = 0; i < 10; i++) cluster.listing.next(range, 1000, (page) => pages.push(page), cluster.now)
  cluster.turn()
  cluster.turn()
  cluster.turn()
  expect(cluster.responses, 'a leader reads few large pages in a turn').toBeLessThanOrEqual(9)
  while (pages.length < 10) cluster.turn(cluster.now.monotonicMs < 50 ? 3 : 0)
  expect(pages.map((page) => text(page!.last!))).toEqual(Array(10).fill('k0..'))
  expect(cluster.responses).toBeGreaterThanOrEqual(least)
  expect(cluster.responses).toBeLessThanOrEqual(most)
})

test('the limits of a page, a prefix, and keys without values', () => {
  const cluster = new Cluster()
  for (const key of keys) cluster.change(key, true)
  const some = keys.filter((key) => key.startsWith('k1')).sort()
  const prefix = Buffer.from('k1')
  const { found } = cluster.list({ prefix, keysOnly: true, limit: 1000 })
  expect([...found]).toEqual(some.map((key) => [key, '']))
  for (const limits of [{ limit: 1 }, { bytesMax: 1 }]) {
    const { found, pages } = cluster.list({ prefix, ...limits })
    expect([...found.keys()]).toEqual(some)
    expect(pages).toBeGreaterThan(some.length / members)
  }
  expect(cluster.list({ prefix, limit: 1 }).pages).toBe(some.length)
  // The result is a single page, although the leaders need several turns to read it.
  expect(cluster.list({ limit: 1000 }).pages).toBe(1)
})

test('without a leader a page has no answer', () => {
  const cluster = new Cluster()
  cluster.listing.adopt(() => 0)
  expect(() => cluster.list({})).toThrow('no leader')
  expect(cluster.now.monotonicMs).toBe(1000)
  expect(cluster.listing.wakeAtMs).toBe(Number.POSITIVE_INFINITY)
})
