import type { CommandStore } from '@caskade/cluster'
import type { PartitionStore, RecordView } from '@caskade/cluster/internal'
import { CaskadeError, type Entry, type RecordLoader, type Store, versionOf } from '@caskade/engine'
import { kindOf, prefetchAt, storedExpiryOf, withPlainReads } from '@caskade/engine/internal'
import { type Condition, holds } from './condition.js'
import { TooManyEffectsError } from './effects.js'
import {
  type AddEntry,
  commandKind,
  decodeDeletions,
  decodeOperations,
  decodePostponement,
  decodeReads,
  encodeEntries,
  encodeFailure,
  encodeOutcome,
  encodeVersions,
  fingerprintOf,
} from './forwarded-command-format.js'
import { loadKeys, loadOperations } from './key-loading.js'
import type { KeyList } from './keys.js'
import { RequestError } from './request-error.js'

export interface RecordOperation {
  /** A `check` only evaluates its conditions. */
  readonly type: 'put' | 'delete' | 'get' | 'check'
  readonly key: Uint8Array
  /** The value to write. Like `tag`, `expiresAt` and `ttlMs`, it is used only by `put`. */
  readonly value: Uint8Array
  readonly tag: number
  /** Expiry time in milliseconds since the Unix epoch, or 0 for none. */
  readonly expiresAt: number
  /** Time to live, counted from the write. If it is 0, `expiresAt` applies instead. */
  readonly ttlMs: number
  /** Conditions on the record's version, all of which must hold. */
  readonly conditions: readonly Condition[]
}

/** One operation of a request. `key` and `value` may be views into the request body. */
export interface Operation extends RecordOperation {
  readonly key: Buffer
  readonly value: Buffer
  /** The causal context. Only for multi-master buckets. */
  readonly context?: Uint8Array
  /** Siblings to write instead of `value`. Only for multi-master buckets. */
  readonly siblings?: readonly Operation[]
}

const noValue = Buffer.alloc(0)
const noConditions: readonly Condition[] = []

export const withoutValue = <Type extends 'delete' | 'get' | 'check', Key extends Uint8Array>(
  type: Type,
  key: Key,
  conditions: readonly Condition[] = noConditions,
  context?: Uint8Array,
) => ({ type, key, value: noValue, tag: 0, expiresAt: 0, ttlMs: 0, conditions, context })

export const putOf = <Bytes extends Uint8Array>(key: Bytes, value: Bytes, tag: number, expiresAt: number) =>
  ({ type: 'put', key, value, tag, expiresAt, ttlMs: 0, conditions: noConditions }) as const

export const isWrite = ({ type }: RecordOperation): boolean => type === 'put' || type === 'delete'

/** A failed condition: the index of its operation, and the record's actual version. */
export interface FailedCondition {
  readonly operation: number
  readonly version: number
}

export interface OperationsOutcome {
  /** The failed conditions. If there are any, nothing was written. */
  readonly failed: readonly FailedCondition[]
  /** Version of the last write, or 0 if nothing was written. */
  readonly version: number
  /** The result of each `get`, in order. */
  readonly records: readonly (Entry | undefined)[]
}

/**
 * Size limit for a transaction that reads, covering its keys, its values and the values read. The response must fit
 * into one peer message.
 */
const transactionBytesMax = 11 * 1024 * 1024

/**
 * Reads records like `readVerified`, but may skip checksums that were verified earlier. Corruption since then would go
 * unnoticed, so the records must only be sent to a client, and never be stored again.
 */
export const readRecords: typeof readVerified = (store, keys, bytesMax) =>
  withPlainReads(true, () => readVerified(store, keys, bytesMax))

function readVerified(
  store: RecordView,
  keys: readonly Uint8Array[],
  bytesMax = Number.POSITIVE_INFINITY,
): (Entry | undefined)[] {
  const found: (Entry | undefined)[] = []
  readEach(store, keys, bytesMax, (_, entry) => void found.push(entry))
  return found
}

/** Reads the keys in order, and stops before the record that would take the total value size over `bytesMax`. */
function readEach(store: RecordView, keys: readonly Uint8Array[], bytesMax: number, add: AddEntry): void {
  for (let i = 0, bytes = 0; i < keys.length; i++) {
    prefetchAt(store, keys, i)
    const entry = store.getEntry(keys[i]!)
    bytes += entry?.value.length ?? 0
    if (bytes > bytesMax) break
    add(keys[i]!, entry)
  }
}

