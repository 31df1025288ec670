import { piecesBetween, timelineIn } from './chain-policy.js'
import { wholeBases } from './coverage-policy.js'
import { type Base, contentsOf, type Point } from './object-name-format.js'
import type { Repository } from './repository.js'

/** The objects are listed after so many times `pieceEveryMs`, and after `listEveryMsMax` at the latest. */
const listEveryPieces = 4
const listEveryMsMax = 20_000

/** Checks that a target still holds what its runner has written. People and rules of a bucket delete objects. */
export class TargetWatch {
  readonly #repository: Repository
  readonly #listEveryMs: number
  /** The last listing that had all. The objects that were needed begin at the hybrid time `from`. */
  #listed: { base: Base; atMs: number; from: number } | undefined

  constructor(repository: Repository, pieceEveryMs: number) {
    this.#repository = repository
    this.#listEveryMs = Math.min(listEveryPieces * pieceEveryMs, listEveryMsMax)
  }

  /** `lost`: `written` cannot be restored. `taken`: the last takeover is no longer that of `timeline`. */
  async look(timeline: string, base: Base | undefined, written: Point): Promise<'held' | 'lost' | 'taken'> {
    const { takeovers } = contentsOf(await this.#repository.target.list('takeovers'))
    const isTaken = (takeovers.at(-1)?.timeline ?? '') !== timeline
    const listed = this.#listed
    const isRecent = listed !== undefined && listed.base === base && performance.now() - listed.atMs < this.#listEveryMs
    if (base !== undefined && (isTaken || !isRecent)) {
      const atMs = performance.now()
      // Older objects are listed only if the newer ones are not enough.
      const from = (listed && (await this.#neededFrom(written, listed.from))) ?? (await this.#neededFrom(written))
      if (from === undefined || !(await this.#repository.probe(async () => this.#repository.databaseId))) return 'lost'
      this.#listed = { base, atMs, from }
    }
    return isTaken ? 'taken' : 'held'
  }

  async #neededFrom({ time, timeline }: Point, listedFrom?: number): Promise<number | undefined> {
    const found = wholeBases(await this.#repository.contents(listedFrom)).findLast(
      // A spare runner may have replaced the base by a later one.
      ({ chain }) => (time <= chain.from ? chain.timeline : timelineIn(chain, time)) === timeline,
    )
    return found && piecesBetween(found.chain, found.base.from, found.base.to)[0]!.from
  }
}
