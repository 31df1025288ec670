import type { CommandStore, PartitionStore, RecordView } from '@caskade/cluster'
import { CaskadeError, type Entry, type RecordLoader, type Store, versionOf } from '@caskade/engine'
import { kindOf, prefetchAt, withPlainReads } from '@caskade/engine/internal'
import { type Condition, holds } from './condition.js'
import { TooManyEffectsError } from './effects.js'
import {
  commandKind,
  decodeDeletions,
  decodeOperations,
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
  /** `check` has only conditions. */
  readonly type: 'put' | 'delete' | 'get' | 'check'
  readonly key: Uint8Array
  /** This and the next three are for `put`. */
  readonly value: Uint8Array
  readonly tag: number
  /** Milliseconds since the epoch, or 0 for a record that does not expire. */
  readonly expiresAt: number
  /** The record expires so long after it is written. 0: see `expiresAt`. */
  readonly ttlMs: number
  /** All must hold. */
  readonly conditions: readonly Condition[]
}

/** One operation of a request. Key and value may be views of its body. */
export interface Operation extends RecordOperation {
  readonly key: Buffer
  readonly value: Buffer
  /** These two are for multi-master buckets. */
  readonly context?: Uint8Array
  /** Written instead of `value`. */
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

export const isWrite = ({ type }: RecordOperation): boolean => type === 'put' || type === 'delete'

/** A condition of this operation does not hold for its record, which has this version. */
export interface FailedCondition {
  readonly operation: number
  readonly version: number
}

export interface OperationsOutcome {
  /** If there are any, nothing was written. */
  readonly failed: readonly FailedCondition[]
  /** Of the last write. 0: there was nothing to do. */
  readonly version: number
  /** For each `get`. */
  readonly records: readonly (Entry | undefined)[]
}

/** All keys and values of operations that read, with what they read. The answer must fit into a message to another node. */
const transactionBytesMax = 11 * 1024 * 1024

/** As `readVerified`, by plain reads: the records must go to a client and nowhere else. */
export const readRecords: typeof readVerified = (store, keys, bytesMax) =>
  withPlainReads(true, () => readVerified(store, keys, bytesMax))

/** The records of the first keys, in their order: as many as have up to `bytesMax` bytes. */
function readVerified(
  store: RecordView,
  keys: readonly Uint8Array[],
  bytesMax = Number.POSITIVE_INFINITY,
): (Entry | undefined)[] {
  const found: (Entry | undefined)[] = []
  let bytes = 0
  for (let i = 0; i < keys.length; i++) {
    prefetchAt(store, keys, i)
    const entry = store.getEntry(keys[i]!)
    bytes += entry?.value.length ?? 0
    if (bytes > bytesMax) break
    found.push(entry)
  }
  return found
}

/** Operations by their index. Each format of requests has a reader with this interface. */
export interface OperationReader extends KeyList {
  typeOf(index: number): RecordOperation['type']
  hasCondition(index: number): boolean
  /** Whether the condition holds for a record with this version. */
  accepts(index: number, version: number): boolean
  // The rest is for puts.
  valueBytes(index: number): Uint8Array
  valueStart(index: number): number
  valueEnd(index: number): number
  tagOf(index: number): number
  /** 0: never. `undefined`: the record keeps its expiry. */
  expiryOf(index: number, now: number): number | undefined
}

/** Reads operations that are objects, as HTTP has them. */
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

/** 0: there is no record. */
export const versionIn = (store: RecordView, key: Uint8Array, start = 0, end: number = key.length): number =>
  versionOf(store.borrow(key, start, end))

/** For WATCH in the store of this node. Without a record, it is a negative number that changes with a put. */
export const watchedVersionIn = (store: Store, key: Uint8Array): number => versionIn(store, key) || -store.putMark(key)

export interface WatchedKey {
  readonly key: Uint8Array
  readonly version: number
}

/** `versionNow` must be of the kind that WATCH has noted. */
export const hasChanged = (watched: readonly WatchedKey[], versionNow: (key: Uint8Array) => number): boolean =>
  watched.some(({ key, version }) => versionNow(key) !== version)

/** `undefined`: all conditions hold. */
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
 * Makes the puts and deletions in their order, and returns the version of the last; 0: there was nothing to do.
 * `skipsMissing`: the deletion of a missing record is no write.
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
      // A restore writes pages apart from their heads.
      if (kindOf(tag) === 'page') store.batches?.invalidateAll()
      version = store.putFrom(key, start, end, value, reader.valueStart(i), reader.valueEnd(i), expiresAt, tag, now)
    } else if (type === 'delete' && (!skipsMissing || store.borrow(key, start, end) !== undefined))
      version = store.deleteFrom(key, start, end)
  }
  return version
}

/**
 * Does all operations, or none if a condition does not hold. Conditions and reads are for the records as they were before;
 * writes are made in their order. `hasToken`: a deletion is a write even if there is no record.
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
  // In a transaction, the records that are deleted may be in other partitions, which have not sent them.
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
    `a transaction has at most ${transactionBytesMax} bytes, with the records that it reads: split it`,
  )
}

/** Calls `run` with the store, or with a view of it that notes the writes for keyspace notifications. */
export type Observe = <T>(store: CommandStore, run: (store: CommandStore) => T) => T
export const unobserved: Observe = (store, run) => run(store)

/** Runs what a node has encoded, at the leader. */
export function runRecordCommand(store: PartitionStore, command: Uint8Array, observe = unobserved): Uint8Array {
  try {
    // Then the command is postponed, and needs no reply.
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
  if (command[0] !== commandKind.deletions) return loadOperations(loader, new OperationList(decodeOperations(command)))
  const indexed = decodeDeletions(command).filter((key) => loader.isIndexed(key, 0, key.length))
  return loadKeys(loader, indexed)
}

/** As `runRecordCommand`, but throws errors of the store. */
export function runEncoded(store: CommandStore, command: Uint8Array, now: number): Uint8Array {
  if (command[0] === commandKind.reads) {
    const { keys, bytesMax } = decodeReads(command)
    return encodeEntries(keys, readRecords(store, keys, bytesMax))
  }
  if (command[0] === commandKind.deletions) {
    store.atomic(() => {
      for (const key of decodeDeletions(command)) store.deleteFrom(key, 0, key.length)
    })
    return encodeVersions([])
  }
  const fingerprint = fingerprintOf(command)
  return encodeOutcome(runOperations(store, decodeOperations(command), now, fingerprint.length > 0), fingerprint)
}
