import type { Catalog, CatalogHistory } from '../../interface/catalog.js'
import type { DatabaseEnv } from '../database-env.js'
import type { Task, TaskRound } from '../tasks.js'
import type { HistorySpace } from './history-records.js'

/** The trimmer's dependencies, which differ between a standalone store and a cluster member. */
export interface TrimmerHost extends Pick<DatabaseEnv, 'catalog' | 'change'> {
  readonly space: HistorySpace
  clockMs(): number
  isDiskFull(): boolean
  /**
   * Called when this node's disk is full. Resolves to whether other replicas can still accept writes. If they can, the
   * cluster's history (change log) is not trimmed early to free space on this node.
   */
  canOthersWrite?(): Promise<boolean>
  /**
   * Resolves to a closed time in milliseconds: no future commit will have an earlier timestamp. The trimmer uses it as
   * the current time when it computes the age of history records. Resolves to `undefined` if trimming must wait.
   */
  closedMs(isUrgent: boolean): Promise<number | undefined>
  /** Resolves when the database's current metadata (catalog) is durable. */
  whenDurable(): Promise<void>
  /**
   * After the history (change log) is switched off, its old records must still be deleted. Returns the hybrid timestamp
   * up to which such records may exist, or `undefined` if none remain.
   */
  leftoversUpTo(catalog: Catalog): number | undefined
}

/**
 * Background task that keeps the history (change log) within its age and size limits, on a standalone store and on each
 * cluster member. It first advances the start of the retained history (`history.since`) in the database's metadata if
 * necessary. Only when that change is durable does it delete the older records. See docs/internals/engine/history.md.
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
      // Advancing the start of the retained history can fail, for example without a quorum or on a full disk. Even
      // then, delete the records that precede its current start.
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

/**
 * Returns whether the history's start and retention limits are unchanged. The trimmer uses it to detect a concurrent
 * change while it was computing how much to trim.
 */
const isSame = (
  current: CatalogHistory | undefined,
  { since, keepMs, bytesMax }: CatalogHistory,
): current is CatalogHistory => current?.since === since && current.keepMs === keepMs && current.bytesMax === bytesMax
