import type { Catalog, Timeline, TimeSpan } from '@caskade/engine'
import { cursorAfter, timelineAt } from '@caskade/engine/internal'
import type { TimelinePoint } from './object-name-format.js'
import type { DatabaseSettings } from './repository.js'
import type { Source } from './source.js'

/**
 * Thrown to restart the backup run, which then compares the database with the target again. It is not reported as a
 * failure.
 */
export class RestartRun extends Error {}

/**
 * The database's sequence of timelines, as of the start of a backup run. A database that restarts may have been rolled
 * back or replaced by a copy. The runner therefore calls `revalidate` between reading data and writing the object that
 * makes the data restorable.
 */
export class SourceLineage {
  readonly #source: Source
  readonly #catalog: Catalog
  readonly #timelines: readonly Timeline[]
  /** Spans in which commit timestamps ran ahead of the clock, as of the last `revalidate`. */
  spansAheadOfClock: readonly TimeSpan[] = []
  isCluster = false

  /** Read the history before fetching `catalog`, because a timeline may get its id only at the first read. */
  constructor(source: Source, catalog: Catalog) {
    this.#source = source
    this.#catalog = catalog
    this.#timelines = catalog.history?.timelines ?? []
  }

  get newestTimeline(): Timeline {
    return this.#timelines.at(-1) ?? { id: '', from: 0, began: 0 }
  }

  /** Resolves to the current database settings. Throws `RestartRun` if the database's id or timeline has changed. */
  async revalidate(): Promise<DatabaseSettings> {
    const { catalog, buckets, isCluster = false } = await this.#source.settings()
    const history = catalog?.history
    if (catalog?.id !== this.#catalog.id || history?.timelines?.at(-1)?.id !== this.#timelines.at(-1)?.id)
      throw new RestartRun()
    this.spansAheadOfClock = history?.ahead ?? []
    this.isCluster = isCluster
    return {
      catalog: { ...catalog, history: history && { ...history, timelines: undefined, ahead: undefined } },
      buckets,
    }
  }

  pointAt(time: number): TimelinePoint {
    return { time, timeline: timelineAt({ timelines: this.#timelines }, time)?.id ?? '' }
  }

  /** Returns the last timestamp of the timeline that contains `time`, or infinity for the newest timeline. */
  endOfTimelineAt(time: number): number {
    return this.#timelines.find(({ from }) => from >= time)?.from ?? Number.POSITIVE_INFINITY
  }

  /**
   * Whether the point may belong to this lineage. A point without a timeline always may: the database detects a
   * mismatch later, and responds to its cursor with a reset.
   */
  mayContain({ time, timeline }: TimelinePoint): boolean {
    return timeline === '' || timeline === this.pointAt(time).timeline
  }

  isRetained({ time }: TimelinePoint): boolean {
    return time >= (this.#catalog.history?.since ?? 0)
  }

  cursorOf({ time, timeline }: TimelinePoint): string {
    return cursorAfter(timeline === '' ? { id: this.#catalog.id } : this.#catalog, time)
  }
}