/** Gives access to a request's operations by index. Each request format has its own implementation. */
export interface OperationReader extends KeyList {
  typeOf(index: number): RecordOperation['type']
  hasCondition(index: number): boolean
  /** Whether the condition holds for a record with this version. */
  accepts(index: number, version: number): boolean
  // The remaining methods apply only to puts.
  valueBytes(index: number): Uint8Array
  valueStart(index: number): number
  valueEnd(index: number): number
  tagOf(index: number): number
  /** Returns the expiry time of a put: 0 for none, or `undefined` to keep the record's current expiry. */
  expiryOf(index: number, now: number): number | undefined
}

/** An `OperationReader` over an array of operation objects, as the HTTP API produces. */
export class OperationList implements OperationReader {
  readonly keyCount: number
  readonly operations: readonly RecordOperation[]

  constructor(operations: readonly RecordOperation[]) {
    this.operations = operations
    this.keyCount = operations.length
  }

  keyBytes(index: number): Uint8Array {
    return this.operations[index]!.key
  }

  keyStart(): number {
    return 0
  }

  keyEnd(index: number): number {
    return this.keyBytes(index).length
  }

  typeOf(index: number): RecordOperation['type'] {
    return this.operations[index]!.type
  }

  hasCondition(index: number): boolean {
    return this.operations[index]!.conditions.length > 0
  }

  accepts(index: number, version: number): boolean {
    return this.operations[index]!.conditions.every((condition) => holds(condition, version))
  }

  valueBytes(index: number): Uint8Array {
    return this.operations[index]!.value
  }

  valueStart(): number {
    return 0
  }

  valueEnd(index: number): number {
    return this.valueBytes(index).length
  }

  tagOf(index: number): number {
    return this.operations[index]!.tag
  }

  expiryOf(index: number, now: number): number {
    const { expiresAt, ttlMs } = this.operations[index]!
    return ttlMs === 0 ? expiresAt : now + ttlMs
  }
}

/** Returns the version of the key's record, or 0 if there is no record. */
export const versionIn = (store: RecordView, key: Uint8Array, start = 0, end: number = key.length): number =>
  versionOf(store.borrow(key, start, end))

/**
 * Returns the version that WATCH compares in the local store. For a missing key, it is a negative number that changes
 * whenever that key is written, so WATCH also detects a key that was created and deleted again.
 */
export const watchedVersionIn = (store: Store, key: Uint8Array): number => versionIn(store, key) || -store.putMark(key)

export interface WatchedKey {
  readonly key: Uint8Array
  readonly version: number
}

/** Whether any watched key has changed. `versionNow` must compute versions in the same way as WATCH did. */
export const hasChanged = (watched: readonly WatchedKey[], versionNow: (key: Uint8Array) => number): boolean =>
  watched.some(({ key, version }) => versionNow(key) !== version)

/** Returns the operations whose conditions fail, or `undefined` if all conditions hold. */
export function failedConditions(store: RecordView, reader: OperationReader): FailedCondition[] | undefined {
  let failed: FailedCondition[] | undefined
  for (let i = 0; i < reader.keyCount; i++) {
    if (!reader.hasCondition(i)) continue
    const version = versionIn(store, reader.keyBytes(i), reader.keyStart(i), reader.keyEnd(i))
    if (reader.accepts(i, version)) continue
    failed ??= []
    failed.push({ operation: i, version })
  }
  return failed
}

/**
 * Applies the puts and deletions in order. Returns the version of the last write, or 0 if nothing was written. With
 * `skipsMissing`, deleting a missing record writes nothing.
 */
export function applyWrites(store: CommandStore, reader: OperationReader, now: number, skipsMissing: boolean): number {
  let version = 0
  for (let i = 0; i < reader.keyCount; i++) {
    const type = reader.typeOf(i)
    const key = reader.keyBytes(i)
    const start = reader.keyStart(i)
    const end = reader.keyEnd(i)
    if (type === 'put') {
      const expiresAt = reader.expiryOf(i, now) ?? store.borrow(key, start, end)?.expiresAt ?? 0
      const value = reader.valueBytes(i)
      const tag = reader.tagOf(i)
      // A restore writes a collection's B-tree pages separately from its root record, so cached collection state may
      // become stale.
      if (kindOf(tag) === 'page') store.batches?.invalidateAll()
      version = store.putFrom(key, start, end, value, reader.valueStart(i), reader.valueEnd(i), expiresAt, tag, now)
    } else if (type === 'delete' && (!skipsMissing || store.borrow(key, start, end) !== undefined))
      version = store.deleteFrom(key, start, end)
  }
  return version
}

