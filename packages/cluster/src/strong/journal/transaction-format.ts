import { ByteReader } from '../../wire/byte-reader.js'
import { type ByteWriter, written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { keyText } from './pending-writes.js'

/* docs/cluster/strong-formats.md#transaction-format */

/** Identifies one attempt to run a transaction. */
export type AttemptId = Uint8Array

/** What an attempt needs of a partition besides its home. */
export interface LockedKey {
  readonly key: Uint8Array
  /** False: the commands only overwrite it, and its record is not sent. */
  readonly isRead: boolean
}

/** A partition has locked keys for an attempt. */
export interface Lock {
  readonly home: number
  /** See `Attempt.limitMs`. */
  readonly limitMs: number
  readonly keys: readonly Uint8Array[]
  /** The attempt commits no write for this partition before it has locked it again without this. */
  readonly isEarly?: boolean | undefined
}

/** An attempt that takes long, and the partitions where it has locks. */
export interface WorkingAttempt {
  readonly id: AttemptId
  readonly partitions: readonly number[]
}

/** Keys of another partition, for the commands at the home. */
export interface LentKeys {
  readonly partition: number
  readonly keys: readonly LockedKey[]
  /** The records of those that are read, as a list of writes. Others do not exist. */
  readonly records: Uint8Array
}

/** The writes that an attempt has made for another partition: a list of writes. */
export interface PartWrites {
  readonly partition: number
  readonly writes: Uint8Array
}

/** What a leader does for a transaction, as one command. */
export type Step =
  | {
      readonly kind: 'lock'
      readonly id: AttemptId
      readonly home: number
      readonly limitMs: number
      /** If a key is locked, the step waits at the leader. Otherwise it is refused. */
      readonly waits: boolean
      /** See `Lock`. */
      readonly isEarly?: boolean
      readonly keys: readonly LockedKey[]
    }
  | {
      readonly kind: 'run'
      readonly id: AttemptId
      readonly limitMs: number
      readonly waits: boolean
      /** The result may be `wants many`. */
      readonly takesMany?: boolean
      /** Empty: none. */
      readonly token: Uint8Array
      readonly lent: readonly LentKeys[]
      /** As the server encodes it. */
      readonly command: Uint8Array
      /** With history: the latest time of the locks. */
      readonly after?: number | undefined
    }
  /** `after`, with history: the time of the home. */
  | {
      readonly kind: 'unlock'
      readonly id: AttemptId
      readonly writes: Uint8Array
      readonly after?: number | undefined
    }
  | { readonly kind: 'ask'; readonly id: AttemptId; readonly limitMs: number; readonly partition: number }
  | { readonly kind: 'forget' }
  /** No step of a transaction: the history gets a reset. */
  | { readonly kind: 'reset' }
  | { readonly kind: 'read'; readonly keys: readonly LockedKey[] }
  /** A page of a collection that the attempt has locked, and all its others if it has at most `pagesMax`. */
  | { readonly kind: 'pages'; readonly key: Uint8Array; readonly pagesMax: number }
  /** These two are `over` if the attempt has fewer than `locked` keys in the partition. */
  | { readonly kind: 'fetch'; readonly id: AttemptId; readonly locked: number; readonly keys: readonly Uint8Array[] }
  | { readonly kind: 'stage'; readonly id: AttemptId; readonly locked: number; readonly writes: Uint8Array }
  /** As `run`, for a command that has run elsewhere. `reply` is for the token. */
  | {
      readonly kind: 'commit'
      readonly id: AttemptId
      readonly limitMs: number
      readonly token: Uint8Array
      /** See `CommandView.buckets`. With others at the home, the result is `busy`. */
      readonly buckets: number
      readonly parts: readonly PartWrites[]
      readonly reply: Uint8Array
      readonly after?: number | undefined
    }

const kinds = ['lock', 'run', 'unlock', 'ask', 'forget', 'read', 'reset', 'pages', 'fetch', 'stage', 'commit'] as const
/** Added to the kind if the time `after` follows it. */
const withTime = 128
/** Added to the home in an early lock. */
const earlyMark = 1 << 16

/**
 * - `done`: the step has done its work.
 * - `busy`: nothing was done, because another transaction has locked a key.
 * - `over`: the attempt has been given up. Nothing was done, and never will be. The rest is the time of the partition.
 * - `too long`: nothing was done, because what is read or written fits into no message.
 * - `wants`: nothing was done, because the command needs a record of another partition. The rest is its key.
 * - `wants many`: the same with `writeWanted`.
 */
const results = ['done', 'busy', 'over', 'too long', 'wants', 'wants many'] as const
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

function readOtherKeys(reader: ByteReader): Uint8Array[] {
  const keys: Uint8Array[] = []
  while (reader.remaining > 0) keys.push(reader.shortBytes())
  return keys
}

export const attemptId = (member: number, number: number): AttemptId =>
  written((writer) => {
    writer.varint(member)
    writer.varint(number)
  })

/** `forgotten`: outcomes that the partition removes in the same entry. The step `forget` does nothing else. */
export const writeStep = (step: Step, forgotten: readonly AttemptId[] = []): Uint8Array =>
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
  })

