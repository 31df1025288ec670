import * as fc from 'fast-check'
import { compareBytes } from '../bytes/bytes.js'
import { versionMin } from '../bytes/hybrid-time.js'
import type { BatchOperation, Entry, KeyRange, ScanOptions, Snapshot, Store } from '../interface/store.js'
import { PutRun } from '../store-parts/put-run.js'
import { Lender } from './lender.js'
import { stampOptions } from './stamp-options.js'

interface Put {
  key: string
  value: string
  tag: number
  expiresIn: number
  stamp: 'none' | 'time' | 'version'
}

/** A random operation as plain data, so that fast-check can shrink a failing sequence and print it. */
export type Operation =
  | ({ type: 'put' } & Put)
  | { type: 'put-run'; puts: (Put & { isJoined: boolean })[]; fails: boolean }
  | { type: 'delete'; key: string }
  | { type: 'batch'; operations: { key: string; value: string | undefined }[]; fails: boolean }
  | { type: 'scan'; options: { lower: string; upper: string; open: boolean; reverse: boolean; limit: number } }
  | { type: 'delete-range'; lower: string; upper: string; shape: RangeShape; fails: boolean }
  | { type: 'snapshot' | 'close-snapshot' | 'read-snapshot'; at: number }
  | { type: 'ingest'; records: { key: string; value: string }[] }
  | { type: 'pass'; milliseconds: number }
  | { type: 'compact-part'; lower: string; upper: string }
  | { type: 'flush' | 'compact' | 'clear' | 'reopen' }

export type RangeShape = 'between' | 'within' | 'prefix' | 'from' | 'to'

/** A store on which operations are performed, with its open snapshots and its clock. */
export interface StoreRun {
  store: Store
  snapshots: Snapshot[]
  now: number
  reopen(): Promise<void>
}

// Few keys, so that they are often overwritten. Some have long common prefixes.
const key = fc.oneof(
  fc.integer({ min: 0, max: 30 }).map((i) => `k${i}`),
  fc.integer({ min: 0, max: 8 }).map((i) => 'same start '.repeat(i) + i),
  fc.constantFrom('\0', 'k1\0', '\xff', '\xff\xff', 'x'.repeat(300)),
)
const value = fc.oneof(
  fc.string({ maxLength: 20 }),
  fc.tuple(fc.integer({ min: 1, max: 30 }), fc.constantFrom('a', 'value ', 'xyz')).map(([n, s]) => s.repeat(n * 20)),
  fc.constant('large '.repeat(2000)),
)

const put = {
  key,
  value,
  tag: fc.nat(15),
  expiresIn: fc.constantFrom(0, 0, 0, 5, 50),
  stamp: fc.constantFrom<Put['stamp'][]>('none', 'time', 'version'),
}

export const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 20, arbitrary: fc.record({ type: fc.constant('put' as const), ...put }) },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant('put-run' as const),
      puts: fc.array(fc.record({ ...put, isJoined: fc.boolean() }), { minLength: 1, maxLength: 20 }),
      fails: fc.boolean(),
    }),
  },
  { weight: 6, arbitrary: fc.record({ type: fc.constant('delete' as const), key }) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constant('batch' as const),
      operations: fc.array(fc.record({ key, value: fc.option(value, { nil: undefined }) }), { maxLength: 20 }),
      fails: fc.boolean(),
    }),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      type: fc.constant('scan' as const),
      options: fc.record({
        lower: key,
        upper: key,
        open: fc.boolean(),
        reverse: fc.boolean(),
        limit: fc.constantFrom(1, 3, 1000),
      }),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant('delete-range' as const),
      lower: key,
      upper: key,
      shape: fc.constantFrom<RangeShape[]>('between', 'within', 'within', 'prefix', 'from', 'to'),
      fails: fc.integer({ min: 0, max: 4 }).map((i) => i === 0),
    }),
  },
  {
    weight: 5,
    arbitrary: fc.record({
      type: fc.constantFrom('snapshot' as const, 'close-snapshot' as const, 'read-snapshot' as const),
      at: fc.nat(100),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('ingest' as const),
      records: fc.uniqueArray(fc.record({ key, value }), { maxLength: 12, selector: (record) => record.key }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ type: fc.constant('pass' as const), milliseconds: fc.integer({ min: 1, max: 30 }) }),
  },
  { weight: 3, arbitrary: fc.record({ type: fc.constantFrom('flush' as const, 'reopen' as const) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('compact' as const) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('compact-part' as const), lower: key, upper: key }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('clear' as const) }) },
)

type Bytes = (text: string) => Uint8Array

const text = (value: Uint8Array) => Buffer.from(value).toString('latin1')

/** All fields of an entry, for comparisons. */
export const plain = ({ key, value, sequence, expiresAt, tag, writtenAt, version }: Entry) =>
  [text(key), text(value), sequence, expiresAt, tag, writtenAt, version] as const

/**
 * Returns the fields as `plain` does, then overwrites the entry's bytes, to check that they are the caller's own copy.
 */
function consume(entry: Entry): unknown {
  const fields = plain(entry)
  entry.key.fill(0xdb)
  entry.value.fill(0xdb)
  return fields
}

/**
 * Performs an operation and returns its result, which must be the same for every store. Afterwards it overwrites the
 * keys, values and bounds that it passed in, so a store that retains them diverges from the model.
 */
export async function perform(operation: Operation, run: StoreRun): Promise<unknown> {
  const lender = new Lender()
  try {
    return await performWith((each) => lender.lend(Buffer.from(each, 'latin1')), operation, run)
  } finally {
    lender.reclaim()
  }
}

