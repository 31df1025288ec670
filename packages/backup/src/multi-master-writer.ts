import { Buffer } from 'node:buffer'
import type { HistoryChange } from '@caskade/engine'
import { type BackupRecord, bytesOfRecord, encodeRecords, pieceStart, stateRecord } from './backup-record-format.js'
import type { Chain } from './chain-policy.js'
import { type AppliedChanges, furthest, hasCaughtUp, publicationAt, seriesIn } from './multi-master-policy.js'
import {
  type Base,
  multiMasterPieceName,
  type Publication,
  type RepositoryContents,
  type TimelinePoint,
} from './object-name-format.js'
import type { PublicationMonitor } from './publication-monitor.js'
import type { Repository } from './repository.js'

/**
 * Uploads the changes of multi-master keys as multi-master pieces. `PieceWriter` passes it these changes, and calls
 * `writeUpTo` before it writes each piece of its own.
 *
 * The uploaded pieces hold every such change in (`seriesStart`, `written`]. A series may begin anew while the chain of
 * the strong keys goes on.
 */
export class MultiMasterWriter {
  seriesStart: number
  written: number
  /** Size of the buffered changes. */
  bytes = 0
  /** Whether the database has multi-master buckets. Without any, empty pieces are put off until there is one. */
  hasBuckets = true
  readonly #repository: Repository
  readonly #monitor: PublicationMonitor
  /** The furthest publication that the series records. */
  #publication: Publication | undefined
  #changes: BackupRecord[] = []
  /** Times of the buffered resets. */
  #resets: number[] = []

  constructor(repository: Repository, monitor: PublicationMonitor, start: number) {
    this.#repository = repository
    this.#monitor = monitor
    this.seriesStart = start
    this.written = start
  }

  /**
   * Continues the series that reaches the chain's end, if there is one. `emptyBase` is the chain's newest base, given
   * only if no multi-master changes can have followed it without a piece.
   */
  resume(contents: RepositoryContents, chain: Chain, emptyBase: Base | undefined): void {
    const series = seriesIn(contents, chain).at(-1)
    if (series?.to === chain.to) {
      this.seriesStart = series.from
      this.#publication = publicationAt(series, chain.to)
    } else if (emptyBase !== undefined && (series?.to ?? 0) <= emptyBase.from) this.beginSeries(emptyBase.from)
  }

  beginSeries(time: number): void {
    this.seriesStart = time
    this.written = time
    this.#publication = undefined
  }

  /** Prepares for a read of the history. */
  async beginRead(signal: AbortSignal): Promise<void> {
    this.#setBuffered([], [])
    if (this.hasBuckets) await this.#monitor.refresh(signal)
  }

  add({ type, key, time, multiMaster }: HistoryChange): void {
    if (type === 'reset') {
      this.#resets.push(time)
      return
    }
    const siblings = multiMaster!.siblings.map(({ value, tag, expiresAt, timestampMs: stamp }): BackupRecord => {
      return { kind: 'sibling', key, value, tag, expiresAt, stamp, time: 0 }
    })
    this.#changes.push(stateRecord(key, encodeRecords(siblings), time))
    this.bytes += bytesOfRecord(this.#changes.at(-1)!)
  }

  /** Uploads the buffered changes up to `end`. It leaves out the time of each reset, so that no series spans one. */
  async writeUpTo({ time: end, timeline }: TimelinePoint): Promise<void> {
    for (const reset of this.#resets.filter((time) => this.written < time && time <= end)) {
      await this.#write(reset - 1, timeline)
      this.beginSeries(reset)
    }
    await this.#write(end, timeline)
    const isLater = (time: number): boolean => time > end
    this.#setBuffered(
      this.#changes.filter(({ time }) => isLater(time)),
      this.#resets.filter(isLater),
    )
  }

  async #write(to: number, timeline: string): Promise<void> {
    const from = this.written
    const records = this.#changes.filter(({ time }) => from < time && time <= to)
    if (to <= from || (records.length === 0 && !this.hasBuckets)) return
    const publication = this.#monitor.at(to)
    const start = from === this.seriesStart ? pieceStart.beginsChain : pieceStart.followsAnother
    await this.#repository.write(
      multiMasterPieceName(from, to, timeline, publication),
      Buffer.concat([Uint8Array.of(start), encodeRecords(records)]),
    )
    this.written = to
    this.#publication = furthest(this.#publication, publication)
  }

  #setBuffered(changes: BackupRecord[], resets: number[]): void {
    this.#changes = changes
    this.#resets = resets
    this.bytes = changes.reduce((sum, change) => sum + bytesOfRecord(change), 0)
  }

  /** Whether the cluster publishes changes that cannot be applied to this base, because earlier ones are missing. */
  hasGapAfter(base: Base): boolean {
    return this.hasBuckets && this.seriesStart > base.from
  }

  /** Whether the base's multi-master keys only wait for publication to pass its end. */
  isCatchingUpWith(base: Base): boolean {
    const isCovered = this.hasBuckets && this.seriesStart <= base.from
    return isCovered && !hasCaughtUp(base, this.#publication)
  }

  /**
   * Returns how far the uploaded pieces apply to the newest base or an earlier one, or `undefined` if they apply to none.
   * `before` is the previous result.
   */
  appliedTo(base: Base, before: AppliedChanges | undefined): AppliedChanges | undefined {
    const publication = this.#publication
    const isContinued = before !== undefined && before.changesTo > this.seriesStart
    const applies = isContinued || (this.seriesStart <= base.from && hasCaughtUp(base, publication))
    return applies && publication ? { ...publication, changesTo: this.written } : before
  }
}
