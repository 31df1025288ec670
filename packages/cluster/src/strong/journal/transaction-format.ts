import { ByteReader } from '../../wire/byte-reader.js'
import { type ByteWriter, written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { keyText } from './pending-writes.js'

/*
 * Encodes the requests (steps) that a transaction's coordinator sends to partition leaders, their results, and the
 * stored records of locks and commit decisions. See docs/internals/cluster/strong-formats.md#transaction-format.
 */

/** Identifies one attempt to run a transaction. */
export type AttemptId = Uint8Array

/**
 * A key that a transaction uses in a participant: a partition other than the one that executes its command (the home).
 */
export interface LockedKey {
  readonly key: Uint8Array
  /** Whether the commands read the key. If they only overwrite it, its record is not sent. */
  readonly isRead: boolean
}

/** A lock record: the keys that a partition has locked for one attempt of a transaction. */
export interface Lock {
  readonly home: number
  /**
   * Deadline after which this attempt of the transaction can no longer run. It is measured on the clock of the
   * partition that executes the transaction's command (`home`).
   */
  readonly limitMs: number
  readonly keys: readonly Uint8Array[]
  /**
   * Whether the lock is preliminary. The transaction cannot commit writes to this partition under such a lock. It must
   * first upgrade the lock, by sending another lock request without this flag.
   */
  readonly isEarly?: boolean | undefined
}

/** Keepalive of a long-running transaction attempt, with the partitions in which it holds locks. */
export interface AttemptKeepalive {
  readonly id: AttemptId
  readonly partitions: readonly number[]
}

/** Keys and records fetched from one partition, for the partition that executes the transaction's commands. */
export interface FetchedKeys {
  readonly partition: number
  readonly keys: readonly LockedKey[]
  /**
   * Write list with the records of the keys that have `isRead` set. If such a key is not in the list, it has no record.
   */
  readonly records: Uint8Array
}

/** A transaction's writes for another partition, as a write list. */
export interface PartitionWrites {
  readonly partition: number
  readonly writes: Uint8Array
}

/** A request from a transaction's coordinator to one partition leader, which runs it as a single command. */
export type TransactionStep =
  | {
      readonly kind: 'lock'
      readonly id: AttemptId
      readonly home: number
      readonly limitMs: number
      /**
       * Whether this request waits at the leader if another transaction has locked a key. Otherwise it is rejected as
       * `busy`.
       */
      readonly waits: boolean
      /**
       * Whether to take a preliminary lock, which the transaction must upgrade before it commits writes to this
       * partition. See `Lock.isEarly`.
       */
      readonly isEarly?: boolean
      readonly keys: readonly LockedKey[]
      /** Whether the leader may return records with empty values, except those of collections. */
      readonly omitsValues?: boolean | undefined
    }
  | {
      readonly kind: 'run'
      readonly id: AttemptId
      readonly limitMs: number
      readonly waits: boolean
      /** Idempotency token, or empty for none. */
      readonly token: Uint8Array
      readonly fetched: readonly FetchedKeys[]
      /** The command, in the server's encoding. */
      readonly command: Uint8Array
      /**
       * Set if the change history is enabled: the latest hybrid time at which the transaction took a lock. The entry
       * that commits the transaction must get a later time.
       */
      readonly after?: number | undefined
    }
  /**
   * Applies the transaction's writes and releases its lock. If the change history is enabled, `after` is the time of
   * the entry that committed the transaction.
   */
  | {
      readonly kind: 'unlock'
      readonly id: AttemptId
      readonly writes: Uint8Array
      readonly after?: number | undefined
    }
  | { readonly kind: 'resolve'; readonly id: AttemptId; readonly limitMs: number; readonly partition: number }
  | { readonly kind: 'forget' }
  /**
   * Writes a marker to the partition's change history that tells change stream readers to reread all records. This
   * request belongs to no transaction.
   */
  | { readonly kind: 'reset' }
  /** Commits states of multi-master keys that the leader itself holds under this id. See `HistoryAppends`. */
  | { readonly kind: 'publish'; readonly id: AttemptId }
  | { readonly kind: 'read'; readonly keys: readonly LockedKey[]; readonly omitsValues?: boolean | undefined }
  /**
   * Reads a B-tree page of a collection that the transaction has locked, or all its pages if there are at most
   * `pagesMax`.
   */
  | { readonly kind: 'pages'; readonly key: Uint8Array; readonly pagesMax: number }
  /**
   * `fetch` reads locked keys, and `stage` writes new B-tree pages of a collection ahead of the commit. `locked` is the
   * number of keys that the transaction attempt expects to hold in the partition. If it holds fewer, both return
   * `aborted`.
   */
  | { readonly kind: 'fetch'; readonly id: AttemptId; readonly locked: number; readonly keys: readonly Uint8Array[] }
  | { readonly kind: 'stage'; readonly id: AttemptId; readonly locked: number; readonly writes: Uint8Array }
  /**
   * Commits a transaction whose command a worker thread has already executed, whereas `run` executes and commits.
   * `reply` is stored under the idempotency token.
   */
  | {
      readonly kind: 'commit'
      readonly id: AttemptId
      readonly limitMs: number
      readonly token: Uint8Array
      /**
       * Checksum of the coordinator's bucket definitions (key prefixes with their own settings). If the committing
       * leader's checksum differs, the result is `busy`.
       */
      readonly bucketsChecksum: number
      readonly partitionWrites: readonly PartitionWrites[]
      readonly reply: Uint8Array
      readonly after?: number | undefined
    }

const kinds = [
  'lock',
  'run',
  'unlock',
  'resolve',
  'forget',
  'read',
  'reset',
  'pages',
  'fetch',
  'stage',
  'commit',
  'publish',
] as const
/**
 * Added to the kind byte of an encoded `TransactionStep` if a timestamp, the optional `after` field, follows that byte.
 */
const withTime = 128
/**
 * Added to the `home` partition number in a lock record if the lock must be upgraded before its transaction commits
 * writes to this partition (`Lock.isEarly`).
 */
const earlyMark = 1 << 16

/**
 * The results of a transaction's request to a partition leader (`TransactionStep`), in the order of their codes. Only
 * with `done` has the request had any effect.
 *
 * - `done`: the request has run.
 * - `busy`: another transaction has locked a key.
 * - `aborted`: this attempt of the transaction was aborted, so the request never will run. The payload is the
 *   partition's time.
 * - `too long`: the request's reads or writes do not fit in a message.
 * - `missing`: the command needs a record of another partition. The payload is the key.
 * - `missing many`: like `missing`, with a payload from `writeMissingRecords`.
 */
const results = ['done', 'busy', 'aborted', 'too long', 'missing', 'missing many'] as const
export type StepResult = (typeof results)[number]

function readerOf(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader()
  reader.reset(bytes)
  return reader
}

function writeKeys(writer: ByteWriter, keys: readonly LockedKey[]): void {
  writer.varint(keys.length)
  for (const { key, isRead } of keys) {
    writer.u8(Number(isRead))
    writer.shortBytes(key)
  }
}

function readKeys(reader: ByteReader): LockedKey[] {
  const keys: LockedKey[] = []
  for (let count = reader.varint(); count > 0; count--)
    keys.push({ isRead: reader.u8() === 1, key: reader.shortBytes() })
  return keys
}

const readOmission = (reader: ByteReader): false | { omitsValues: true } =>
  reader.remaining > 0 && { omitsValues: true }

function readRemainingKeys(reader: ByteReader): Uint8Array[] {
  const keys: Uint8Array[] = []
  while (reader.remaining > 0) keys.push(reader.shortBytes())
  return keys
}

export const attemptId = (member: number, number: number): AttemptId =>
  written((writer) => {
    writer.varint(member)
    writer.varint(number)
  })

/**
 * Encodes a transaction's request to a partition leader. `forgotten` lists transaction attempts whose stored commit
 * decisions the partition deletes in the same entry. A `forget` request does only that.
 */
export const writeStep = (step: TransactionStep, forgotten: readonly AttemptId[] = []): Uint8Array =>
  written((writer) => {
    writer.varint(forgotten.length)
    for (const id of forgotten) writer.shortBytes(id)
    const after = 'after' in step ? step.after : undefined
    writer.u8(kinds.indexOf(step.kind) + (after === undefined ? 0 : withTime))
    if (after !== undefined) writer.varint(after)
    if ('id' in step) writer.shortBytes(step.id)
    if ('limitMs' in step) writer.varint(step.limitMs)
    if ('locked' in step) writer.varint(step.locked)
    writeFields(writer, step)
    // A leader of 0.6.0 ignores this byte, and sends the values.
    if ('omitsValues' in step && step.omitsValues === true) writer.u8(1)
  })

function writeFields(writer: ByteWriter, step: TransactionStep): void {
  if (step.kind === 'read') writeKeys(writer, step.keys)
  else if (step.kind === 'unlock' || step.kind === 'stage') writer.bytes(step.writes)
  else if (step.kind === 'resolve') writer.varint(step.partition)
  else if (step.kind === 'fetch') for (const key of step.keys) writer.shortBytes(key)
  else if (step.kind === 'pages') {
    writer.varint(step.pagesMax)
    writer.shortBytes(step.key)
  } else if (step.kind === 'lock') {
    writer.u8(Number(step.waits) + 2 * Number(step.isEarly === true))
    writer.varint(step.home)
    writeKeys(writer, step.keys)
  } else if (step.kind === 'commit') {
    writer.shortBytes(step.token)
    writer.longBytes(step.reply)
    writer.u32(step.bucketsChecksum)
    appendPartitionWrites(writer, step.partitionWrites)
  } else if (step.kind === 'run') {
    // Without the 2, a leader of 0.6.0 would reply `missing` instead of `missing many`.
    writer.u8(Number(step.waits) + 2)
    writer.shortBytes(step.token)
    writer.varint(step.fetched.length)
    for (const { partition, keys, records } of step.fetched) {
      writer.varint(partition)
      writeKeys(writer, keys)
      writer.longBytes(records)
    }
    writer.bytes(step.command)
  }
}

/** Decodes a transaction's request to a partition leader. Its byte arrays may reference `bytes`. */
export function readStep(bytes: Uint8Array): {
  readonly step: TransactionStep
  readonly forgotten: readonly AttemptId[]
} {
  const reader = readerOf(bytes)
  const forgotten: AttemptId[] = []
  for (let count = reader.varint(); count > 0; count--) forgotten.push(reader.shortBytes())
  return { step: readFields(reader), forgotten }
}

function readFields(reader: ByteReader): TransactionStep {
  const first = reader.u8()
  const kind = kinds[first % withTime]
  const time = first >= withTime && { after: reader.varint() }
  if (kind === 'forget' || kind === 'reset') return { kind }
  if (kind === 'read') return { kind, keys: readKeys(reader), ...readOmission(reader) }
  if (kind === 'pages') return { kind, pagesMax: reader.varint(), key: reader.shortBytes() }
  if (kind === undefined) throw new MalformedFrameError(0, 'a transaction step has an unknown type')
  const id = reader.shortBytes()
  if (kind === 'publish') return { kind, id }
  if (kind === 'unlock') return { kind, id, writes: reader.bytes(reader.remaining), ...time }
  if (kind === 'fetch') return { kind, id, locked: reader.varint(), keys: readRemainingKeys(reader) }
  if (kind === 'stage') return { kind, id, locked: reader.varint(), writes: reader.bytes(reader.remaining) }
  const limitMs = reader.varint()
  if (kind === 'resolve') return { kind, id, limitMs, partition: reader.varint() }
  if (kind === 'commit') {
    const [token, reply, bucketsChecksum] = [reader.shortBytes(), reader.longBytes(), reader.u32()]
    return {
      kind,
      id,
      limitMs,
      token,
      reply,
      bucketsChecksum,
      partitionWrites: readPartitionWrites(reader.bytes(reader.remaining)),
      ...time,
    }
  }
  const flags = reader.u8()
  const waits = (flags & 1) !== 0
  if (kind === 'lock')
    return {
      kind,
      id,
      limitMs,
      waits,
      isEarly: flags >= 2,
      home: reader.varint(),
      keys: readKeys(reader),
      ...readOmission(reader),
    }
  const token = reader.shortBytes()
  const fetched: FetchedKeys[] = []
  for (let count = reader.varint(); count > 0; count--)
    fetched.push({ partition: reader.varint(), keys: readKeys(reader), records: reader.longBytes() })
  return {
    kind,
    id,
    limitMs,
    waits,
    token,
    fetched,
    command: reader.bytes(reader.remaining),
    ...time,
  }
}

export const writeResult = (result: StepResult, payload?: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.u8(results.indexOf(result))
    if (payload !== undefined) writer.bytes(payload)
  })

