import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { hiddenPrefix, hiddenSpace, openStore, type Scan, type Store, scanSteps } from '../index.js'
import { RunMerge } from './memtable/memtable-sort.js'
import { RunCursor } from './memtable/run-cursor.js'

const records = 15_000
const keyOf = (i: number) => Buffer.from(`key${String(i).padStart(6, '0')}`)
const value = Buffer.alloc(1)
const textOf = ({ key }: { key: Uint8Array }) => Buffer.from(key).toString()

let store: Store
let nowMs: number
/** Measures a scan's work: the numbers of memtable records sorted, merged, and stepped over by a cursor (`passed`). */
let work: { sorted: number; merged: number; passed: number }

/** Calls `before` ahead of each call of a method. A Vitest mock would retain the arguments of a million calls. */
function observe(target: object, name: string, before: (...args: never[]) => void): void {
  const methods = target as Record<string, (...args: never[]) => unknown>
  const [method, isOwn] = [methods[name]!, Object.hasOwn(target, name)]
  methods[name] = function (...args) {
    before(...args)
    return method.apply(this, args)
  }
  onTestFinished(() => {
    if (isOwn) methods[name] = method
    else delete methods[name]
  })
}

beforeEach(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-scan-'))
  nowMs = 1_800_000_000_000
  store = await openStore(directory, { clock: () => nowMs, segmentGrowth: 64 })
  onTestFinished(() => store.close().then(() => rm(directory, { recursive: true, force: true })))
  // Fill the first log segment, so that the store starts a second, larger one. That segment has room for all the test's
  // writes.
  store.putSync(Buffer.from('a'), Buffer.alloc(900_000))
  store.putSync(Buffer.from('a'), Buffer.alloc(900_000))
  store.deleteSync(Buffer.from('a'))
  work = { sorted: 0, merged: 0, passed: 0 }
  observe(Uint32Array, 'from', (offsets: number[]) => (work.sorted += offsets.length))
  observe(RunMerge.prototype, 'step', (_: never, count: number) => (work.merged += count))
  for (const move of ['next', 'nextKey', 'previous', 'previousVisible'])
    observe(RunCursor.prototype, move, () => work.passed++)
})

/**
 * Iterates a scan, calling `prepareStep` until it returns true before each `next`. Returns the keys, and the most
 * records that any single call sorted, merged or stepped over.
 */
function inSteps(scan: Scan, between = () => {}) {
  const peak = { sorted: 0, merged: 0, passed: 0 }
  const counted = <T>(call: () => T): T => {
    work = { sorted: 0, merged: 0, passed: 0 }
    const result = call()
    for (const kind of ['sorted', 'merged', 'passed'] as const) peak[kind] = Math.max(peak[kind], work[kind])
    return result
  }
  const entries = scan[Symbol.iterator]()
  const keys: string[] = []
  for (;;) {
    while (!counted(() => scan.prepareStep!())) between()
    const step = counted(() => entries.next())
    if (step.done) return { keys, peak }
    keys.push(textOf(step.value))
  }
}

const each = (write: (key: Buffer) => unknown) => {
  for (let i = 0; i < records; i++) write(keyOf((i * 7919) % records))
}

const histories: Record<string, () => unknown> = {
  'deleted keys': () => {
    each((key) => store.putSync(key, value))
    each((key) => store.deleteSync(key))
  },
  'expired keys': () => {
    each((key) => store.putSync(key, value, { expiresAt: nowMs + 1 }))
    nowMs += 10
  },
  'a deleted range': () => {
    each((key) => store.putSync(key, value))
    store.deleteRangeSync({ prefix: Buffer.from('key') })
  },
  'one large batch': () => store.atomic(() => each((key) => store.deleteSync(key))),
  'many versions of one key': () => each(() => store.deleteSync(keyOf(1))),
}

