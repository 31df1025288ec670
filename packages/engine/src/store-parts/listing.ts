import { compareBytes, prefixSuccessor } from '../bytes/bytes.js'
import type { Entry, ReadOptions, Scan, ScanOptions, Store } from '../interface/store.js'
import { databaseKeys, databaseOfKey, databasePrefixes } from '../keys/database-key-format.js'
import { scanRange } from '../keys/scan-range.js'
import { keysExcludedFrom, type RecordPurpose, tagIs } from '../keys/spaces.js'
import type { Runtime } from '../tools/runtime.js'

/*
 * A listing is an incremental range scan. A single step of an ordinary scan can take long, because it may sort the
 * memtable or skip any number of deleted or expired records. A listing instead yields a `Pause` after each small amount
 * of work. Its consumers are generators that forward the pauses, so the same code runs interleaved with other requests
 * under `inTurns`, or synchronously inside a transaction under `runToCompletion`.
 */

export interface ListableStore {
  readonly capabilities: Pick<Store['capabilities'], 'ordered'>
  scan(options: ScanOptions & ReadOptions): Iterable<Entry> & Pick<Scan, 'prepareStep' | 'passedKey'>
}

/**
 * Options of an incremental range scan (`listing`). `limit` counts only the records that are yielded, not those that
 * are filtered out.
 */
export interface ListRange extends ScanOptions, ReadOptions {
  /**
   * Yields only the kinds of record that have this property, such as being visible to clients. If absent, all kinds are
   * yielded.
   */
  readonly purpose?: RecordPurpose | undefined
  /**
   * Yields only keys of this Redis database. If absent, keys are not filtered. Keys and bounds include the database
   * prefix.
   */
  readonly database?: number | undefined
}

/** A marker that an incremental scan yields between records. There, its consumer may let the event loop run. */
export class Pause {
  /** Key after which a new scan can resume, or `undefined` if this scan has not passed any key yet. */
  readonly after: Uint8Array | undefined
  /** Work done since the last pause, in units of one small record read. */
  readonly work: number

  constructor(after: Uint8Array | undefined, work: number) {
    this.after = after
    this.work = work
  }
}

export type Steps<T> = Generator<Pause, T, undefined>

const workPerPause = 64
/** Cost of one `Scan.prepareStep` call, expressed as an equivalent number of small record reads. */
export const prepareStepWork = 512
/** Number of key and value bytes that count as one unit of work. */
const bytesPerWork = 512
/**
 * Maximum work that an incremental scan does per event loop turn, measured in reads of a small record. The scan also
 * yields after `turnMs`, because the disk or the scan's consumer may be slow.
 */
const workPerTurn = 8192
const turnMs = 5

/** Sorts the store's recent writes in steps, with a pause after each. See `Store.prepareScan`. */
export function* sortSteps(store: Pick<Store, 'prepareScan'>): Steps<void> {
  while (!store.prepareScan()) yield new Pause(undefined, workPerTurn)
}

/** Whether the record passes the range's `purpose` and `database` filters. The key bounds are not checked. */
export const isListedIn = ({ purpose, database }: ListRange, { key, tag }: Pick<Entry, 'key' | 'tag'>): boolean =>
  (purpose === undefined || tagIs[purpose](tag)) && (database === undefined || databaseOfKey(key) === database)

/**
 * Yields the records of a range, with `Pause` markers at which the caller may let the event loop run. It reads a
 * snapshot that is taken at the first `next` call.
 */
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

/**
 * `renewedListing` replaces its scan with a new one only after this much work, measured in reads of a small record. It
 * adds four times the cost of the memtable sort with which the scan began, to amortise that sort.
 */
const workPerScanMin = 16_384

/**
 * Lists a range for a long background task. It periodically switches to a new scan, because a single scan would pin
 * the files that flushes and compactions replace. It may therefore yield records written after it started.
 */
export function* renewedListing(
  store: ListableStore & Pick<Store, 'logged'>,
  range: Pick<ListRange, 'purpose' | 'database' | 'sortsAhead' | 'gte' | 'lt'>,
): Generator<Entry | Pause, undefined, undefined> {
  const firstSequence = store.capabilities.ordered ? store.logged!.sequence : -1
  let after: Uint8Array | undefined
  do {
    const steps = listing(store, { ...range, gt: after })
    let workLeft = workPerScanMin
    // Switch to a new scan only if this one has found a record that is older than this function's start. Otherwise,
    // while a writer adds ascending keys, each new scan would find more records and the loop would never end.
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

/**
 * Splits a range into the store scans that cover it. In an ordered store, they skip the key ranges of other Redis
 * databases and of unwanted internal records.
 */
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
  /**
   * Limit on the bytes of keys and values in one page of results. The record that reaches the limit is the page's last.
   */
  readonly bytesMax?: number | undefined
  /**
   * Limit on the work for one page of results, measured in reads of a small record. A page that reaches the limit may
   * be empty, but the scan always advances by at least one key.
   */
  readonly workMax?: number | undefined
}

export interface ListPage {
  readonly entries: Entry[]
  /** Key after which the next page begins, or `undefined` if this is the last page. */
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

/** Runs `steps` with a work budget. Abandons them and returns `undefined` once they have used `workMax`. */
export function* withWorkBudget<T>(workMax: number, steps: Steps<T | undefined>): Steps<T | undefined> {
  try {
    for (let work = 0; work < workMax;) {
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

/** Runs `steps` to completion synchronously, ignoring pauses and blocking the event loop. */
export function runToCompletion<T>(steps: Steps<T>): T {
  for (;;) {
    const { done, value } = steps.next()
    if (done) return value
  }
}

type TurnScheduler = Pick<Runtime, 'nowMs' | 'nextTurn'>

/**
 * Runs the generator `steps` to its end, regularly yielding to the event loop. It starts synchronously, and returns a
 * promise only if the work needs more than one event loop turn.
 */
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
  for (let work = 0; ;) {
    const step = steps.next()
    if (step.done) return step
    work += step.value.work
    if (work >= workPerTurn || runtime.nowMs() >= endMs) return step
  }
}