export const readResult = (bytes: Uint8Array): { readonly result: StepResult; readonly payload: Uint8Array } => ({
  result: results[bytes[0]!]!,
  payload: bytes.subarray(1),
})

/** Encodes the result of a transaction's `run` request: the writes for other partitions, and the command's reply. */
export const writeRunResult = (partitionWrites: Uint8Array, reply: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.longBytes(partitionWrites)
    writer.bytes(reply)
  })

export function readRunResult(bytes: Uint8Array): { readonly partitionWrites: Uint8Array; readonly reply: Uint8Array } {
  const reader = readerOf(bytes)
  return { partitionWrites: reader.longBytes(), reply: reader.bytes(reader.remaining) }
}

/**
 * Encodes the result of a transaction's `read` request. If two results have the same `versions`, the keys did not
 * change in between.
 */
export const writeVersionedRecords = (versions: readonly number[], records: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.u32(8 * versions.length)
    for (const version of versions) writer.u53(version)
    writer.bytes(records)
  })

export function readVersionedRecords(bytes: Uint8Array): {
  readonly versions: Uint8Array
  readonly records: Uint8Array
} {
  const reader = readerOf(bytes)
  return { versions: reader.longBytes(), records: reader.bytes(reader.remaining) }
}

/**
 * The keys whose records a transaction's command needed but did not have. `bestHome` is the best partition in which to
 * execute the command again: the one that holds the largest collection that the command uses.
 */