/**
 * Runs all operations, or none if a condition fails. Conditions and reads see the state before the request, and writes
 * are applied in order. With `hasToken`, a deletion is written even if the record is missing.
 */
export function runOperations(
  store: CommandStore,
  operations: readonly RecordOperation[],
  now: number,
  hasToken = false,
): OperationsOutcome {
  const list = new OperationList(operations)
  const failed = failedConditions(store, list)
  if (failed !== undefined) return { failed, version: 0, records: [] }
  const records = readAll(store, operations)
  // Skip the deletion of a missing record only in a request with one operation and no idempotency token. Any other
  // request may run as a transaction. A transaction does not fetch the records that it deletes from other partitions,
  // so it cannot tell whether they exist.
  const apply = () => applyWrites(store, list, now, operations.length === 1 && !hasToken)
  return { failed: [], version: writeCount(operations) > 1 ? store.atomic(apply) : apply(), records }
}

function writeCount(operations: readonly RecordOperation[]): number {
  let count = 0
  for (const operation of operations) if (isWrite(operation)) count++
  return count
}

function readAll(store: RecordView, operations: readonly RecordOperation[]): (Entry | undefined)[] {
  const keys: Uint8Array[] = []
  for (const { type, key } of operations) if (type === 'get') keys.push(key)
  if (keys.length === 0) return []
  let bytesLeft = transactionBytesMax
  for (const { key, value } of operations) bytesLeft -= key.length + value.length
  const records = readVerified(store, keys, bytesLeft)
  if (records.length === keys.length) return records
  throw new RequestError(
    'CASKADE_TOO_LARGE',
    `a transaction must have at most ${transactionBytesMax} bytes, including the records that it reads: split it`,
  )
}

/** Calls `run` with the store, or with a view of the store that records writes for keyspace notifications. */
export type Observe = <T>(store: CommandStore, run: (store: CommandStore) => T) => T
export const unobserved: Observe = (store, run) => run(store)

/**
 * Runs a forwarded `reads`, `operations`, `deletions` or `postponement` command at the leader. Store and request errors become failure
 * replies.
 */
export function runRecordCommand(store: PartitionStore, command: Uint8Array, observe = unobserved): Uint8Array {
  try {
    // If records must first be read from disk, the command runs again once they are loaded, and this empty reply is
    // ignored.
    if (store.loader !== undefined && loadEncoded(store.loader, command) !== undefined) return new Uint8Array()
    return observe(store, (view) => runEncoded(view, command, store.nowMs))
  } catch (error) {
    if (error instanceof CaskadeError || error instanceof RequestError) return encodeFailure(error)
    if (error instanceof TooManyEffectsError) return encodeFailure(new RequestError('CASKADE_TOO_LARGE', error.message))
    throw error
  }
}

function loadEncoded(loader: RecordLoader, command: Uint8Array): Promise<unknown> | undefined {
  if (command[0] === commandKind.reads) return loadKeys(loader, decodeReads(command).keys)
  if (command[0] === commandKind.postponement) return loadKeys(loader, decodePostponement(command).keys)
  if (command[0] !== commandKind.deletions) return loadOperations(loader, new OperationList(decodeOperations(command)))
  const indexed = decodeDeletions(command).filter((key) => loader.isIndexed(key, 0, key.length))
  return loadKeys(loader, indexed)
}

/** Like `runRecordCommand`, but throws on errors. */
export function runEncoded(store: CommandStore, command: Uint8Array, now: number): Uint8Array {
  if (command[0] === commandKind.reads) {
    const { keys, bytesMax } = decodeReads(command)
    return encodeEntries((add) => withPlainReads(true, () => readEach(store, keys, bytesMax, add)))
  }
  if (command[0] === commandKind.deletions) {
    store.atomic(() => {
      for (const key of decodeDeletions(command)) store.deleteFrom(key, 0, key.length)
    })
    return encodeVersions([])
  }
  if (command[0] === commandKind.postponement) {
    const { leadMs, keys } = decodePostponement(command)
    const entries = readAll(
      store,
      keys.map((key) => withoutValue('get', key)),
    ).filter((entry) => entry !== undefined)
    store.atomic(() => {
      for (const { key, value, tag, expiresAt } of entries)
        store.putSync(key, value, { tag, expiresAt: storedExpiryOf(leadMs, expiresAt) })
    })
    return encodeVersions([])
  }
  const fingerprint = fingerprintOf(command)
  return encodeOutcome(runOperations(store, decodeOperations(command), now, fingerprint.length > 0), fingerprint)
}
