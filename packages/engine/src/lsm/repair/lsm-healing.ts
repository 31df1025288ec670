import { basename } from 'node:path'
import { compareBytes } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import type { VerifyReport } from '../../interface/store.js'
import type { CheckedFile, LostKeys, LostRange, StoreHealing } from '../../interface/store-healing.js'
import { unpackError } from '../../jobs/job-error.js'
import { type JobRunner, resultOf } from '../../jobs/job-runner.js'
import type { StoreRunners } from '../../log/log-store.js'
import { parseFileName, tablePath } from '../../manifest/file-names.js'
import type { LiveFiles } from '../../manifest/live-files.js'
import type { LsmBackground } from '../lsm-background.js'
import type { VerifyJob } from '../lsm-jobs.js'
import type { MemtableLog } from '../memtable-log.js'
import type { VersionSet } from '../version-set.js'

export interface LsmHealingDeps {
  readonly directory: string
  readonly live: LiveFiles
  readonly versionSet: VersionSet
  readonly log: MemtableLog
  readonly background: LsmBackground
  readonly runners: StoreRunners
  /** Throws if the store is closed. */
  readonly checkOpen: () => void
  /** Called before and after corrupt records are discarded, so that the store can rebuild its secondary indexes. */
  readonly mayLoseRecords: () => void
}

/** A table or log segment to verify, which was part of the store when the verification began. */
interface LiveFile {
  readonly number: number
  readonly bytes: number
  readonly isLive: () => boolean
  readonly job: VerifyJob
}

/**
 * Implements `StoreHealing`, the online repair of an open LSM store. It forwards corruption reports from reads, flushes
 * and compactions to `onDamage`, and verifies files on request.
 *
 * Corrupt data is discarded only when the caller asks for it: a corrupt table is then replaced by a copy of its intact
 * blocks, and a corrupt segment is flushed without its bad frames.
 */
