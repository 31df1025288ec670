import { compareBytes, prefixSuccessor } from './bytes/bytes.js'
import { databaseKeys, databaseOfKey, databasePrefixes } from './database-key-format.js'
import type { Runtime } from './runtime.js'
import { scanRange } from './scan-range.js'
import { keysExcludedFrom, type RecordPurpose, tagIs } from './spaces.js'
import type { Entry, ReadOptions, Scan, ScanOptions, Store } from './store.js'

/*
 * One step of a plain scan can take long: it may sort the memtable, or pass any number of deleted or expired records. A
 * listing yields a `Pause` after each small amount of work. Code that lists is a generator that passes the pauses on, so
 * the same code runs with `inTurns` beside other requests, and with `atOnce` inside a transaction.
 */

export interface ListableStore {
  readonly capabilities: Pick<Store['capabilities'], 'ordered'>
  scan(options: ScanOptions & ReadOptions): Iterable<Entry> & Pick<Scan, 'prepareStep' | 'passedKey'>
}

/** `limit` counts the records that are listed, not those that are passed. */
export interface ListRange extends ScanOptions, ReadOptions {
  /** Absent: records of all kinds. */
  readonly purpose?: RecordPurpose | undefined
  /** Absent: of all databases, or of none. Keys and bounds are as the store has them. */
  readonly database?: number | undefined
}

export class Pause {
  /** A new listing can go on after this key. `undefined`: this one has not passed any key yet. */
  readonly after: Uint8Array | undefined
  /** The work since the last pause, as a number of small records. */
  readonly work: number

  constructor(after: Uint8Array | undefined, work: number) {
    this.after = after
    this.work = work
  }
}

export type Steps<T> = Generator<Pause, T, undefined>

const workPerPause = 64
/** The work of one `Scan.prepareStep`. */
export const prepareStepWork = 512
/** So many bytes take as long as a small record. */
const bytesPerWork = 512
/** A turn ends after this work, or earlier after this time: a disk or a caller may be slow. */
const workPerTurn = 8192
const turnMs = 5

/** See `Store.prepareScan`. */
export function* sortSteps(store: Pick<Store, 'prepareScan'>): Steps<void> {
  while (!store.prepareScan()) yield new Pause(undefined, workPerTurn)
}

/** Whether a listing of this range has the record, apart from the bounds. */
export const isListedIn = ({ purpose, database }: ListRange, { key, tag }: Pick<Entry, 'key' | 'tag'>): boolean =>
  (purpose === undefined || tagIs[purpose](tag)) && (database === undefined || databaseOfKey(key) === database)

/** The records as they are at the first step, and pauses. */
export function* listing(store: ListableStore, range: ListRange): Generator<Entry | Pause, undefined, undefined> {
  const scans = scanRangesOf(store, range).map((part) => store.scan(part))
  const iterators = scans.map((scan) => scan[Symbol.iterator]())
  let left = range.limit ?? Number.POSITIVE_INFINITY
  let lastKey: Uint8Array | undefined
  let work = 0
  try {
    for (const [index, scan] of scans.entries())
      while (left > 0) {
        while (scan.prepareStep?.() === false) {
          lastKey = scan.passedKey?.() ?? lastKey
          yield new Pause(lastKey, prepareStepWork)
        }
        const { done, value: entry } = iterators[index]!.next()
        if (done) break
        if (work >= workPerPause) {
          yield new Pause(lastKey, work)
          work = 0
        }
        lastKey = entry.key
        work += 1 + Math.floor((entry.key.length + entry.value.length) / bytesPerWork)
        if (!isListedIn(range, entry)) continue
        left--
        yield entry
      }
  } finally {
    for (const iterator of iterators) iterator.return?.()
  }
}

/** `renewedListing` keeps one scan for this much work, and for four times the work of sorting that the scan began with. */
const workPerScanMin = 16_384

/**
 * Lists all keys for a long background task. One scan would keep the files on disk that flushes and compactions replace
 * meanwhile, so it continues with a new scan from time to time. It may therefore list records that were written after its start.
 */
export function* renewedListing(
  store: ListableStore & Pick<Store, 'logged'>,
  range: Pick<ListRange, 'purpose' | 'sortsAhead'>,
): Generator<Entry | Pause, undefined, undefined> {
  const firstSequence = store.capabilities.ordered ? store.logged!.sequence : -1
  let after: Uint8Array | undefined
  do {
    const steps = listing(store, { ...range, gt: after })
    let workLeft = workPerScanMin
    // A scan that finds only new records runs to its end. Otherwise it could follow a writer of ascending keys for ever.
    let hasOldRecords = false
    after = undefined
    for (const step of steps) {
      yield step
      if (!(step instanceof Pause)) hasOldRecords ||= step.sequence <= firstSequence
      else if (step.after === undefined) workLeft += 4 * step.work
      else if (workLeft > 0 || !hasOldRecords) workLeft -= step.work
      else {
        after = step.after
        break
      }
    }
  } while (after !== undefined)
}

