import { CorruptionError } from '../../errors/errors.js'
import { readWhole } from '../../io/read-whole.js'
import type { Storage } from '../../io/storage.js'
import { forSalvage, segmentLoadDamage } from '../../io/unreadable.js'
import { RecordView } from '../../log/record.js'
import { frameHeaderBytes, framesStart, recordHeaderBytes } from '../../log/segment-format.js'
import { readRecord, recordEnd } from '../../log/segment-record.js'
import { salvageFrames } from '../../log/segment-salvage.js'
import { refuseUnfinished } from '../../manifest/checkpoint-run.js'
import { dataPath, hintPath, lockPath } from '../../manifest/file-names.js'
import { moveToLost } from '../../manifest/lost-files.js'
import { ManifestLog } from '../../manifest/manifest-log.js'
import { type RepairReport, repairedStateFields, salvageStore } from '../../manifest/manifest-salvage.js'
import { emptyState, type ManifestState, type SegmentEntry } from '../../manifest/manifest-state.js'
import { otherManifests, storeFiles } from '../../manifest/store-files.js'
import { nextTurn } from '../../tools/real-timers.js'
import { HintReader } from '../hint-format.js'
import { offsetLimit } from '../keydir/keydir.js'
import { MergeOutputs, outputCountMax } from '../merge-outputs.js'
import { checkFile, type DataFileLocation, type FileCheck, readFile } from './file-check.js'

export interface BitcaskRepairOptions {
  dataFileBytes: number
  salt: () => number
}

/** Upper bound on the number of records in a data file. */
const recordsMax = offsetLimit / (frameHeaderBytes + recordHeaderBytes)

/**
 * Repairs a Bitcask store so that it can be opened, keeping every record with a valid checksum. File order is
 * irrelevant, because each record carries its sequence number.
 *
 * - The intact records of a corrupt data file are copied to a new file.
 * - A corrupt hint file is deleted, and the next open rebuilds it.
 * - If the manifest is corrupt, all data files are kept, except those that its readable part lists as deleted.
 *
 * An interrupted repair can be rerun, because only hint files are deleted before the new manifest takes effect.
 *
 * Hint files identify keys by a hash that is keyed with a secret from the manifest. If that secret is lost, all hint
 * files are deleted first, because the next open could not tell that they were written with another secret.
 */
export async function repairBitcask(
  storage: Storage,
  directory: string,
  options: BitcaskRepairOptions,
): Promise<RepairReport> {
  const lock = storage.lock(lockPath(directory), 'exclusive')
  try {
    refuseUnfinished(storage, directory)
    return await new BitcaskRepair(storage, directory, options).run()
  } finally {
    lock.release()
  }
}

/** The state of one `repairBitcask` run. */
class BitcaskRepair {
  /** Tolerates unreadable sectors. */
  readonly #storage: Storage
  /** Fails at unreadable sectors, as it does in an open. */
  readonly #strictStorage: Storage
  readonly #directory: string
  readonly #options: BitcaskRepairOptions
  readonly #state: ManifestState
  readonly #isManifestComplete: boolean
  readonly #dropped: ReadonlySet<number>
  readonly #report: RepairReport
  /** Paths of the corrupt files, which will be moved to `lost/`. */
  readonly #lost: string[] = []
  readonly #damagedHints: string[] = []

