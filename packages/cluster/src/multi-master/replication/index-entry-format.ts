import { bufferOf, bytesOf, type IndexShape, skipMarker } from '@caskade/engine/internal'
import {
  flagsAt,
  readExpiresAt,
  readSiblingEnd,
  readValueStart,
  siblingsAt,
  tombstoneFlag,
} from '../record/record-format.js'
import { keyHeadBytes } from './stored-key.js'

// The records in the store's `entriesPartition`: docs/internals/cluster/multi-master-formats.md#index-entry-format.

/** What a replica must know to derive the entries of an index. */
export type EntryShape = Pick<IndexShape, 'name' | 'entryPrefix' | 'keys' | 'covers' | 'entriesOf' | 'entryKey'> &
  Partial<Pick<IndexShape, 'reasonForNoEntry'>>

/** Precedes the keys of a scoped index's entries. See `BuildState.isScoped`. */
export const scopeOf = (bucket: number): string => `i${String.fromCharCode(bucket >>> 8, bucket & 0xff)}`

export function scopedShape(shape: IndexShape, bucket: number): EntryShape {
  const scope = bytesOf(scopeOf(bucket))
  return {
    name: shape.name,
    entryPrefix: scopeOf(bucket) + shape.entryPrefix,
    keys: shape.keys,
    covers: shape.covers.bind(shape),
    entriesOf: shape.entriesOf.bind(shape),
    reasonForNoEntry: shape.reasonForNoEntry.bind(shape),
    entryKey: (values, key) => Buffer.concat([scope, shape.entryKey(values, key)]),
  }
}

/** A record's entries in one index: their encoded values, each with its expiry time, or Infinity. */
export type RecordEntries = ReadonlyMap<string, number>

const expiryBytes = 6
/** Limit on a record's entries in one index, so that the batch of a record with all indexes fits into the store's log. */
const entriesBytesMax = 4 << 20
const noBytes = new Uint8Array()
const noEntries: RecordEntries = new Map()

/**
 * Returns the entries of all siblings, because any of them may become the latest. An entry lasts as long as any sibling
 * that has it. Beyond the limit, the older siblings get only a marker.
 */
export function entriesOf(shape: EntryShape, key: Uint8Array, record: Uint8Array | undefined): RecordEntries {
  if (record === undefined) return noEntries
  const entries = new Map<string, number>()
  let bytes = 0
  for (let at = siblingsAt(record), end = at; at < record.length; at = end) {
    end = readSiblingEnd(record, at)
    if (record[at + flagsAt]! & tombstoneFlag) continue
    const tagAt = readValueStart(record, at)
    const expiresAt = readExpiresAt(record, at) || Number.POSITIVE_INFINITY
    const value = bufferOf(record, tagAt + 1, end)
    const all =
      bytes < entriesBytesMax
        ? shape.entriesOf(key.length - keyHeadBytes, value, record[tagAt]!)
        : [skipMarker.longArrays]
    for (const values of all) {
      if (!entries.has(values)) bytes += values.length + key.length
      entries.set(values, Math.max(expiresAt, entries.get(values) ?? 0))
    }
  }
  return entries
}

export function encodeExpiry(expiresAt: number): Uint8Array {
  if (expiresAt === Number.POSITIVE_INFINITY) return noBytes
  const value = Buffer.allocUnsafe(expiryBytes)
  value.writeUIntBE(expiresAt, 0, expiryBytes)
  return value
}

export const decodeExpiry = (value: Uint8Array): number =>
  value.length === 0 ? Number.POSITIVE_INFINITY : bufferOf(value).readUIntBE(0, expiryBytes)

/** How far a node has built one index. */
export interface BuildState {
  /** The numbers of the index, and of the bucket whose records it has. */
  readonly number: number
  readonly bucket: number
  /**
   * Whether the keys of the entries name the bucket. Only one bucket of an index has plain keys, because two may have
   * the same record while it moves between them.
   */
  readonly isScoped?: true | undefined
  /** The partitions whose records may lack entries, in the order in which they are scanned. */
  readonly unbuilt: Set<number>
  /** The stored key up to which the first of them has been scanned. */
  after: Uint8Array | undefined
  /** In a build that follows the key index: the client key (Latin-1) up to which all partitions have their entries. */
  afterKey?: string | undefined
  scanned: number
  /** Entries that expire up to this time may have been removed. */
  sweptMs: number
}

/** The key of the one record that has the states of all indexes. */
export const statesKey: Uint8Array = Buffer.from('states')

interface StoredState extends Omit<BuildState, 'unbuilt' | 'after' | 'sweptMs'> {
  readonly sweptMs?: number | undefined
  readonly unbuilt: number[]
  readonly after?: string | undefined
}

export function encodeStates(states: readonly BuildState[]): Uint8Array {
  const stored = states.map(
    ({ number, bucket, isScoped, unbuilt, after, afterKey, scanned, sweptMs }): StoredState => ({
      number,
      bucket,
      isScoped,
      unbuilt: [...unbuilt],
      after: after && bufferOf(after).toString('base64'),
      afterKey,
      scanned,
      sweptMs: sweptMs || undefined,
    }),
  )
  return Buffer.from(JSON.stringify(stored))
}

export const decodeStates = (bytes: Uint8Array): BuildState[] =>
  (JSON.parse(bufferOf(bytes).toString()) as StoredState[]).map(({ unbuilt, after, sweptMs = 0, ...rest }) => ({
    ...rest,
    sweptMs,
    unbuilt: new Set(unbuilt),
    after: after === undefined ? undefined : Buffer.from(after, 'base64'),
  }))