function writeFields(writer: ByteWriter, step: Step): void {
  if (step.kind === 'read') writeKeys(writer, step.keys)
  else if (step.kind === 'unlock' || step.kind === 'stage') writer.bytes(step.writes)
  else if (step.kind === 'ask') writer.varint(step.partition)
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
    writer.u32(step.buckets)
    appendParts(writer, step.parts)
  } else if (step.kind === 'run') {
    writer.u8(Number(step.waits) + 2 * Number(step.takesMany === true))
    writer.shortBytes(step.token)
    writer.varint(step.lent.length)
    for (const { partition, keys, records } of step.lent) {
      writer.varint(partition)
      writeKeys(writer, keys)
      writer.longBytes(records)
    }
    writer.bytes(step.command)
  }
}

/** Its bytes may be parts of `bytes`. */
export function readStep(bytes: Uint8Array): { readonly step: Step; readonly forgotten: readonly AttemptId[] } {
  const reader = readerOf(bytes)
  const forgotten: AttemptId[] = []
  for (let count = reader.varint(); count > 0; count--) forgotten.push(reader.shortBytes())
  return { step: readFields(reader), forgotten }
}

function readFields(reader: ByteReader): Step {
  const first = reader.u8()
  const kind = kinds[first % withTime]
  const time = first >= withTime && { after: reader.varint() }
  if (kind === 'forget' || kind === 'reset') return { kind }
  if (kind === 'read') return { kind, keys: readKeys(reader) }
  if (kind === 'pages') return { kind, pagesMax: reader.varint(), key: reader.shortBytes() }
  if (kind === undefined) throw new MalformedFrameError(0, 'an unknown step of a transaction')
  const id = reader.shortBytes()
  if (kind === 'unlock') return { kind, id, writes: reader.bytes(reader.remaining), ...time }
  if (kind === 'fetch') return { kind, id, locked: reader.varint(), keys: readOtherKeys(reader) }
  if (kind === 'stage') return { kind, id, locked: reader.varint(), writes: reader.bytes(reader.remaining) }
  const limitMs = reader.varint()
  if (kind === 'ask') return { kind, id, limitMs, partition: reader.varint() }
  if (kind === 'commit') {
    const [token, reply, buckets] = [reader.shortBytes(), reader.longBytes(), reader.u32()]
    return { kind, id, limitMs, token, reply, buckets, parts: readParts(reader.bytes(reader.remaining)), ...time }
  }
  const flags = reader.u8()
  const waits = (flags & 1) !== 0
  if (kind === 'lock')
    return { kind, id, limitMs, waits, isEarly: flags >= 2, home: reader.varint(), keys: readKeys(reader) }
  const token = reader.shortBytes()
  const lent: LentKeys[] = []
  for (let count = reader.varint(); count > 0; count--)
    lent.push({ partition: reader.varint(), keys: readKeys(reader), records: reader.longBytes() })
  return {
    kind,
    id,
    limitMs,
    waits,
    takesMany: flags >= 2,
    token,
    lent,
    command: reader.bytes(reader.remaining),
    ...time,
  }
}

