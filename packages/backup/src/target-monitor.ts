import { piecesBetween, timelineIn } from './chain-policy.js'
import { completeBases } from './coverage-policy.js'
import { type Base, contentsOf, type TimelinePoint } from './object-name-format.js'
import type { Repository } from './repository.js'

/** Interval between listings of the target, as a multiple of `pieceEveryMs`. `listEveryMsMax` caps it. */
const listEveryPieces = 4
const listEveryMsMax = 20_000

/**
 * Checks that a target still holds the objects that its runner has written, since operators or bucket lifecycle rules
 * may delete them.
 */
export class TargetMonitor {
  readonly #repository: Repository
  readonly #listEveryMs: number
  /** The last listing that found all required objects. Those objects begin at the hybrid timestamp `from`. */
  #listed: { base: Base; atMs: number; from: number } | undefined

  constructor(repository: Repository, pieceEveryMs: number) {
    this.#repository = repository
    this.#listEveryMs = Math.min(listEveryPieces * pieceEveryMs, listEveryMsMax)
  }

  /**
   * Resolves to `lost` if the point `written` can no longer be restored, to `taken` if the last takeover marker is not
   * for `timeline`, and otherwise to `held`.
   */
  async check(timeline: string, base: Base | undefined, written: TimelinePoint): Promise<'held' | 'lost' | 'taken'> {
    const { takeovers } = contentsOf(await this.#repository.target.list('takeovers'))
    const isTakenOver = (takeovers.at(-1)?.timeline ?? '') !== timeline
    const listed = this.#listed
    const isRecent = listed !== undefined && listed.base === base && performance.now() - listed.atMs < this.#listEveryMs
    if (base !== undefined && (isTakenOver || !isRecent)) {
      const atMs = performance.now()
      // List only the newer objects first, and the entire target only if those are not enough.
      const from = (listed && (await this.#neededFrom(written, listed.from))) ?? (await this.#neededFrom(written))
      if (from === undefined || !(await this.#repository.probe(async () => this.#repository.databaseId))) return 'lost'
      this.#listed = { base, atMs, from }
    }
    return isTakenOver ? 'taken' : 'held'
  }

  async #neededFrom({ time, timeline }: TimelinePoint, listedFrom?: number): Promise<number | undefined> {
    const usable = completeBases(await this.#repository.contents(listedFrom)).findLast(
      // Accept any complete base of this lineage, because a standby runner may have replaced the base with a later one.
      ({ chain }) => (time <= chain.from ? chain.timeline : timelineIn(chain, time)) === timeline,
    )
    return usable && piecesBetween(usable.chain, usable.base.from, usable.base.to)[0]!.from
  }
}
