import type { Catalog, CatalogHistory } from '../../catalog.js'
import type { DatabaseEnv } from '../database-env.js'
import type { Task, TaskRound } from '../tasks.js'
import type { HistorySpace } from './history-records.js'

/** What differs between a store alone and a member of a cluster. */
export interface TrimmerHost extends Pick<DatabaseEnv, 'catalog' | 'change'> {
  readonly space: HistorySpace
  clockMs(): number
  isDiskFull(): boolean
  /** Whether other replicas take the writes that a full disk refuses. Then the history, which all share, is not cut for it. */
  canOthersWrite?(): Promise<boolean>
  /** The time by which age is judged: no later commit has an earlier one. `undefined`: the history must stay as it is for now. */
  closedMs(isUrgent: boolean): Promise<number | undefined>
  /** Resolves when no crash can take the present catalog back. */
  whenDurable(): Promise<void>
  /** While history is off: up to this hybrid time records may be left. `undefined`: there are none. */
  leftoversUpTo(catalog: Catalog): number | undefined
}

/** Keeps the history within its age and size: docs/engine/history.md. */
export class Trimmer implements Task {
  readonly name = 'trimmer'
  readonly #host: TrimmerHost

  constructor(host: TrimmerHost) {
    this.#host = host
  }

  /** Its progress is the bytes that it has removed. */
  readonly run = async (round: TaskRound): Promise<void> => {
    const { catalog, space } = this.#host
    const { bytes } = space
    try {
      if (catalog?.history?.since) await this.#raiseSince(catalog.history)
    } finally {
      // Also without a majority, or on a full disk.
      await this.#remove()
    }
    round.done = Math.max(0, bytes - space.bytes)
  }

  async #raiseSince(history: CatalogHistory): Promise<void> {
    const host = this.#host
    const { space } = host
    const isDiskFull = host.isDiskFull() && (await host.canOthersWrite?.()) !== true
    if ((await space.nextSince(history, host.clockMs(), isDiskFull)) <= history.since) return
    const closedMs = await host.closedMs(isDiskFull || space.bytes > history.bytesMax)
    const since = closedMs === undefined ? 0 : await space.nextSince(history, closedMs, isDiskFull)
    if (since <= history.since) return
    await host.change((catalog) =>
      isSame(catalog.history, history) ? { ...catalog, history: { ...catalog.history, since } } : catalog,
    )
  }

  async #remove(): Promise<void> {
    const host = this.#host
    const { catalog, space } = host
    const end = catalog && (catalog.history?.since ?? host.leftoversUpTo(catalog))
    if (!end) return
    // The catalog must be on disk before the records go. Otherwise a reader could miss them without an error.
    await host.whenDurable()
    await space.remove(catalog, end, host.isDiskFull(), catalog.history === undefined)
  }
}

/** Somebody may have changed the settings while the history was measured. */
const isSame = (
  current: CatalogHistory | undefined,
  { since, keepMs, bytesMax }: CatalogHistory,
): current is CatalogHistory => current?.since === since && current.keepMs === keepMs && current.bytesMax === bytesMax
