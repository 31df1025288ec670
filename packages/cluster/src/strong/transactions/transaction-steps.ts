import { type BorrowedRecord, collectionTypeOf, defaultPageBytes } from '@caskade/engine'
import { prefetchAt } from '@caskade/engine/internal'
import { bodyBytes, noBytes, type RunCommand } from '../commands/command.js'
import { forwardedBytesMax } from '../commands/command-format.js'
import { type CommandView, notLent, sharedVersionOf } from '../journal/command-view.js'
import { hiddenKind, tokenMs } from '../journal/locks.js'
import { defaultStrongConfig } from '../journal/strong-deps.js'
import {
  type AttemptId,
  type LockedKey,
  lockedKeys,
  type PartitionWrites,
  readPartitionWrites,
  readStep,
  type TransactionStep,
  writeFetchResult,
  writeLock,
  writeMissingRecords,
  writePartitionWrites,
  writeResult,
  writeRunResult,
  writeTime,
  writeVersionedRecords,
} from '../journal/transaction-format.js'
import { WriteCursor, WriteListBuilder } from '../journal/write-list.js'
import { firstPagesMax, pagesNear, pagesWith } from './page-prefetch.js'
import { SpanningStore } from './spanning-store.js'

type StepOf<Kind extends TransactionStep['kind']> = Extract<TransactionStep, { readonly kind: Kind }>

/**
 * Maximum size of the index entries that a transaction changes in one partition. It applies separately to the entries
 * of the records before the transaction and after it. The limit exists because keys stay locked until their index
 * entries are written.
 */
const indexBytesMax = 4 << 20

/**
 * A write list builder shared by all transaction requests, because allocating one costs more than building a short
 * list.
 */
const builder = new WriteListBuilder()

/**
 * Runs one request (step) of a transaction at the leader of a partition, as one command, and returns its encoded
 * result. If `view.blockedBy` is set afterwards, the request must wait and run again.
 * docs/internals/cluster/transactions.md describes the protocol and numbers its rules.
 */
export function runStep(
  view: CommandView,
  bytes: Uint8Array,
  partition: number,
  run: RunCommand,
  unlockBytes: number = defaultStrongConfig.messageBytes,
  publish?: (view: CommandView, id: AttemptId) => boolean,
): Uint8Array {
  const { step, forgotten } = readStep(bytes)
  const result =
    step.kind === 'publish'
      ? writeResult(publish?.(view, step.id) ? 'done' : 'busy')
      : runAny(view, step, partition, run, unlockBytes)
  for (const id of forgotten) view.deleteHidden(hiddenKind.outcome, id)
  const isBlocked = view.blockedBy !== undefined
  // A blocking lock without keys is a dummy: the request is waiting for the disk or for a later event loop turn. That
  // is always allowed, because it cannot cause a deadlock.
  const waits = view.blockedBy?.keys.length === 0 || ('waits' in step ? step.waits : step.kind === 'read')
  if (isBlocked && waits) return result
  // Only a transaction's `lock`, `run` and `commit` requests can be rejected as too long. Requests that follow the
  // commit, such as unlocks, must succeed.
  const isTooLong = view.isTooLong && (step.kind === 'lock' || step.kind === 'run' || step.kind === 'commit')
  if (!isBlocked && !isTooLong) return result
  view.clear()
  view.blockedBy = undefined
  // A request that is blocked by another transaction's lock, and may not wait for it, fails with `busy`.
  return writeResult(isBlocked ? 'busy' : 'too long')
}

function runAny(
  view: CommandView,
  step: TransactionStep,
  partition: number,
  run: RunCommand,
  unlockBytes: number,
): Uint8Array {
  if (step.kind === 'lock') return lock(view, step)
  if (step.kind === 'read') return read(view, step)
  if (step.kind === 'run') return earlyResult(view, step) ?? runAtHome(view, step, partition, run)
  if ('locked' in step && view.lockedBy(step.id) < step.locked) return abortedResult(view)
  view.ignoreLocks()
  if (step.kind === 'pages') return pages(view, step)
  if (step.kind === 'commit') return earlyResult(view, step) ?? commit(view, step)
  if (step.kind === 'fetch') return fetchRecords(view, step)
  if (step.kind === 'stage') for (const write of writesIn(step.writes)) apply(view, write)
  if (step.kind === 'unlock') unlock(view, step, unlockBytes)
  else if (step.kind === 'reset') view.markLoss()
  else if (step.kind === 'resolve') return resolveAttempt(view, step)
  return writeResult('done')
}