export interface MissingRecords {
  readonly bestHome: number
  readonly keys: readonly Uint8Array[]
}

export const writeMissingRecords = ({ bestHome, keys }: MissingRecords): Uint8Array =>
  written((writer) => {
    writer.varint(bestHome)
    for (const key of keys) writer.shortBytes(key)
  })

export function readMissingRecords(bytes: Uint8Array): MissingRecords {
  const reader = readerOf(bytes)
  return { bestHome: reader.varint(), keys: readRemainingKeys(reader) }
}

/** Encodes the result of a transaction's `fetch` request: the records of the first `count` requested keys. */
export const writeFetchResult = (count: number, records: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.varint(count)
    writer.bytes(records)
  })

export function readFetchResult(bytes: Uint8Array): { readonly count: number; readonly records: Uint8Array } {
  const reader = readerOf(bytes)
  return { count: reader.varint(), records: reader.bytes(reader.remaining) }
}

export function writeKeepalive(writer: ByteWriter, { id, partitions }: AttemptKeepalive): void {
  writer.shortBytes(id)
  for (const partition of partitions) writer.varint(partition)
}

export function readKeepalive(reader: ByteReader): AttemptKeepalive {
  const id = reader.shortBytes()
  const partitions: number[] = []
  while (reader.remaining > 0) partitions.push(reader.varint())
  return { id, partitions }
}

