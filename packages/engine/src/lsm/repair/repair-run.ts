import { viewOf } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { checkKeys } from '../../encryption/key-check.js'
import { CorruptionError } from '../../errors/errors.js'
import type { Storage } from '../../io/storage.js'
import { forSalvage, segmentLoadDamage } from '../../io/unreadable.js'
import { kindDeleteRange, RecordView } from '../../log/record.js'
import { checkSalt } from '../../log/replay.js'
import { align8, frameHeaderBytes, framesStart, readSegmentHeader, readWatermark } from '../../log/segment-format.js'
import { walkFrames } from '../../log/segment-frames.js'
import { readRecord, recordEnd, recordSequence } from '../../log/segment-record.js'
import { salvageFrames } from '../../log/segment-salvage.js'
import { refuseUnfinished } from '../../manifest/checkpoint-run.js'
import { lockPath, segmentPath, tablePath } from '../../manifest/file-names.js'
import { moveToLost } from '../../manifest/lost-files.js'
import { ManifestLog } from '../../manifest/manifest-log.js'
import { type RepairReport, repairedStateFields, salvageStore } from '../../manifest/manifest-salvage.js'
import type { ManifestState, SegmentEntry, TableMeta } from '../../manifest/manifest-state.js'
import { otherManifests, storeFiles } from '../../manifest/store-files.js'
import { nextTurn } from '../../tools/real-timers.js'
import { runCompaction } from '../compaction/compaction-run.js'
import { overlap, spanOf } from '../compaction/table-span.js'
import type { CompactJob } from '../lsm-jobs.js'
import { Memtable } from '../memtable/memtable.js'
import { digestMismatchMessage, openTable } from '../open-table.js'
import { overlapDamage } from '../overlap-damage.js'
import { BlockCache } from '../table/block-cache.js'
import type { TableOptions } from '../table/table-format.js'
import { levelCount } from '../version/version.js'
import { runSalvage } from './salvage-run.js'

export interface RepairOptions {
  tables: TableOptions
  tableBytes: number
  salt: () => number
}

/**
 * Offline repair: makes a corrupt directory usable again, keeping everything that has a valid checksum.
 *
 * - The readable blocks of a corrupt table are copied to a new table at the same level.
 * - A corrupt segment and all later segments are rewritten from their readable frames, which preserves their order.
 * - Without a complete manifest, all tables found are used. Their levels are unknown, so overlapping tables are merged
 *   into one run, in which the newest record of each key wins. The same happens if tables overlap within a level.
 *
 * No file is deleted or moved until the new manifest is installed. After a crash before that point, repair starts over.
 */
export async function repairDirectory(
  storage: Storage,
  directory: string,
  options: RepairOptions,
): Promise<RepairReport> {
  const lock = storage.lock(lockPath(directory), 'exclusive')
  try {
    return await repairLocked(storage, directory, options)
  } finally {
    lock.release()
  }
}

/** Like `repairDirectory`, for a caller that already holds the directory lock. */
export function repairLocked(storage: Storage, directory: string, options: RepairOptions): Promise<RepairReport> {
  refuseUnfinished(storage, directory)
  // Fail if the store is encrypted and no key was given. The repair would otherwise treat every encrypted file as
  // corrupt.
  if (storage.encryptedOn === undefined) checkKeys(storage, directory, undefined, true)
  return new Repair(storage, directory, options).run()
}

/** The state of one offline repair. See `repairDirectory`. */
class Repair {
  /** Tolerates unreadable sectors. */
  readonly #storage: Storage
  /** Fails at unreadable sectors, as it does in an open. */
  readonly #strictStorage: Storage
  readonly #directory: string
  readonly #options: RepairOptions
  readonly #state: ManifestState
  readonly #isManifestComplete: boolean
  readonly #dropped: ReadonlySet<number>
  readonly #report: RepairReport
  /** Corrupt files, which will be moved to `lost/`. */
  readonly #lost: string[] = []
  /** Intact files whose contents have been copied to new files, and which will be deleted. */
  readonly #replaced: string[] = []

