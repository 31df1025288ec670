import { Buffer } from 'node:buffer'
import { cursorOf, type HistoryChange } from '@caskade/engine'
import { isEndOfTime } from '@caskade/engine/internal'
import {
  type BackupRecord,
  bytesOfRecord,
  encodeRecords,
  laterSettingsKey,
  listsRedoRecords,
  pieceStart,
} from './backup-record-format.js'
import { codeOf } from './errors.js'
import type { MultiMasterWriter } from './multi-master-writer.js'
import { pieceName, type TimelinePoint } from './object-name-format.js'
import { type DatabaseSettings, formats, hasMultiMasterAfter, type Repository } from './repository.js'
import type { Source } from './source.js'
import type { SourceLineage } from './source-lineage.js'
import type { UnsureSpanWriter } from './unsure-span-writer.js'
import type { UsersWriter } from './users-writer.js'

/**
 * Target size of an incremental backup object. One is uploaded, ending at a commit boundary, once this many bytes are
 * buffered.
 */
const pieceBytes = 8 << 20

export const gapReasons = {
  tooOld: 'the history no longer contains the next changes',
  reset: 'writes may have been lost, or may have bypassed the history',
  otherLineage: 'the database was rolled back or is a copy, and lacks changes that the target has',
} as const

interface PieceWriterDeps {
  readonly source: Source
  readonly lineage: SourceLineage
  readonly repository: Repository
  readonly unsure: UnsureSpanWriter
  readonly multiMaster: MultiMasterWriter
  readonly users: UsersWriter
}

/**
 * Uploads the database's change history as incremental backups ("pieces"). `BackupRun` calls `catchUp` periodically.
 *
 * The uploaded pieces always hold every commit in (`chainStart`, `written`]. Each piece ends at a commit boundary, and
 * never spans a database restart. If changes are unavailable, because writes may be lost or the history was trimmed,
 * the writer begins a new gapless series (chain) and calls `onGap`.
 */
export class PieceWriter {
  readonly #deps: PieceWriterDeps
  readonly #onGap: (reason: string) => void
  /**
   * Start of the current gapless series of incremental backups. All commits after this time, up to `written`, are
   * uploaded.
   */
  chainStart: number
  written: TimelinePoint
  /** Changes that have been read from the history but not yet uploaded. */
  #changes: BackupRecord[] = []
  #bytes = 0

  constructor(deps: PieceWriterDeps, chainStart: number, written: TimelinePoint, onGap: (reason: string) => void) {
    this.#deps = deps
    this.#onGap = onGap
    this.chainStart = chainStart
    this.written = written
  }

  /**
   * Uploads the changes committed before the call, as far as the database's change history is final: up to the
   * timestamp at or below which no further commit can appear. The last uploaded object includes the current database
   * settings.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    try {
      await this.#follow(signal)
    } catch (error) {
      if (codeOf(error) !== 'CASKADE_TOO_OLD') throw error
      this.#beginChain((await this.#deps.source.history.read({ signal })).end.time, gapReasons.tooOld)
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { source, lineage, unsure, multiMaster, users } = this.#deps
    const start = this.written.time
    // Measure publication first, so that the settings have the buckets of all writes that it counts as published.
    await multiMaster.beginRead(signal)
    const settings = await users.store(await lineage.revalidate())
    multiMaster.hasBuckets = hasMultiMasterAfter(settings, start)
    await this.#deps.repository.raiseFormatFor(settings)
    let since = lineage.cursorOf(this.written)
    this.#setBuffered([])
    for (let targetTime: number | undefined; ;) {
      const page = await source.history.read({ since, limit: 10_000, multiMaster: true, signal })
      const clockMs = source.clockMs()
      targetTime ??= page.latest
      for (const change of page.changes) {
        if (change.multiMaster !== undefined) multiMaster.add(change)
        else if (change.type === 'reset') await this.#endChain(change, start)
        else if (change.time > this.written.time) {
          this.#changes.push(recordOfChange(change))
          this.#bytes += bytesOfRecord(this.#changes.at(-1)!)
        }
      }
      const closedTime = isEndOfTime(page.end) ? page.end.time : page.end.time - 1
      const isDone = page.isNewest || closedTime >= targetTime
      if (isDone || this.#bytes + multiMaster.bytes >= pieceBytes) {
        await unsure.compareClocks(page.latest, clockMs)
        await this.#writeUpTo(closedTime, isDone ? [recordOfSettings(settings)] : [])
      }
      if (isDone) return
      since = cursorOf(page.id, page.end)
    }
  }

  /**
   * Ends the gapless series of incremental backups, because the change history has reported that acknowledged writes
   * may be lost (a `reset` event).
   *
   * A standalone store can lose only writes after its last commit. In a cluster, one partition may have lost any write
   * after `start` while others kept committing, so the time after `start` is recorded as not exactly restorable.
   */
  async #endChain(reset: HistoryChange, start: number): Promise<void> {
    const { lineage, unsure } = this.#deps
    if (this.written.time > this.chainStart) {
      const to = Math.min(this.#changes.at(-1)?.time ?? this.written.time, reset.time - 1)
      if (lineage.isCluster) await unsure.add({ from: start, to })
      await this.#writeUpTo(to)
    }
    // `isEndOfTime` identifies a `reset` event that was not logged after lost writes. The database generates such an
    // event when the reader's cursor comes from a clone or from before a rollback.
    this.#beginChain(reset.time, isEndOfTime(reset) ? gapReasons.otherLineage : gapReasons.reset)
  }