/**
 * Returns the records of the keys that have `isRead` set, as a write list, or `undefined` if they do not fit into a
 * message.
 */
function recordsOf(
  view: CommandView,
  keys: readonly LockedKey[],
  omitsValues: boolean | undefined,
  versions?: number[],
): Uint8Array | undefined {
  builder.clear()
  const { loader } = view
  // If a record must first be loaded from disk, the request waits and runs again, so this empty result is never used.
  if (loader !== undefined && keys.filter(({ key }) => loader.load(key, 0, key.length)).length > 0)
    return builder.copy()
  const names = keys.map(({ key }) => key)
  for (const [i, { key, isRead }] of keys.entries()) {
    prefetchAt(view, names, i)
    const record = view.borrow(key, 0, key.length)
    versions?.push(...(record === undefined ? view.absentVersion() : [sharedVersionOf(record)]))
    if (record === undefined || !isRead) continue
    addRecord(key, record, omitsValues === true && collectionTypeOf(record.tag) === undefined)
    addPages(view, pagesWith(view, key, record), firstPagesMax)
    if (builder.length > forwardedBytesMax) return undefined
  }
  return builder.copy()
}

function addRecord(key: Uint8Array, record: BorrowedRecord, omitsValue = false): void {
  const { bytes, valueStart, expiresAt, tag } = record
  const valueEnd = omitsValue ? valueStart : record.valueEnd
  builder.put(key, 0, key.length, bytes, valueStart, valueEnd, expiresAt, tag, sharedVersionOf(record))
}

/**
 * Adds B-tree pages of a collection to the response, up to twice the size of `pagesMax` normal pages. A page that does
 * not fit because it has a large element is left out, and is sent only when it is explicitly requested.
 */
function addPages(view: CommandView, keys: readonly Uint8Array[], pagesMax: number): void {
  if (keys.length === 0) return
  const end = builder.length + 2 * pagesMax * defaultPageBytes
  for (const key of keys) {
    const record = view.borrow(key, 0, key.length)
    if (record !== undefined && builder.length + record.valueEnd - record.valueStart <= end) addRecord(key, record)
  }
}

/**
 * Returns a requested B-tree page and the pages near it (transactions.md, rule 13). The lock on the collection's root
 * record covers its pages.
 */
function pages(view: CommandView, { key, pagesMax }: StepOf<'pages'>): Uint8Array {
  builder.clear()
  const record = view.borrow(key, 0, key.length)
  if (record !== undefined) addRecord(key, record)
  const others = pagesNear(view, key, pagesMax).filter((other) => Buffer.compare(other, key) !== 0)
  addPages(view, others, pagesMax)
  return builder.length > forwardedBytesMax ? writeResult('too long') : writeResult('done', builder.copy())
}

/**
 * Returns the records of the requested keys, in order, stopping when the response is full (transactions.md, rules 13
 * and 18).
 */
function fetchRecords(view: CommandView, { keys }: StepOf<'fetch'>): Uint8Array {
  builder.clear()
  const { loader } = view
  if (loader !== undefined && keys.filter((key) => loader.load(key, 0, key.length)).length > 0) return noBytes
  let count = 0
  for (; count < keys.length; count++) {
    const key = keys[count]!
    prefetchAt(view, keys, count)
    const record = view.borrow(key, 0, key.length)
    if (record === undefined) continue
    if (count > 0 && builder.length + record.valueEnd - record.valueStart > 2 * bodyBytes) break
    addRecord(key, record)
  }
  return writeResult('done', writeFetchResult(count, builder.bytes.subarray(0, builder.length)))
}

/**
 * Returns the records and versions of the keys without locking them, for an optimistic read-only transaction
 * (transactions.md, rule 12).
 */
function read(view: CommandView, { keys, omitsValues }: StepOf<'read'>): Uint8Array {
  const versions: number[] = []
  const records = recordsOf(view, keys, omitsValues, versions)
  return records === undefined ? writeResult('too long') : writeResult('done', writeVersionedRecords(versions, records))
}

/**
 * Locks the requested keys and returns their records (transactions.md, rule 1). A zero-length key stands for all keys
 * of the partition (transactions.md, rule 21).
 */
