import { type BorrowedEntry, isDerivedKey } from '@caskade/engine'
import { absorb, finish, hash } from '../multi-master/record/bytes-hash.js'
import { sharedVersionOf } from '../strong/journal/command-view.js'
import type { StrongStore } from '../strong/journal/journal-storage.js'
import { keyText } from '../strong/journal/pending-writes.js'

/** A key range to scrub, across all partitions. Keys are Latin-1 strings, so that the range can be sent as JSON. */
export interface ScrubRange {
  /** Exclusive lower bound, or empty to start at the first key. */
  readonly after: string
  /** Inclusive upper bound, or absent to continue to the last key. */
  readonly upTo?: string | undefined
  /**
   * Records that expire by this time are skipped, because some replicas may already have dropped them. In milliseconds
   * since 1970.
   */
  readonly livesUntilMs: number
}

export interface RangeDigests {
  /** One hash per partition that has records in the range, covering all of those records. */
  readonly digests: readonly (readonly [partition: number, digest: number])[]
  readonly records: number
  /** The last key that the digests cover. Set only if the scan stopped early at the record limit. */
  readonly stoppedAt?: string
}

/** Identifies a record and its content, for comparing replicas. */
export interface RecordFingerprint {
  readonly partition: number
  readonly key: string
  readonly version: number
  readonly expiresAt: number
  readonly hash: number
}

type Records = Pick<StrongStore, 'records' | 'partitionOf'>

/** Number of value bytes that count as one extra record against the scan limit. */
const bytesPerRecord = 512

/** Computes a digest for each partition's records in a key range. Stops after about `recordsMax` records. */
export function digestRange(store: Records, range: ScrubRange, recordsMax: number): RangeDigests {
  const digests = new Map<number, number>()
  let [records, weight] = [0, 0]
  for (const record of recordsIn(store, range)) {
    const { keyBytes, keyStart, keyEnd, valueStart, valueEnd } = record
    records++
    if (isCompared(record, range)) {
      const partition = store.partitionOf(keyBytes, keyStart, keyEnd)
      digests.set(partition, ((digests.get(partition) ?? 0) + hashOf(record)) % 2 ** 48)
    }
    weight += 1 + (valueEnd - valueStart) / bytesPerRecord
    if (weight < recordsMax) continue
    const stoppedAt = keyText(keyBytes, keyStart, keyEnd)
    if (stoppedAt !== range.upTo) return { digests: [...digests], records, stoppedAt }
  }
  return { digests: [...digests], records }
}

/**
 * Returns a fingerprint of each record that these partitions have in a key range. The scan has no record limit, so pass
 * only a range that `digestRange` has covered within its own limit.
 */
export function markRange(store: Records, range: ScrubRange, partitions: readonly number[]): RecordFingerprint[] {
  const wanted = new Set(partitions)
  const marks: RecordFingerprint[] = []
  for (const record of recordsIn(store, range)) {
    const { keyBytes, keyStart, keyEnd, expiresAt } = record
    const partition = store.partitionOf(keyBytes, keyStart, keyEnd)
    if (!wanted.has(partition) || !isCompared(record, range)) continue
    const key = keyText(keyBytes, keyStart, keyEnd)
    marks.push({ partition, key, version: sharedVersionOf(record), expiresAt, hash: hashOf(record) })
  }
  return marks
}

/**
 * Whether a record takes part in the comparison of replicas. Records about to expire are skipped, and so are history
 * and index records: each node removes old history and the entries of a dropped index on its own schedule.
 */
const isCompared = ({ keyBytes, keyStart, keyEnd, expiresAt }: BorrowedEntry, { livesUntilMs }: ScrubRange): boolean =>
  outlives(expiresAt, livesUntilMs) && !isDerivedKey(keyBytes, keyStart, keyEnd)

export const outlives = (expiresAt: number, untilMs: number): boolean => expiresAt === 0 || expiresAt > untilMs

const recordsIn = ({ records }: Records, { after, upTo }: ScrubRange): Iterable<BorrowedEntry> =>
  records.borrowRange({
    ...(after !== '' && { after: Buffer.from(after, 'latin1') }),
    ...(upTo !== undefined && { lte: Buffer.from(upTo, 'latin1') }),
  })

const attributes = new DataView(new ArrayBuffer(17))
const attributeBytes = new Uint8Array(attributes.buffer)

/** Returns a 48-bit hash of the record's key, value, version, expiry and tag. */
function hashOf(record: BorrowedEntry): number {
  const { keyBytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag } = record
  attributes.setFloat64(0, sharedVersionOf(record), true)
  attributes.setFloat64(8, expiresAt, true)
  attributes.setUint8(16, tag)
  hash[0] = finish(1 + keyEnd - keyStart)
  hash[1] = finish(2 + valueEnd - valueStart)
  absorb(keyBytes, keyStart, keyEnd)
  absorb(bytes, valueStart, valueEnd)
  absorb(attributeBytes, 0, attributeBytes.length)
  const high = finish(hash[0] ^ (hash[1] >>> 15))
  return (high >>> 16) * 2 ** 32 + (finish(hash[1] + high) >>> 0)
}
