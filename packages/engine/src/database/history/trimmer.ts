import type { Catalog, CatalogHistory } from '../../catalog.js'
import type { DatabaseEnv } from '../database-env.js'
import type { Task, TaskRound } from '../tasks.js'
import type { HistorySpace } from './history-records.js'

/** The trimmer's dependencies, which differ between a standalone store and a cluster member. */
export interface TrimmerHost extends Pick<DatabaseEnv, 'catalog' | 'change'> {
  readonly space: HistorySpace
  clockMs(): number
  isDiskFull(): boolean
  /**
   * Resolves to whether other replicas can accept the writes that this node's full disk rejects. If so, the shared
   * history is not cut short to free space.
   */
  canOthersWrite?(): Promise<boolean>
  /**
   * Resolves to a time in milliseconds that no future commit will precede. The history's age is measured against it.
   * Resolves to `undefined` if the history must not be trimmed yet.
   */
  closedMs(isUrgent: boolean): Promise<number | undefined>
  /** Resolves when the current catalog is durable. */
  whenDurable(): Promise<void>
  /**
   * While the history is off, returns the hybrid timestamp up to which history records may remain, or `undefined` if
   * none remain.
   */
  leftoversUpTo(catalog: Catalog): number | undefined
}

/**
 * Background task that keeps the history within `keepMs` and `bytesMax`, on a standalone store and on each cluster
 * member. A run first raises `history.since` in the catalog if necessary, and deletes the older records only once the
 * catalog is durable. See docs/engine/history.md.
 */
export class Trimmer implements Task {
  readonly name = 'trimmer'
  readonly #host: TrimmerHost

  constructor(host: TrimmerHost) {
    this.#host = host
  }

  /** Runs one trim, and reports the number of bytes removed as its progress. */
  readonly run = async (round: TaskRound): Promise<void> => {
    const { catalog, space } = this.#host
    const { bytes } = space
    try {
      if (catalog?.history?.since) await this.#raiseSince(catalog.history)
    } finally {
      // Delete already trimmed records even if the catalog could not be changed, for example without a quorum or on a
      // full disk.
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
    // The new `history.since` must be durable before the records are deleted. Otherwise, after a crash, a reader would
    // silently miss those records instead of getting `CASKADE_TOO_OLD`.
    await host.whenDurable()
    await space.remove(catalog, end, host.isDiskFull(), catalog.history === undefined)
  }
}

/** Checks that the history's start and settings did not change while the history was being measured. */
const isSame = (
  current: CatalogHistory | undefined,
  { since, keepMs, bytesMax }: CatalogHistory,
): current is CatalogHistory => current?.since === since && current.keepMs === keepMs && current.bytesMax === bytesMax