describe.each([false, true])('reverse: %s', (reverse) => {
  test.each(Object.keys(histories))('each step does little work after %s, beside a writer', (name) => {
    store.putSync(Buffer.from('b'), value)
    histories[name]!()
    store.putSync(Buffer.from('z'), value)
    const writeMore = () => store.atomic(() => Array.from({ length: 3000 }, (_, i) => store.putSync(keyOf(i), value)))
    const { keys, peak } = inSteps(store.scan({ reverse }), writeMore)
    expect(keys).toEqual(reverse ? ['z', 'b'] : ['b', 'z'])
    expect(peak.sorted).toBeGreaterThan(0)
    expect(peak.sorted).toBeLessThanOrEqual(4096)
    expect(peak.merged).toBeLessThan(100_000)
    expect(peak.passed).toBeLessThan(10_000)
  })

  const firstKey = () => Array.from(store.scan({ reverse, limit: 1 }), textOf)

  test('later scans jump over the deleted keys that a scan has passed between writes', () => {
    store.putSync(Buffer.from(reverse ? 'b' : 'z'), value)
    histories['deleted keys']!()
    while (!store.prepareScan());
    inSteps(store.scan({ reverse, limit: 1 }), () => store.putSync(Buffer.from(reverse ? 'aa' : 'zz'), value))
    work.passed = 0
    expect(firstKey()).toEqual([reverse ? 'b' : 'z'])
    expect(work.passed).toBeLessThan(10)
  })

  test('but not over a key that was put among them meanwhile', () => {
    histories['deleted keys']!()
    while (!store.prepareScan());
    expect(inSteps(store.scan({ reverse }), () => store.putSync(keyOf(7000), value)).keys).toEqual([])
    expect(firstKey()).toEqual(['key007000'])
  })
})

test('`for await` lets the event loop turn while it sorts', async () => {
  each((key) => store.putSync(key, value))
  const sortedInFirstTurn = new Promise((resolve) => setImmediate(() => resolve(work.sorted)))
  const keys: string[] = []
  for await (const entry of store.scan({ limit: 2 })) keys.push(textOf(entry))
  expect(keys).toEqual(['key000000', 'key000001'])
  expect(await sortedInFirstTurn).toBeLessThanOrEqual(4096)
})

test('while scans come regularly the writer sorts for them, and it stops when they end', () => {
  const sortedBy = (call: () => unknown) => {
    work.sorted = 0
    call()
    return work.sorted
  }
  const write = () => Array.from({ length: 8000 }, (_, i) => store.putSync(keyOf(i), value))
  const scan = () => [...store.scan({ limit: 1 })]
  scan()
  expect(sortedBy(write)).toBe(0)
  scan()
  for (let round = 0; round < 3; round++) {
    write()
    expect(sortedBy(scan)).toBeLessThanOrEqual(2048)
  }
  write()
  write()
  expect(sortedBy(write)).toBe(0)
})

test.each([false, true])('a visible record now and then does not put off the pause (reverse: %s)', (reverse) => {
  for (let i = 0; i < records; i++) i % 1000 === 0 ? store.putSync(keyOf(i), value) : store.deleteSync(keyOf(i))
  while (!store.prepareScan());
  let peak = 0
  work.passed = 0
  for (const entry of scanSteps(store.scan({ reverse }))) {
    peak = Math.max(peak, work.passed)
    if (entry === undefined) work.passed = 0
  }
  expect(peak).toBeLessThan(5000)
})

test('a scan within a hidden space sorts only the memtables that have records of that space', () => {
  const [owners, pages] = [hiddenPrefix(hiddenSpace.owner), hiddenPrefix(hiddenSpace.page)]
  const ownerKey = Buffer.from([...owners, 1])
  for (let i = 0; i < records; i++) store.putSync(keyOf(i), value)
  store.putSync(Buffer.from([...pages, 1]), value)
  expect([[...scanSteps(store.scan({ prefix: owners }))], work.sorted]).toEqual([[], 0])

  store.putSync(ownerKey, value)
  expect([...store.scan({ prefix: owners })].map(textOf)).toEqual([ownerKey.toString()])
  expect([...store.scan({ gte: pages, lte: ownerKey })]).toHaveLength(2)
})

test('such a scan sees the deletion of a record that is in a table', async () => {
  const prefix = hiddenPrefix(hiddenSpace.owner)
  const keys = [1, 2].map((last) => Buffer.from([...prefix, last]))
  for (const key of keys) store.putSync(key, value)
  await store.flush()
  store.deleteRangeSync({ gte: keys[1]! })
  expect([...store.scan({ prefix })]).toHaveLength(1)
  store.deleteSync(keys[0]!)
  expect([...store.scan({ prefix })]).toEqual([])
})