  /**
   * Uploads the buffered changes up to the timestamp `end` as incremental backups, starting a new object at each
   * database restart. `first` holds extra records, such as the database settings, to put at the start of the last
   * object.
   */
  async #writeUpTo(end: number, first: readonly BackupRecord[] = []): Promise<void> {
    const { lineage, unsure, repository, multiMaster } = this.#deps
    const { buckets, moves } = await lineage.revalidate()
    // These settings were read after the changes, so they have every move that has made one of them.
    const later =
      moves === undefined ? [] : [recordOfSettings({ catalog: undefined, buckets, moves }, laterSettingsKey)]
    if (moves !== undefined) await repository.raiseFormat(formats.moves)
    await unsure.addSteps(lineage.clockSteps, this.written.time)
    for (const span of lineage.spansAheadOfClock) await unsure.add(span)
    while (this.written.time < end) {
      const from = this.written
      const to = lineage.pointAt(Math.min(end, lineage.endOfTimelineAt(from.time + 1)))
      const records = [
        ...(to.time === end ? first : []),
        ...later,
        ...this.#changes.filter(({ time }) => time <= to.time),
      ]
      const start = from.time === this.chainStart ? pieceStart.beginsChain : pieceStart.followsAnother
      const list = encodeRecords(records)
      if (listsRedoRecords(list)) await repository.raiseFormat(formats.redoRecords)
      // Write the multi-master piece first: the next run resumes at the end of the other one.
      await multiMaster.writeUpTo(to)
      await repository.write(
        pieceName(from.time, to.time, to.timeline, from.timeline),
        Buffer.concat([Uint8Array.of(start), list]),
      )
      this.written = to
      this.#setBuffered(this.#changes.filter(({ time }) => time > to.time))
    }
  }

  #setBuffered(changes: BackupRecord[]): void {
    this.#changes = changes
    this.#bytes = changes.reduce((sum, change) => sum + bytesOfRecord(change), 0)
  }

  #beginChain(time: number, reason: string): void {
    this.#setBuffered([])
    this.chainStart = time
    this.written = this.#deps.lineage.pointAt(time)
    this.#deps.multiMaster.beginSeries(time)
    this.#onGap(reason)
  }
}

const recordOfSettings = (settings: DatabaseSettings, key = ''): BackupRecord => ({
  kind: 'settings',
  key: Buffer.from(key),
  value: Buffer.from(JSON.stringify(settings)),
  tag: 0,
  expiresAt: 0,
  stamp: 0,
  time: 0,
})

const recordOfChange = ({ type, key, value, tag, expiresAt, version, time }: HistoryChange): BackupRecord => ({
  kind: type as BackupRecord['kind'],
  key,
  value,
  tag,
  expiresAt,
  stamp: version,
  time,
})