/** In an ordered store they leave out other databases and hidden spaces. */
function scanRangesOf({ capabilities }: ListableStore, { purpose, database, ...options }: ListRange): ScanOptions[] {
  if (purpose === undefined && database === undefined) return [options]
  if (!capabilities.ordered) return [{ ...options, limit: undefined }]
  const { lower, upper } = scanRange(options)
  const { reverse, keysOnly, snapshot, onDamage, sortsAhead } = options
  const within = (from: Uint8Array | undefined, to: Uint8Array | undefined): (ScanOptions & ReadOptions)[] => {
    const gte = from === undefined || (lower !== undefined && compareBytes(lower, from) > 0) ? lower : from
    const lt = to === undefined || (upper !== undefined && compareBytes(upper, to) < 0) ? upper : to
    return gte && lt && compareBytes(gte, lt) >= 0
      ? []
      : [{ gte, lt, reverse, keysOnly, snapshot, onDamage, sortsAhead }]
  }
  if (database) return within(databasePrefixes[database], prefixSuccessor(databasePrefixes[database]!))
  const gap = database === 0 ? databaseKeys : keysExcludedFrom(purpose!)
  const parts = [...within(undefined, gap.gte), ...within(gap.lt, undefined)]
  return reverse ? parts.reverse() : parts
}

/** Calls `visit` for each record, until it returns false. */
export function* visitRecords(store: ListableStore, range: ListRange, visit: (entry: Entry) => unknown): Steps<void> {
  for (const step of listing(store, range))
    if (step instanceof Pause) yield step
    else if (visit(step) === false) return
}

export interface PageLimits {
  /** Of keys and values. The record that reaches it is the last one. */
  readonly bytesMax?: number | undefined
  /** The page ends after this work, also without a record, but not before it has passed a key. */
  readonly workMax?: number | undefined
}

export interface ListPage {
  readonly entries: Entry[]
  /** The next page begins after it. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

export function* listPage(store: ListableStore, options: ListRange & PageLimits): Steps<ListPage> {
  const { bytesMax = Number.POSITIVE_INFINITY, workMax = Number.POSITIVE_INFINITY, ...range } = options
  const entries: Entry[] = []
  let [bytes, work] = [0, 0]
  for (const step of listing(store, range))
    if (step instanceof Pause) {
      if (step.after !== undefined) work += step.work
      if (work >= workMax) return { entries, last: step.after }
      yield step
    } else {
      bytes += step.key.length + step.value.length
      if (entries.push(step) === range.limit || bytes >= bytesMax) return { entries, last: step.key }
    }
  return { entries, last: undefined }
}

/** The first record of a range, without its value. */
export function* firstIn(store: ListableStore, range: ListRange): Steps<Entry | undefined> {
  return (yield* listPage(store, { ...range, limit: 1, keysOnly: true })).entries[0]
}

/** `undefined`: the steps were given up, because they take more than this work. */
export function* withinWork<T>(workMax: number, steps: Steps<T | undefined>): Steps<T | undefined> {
  try {
    for (let work = 0; work < workMax; ) {
      const step = steps.next()
      if (step.done) return step.value
      work += step.value.work
      yield step.value
    }
    return undefined
  } finally {
    steps.return(undefined)
  }
}

/** Holds the event loop until the end. */
export function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const { done, value } = steps.next()
    if (done) return value
  }
}

type TurnScheduler = Pick<Runtime, 'nowMs' | 'nextTurn'>

/** Begins at once. The result is a promise only if the work takes more than one turn of the event loop. */
export function inTurns<T>(runtime: TurnScheduler, steps: Steps<T>): T | Promise<T> {
  const first = runTurn(runtime, steps)
  return first.done ? first.value : inLaterTurns(runtime, steps)
}

async function inLaterTurns<T>(runtime: TurnScheduler, steps: Steps<T>): Promise<T> {
  for (;;) {
    await runtime.nextTurn().catch((error: unknown) => steps.throw(error))
    const { done, value } = runTurn(runtime, steps)
    if (done) return value
  }
}

function runTurn<T>(runtime: TurnScheduler, steps: Steps<T>): IteratorResult<Pause, T> {
  const endMs = runtime.nowMs() + turnMs
  for (let work = 0; ; ) {
    const step = steps.next()
    if (step.done) return step
    work += step.value.work
    if (work >= workPerTurn || runtime.nowMs() >= endMs) return step
  }
}
