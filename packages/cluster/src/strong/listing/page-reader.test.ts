import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore, type Store } from '@caskade/engine'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import type { StrongStore } from '../journal/journal-storage.js'
import type { StrongNode } from '../journal/strong-node.js'
import { WriteCursor } from '../journal/write-list.js'
import type { PageResponse } from './page-format.js'
import { PageReader } from './page-reader.js'

const expiring = 30_000
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(6, '0')}`)
const none = new Uint8Array()

let store: Store
/**
 * Work done in the current event loop turn: the number of records that the store has sorted, and of expired records
 * that it has skipped.
 */
let work = { sorted: 0, passed: 0 }

/** Creates a store with the keys b and z, and only expired keys between them. The memtable has not been sorted yet. */
beforeEach(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-pages-'))
  let nowMs = 1_800_000_000_000
  store = await openStore(directory, { clock: () => nowMs, segmentGrowth: 64 })
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true, force: true })))
  // Fill the first log segment, so that all following writes go into the larger second one.
  for (let i = 0; i < 2; i++) store.putSync(Buffer.from('b'), Buffer.alloc(900_000))
  for (const key of ['b', 'z']) store.putSync(Buffer.from(key), none)
  for (let i = 0; i < expiring; i++) store.putSync(keyOf((i * 7919) % expiring), none, { expiresAt: nowMs + 1 })
  nowMs += 10

  const hasExpired = store.clock.hasExpired.bind(store.clock)
  store.clock.hasExpired = (...times) => ++work.passed > 0 && hasExpired(...times)
  const from = (offsets: number[]) => {
    work.sorted += offsets.length
    return new Uint32Array(offsets)
  }
  Object.defineProperty(Uint32Array, 'from', { value: from, configurable: true })
  onTestFinished(() => void Reflect.deleteProperty(Uint32Array, 'from'))
})

/** Lists all keys at a leader, with one simulated tick per millisecond. */
function list(reverse: boolean, remainingMs: number, meanwhile = () => {}) {
  const strong = { leadsSince: () => 1, hasLease: () => true, mayMissTransaction: () => false } as unknown as StrongNode
  const records = { records: store, partitionOf: () => 0 } as unknown as StrongStore
  const answers: PageResponse[] = []
  const reader = new PageReader(strong, records, 1, 40, {
    respond: (_, response) => answers.push(response) > 0,
    pending: () => false,
  })
  const now = { monotonicMs: 0, wallMs: 0 }
  const most = { sorted: 0, passed: 0 }
  const keys: string[] = []
  let after: Uint8Array | undefined = none
  for (let id = 0; after !== undefined; id++) {
    const range = { after, prefix: none, limit: 10, bytesMax: 1000, keysOnly: true, reverse }
    reader.enqueue(1, { id, partitions: Uint8Array.of(1), range, remainingMs }, now)
    for (const deadlineMs = now.monotonicMs + remainingMs; answers.length === id; now.monotonicMs++) {
      expect(now.monotonicMs).toBeLessThan(deadlineMs)
      work = { sorted: 0, passed: 0 }
      reader.tick(now)
      for (const kind of ['sorted', 'passed'] as const) most[kind] = Math.max(most[kind], work[kind])
      meanwhile()
    }
    const page: PageResponse = answers[id]!
    for (const cursor = new WriteCursor().begin(page.records); cursor.next();)
      keys.push(Buffer.from(page.records.subarray(cursor.keyStart, cursor.keyEnd)).toString())
    after = page.last
  }
  return { keys: reverse ? keys.reverse() : keys, most, pages: answers.length }
}

describe.each([false, true])('reverse: %s', (reverse) => {
  test('a leader sorts and passes a bounded number of records in each turn, beside a writer', () => {
    const write = () => {
      for (let i = 0; i < 500; i++) store.deleteSync(Buffer.from(`other${i}`))
    }
    const { keys, most, pages } = list(reverse, 5000, write)
    expect([keys, pages]).toEqual([['b', 'z'], 1])
    for (const count of [most.sorted, most.passed]) {
      expect(count).toBeGreaterThan(0)
      expect(count).toBeLessThanOrEqual(8192)
    }
  })

  test('a page that has too little time ends among the expired keys, and the next one goes on there', () => {
    while (!store.prepareScan());
    const { keys, pages } = list(reverse, 6)
    expect(keys).toEqual(['b', 'z'])
    expect(pages).toBeGreaterThan(1)
  })
})