function lock(view: CommandView, { id, home, limitMs, keys, isEarly, omitsValues }: StepOf<'lock'>): Uint8Array {
  const named = keys.filter(({ key }) => key.length > 0)
  if (keys.length > 0) view.checkOtherAttempts(id, named.length < keys.length)
  const records = recordsOf(view, named, omitsValues)
  if (records === undefined) return writeResult('too long')
  const hasIndexEntries = view.hasIndexes && view.blockedBy === undefined
  if (hasIndexEntries && hasTooManyIndexEntries(view, named)) return writeResult('too long')
  view.ignoreLocks()
  // The attempt may already hold locks in this partition, which the new lock record must keep (transactions.md, rule
  // 14).
  const known = view.getHidden(hiddenKind.lock, id)
  const before =
    known === undefined ? [] : lockedKeys(known, 0, known.length).map((name) => Buffer.from(name, 'latin1'))
  view.putHidden(
    hiddenKind.lock,
    id,
    writeLock({ home, limitMs, isEarly, keys: [...before, ...keys.map(({ key }) => key)] }),
  )
  return writeResult('done', records)
}

const abortedResult = (view: CommandView): Uint8Array => writeResult('aborted', writeTime(view.nowMs))

/**
 * Returns a result if the transaction attempt must not commit: because it has been aborted, its idempotency token was
 * already used, or it must be retried. Otherwise returns `undefined`.
 */
function earlyResult(view: CommandView, step: StepOf<'run' | 'commit'>): Uint8Array | undefined {
  const { id, limitMs, token, after } = step
  // With the change history enabled, the request must carry the timestamp `after`. If it has none, the coordinator does
  // not know yet that the history is enabled, so make it retry.
  if (after === undefined && (step.kind === 'commit' || step.fetched.length > 0) && view.hasHistory)
    return writeResult('busy')
  if (after !== undefined) view.advanceTimePast(after)
  const known = token.length === 0 ? undefined : view.getHidden(hiddenKind.token, token)
  if (known !== undefined) return writeResult('done', writeRunResult(writePartitionWrites([]), known))
  // A transaction attempt cannot run after its deadline, or once a commit or abort decision is stored for it
  // (transactions.md, rule 4).
  return view.nowMs >= limitMs || view.getHidden(hiddenKind.outcome, id) !== undefined ? abortedResult(view) : undefined
}

function runAtHome(view: CommandView, step: StepOf<'run'>, partition: number, run: RunCommand): Uint8Array {
  const store = new SpanningStore(view, step.fetched)
  const reply = tryRun(store, () => run(store, step.command, partition))
  if (reply !== undefined)
    return decide(view, step, store.partitionWrites(step.after === undefined ? 0 : view.version), reply)
  view.clear()
  return writeResult('missing many', writeMissingRecords({ bestHome: store.bestHome, keys: store.neededKeys }))
}

/**
 * Commits the writes of a command that a worker thread has executed. Fails with `busy` if the coordinator and this
 * leader disagree on the buckets, which are key prefixes with their own settings (transactions.md, rule 20).
 */
function commit(view: CommandView, step: StepOf<'commit'>): Uint8Array {
  if (step.bucketsChecksum !== view.bucketsChecksum) return writeResult('busy')
  const stamped = ({ partition, writes }: PartitionWrites): PartitionWrites => {
    builder.clear()
    builder.addEntry(writes, view.version)
    return { partition, writes: builder.copy() }
  }
  return decide(
    view,
    step,
    step.after === undefined ? step.partitionWrites : step.partitionWrites.map(stamped),
    step.reply,
  )
}

/**
 * Commits the transaction by storing the commit decision (outcome record), and the reply under the idempotency token
 * (transactions.md, rule 2). The result of a `commit` request omits the reply, because the coordinator already has it.
 */
function decide(
  view: CommandView,
  { kind, id, token }: StepOf<'run' | 'commit'>,
  others: readonly PartitionWrites[],
  reply: Uint8Array,
): Uint8Array {
  if (view.hasIndexes && others.some(({ writes }) => hasTooManyIndexEntries(view, putsIn(writes)))) {
    view.clear()
    return writeResult('too long')
  }
  for (const { writes } of others) view.addToHistory(writes)
  const partitionWrites = writePartitionWrites(others)
  if (token.length > 0 && (view.hasWritten || partitionWrites.length > 0))
    view.putHidden(hiddenKind.token, token, reply, view.nowMs + tokenMs)
  if (partitionWrites.length > 0) view.putHidden(hiddenKind.outcome, id, partitionWrites)
  return writeResult('done', writeRunResult(partitionWrites, kind === 'run' ? reply : noBytes))
}

