import type { TimeSpan } from '@caskade/engine'
import { piecesBetween, timelineIn } from './chain-policy.js'
import { completeBases } from './coverage-policy.js'
import { seriesIn } from './multi-master-policy.js'
import { type Base, contentsOf, type TimelinePoint } from './object-name-format.js'
import type { Repository } from './repository.js'

/**
 * The backup storage is listed once per this many upload intervals (`pieceEveryMs`), but at least once per
 * `listEveryMsMax`.
 */
const listEveryPieces = 4
const listEveryMsMax = 20_000

/**
 * Checks that the backup storage still holds the objects that this backup has written, since operators or S3 lifecycle
 * rules may delete them.
 */
export class TargetMonitor {
  readonly #repository: Repository
  readonly #listEveryMs: number
  /**
   * The last check that found all objects needed for a restore in the backup storage. `from` is the hybrid timestamp at
   * which the oldest of those objects begins.
   */
  #listed: { base: Base; atMs: number; from: number } | undefined

  constructor(repository: Repository, pieceEveryMs: number) {
    this.#repository = repository
    this.#listEveryMs = Math.min(listEveryPieces * pieceEveryMs, listEveryMsMax)
  }

  /**
   * Checks the backup storage. `timeline` identifies this database since its last restart. Resolves to:
   * - `lost` if objects needed to restore the point `written` are missing,
   * - `taken` if the newest takeover marker object names another timeline as the backup's source,
   * - `held` otherwise.
   *
   * `series` is the span for which this backup has written multi-master pieces.
   */
  async check(
    timeline: string,
    base: Base | undefined,
    written: TimelinePoint,
    series: TimeSpan,
  ): Promise<'held' | 'lost' | 'taken'> {
    const { takeovers } = contentsOf(await this.#repository.target.list('takeovers'))
    const isTakenOver = (takeovers.at(-1)?.timeline ?? '') !== timeline
    const listed = this.#listed
    const isRecent = listed !== undefined && listed.base === base && performance.now() - listed.atMs < this.#listEveryMs
    if (base !== undefined && (isTakenOver || !isRecent)) {
      const atMs = performance.now()
      // First list only the objects since `listed.from`, where the needed objects began in the previous check. List the
      // entire backup only if those objects cannot restore the point `written`.
      const from =
        (listed && (await this.#neededFrom(written, series, listed.from))) ?? (await this.#neededFrom(written, series))
      if (from === undefined || !(await this.#repository.probe(async () => this.#repository.databaseId))) return 'lost'
      this.#listed = { base, atMs, from }
    }
    return isTakenOver ? 'taken' : 'held'
  }

  async #neededFrom(
    { time, timeline }: TimelinePoint,
    series: TimeSpan,
    listedFrom?: number,
  ): Promise<number | undefined> {
    const contents = await this.#repository.contents(listedFrom)
    const usable = completeBases(contents).findLast(
      // Accept any complete base backup of the same database history, not only the one that this process wrote. A
      // standby backup process may have replaced that one with a later base backup.
      ({ chain }) => (time <= chain.from ? chain.timeline : timelineIn(chain, time)) === timeline,
    )
    if (usable === undefined) return undefined
    const { base, chain } = usable
    const { from } = piecesBetween(chain, base.from, base.to)[0]!
    if (base.from < series.from || series.to <= base.from) return from
    const stored = seriesIn(contents, chain).find((each) => each.from <= base.from && series.to <= each.to)
    return stored && Math.min(from, piecesBetween(stored, base.from, series.to)[0]!.from)
  }
}
