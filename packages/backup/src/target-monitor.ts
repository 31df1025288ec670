import { piecesBetween, timelineIn } from './chain-policy.js'
import { completeBases } from './coverage-policy.js'
import { type Base, contentsOf, type TimelinePoint } from './object-name-format.js'
import type { Repository } from './repository.js'

/** The objects are listed after so many times `pieceEveryMs`, and after `listEveryMsMax` at the latest. */
const listEveryPieces = 4
const listEveryMsMax = 20_000

/** Checks that a target still holds what its runner has written. People and rules of a bucket delete objects. */
export class TargetMonitor {
  readonly #repository: Repository
  readonly #listEveryMs: number
  /** The last listing that had all. The objects that were needed begin at the hybrid time `from`. */
  #listed: { base: Base; atMs: number; from: number } | undefined

  constructor(repository: Repository, pieceEveryMs: number) {
    this.#repository = repository
    this.#listEveryMs = Math.min(listEveryPieces * pieceEveryMs, listEveryMsMax)
  }

  /** `lost`: `written` cannot be restored. `taken`: the last takeover is no longer that of `timeline`. */
  async check(timeline: string, base: Base | undefined, written: TimelinePoint): Promise<'held' | 'lost' | 'taken'> {
    const { takeovers } = contentsOf(await this.#repository.target.list('takeovers'))
    const isTakenOver = (takeovers.at(-1)?.timeline ?? '') !== timeline
    const listed = this.#listed
    const isRecent = listed !== undefined && listed.base === base && performance.now() - listed.atMs < this.#listEveryMs
    if (base !== undefined && (isTakenOver || !isRecent)) {
      const atMs = performance.now()
      // Older objects are listed only if the newer ones are not enough.
      const from = (listed && (await this.#neededFrom(written, listed.from))) ?? (await this.#neededFrom(written))
      if (from === undefined || !(await this.#repository.probe(async () => this.#repository.databaseId))) return 'lost'
      this.#listed = { base, atMs, from }
    }
    return isTakenOver ? 'taken' : 'held'
  }

  async #neededFrom({ time, timeline }: TimelinePoint, listedFrom?: number): Promise<number | undefined> {
    const usable = completeBases(await this.#repository.contents(listedFrom)).findLast(
      // A spare runner may have replaced the base by a later one.
      ({ chain }) => (time <= chain.from ? chain.timeline : timelineIn(chain, time)) === timeline,
    )
    return usable && piecesBetween(usable.chain, usable.base.from, usable.base.to)[0]!.from
  }
}
