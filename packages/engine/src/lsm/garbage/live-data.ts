import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors/errors.js'
import { kindPut, RecordView } from '../../log/record.js'
import { largeBytesFor, type SizingLimits } from '../../log/sizing-policy.js'
import type { StoreUsage } from '../../log/store-sizer.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import type { MemtableLog, WriteSampler } from '../memtable-log.js'
import type { Version } from '../version/version.js'
import type { VersionSet } from '../version-set.js'

/** A sampled put of a key that the store did not have. It stands for `bytes` of new data. */
interface NewKey {
  readonly key: Uint8Array
  readonly hash: number
  readonly sequence: number
  readonly expiresAt: number
  readonly bytes: number
}

/** The totals of one `Version`, in bytes. */
interface TableTotals {
  /** Whether the last level alone makes the store large. */
  readonly isLastLarge: boolean
  /** The tables below level 0 on disk, and before compression. */
  readonly belowOnDisk: number
  readonly below: number
  readonly level0: number
  /** The new data in the level 0 tables whose writes were not sampled. */
  readonly unsampledNew: number
}

const samplesPerMemtable = 64

const sumOf = <T>(items: readonly T[], bytesOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + bytesOf(item), 0)
const uncompressedBytes = ({ fileBytes, valueBytes }: TableMeta): number => Math.max(fileBytes, valueBytes)

/**
 * Estimates how much of an LSM store is live data. The tables below level 0 count as live. Level 0 and the memtables
 * count as garbage, except for new keys.
 *
 * New keys are found by sampling the writes by size, and looking their keys up in the memtables and Bloom filters. A
 * sample is dropped once its key is deleted or has expired, or once it has left level 0. Above a large last level nothing is
 * sampled, because its filters may not be in memory, and all data counts as live.
 */
export class LiveData implements WriteSampler {
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #clock: () => number
  readonly #memtableBytesMin: number
  readonly #largeBytes: number
  /** Writes up to this sequence were made before the store was opened. */
  readonly #openedSequence: number
  readonly #record = new RecordView()
  #newKeys: NewKey[] = []
  /** The live bytes when the store was opened. */
  #openedBytes: number | undefined
  #grownBytes = 0
  /** The log's `bytesWritten` at the end of the last sampled write. */
  #sampledTo = 0
  #checkedDeletion = 0
  #cached: { version: Version; totals: TableTotals } | undefined

  constructor(log: MemtableLog, versionSet: VersionSet, clock: () => number, limits: SizingLimits) {
    this.#log = log
    this.#versionSet = versionSet
    this.#clock = clock
    this.#memtableBytesMin = limits.segmentGarbageMin
    this.#largeBytes = largeBytesFor(limits)
    this.#openedSequence = log.sequence
  }

