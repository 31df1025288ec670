import type { Now } from '../../port/now.js'
import type { Marks } from './marks.js'

type Dated = { sinceMs: number }

/**
 * Corrects the times of the marks that a starting node adds before it knows the time
 * (docs/internals/cluster/health.md). They are stored with its lower bound, which never hides a lag but may be days
 * old. Once the time is known, they get that of the node's start. `Publication` owns it.
 */
export class EarlyMarks {
  readonly #marks: Pick<Marks, 'all' | 'spilled'>
  /** While the time is unknown: the clocks at the first tick, and the marks and groups that existed then. */
  #start: { readonly monotonicMs: number; readonly boundMs: number; readonly older: ReadonlySet<Dated> } | undefined

  constructor(marks: Pick<Marks, 'all' | 'spilled'>) {
    this.#marks = marks
  }

  onTimer({ wallMs, monotonicMs, guessMs }: Now): void {
    if (guessMs !== undefined) this.#start ??= { monotonicMs, boundMs: wallMs, older: new Set(this.#dated) }
    else if (this.#start !== undefined) {
      const { boundMs, older } = this.#start
      const startMs = Math.floor(wallMs - (monotonicMs - this.#start.monotonicMs))
      // The mark of a copied record keeps that record's earlier timestamp.
      for (const each of this.#dated) if (each.sinceMs >= boundMs && !older.has(each)) each.sinceMs = startMs
      this.#start = undefined
    }
  }

  get #dated(): Dated[] {
    return [...this.#marks.all, ...this.#marks.spilled.groups.values()]
  }
}