async function performWith(bytes: Bytes, operation: Operation, run: StoreRun): Promise<unknown> {
  const { store } = run
  switch (operation.type) {
    case 'put': {
      const { key, value, tag } = operation
      const { expiresAt, stamp } = timesOf(operation, run.now)
      return store.put(bytes(key), bytes(value), { tag, expiresAt, ...stampOptions(stamp) })
    }
    case 'put-run':
      return performPutRun(bytes, operation, run)
    case 'delete':
      return store.delete(bytes(operation.key))
    case 'batch':
      return performBatch(bytes, operation, store)
    case 'scan': {
      const { lower, upper, open, reverse, limit } = operation.options
      const options: ScanOptions = open
        ? { gt: bytes(lower), lt: bytes(upper), reverse, limit }
        : { gte: bytes(lower), lte: bytes(upper), reverse, limit }
      return Array.from(store.scan(options), consume)
    }
    case 'delete-range':
      return performDeleteRange(bytes, operation, store)
    case 'snapshot':
      run.snapshots.push(store.snapshot())
      return run.snapshots.length
    case 'close-snapshot':
      for (const snapshot of run.snapshots.splice(operation.at % (run.snapshots.length + 1), 1)) snapshot.close()
      return undefined
    case 'read-snapshot': {
      const snapshot = run.snapshots[operation.at % run.snapshots.length]
      return snapshot && readEverythingAt(store, snapshot)
    }
    case 'ingest': {
      const sorted = operation.records.toSorted((a, b) => (a.key < b.key ? -1 : 1))
      return store.ingest(sorted.map(({ key, value }) => ({ key: bytes(key), value: bytes(value) })))
    }
    case 'pass':
      run.now += operation.milliseconds
      return undefined
    case 'flush':
      return store.flush()
    case 'compact':
      return store.compactRange()
    case 'compact-part':
      return store.compactRange({ gte: bytes(operation.lower), lt: bytes(operation.upper) })
    case 'clear':
      return store.clear()
    case 'reopen':
      run.snapshots.length = 0
      return run.reopen()
  }
}

const rolledBack = new Error('taken back')

const timesOf = ({ expiresIn, stamp }: Put, now: number) => ({
  expiresAt: expiresIn && now + expiresIn,
  stamp: { none: 0, time: now, version: versionMin + now }[stamp],
})

function performPutRun(
  bytes: Bytes,
  { puts, fails }: Operation & { type: 'put-run' },
  { store, now }: StoreRun,
): number | string {
  const run = new PutRun().begin(bytes(puts.map(({ key, value }) => key + value).join('')))
  let at = 0
  for (const put of puts) {
    const { expiresAt, stamp } = timesOf(put, now)
    const keyEnd = at + put.key.length
    if (put.isJoined) run.add(at, keyEnd, keyEnd + put.value.length, expiresAt, put.tag, stamp)
    else run.addValue(at, keyEnd, bytes(put.value))
    at = keyEnd + put.value.length
  }
  try {
    return store.atomic(() => {
      const sequence = run.writeTo(store)
      if (fails) throw rolledBack
      return sequence
    })
  } catch (error) {
    if (error !== rolledBack) throw error
    return rolledBack.message
  }
}

function performBatch(
  bytes: Bytes,
  { operations, fails }: Operation & { type: 'batch' },
  store: Store,
): number | string {
  const batch = operations.map(
    ({ key, value }): BatchOperation =>
      value === undefined ? { type: 'delete', key: bytes(key) } : { type: 'put', key: bytes(key), value: bytes(value) },
  )
  if (!fails) return store.writeSync(batch)
  try {
    return store.atomic(() => {
      store.writeSync(batch)
      throw rolledBack
    })
  } catch (error) {
    if (error !== rolledBack) throw error
    return rolledBack.message
  }
}

function performDeleteRange(
  bytes: Bytes,
  { lower, upper, shape, fails }: Operation & { type: 'delete-range' },
  store: Store,
): number | string {
  const [smallest, greatest] = [bytes(lower), bytes(upper)].sort(compareBytes) as [Uint8Array, Uint8Array]
  const ranges: Record<RangeShape, KeyRange> = {
    between: { gt: smallest, lte: greatest },
    within: { gte: smallest, lt: greatest },
    prefix: { prefix: bytes(lower) },
    from: { gte: bytes(lower) },
    to: { lt: bytes(lower) },
  }
  if (!fails) return store.deleteRangeSync(ranges[shape])
  try {
    return store.atomic(() => {
      store.putSync(bytes(lower), bytes('taken back'))
      store.deleteRangeSync(ranges[shape])
      throw rolledBack
    })
  } catch (error) {
    if (error !== rolledBack) throw error
    return rolledBack.message
  }
}

async function readEverythingAt(store: Store, snapshot: Snapshot): Promise<unknown> {
  const entries = [...store.scan({ snapshot })]
  const keys = entries.map((entry) => entry.key)
  return {
    sequence: snapshot.sequence,
    entries: entries.map(plain),
    reverse: [...store.scan({ snapshot, reverse: true, limit: 5 })].map(plain),
    each: keys.map((each) => {
      const found = store.getEntry(each, { snapshot })
      return found && plain(found)
    }),
    values: (await store.getMany([...keys, Buffer.from('k1'), Buffer.from('k2')], { snapshot })).map(
      (found) => found && text(found),
    ),
  }
}

/** Returns the store's entire content, as read by forward and reverse scans, `getMany` and `getEntry`. */
export async function readEverything(store: Store): Promise<unknown> {
  const entries = [...store.scan()]
  const keys = entries.map((entry) => entry.key)
  return {
    sequence: store.stats().sequence,
    entries: entries.map(plain),
    reverse: [...store.scan({ reverse: true })].map(plain),
    values: (await store.getMany(keys)).map((found) => found && text(found)),
    each: keys.map((each) => {
      const found = store.getEntry(each)
      return found && plain(found)
    }),
  }
}