export const writeResult = (result: StepResult, rest?: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.u8(results.indexOf(result))
    if (rest !== undefined) writer.bytes(rest)
  })

export const readResult = (bytes: Uint8Array): { readonly result: StepResult; readonly rest: Uint8Array } => ({
  result: results[bytes[0]!]!,
  rest: bytes.subarray(1),
})

/** The result of `run`: writes for other partitions, and the reply of the command. */
export const writeRan = (parts: Uint8Array, reply: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.longBytes(parts)
    writer.bytes(reply)
  })

export function readRan(bytes: Uint8Array): { readonly parts: Uint8Array; readonly reply: Uint8Array } {
  const reader = readerOf(bytes)
  return { parts: reader.longBytes(), reply: reader.bytes(reader.remaining) }
}

/** The result of `read`. If two have the same `versions`, the keys have not changed between them. */
export const writeFound = (versions: readonly number[], records: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.u32(8 * versions.length)
    for (const version of versions) writer.u53(version)
    writer.bytes(records)
  })

export function readFound(bytes: Uint8Array): { readonly versions: Uint8Array; readonly records: Uint8Array } {
  const reader = readerOf(bytes)
  return { versions: reader.longBytes(), records: reader.bytes(reader.remaining) }
}

/** What a command has missed, and the partition of its largest collection. */
export interface Wanted {
  readonly bestHome: number
  readonly keys: readonly Uint8Array[]
}

export const writeWanted = ({ bestHome, keys }: Wanted): Uint8Array =>
  written((writer) => {
    writer.varint(bestHome)
    for (const key of keys) writer.shortBytes(key)
  })

export function readWanted(bytes: Uint8Array): Wanted {
  const reader = readerOf(bytes)
  return { bestHome: reader.varint(), keys: readOtherKeys(reader) }
}

/** The result of `fetch`: the records of the first `count` keys. */
export const writeFetched = (count: number, records: Uint8Array): Uint8Array =>
  written((writer) => {
    writer.varint(count)
    writer.bytes(records)
  })

export function readFetched(bytes: Uint8Array): { readonly count: number; readonly records: Uint8Array } {
  const reader = readerOf(bytes)
  return { count: reader.varint(), records: reader.bytes(reader.remaining) }
}

export function writeWorking(writer: ByteWriter, { id, partitions }: WorkingAttempt): void {
  writer.shortBytes(id)
  for (const partition of partitions) writer.varint(partition)
}

export function readWorking(reader: ByteReader): WorkingAttempt {
  const id = reader.shortBytes()
  const partitions: number[] = []
  while (reader.remaining > 0) partitions.push(reader.varint())
  return { id, partitions }
}

export const writeTime = (timeMs: number): Uint8Array => written((writer) => writer.varint(timeMs))
export const readTime = (bytes: Uint8Array): number => readerOf(bytes).varint()

// Hidden records

export const writeLock = ({ home, limitMs, keys, isEarly }: Lock): Uint8Array =>
  written((writer) => {
    writer.varint(isEarly ? home + earlyMark : home)
    writer.varint(limitMs)
    for (const key of keys) writer.shortBytes(key)
  })

/** Without the keys. */
export function readLock(bytes: Uint8Array): Omit<Lock, 'keys'> {
  const reader = readerOf(bytes)
  const marked = reader.varint()
  return { home: marked % earlyMark, limitMs: reader.varint(), isEarly: marked >= earlyMark }
}

/** The keys of a lock, as `keyText` gives them. */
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

function appendParts(writer: ByteWriter, parts: readonly PartWrites[]): void {
  for (const { partition, writes } of parts) {
    writer.varint(partition)
    writer.longBytes(writes)
  }
}

export const writeParts = (parts: readonly PartWrites[]): Uint8Array => written((writer) => appendParts(writer, parts))

export function readParts(bytes: Uint8Array): PartWrites[] {
  const reader = readerOf(bytes)
  const parts: PartWrites[] = []
  while (reader.remaining > 0) parts.push({ partition: reader.varint(), writes: reader.longBytes() })
  return parts
}