export const writeTime = (timeMs: number): Uint8Array => written((writer) => writer.varint(timeMs))
export const readTime = (bytes: Uint8Array): number => readerOf(bytes).varint()

// Encoding the stored lock and outcome records

export const writeLock = ({ home, limitMs, keys, isEarly }: Lock): Uint8Array =>
  written((writer) => {
    writer.varint(isEarly ? home + earlyMark : home)
    writer.varint(limitMs)
    for (const key of keys) writer.shortBytes(key)
  })

/** Decodes a lock record, except for its keys. */
export function readLock(bytes: Uint8Array): Omit<Lock, 'keys'> {
  const reader = readerOf(bytes)
  const marked = reader.varint()
  return { home: marked % earlyMark, limitMs: reader.varint(), isEarly: marked >= earlyMark }
}

/** Decodes the keys of a lock record as Latin-1 strings, like `keyText`. */
export function lockedKeys(bytes: Uint8Array, start: number, end: number): string[] {
  const reader = new ByteReader()
  reader.reset(bytes, start, end)
  reader.varint()
  reader.varint()
  const keys: string[] = []
  while (reader.remaining > 0) {
    const length = reader.u16()
    keys.push(keyText(bytes, reader.position, reader.position + length))
    reader.position += length
  }
  return keys
}

function appendPartitionWrites(writer: ByteWriter, partitionWrites: readonly PartitionWrites[]): void {
  for (const { partition, writes } of partitionWrites) {
    writer.varint(partition)
    writer.longBytes(writes)
  }
}

export const writePartitionWrites = (partitionWrites: readonly PartitionWrites[]): Uint8Array =>
  written((writer) => appendPartitionWrites(writer, partitionWrites))

export function readPartitionWrites(bytes: Uint8Array): PartitionWrites[] {
  const reader = readerOf(bytes)
  const partitionWrites: PartitionWrites[] = []
  while (reader.remaining > 0) partitionWrites.push({ partition: reader.varint(), writes: reader.longBytes() })
  return partitionWrites
}