export class LsmHealing implements StoreHealing {
  onDamage: StoreHealing['onDamage']
  readonly #deps: LsmHealingDeps
  /** Tables that were reported to `onDamage` and whose corruption has not been discarded yet. */
  readonly #damagedTables = new Set<number>()
  /**
   * Whether corruption was reported in a file other than a table, such as a log segment. It may then affect any key.
   */
  #hasUnboundedDamage = false
  /** Key ranges of the corrupt blocks that have been discarded, kept until `discardDamagedBlocks` returns them. */
  #lost: LostRange[] = []
  readonly #report = (error: Error, isInLog = false): boolean => {
    if (this.onDamage === undefined) return false
    const file = error instanceof CorruptionError ? parseFileName(basename(error.file)) : undefined
    if (file?.kind === 'table') this.#damagedTables.add(file.number)
    else this.#hasUnboundedDamage = true
    return this.onDamage(error, isInLog) === true
  }

  constructor(deps: LsmHealingDeps) {
    this.#deps = deps
    deps.versionSet.cache.onDamage = this.#report
    deps.background.reportDamage = this.#report
  }

  verifyLogReads(): void {
    this.#deps.log.verifyReads((error) => this.#report(error, true))
  }

  get wasRepaired(): boolean {
    return this.#deps.live.manifest.state.repaired === true
  }

  async forgetRepair(): Promise<void> {
    const { live } = this.#deps
    if (!this.wasRepaired) return
    live.apply({ repaired: false })
    await live.sync()
  }

  checkManifest(): VerifyReport['errors'] {
    this.#deps.checkOpen()
    return this.#deps.live.checkManifest()
  }

  async *checkFiles(): AsyncGenerator<CheckedFile> {
    const files = this.#liveFiles()
    const bytesTotal = files.reduce((sum, { bytes }) => sum + bytes, 0)
    for (const file of files) {
      const damage = await this.#damageOf(file, this.#deps.runners.onDemand)
      // Do not report a corrupt table that has been replaced while it was being verified. That happens if a read found
      // the same corruption first.
      if (damage !== undefined && (file.isLive() || file.job.tables.length === 0)) {
        // Make reads verify the table's blocks again. Ordinary client reads verify a memory-mapped block only once, so
        // they would miss corruption that occurred after that check.
        this.#deps.versionSet.table(file.number)?.reader.distrust()
        this.#report(damage, file.job.tables.length === 0)
      }
      yield { bytes: file.bytes, bytesTotal, damage: damage?.message }
    }
  }

  async discardDamaged(): Promise<void> {
    const { healer } = this.#deps.runners
    this.#deps.mayLoseRecords()
    // Tables that are written during this loop need no check, because they contain only verified records.
    for (const file of this.#liveFiles())
      if (file.job.tables.length > 0 && (await this.#damageOf(file, healer)) !== undefined)
        await this.#replace(file.number)
    // Mark all keys as possibly affected first, because `discardDamagedLog` may drop records of any key and then fail.
    this.#hasUnboundedDamage = true
    await this.discardDamagedLog()
    this.#clearDamage()
  }

  async discardDamagedBlocks(): Promise<LostKeys | undefined> {
    const { live, checkOpen, mayLoseRecords } = this.#deps
    checkOpen()
    // Tables that are reported as corrupt during this loop are added to the set, so the loop repairs them too.
    for (const number of this.#damagedTables) {
      mayLoseRecords()
      await this.#replace(number)
      mayLoseRecords()
      // Wait until the manifest that lists the repaired table is fsynced, but not for the deletion of the corrupt file.
      // A low-priority thread deletes that file later.
      await live.sync()
    }
    if (this.#hasUnboundedDamage || this.#damagedTables.size === 0) return undefined
    const lost = lostKeysOf(this.#lost)
    this.#clearDamage()
    return lost
  }

  #clearDamage(): void {
    this.#damagedTables.clear()
    this.#hasUnboundedDamage = false
    this.#lost = []
    this.#deps.background.onHealed()
  }

  async #replace(table: number): Promise<void> {
    const unpin = this.#deps.live.pin()
    for (const range of await this.#deps.background.salvage(table).finally(unpin)) this.#lost.push(range)
  }

  async discardDamagedLog(): Promise<void> {
    const { log, background, live } = this.#deps
    this.#deps.mayLoseRecords()
    // Start a new log segment even if the active one has no records, because the active segment's header may be
    // corrupt.
    if (log.active.isEmpty && log.active.number !== 0) log.makeRoom(0)
    else log.rotate()
    await background.flushReadable()
    this.#deps.mayLoseRecords()
    await live.drain()
  }

  #liveFiles(): LiveFile[] {
    const { directory, versionSet, log } = this.#deps
    const inLog = () => [...log.sealed, log.active]
    const segments = inLog()
      .filter(({ number }) => number !== 0)
      .map(
        ({ number, file: { path }, salt, end }): LiveFile => ({
          number,
          bytes: end,
          isLive: () => inLog().some((each) => each.number === number),
          job: { type: 'verify', tables: [], segments: [{ path, salt, end }] },
        }),
      )
    const tables = [...versionSet.version.tables()].map(
      ({ meta: { number, fileBytes } }): LiveFile => ({
        number,
        bytes: fileBytes,
        isLive: () => versionSet.has(number),
        job: { type: 'verify', tables: [{ number, path: tablePath(directory, number) }], segments: [] },
      }),
    )
    return [...segments, ...tables]
  }

  /**
   * Verifies one file, and returns its first corruption error. A file that has become obsolete is skipped, since the
   * flush or compaction that replaced it has already read it. The store's file deletions are paused only while this one
   * file is verified, unlike in `verify`, which pauses them for its entire run.
   */
  async #damageOf({ isLive, job }: LiveFile, runner: JobRunner): Promise<Error | undefined> {
    const { live, checkOpen } = this.#deps
    checkOpen()
    if (!isLive()) return undefined
    const unpin = live.pin()
    try {
      const [error] = (await resultOf(runner, job)).errors
      return error && unpackError({ ...error, code: 'CASKADE_CORRUPTION' })
    } finally {
      unpin()
    }
  }
}

/** Sorts the lost key ranges and merges the overlapping ones. */
function lostKeysOf(lost: readonly LostRange[]): LostKeys {
  const ranges: { gte: Uint8Array; lte: Uint8Array }[] = []
  for (const { gte, lte } of lost.toSorted((a, b) => compareBytes(a.gte, b.gte))) {
    const last = ranges.at(-1)
    if (last === undefined || compareBytes(last.lte, gte) < 0) ranges.push({ gte, lte })
    else if (compareBytes(last.lte, lte) < 0) last.lte = lte
  }
  return { gte: ranges[0]?.gte ?? Uint8Array.of(0), lte: ranges.at(-1)?.lte ?? Uint8Array.of(0), ranges }
}