  constructor(storage: Storage, directory: string, options: BitcaskRepairOptions) {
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
    const checks: FileCheck[] = []
    for (const location of this.#listDataFiles()) {
      const check = checkFile(this.#storage, location)
      const isReplayed = !check.merged && check.listed?.end === undefined
      if (isReplayed) check.damage ??= segmentLoadDamage(this.#strictStorage, check.path)
      checks.push(check)
      this.#reportDamage(check)
      await nextTurn()
    }
    this.#reportHoles(checks)
    if (this.#report.damage.length === 0) return this.#report
    const secret = this.#state.bitcask?.secret ?? this.#newSecret()
    const segments: SegmentEntry[] = []
    for (const check of checks) segments.push(...this.#manifestEntriesFor(check, secret))
    this.#storage.syncDirectory(this.#directory)
    const manifest = ManifestLog.begin(this.#storage, this.#directory, {
      ...emptyState(),
      ...repairedStateFields(this.#state),
      nextFile: this.#state.nextFile,
      sequence: this.#newestSequence(checks),
      segments: new Map(segments.map((segment) => [segment.number, segment])),
      bitcask: { secret },
    })
    manifest.close()
    if (!this.#isManifestComplete) this.#lost.push(...otherManifests(this.#storage, this.#directory, manifest.path))
    this.#report.lost.push(...moveToLost(this.#storage, this.#directory, this.#lost))
    for (const path of this.#damagedHints) this.#storage.remove(path)
    this.#storage.syncDirectory(this.#directory)
    return this.#report
  }

  /** The data files of the store, oldest first. */
  #listDataFiles(): DataFileLocation[] {
    const { segments, nextFile } = this.#state
    const created = this.#isManifestComplete ? nextFile : 0
    return storeFiles(this.#storage, this.#directory)
      .filter(({ kind, number }) => {
        const listed = segments.get(number)
        if (kind === 'data') return this.#isManifestComplete ? listed?.merged === true : !this.#dropped.has(number)
        if (kind !== 'segment' || listed?.merged === true) return false
        return listed !== undefined || (number >= created && !this.#dropped.has(number))
      })
      .map(({ kind, number, path }) => ({
        number,
        merged: kind === 'data',
        path,
        hint: hintPath(this.#directory, number),
        listed: segments.get(number),
      }))
      .sort((a, b) => a.number - b.number)
  }

  #reportDamage({ path, hint, number, salt, end, damage }: FileCheck): void {
    const { damage: reported } = this.#report
    if (damage !== undefined) {
      reported.push({ file: path, offset: damage.offset, message: damage.message })
      this.#lost.push(path)
    } else if (salt !== undefined && this.#storage.size(hint) !== undefined) {
      try {
        new HintReader(readWhole(this.#storage, hint), { number, salt, end }, hint)
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error
        reported.push({ file: hint, offset: error.offset, message: error.message })
        this.#damagedHints.push(hint)
      }
    }
  }

  /**
   * Reports a gap in the log: a segment whose tail is missing although a later segment was fsynced. A store with such a
   * gap cannot be opened.
   */
  #reportHoles(checks: readonly FileCheck[]): void {
    let torn: FileCheck | undefined
    for (const check of checks) {
      if (check.merged || check.listed?.end !== undefined || check.damage !== undefined) continue
      if (torn !== undefined && check.records > 0 && check.syncedEnd > framesStart) {
        const message = `its end is missing, but ${check.path} was written and synced after it`
        this.#report.damage.push({ file: torn.path, offset: torn.end, message })
        return
      }
      if (!check.closed && (check.records > 0 || check.listed !== undefined)) torn ??= check
    }
  }

  /**
   * Returns the sequence number from which the repaired store continues, which is higher than that of any lost record.
   * Readers of the `changes` feed then see a gap in the numbers and get an error, instead of silently missing the lost
   * records.
   */
  #newestSequence(checks: readonly FileCheck[]): number {
    const newest = Math.max(this.#state.sequence, ...checks.map(({ largestSequence }) => largestSequence))
    return newest + this.#report.damage.length * recordsMax
  }

  #newSecret(): readonly [number, number] {
    for (const { kind, path } of storeFiles(this.#storage, this.#directory))
      if (kind === 'hint') this.#storage.remove(path)
    this.#storage.syncDirectory(this.#directory)
    return [this.#options.salt(), this.#options.salt()]
  }

  /**
   * Returns the new manifest's entries for a checked file. An intact file is listed as is, while a corrupt one is
   * salvaged into new files.
   */
  #manifestEntriesFor(check: FileCheck, secret: readonly [number, number]): SegmentEntry[] {
    const { number, salt, end, merged, listed, path, records, damage } = check
    if (salt === undefined || (records === 0 && damage === undefined)) return []
    if (damage !== undefined) return this.#salvage(check, salt, secret)
    if (listed?.end === undefined) this.#storage.syncFile(path)
    return [{ number, salt, end, ...(merged && { merged }) }]
  }

  #salvage(location: DataFileLocation, salt: number, secret: readonly [number, number]): SegmentEntry[] {
    const segment = readFile(this.#storage, location)
    const { dataFileBytes, salt: newSalt } = this.#options
    const outputs = Array.from({ length: outputCountMax(segment.bytes.length, dataFileBytes) }, () => {
      const number = this.#state.nextFile++
      const path = dataPath(this.#directory, number, true)
      const hint = hintPath(this.#directory, number)
      this.#storage.remove(path)
      return { number, salt: newSalt(), path, hint }
    })
    const target = new MergeOutputs(this.#storage, { outputs, outputBytes: dataFileBytes, secret })
    const record = new RecordView()
    try {
      for (const frame of salvageFrames(segment, salt)) {
        for (let at = frame.start + frameHeaderBytes; at < frame.end; at = recordEnd(segment.view, at)) {
          readRecord(segment, at, record)
          target.add(record, undefined)
          this.#report.recordsSalvaged++
        }
      }
      return target.finish().map(({ number, salt, end }) => ({ number, salt, end, merged: true }))
    } catch (error) {
      target.abandon()
      throw error
    }
  }
}