  constructor(storage: Storage, directory: string, options: RepairOptions) {
    this.#storage = forSalvage(storage)
    this.#strictStorage = storage
    this.#directory = directory
    this.#options = options
    const { state, isComplete, dropped, damage } = salvageStore(this.#storage, directory)
    this.#state = state
    this.#isManifestComplete = isComplete
    this.#dropped = dropped
    this.#report = { damage, lost: [], recordsSalvaged: 0, manifestRebuilt: !isComplete }
  }

  async run(): Promise<RepairReport> {
    const { damage } = this.#report
    const tables = await this.#repairTables()
    const segments = this.#repairSegments()
    if (damage.length === 0) return this.#report
    const sequences = [...tables, ...segments].map(({ largestSequence }) => largestSequence)
    const manifest = ManifestLog.begin(this.#storage, this.#directory, {
      ...repairedStateFields(this.#state),
      nextFile: this.#state.nextFile,
      sequence: Math.max(this.#state.sequence, ...sequences),
      tables: new Map(tables.map((table) => [table.number, table])),
      segments: new Map(segments.map((segment) => [segment.record.number, segment.record])),
      kept: new Map(),
      repaired: true,
    })
    manifest.close()
    if (!this.#isManifestComplete) this.#lost.push(...otherManifests(this.#storage, this.#directory, manifest.path))
    this.#report.lost.push(...moveToLost(this.#storage, this.#directory, this.#lost))
    for (const path of this.#replaced) this.#storage.remove(path)
    this.#storage.syncDirectory(this.#directory)
    return this.#report
  }

  #newTable() {
    const number = this.#state.nextFile++
    return { number, path: tablePath(this.#directory, number) }
  }

  // Verifying tables and replacing the corrupt ones

  async #repairTables(): Promise<TableMeta[]> {
    const listed = this.#state.tables
    const numbers = this.#isManifestComplete
      ? [...listed.keys()].filter((number) => this.#storage.size(tablePath(this.#directory, number)) !== undefined)
      : storeFiles(this.#storage, this.#directory)
          .filter(({ kind, number }) => kind === 'table' && !this.#dropped.has(number))
          .map(({ number }) => number)
    const tables: TableMeta[] = []
    for (const number of numbers.sort((a, b) => a - b)) {
      const sequenceShift = listed.get(number)?.sequenceShift ?? 0
      const table = this.#checkTable(number, sequenceShift) ?? this.#salvage(number, sequenceShift)
      if (table !== undefined) tables.push(table)
      await nextTurn()
    }
    if (!this.#isManifestComplete) return this.#mergeTables(tables)
    const damage = overlapDamage(this.#directory, tables)
    if (damage === undefined) return tables
    this.#report.damage.push({ file: damage.file, offset: damage.offset, message: damage.message })
    return this.#mergeTables(tables)
  }

  /** Verifies a table and returns its metadata, or `undefined` if the table is corrupt. */
  #checkTable(number: number, sequenceShift: number): TableMeta | undefined {
    const path = tablePath(this.#directory, number)
    const listed = this.#state.tables.get(number)
    try {
      using reader = openTable(this.#storage, path, number, new BlockCache(1 << 20))
      reader.verify()
      const { summary } = reader
      if (listed !== undefined && listed.digest !== summary.digest)
        throw new CorruptionError(path, 0, digestMismatchMessage)
      const smallestSequence = summary.smallestSequence + sequenceShift
      const largestSequence = summary.largestSequence + sequenceShift
      const shift = sequenceShift === 0 ? {} : { sequenceShift }
      // Copy the smallest and largest key, which may point into the table's memory mapping. The table is closed
      // below.
      const smallestKey = new Uint8Array(summary.smallestKey)
      const largestKey = new Uint8Array(summary.largestKey)
      const meta = { ...listed, ...tableSummary(summary), smallestKey, largestKey, smallestSequence, largestSequence }
      return { ...meta, ...shift, number, level: listed?.level ?? 0 }
    } catch (error) {
      this.#reportDamage(path, error)
      return undefined
    }
  }

  #reportDamage(file: string, error: unknown): void {
    if (!(error instanceof CorruptionError)) throw error
    this.#report.damage.push({ file, offset: error.offset, message: error.message })
    this.#lost.push(file)
  }

  #salvage(number: number, sequenceShift: number): TableMeta | undefined {
    const input = { number, path: tablePath(this.#directory, number), sequenceShift }
    const { tables } = this.#options
    const [written] = runSalvage(this.#storage, { type: 'salvage', input, output: this.#newTable(), tables }).written
    this.#report.recordsSalvaged += written?.entries ?? 0
    return written && { ...written, level: this.#state.tables.get(number)?.level ?? 0 }
  }

  /** Merges overlapping tables, whose levels are unknown, so that all tables can be placed in the last level. */
  #mergeTables(tables: readonly TableMeta[]): TableMeta[] {
    const { tables: options, tableBytes } = this.#options
    const level = levelCount - 1
    return overlappingGroups(this.#assignIngestSequences(tables)).flatMap((group) => {
      const [only] = group
      if (group.length === 1) return [{ ...only!, level }]
      const bytes = group.reduce((sum, { fileBytes }) => sum + fileBytes, 0)
      const inputs = group.map(({ number, sequenceShift = 0 }) => ({
        number,
        path: tablePath(this.#directory, number),
        sequenceShift,
      }))
      const outputs = Array.from({ length: Math.ceil(bytes / tableBytes) + 2 }, () => this.#newTable())
      const job: CompactJob = {
        type: 'compact',
        inputs,
        outputs,
        tableBytes,
        isBottommost: true,
        now: 0,
        tables: options,
        snapshots: [],
        overlappingRangeTombstones: [],
      }
      const written = runCompaction(this.#storage, job)
      this.#replaced.push(...inputs.map(({ path }) => path))
      return written.map((table) => ({ ...table, level }))
    })
  }

  /**
   * Assigns new sequence numbers to ingested tables. Such a table's file stores sequence 0, and its real sequence
   * number was only in the lost manifest. Each ingested table is treated as newer than all tables with smaller file
   * numbers.
   */
  #assignIngestSequences(tables: readonly TableMeta[]): TableMeta[] {
    let newest = 0
    return [...tables]
      .sort((a, b) => a.number - b.number)
      .map((table) => {
        const isIngested = table.largestSequence === 0
        if (isIngested) newest++
        else newest = Math.max(newest, table.largestSequence)
        if (!isIngested) return table
        return { ...table, smallestSequence: newest, largestSequence: newest, sequenceShift: newest }
      })
  }

  // Verifying log segments and rewriting the corrupt ones

  #repairSegments() {
    const listed = this.#state.segments
    const numbers = storeFiles(this.#storage, this.#directory)
      .filter(({ kind, number }) => {
        if (kind !== 'segment' || this.#dropped.has(number)) return false
        return !this.#isManifestComplete || listed.has(number)
      })
      .map(({ number }) => number)
      .sort((a, b) => a - b)
    const found = this.#withoutDuplicateSegments(
      numbers.map((number) => this.#checkSegment(number)).filter((segment) => segment !== undefined),
    )
    // Rewrite all segments from the first corrupt one onwards. A segment without an end marker (seal) counts as a
    // starting point too, unless it is the last, because the next open would drop all segments after it.
    const torn = found.findIndex(({ sealed }, i) => !sealed && i < found.length - 1)
    const damaged = found.findIndex(({ damaged }) => damaged)
    const first = Math.min(torn === -1 ? found.length : torn, damaged === -1 ? found.length : damaged)
    return [
      ...found.slice(0, first),
      ...found.slice(first).flatMap((segment) => {
        if (!segment.damaged) this.#replaced.push(segmentPath(this.#directory, segment.record.number))
        return this.#rewriteSegment(segment.record.number, segment.record.salt)
      }),
    ].filter(({ largestSequence, damaged }) => largestSequence > 0 && !damaged)
  }

  /**
   * Filters out the copies of log segments that an interrupted repair has left behind. Without a manifest, such a copy
   * looks like the newest segment. Its old records would then hide newer ones, because reads take a key's record from
   * the newest segment that has the key.
   */
  #withoutDuplicateSegments<S extends { record: SegmentEntry; smallestSequence: number; largestSequence: number }>(
    segments: readonly S[],
  ): S[] {
    if (this.#isManifestComplete) return [...segments]
    return segments.filter(({ record, smallestSequence, largestSequence }, i) => {
      const isCopy = segments
        .slice(0, i)
        .some((older) => older.smallestSequence <= smallestSequence && largestSequence <= older.largestSequence)
      if (isCopy) this.#replaced.push(segmentPath(this.#directory, record.number))
      return !isCopy
    })
  }

  #checkSegment(number: number) {
    const path = segmentPath(this.#directory, number)
    const listed = this.#state.segments.get(number)
    const file = this.#storage.openSegment(path)
    try {
      const segment = { bytes: file.bytes, view: viewOf(file.bytes) }
      let salt = listed?.salt
      let headerDamage: unknown
      try {
        const header = readSegmentHeader(segment.view, file.bytes, path, number)
        if (header !== undefined) checkSalt(path, header.salt, listed)
        if (header === undefined && listed?.end !== undefined)
          throw new CorruptionError(
            path,
            0,
            `it contains only zeros, although records up to offset ${listed.end} had been synced`,
          )
        salt ??= header?.salt
      } catch (error) {
        headerDamage = error
      }
      if (salt === undefined) {
        if (headerDamage !== undefined) this.#reportDamage(path, headerDamage)
        return undefined
      }
      const walk = walkFrames(segment, salt, path, listed?.end ?? file.capacity, () => {})
      const hasHeader = file.capacity >= framesStart
      const watermark = hasHeader ? readWatermark(segment.view, file.bytes, salt).syncedEnd : framesStart
      const syncedEnd = listed?.end ?? watermark
      let furthest = walk.end
      let smallestSequence = Infinity
      let largestSequence = 0
      for (const { start, end } of salvageFrames(segment, salt)) {
        furthest = Math.max(furthest, align8(end))
        for (let at = start + frameHeaderBytes; at < end; at = recordEnd(segment.view, at)) {
          const sequence = recordSequence(segment.view, at)
          smallestSequence = Math.min(smallestSequence, sequence)
          largestSequence = Math.max(largestSequence, sequence)
        }
      }
      const damage =
        headerDamage ??
        (walk.end < syncedEnd || walk.end < furthest
          ? new CorruptionError(path, walk.end, 'a record does not match its checksum')
          : segmentLoadDamage(this.#strictStorage, path))
      const damaged = damage !== undefined
      if (damaged) this.#reportDamage(path, damage)
      const entry = { number, salt, ...(walk.sealed || listed?.end !== undefined ? { end: walk.end } : {}) }
      const sealed = walk.sealed || listed?.end !== undefined
      return { record: entry, sealed, damaged, smallestSequence, largestSequence }
    } finally {
      file.close()
    }
  }

  /**
   * Copies the readable frames (checksummed writes or batches) of a log segment to a new segment. Each batch stays
   * atomic.
   */
  #rewriteSegment(number: number, salt: number) {
    const source = this.#storage.openSegment(segmentPath(this.#directory, number))
    const newNumber = this.#state.nextFile++
    const newSalt = this.#options.salt()
    const path = segmentPath(this.#directory, newNumber)
    this.#storage.remove(path)
    const target = this.#storage.createSegment(path, Math.max(source.capacity, 8192))
    try {
      const segment = { bytes: source.bytes, view: viewOf(source.bytes) }
      const memtable = Memtable.create(newNumber, target, newSalt)
      const record = new RecordView()
      for (const frame of salvageFrames(segment, salt)) {
        memtable.openFrame()
        for (let at = frame.start + frameHeaderBytes; at < frame.end; at = recordEnd(segment.view, at)) {
          readRecord(segment, at, record)
          copyRecord(memtable, record)
          this.#report.recordsSalvaged++
        }
        memtable.commitFrame()
      }
      memtable.seal()
      target.sync()
      this.#storage.syncDirectory(this.#directory)
      const { end, largestSequence } = memtable
      return [{ record: { number: newNumber, salt: newSalt, end }, sealed: true, damaged: false, largestSequence }]
    } finally {
      target.close()
      source.close()
    }
  }
}

function copyRecord(memtable: Memtable, record: RecordView): void {
  const { keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd, kind, expiresAt, tag, stamp, sequence } = record
  if (kind === kindDeleteRange) {
    const upper = valueEnd === valueStart ? undefined : keptCopy(valueBytes, valueStart, valueEnd)
    memtable.deleteRange(keptCopy(keyBytes, keyStart, keyEnd), upper, sequence, [])
    return
  }
  const hash = hashKey(keyBytes, keyStart, keyEnd)
  memtable.put(
    hash,
    keyBytes,
    keyStart,
    keyEnd,
    valueBytes,
    valueStart,
    valueEnd,
    kind,
    expiresAt,
    tag,
    stamp,
    sequence,
  )
}

/** Groups overlapping tables, so that no key belongs to two groups. */
function overlappingGroups(tables: readonly TableMeta[]): TableMeta[][] {
  const groups: TableMeta[][] = []
  for (const table of [...tables].sort((a, b) => Buffer.compare(spanOf(a).lower, spanOf(b).lower))) {
    const group = groups.at(-1)
    if (group?.some((other) => overlap(spanOf(other), spanOf(table)))) group.push(table)
    else groups.push([table])
  }
  return groups
}

/** Returns a table's counts, digest and range tombstone span, which both its file and the manifest store. */
function tableSummary(summary: TableMeta | Omit<TableMeta, 'number' | 'level'>) {
  const { fileBytes, entries, tombstones, keyBytes, valueBytes, soonestExpiry, digest, rangeSpan } = summary
  const counts = { fileBytes, entries, tombstones, keyBytes, valueBytes, soonestExpiry, digest }
  return rangeSpan === undefined ? counts : { ...counts, rangeSpan }
}