  sample(hash: number, key: Uint8Array, kind: number, expiresAt: number, writtenTo: number): number {
    const { nextSequence: sequence, active } = this.#log
    const bytes = writtenTo - this.#sampledTo
    this.#sampledTo = writtenTo
    if (this.#totals.isLastLarge) this.#grownBytes += bytes
    else if (kind === kindPut && this.#isNew(hash, key)) {
      this.#newKeys.push({ key: keptCopy(key, 0, key.length), hash, sequence, expiresAt, bytes })
      this.#grownBytes += bytes
    }
    // Vary the distance, or a periodic pattern of writes would always be sampled at the same place.
    const jitter = 0.5 + (Math.imul(sequence, 0x9e3779b1) >>> 0) / 2 ** 32
    return writtenTo + Math.ceil((jitter * Math.max(active.file.capacity, this.#memtableBytesMin)) / samplesPerMemtable)
  }

  #isNew(hash: number, key: Uint8Array): boolean {
    const isLive = this.#isLiveInLog(hash, key)
    if (isLive !== undefined) return !isLive
    return !this.#versionSet.version.search.candidates(key, 0, key.length).some((table) => table.mayContain(hash))
  }

  /** Whether the key's newest memtable record is live, or `undefined` if the memtables have none. */
  #isLiveInLog(hash: number, key: Uint8Array): boolean | undefined {
    try {
      if (!this.#log.find(hash, key, 0, key.length, Infinity, this.#record)) return undefined
    } catch (error) {
      // The estimate does not depend on one record, and a read or the flush will hit the same error.
      if (error instanceof CorruptionError) return undefined
      throw error
    }
    const { kind, expiresAt, sequence } = this.#record
    return kind === kindPut && !this.#isGone(key, sequence, expiresAt)
  }

  /** Whether a record has expired, or a range tombstone in the memtables covers it. */
  #isGone(key: Uint8Array, sequence: number, expiresAt: number): boolean {
    if (expiresAt !== 0 && expiresAt <= this.#clock()) return true
    return this.#log.rangeTombstones.newestCovering(key, 0, key.length, Infinity) > sequence
  }

  /**
   * Drops the samples whose keys were deleted or have expired. It finds only the tombstones that are in memtables, so
   * call it whenever one is sealed, and every second.
   */
  dropDead(): void {
    const hasDeleted = this.#checkedDeletion !== this.#log.lastDeletion
    this.#checkedDeletion = this.#log.lastDeletion
    this.#newKeys = this.#newKeys.filter(({ key, hash, sequence, expiresAt, bytes }) => {
      if (!hasDeleted && expiresAt === 0) return true
      const isLive = this.#isLiveInLog(hash, key) ?? !this.#isGone(key, sequence, expiresAt)
      if (!isLive) this.#grownBytes -= bytes
      return isLive
    })
  }

  get usage(): StoreUsage {
    const { below, level0, isLastLarge } = this.#totals
    const grownBytes = this.#grownBytes
    const upper = level0 + sumOf([...this.#log.sealed, this.#log.active], ({ end }) => end)
    const newBytes = isLastLarge ? upper : Math.min(this.#newBytesBefore(Infinity) + this.#replayedBytes, upper)
    const liveBytes = below + newBytes
    // The sorted runs hold garbage too, so it takes new keys to make the store large before its last level is.
    this.#openedBytes ??= liveBytes
    const isLarge = isLastLarge || Math.min(liveBytes, this.#openedBytes + grownBytes) >= this.#largeBytes
    return { liveBytes, garbageBytes: upper - newBytes, grownBytes, isLarge }
  }

  /** Like `usage.liveBytes`, but after compression. */
  get liveBytesOnDisk(): number {
    const { below, belowOnDisk } = this.#totals
    return Math.round(this.usage.liveBytes - below + belowOnDisk)
  }

  /** The bytes that a compaction of level 0 would free. */
  get level0Garbage(): number {
    const { level0 } = this.#totals
    return Math.max(level0 - this.#newBytesBefore(this.#versionSet.version.largestSequence + 1), 0)
  }

  #newBytesBefore(end: number): number {
    return this.#totals.unsampledNew + sumOf(this.#newKeys, ({ sequence, bytes }) => (sequence < end ? bytes : 0))
  }

  /** The size of the memtables of earlier processes, which count as live until they are flushed. */
  get #replayedBytes(): number {
    return sumOf(this.#log.sealed, ({ largestSequence, end }) => (largestSequence <= this.#openedSequence ? end : 0))
  }

  get #totals(): TableTotals {
    const { version, isClosed } = this.#versionSet
    // The filters of a closed store cannot be read, so its statistics keep the last totals.
    if (this.#cached === undefined || (this.#cached.version !== version && !isClosed)) {
      this.#cached = { version, totals: this.#totalsOf(version) }
      const oldest = Math.min(version.largestSequence + 1, ...version.metasByLevel[0]!.map((t) => t.smallestSequence))
      this.#newKeys = this.#newKeys.filter(({ sequence }) => sequence >= oldest)
    }
    return this.#cached.totals
  }

  #totalsOf(version: Version): TableTotals {
    const { levels, metasByLevel } = version
    const level0 = levels[0]!.bytes
    const belowOnDisk = version.bytes - level0
    if (levels.at(-1)!.bytes >= this.#largeBytes)
      return { isLastLarge: true, belowOnDisk, below: belowOnDisk, level0, unsampledNew: 0 }
    const isLastLarge = sumOf(metasByLevel.at(-1)!, uncompressedBytes) >= this.#largeBytes
    const below = sumOf(metasByLevel.slice(1).flat(), uncompressedBytes)
    const unsampledNew = sumOf([...metasByLevel[0]!.entries()], ([age, meta]) => {
      const isSampled = meta.smallestSequence > this.#openedSequence && meta.sequenceShift === undefined
      return isSampled || isLastLarge ? 0 : meta.fileBytes * newShareOf(meta, age, version)
    })
    return { isLastLarge, belowOnDisk, below, level0, unsampledNew }
  }
}

/** Estimates the fraction of new keys in the level 0 table at position `age`, from its first and its last key. */
function newShareOf({ smallestKey, largestKey }: TableMeta, age: number, { search }: Version): number {
  const isNew = (key: Uint8Array): boolean => {
    const older = search.candidates(key, 0, key.length).slice(age + 1)
    return !older.some((table) => table.mayContain(hashKey(key, 0, key.length)))
  }
  return [smallestKey, largestKey].filter(isNew).length / 2
}