/** Runs the command and returns its reply, or `undefined` if the command needed a record that was not fetched. */
function tryRun(store: SpanningStore, run: () => Uint8Array): Uint8Array | undefined {
  try {
    const reply = run()
    return store.missing.size === 0 ? reply : undefined
  } catch (error) {
    if (error === notLent) return undefined
    throw error
  }
}

/**
 * Whether the index entries for these keys exceed `indexBytesMax`. An element's `record` is used if it is set, and
 * otherwise the key's current record.
 */
function hasTooManyIndexEntries(
  view: CommandView,
  all: readonly { readonly key: Uint8Array; readonly record?: BorrowedRecord | undefined }[],
): boolean {
  let bytes = 0
  for (let i = 0; i < all.length && bytes <= indexBytesMax; i++) bytes += view.indexBytes(all[i]!.key, all[i]!.record)
  return bytes > indexBytesMax
}

interface Write {
  readonly key: Uint8Array
  /** The new record, or `undefined` for a deletion. */
  readonly record: BorrowedRecord | undefined
}

function writesIn(list: Uint8Array): Write[] {
  const writes: Write[] = []
  for (const cursor = new WriteCursor().begin(list); cursor.next();) {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd, isDelete, expiresAt, tag, stamp } = cursor
    const record = isDelete ? undefined : { bytes, valueStart, valueEnd, sequence: 0, expiresAt, tag, stamp }
    writes.push({ key: bytes.subarray(keyStart, keyEnd), record })
  }
  return writes
}

const putsIn = (list: Uint8Array): Write[] => writesIn(list).filter(({ record }) => record !== undefined)

/**
 * Applies a transaction attempt's writes and releases its lock (transactions.md, rule 5). If the lock is gone, the
 * unlock has already run.
 *
 * An unlock must succeed however large it is, even if an index created since the lock was taken adds many index
 * entries. So it can be split over several journal entries of about `unlockBytes` each, by running this function
 * repeatedly. The writes that change indexes go first. The last run also applies the other writes, and releases the
 * lock.
 */
function unlock(view: CommandView, { id, writes, after = 0 }: StepOf<'unlock'>, unlockBytes: number): void {
  if (view.getHidden(hiddenKind.lock, id) === undefined) return
  view.advanceTimePast(after)
  const others: Write[] = []
  const bytesMax = view.writtenBytes + unlockBytes
  for (const given of writesIn(writes)) {
    const { key, record } = given
    // If an indexed record has already expired, delete the key instead of writing the record. A large unlock runs
    // several times, and skips the writes that it finds in place. It would not find an expired record, and would write
    // its index entries again each time.
    const hasExpired = record !== undefined && record.expiresAt !== 0 && record.expiresAt <= view.nowMs
    const write = hasExpired && view.isIndexed(key) ? { key, record: undefined } : given
    if (!view.changesIndexes(key, write.record)) others.push(write)
    else if (view.writtenBytes < bytesMax) apply(view, write)
    else {
      view.isUnfinished = true
      break
    }
  }
  if (!view.isUnfinished) {
    view.deleteHidden(hiddenKind.lock, id)
    for (const write of others) apply(view, write)
  }
  view.discardHistory()
  // The transaction has already committed, so a nearly full disk must not reject its writes.
  view.addsValues = false
}

function apply(view: CommandView, { key, record }: Write): void {
  if (record === undefined) return void view.deleteSync(key)
  const { bytes, valueStart, valueEnd, expiresAt, tag, stamp } = record
  view.putStamped(key, 0, key.length, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
  view.advanceTimePast(stamp)
}

/**
 * Resolves an in-doubt transaction attempt at the partition that decides its commit, and aborts the attempt if it has
 * no outcome yet (transactions.md, rule 4). The result contains the writes for the requesting partition.
 */
function resolveAttempt(view: CommandView, { id, limitMs, partition }: StepOf<'resolve'>): Uint8Array {
  const outcome = view.getHidden(hiddenKind.outcome, id)
  // After its deadline, the transaction attempt cannot run anyway, so no abort marker is needed.
  if (outcome === undefined && view.nowMs < limitMs)
    view.putHidden(hiddenKind.outcome, id, writePartitionWrites([]), limitMs)
  const group = readPartitionWrites(outcome ?? writePartitionWrites([])).find((each) => each.partition === partition)
  return writeResult('done', group?.writes)
}
