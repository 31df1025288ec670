import type { Catalog, ClockSteps, Timeline, TimeSpan } from '@caskade/engine'
import { cursorAfter, timelineAt } from '@caskade/engine/internal'
import type { TimelinePoint } from './object-name-format.js'
import type { DatabaseSettings } from './repository.js'
import type { Source } from './source.js'

/**
 * Thrown to make `backup` start a new `BackupRun`, which compares the database with the stored backup again. It is not
 * reported as a failure.
 */
export class RestartRun extends Error {}

/**
 * The database's timelines (the periods between its restarts), as of the start of a `BackupRun`. A database that
 * restarts may have been rolled back or replaced by a copy. The backup therefore calls `revalidate` between reading
 * data and writing the object that makes the data restorable.
 */
export class SourceLineage {
  readonly #source: Source
  readonly #catalog: Catalog
  readonly #timelines: readonly Timeline[]
  /**
   * Time spans in which the database's commit timestamps were ahead of its wall clock, as the database reported them at
   * the last `revalidate`.
   */
  spansAheadOfClock: readonly TimeSpan[] = []
  isCluster = false
  /** The steps of the database's clock, as of the last `revalidate`. */
  clockSteps: ClockSteps = []

  /**
   * Fetch `catalog` (the database's metadata) only after a first read of the database's change history. Until that
   * read, the catalog may lack the id of the current timeline (the period since the database started).
   */
  constructor(source: Source, catalog: Catalog) {
    this.#source = source
    this.#catalog = catalog
    this.#timelines = catalog.history?.timelines ?? []
  }

  get newestTimeline(): Timeline {
    return this.#timelines.at(-1) ?? { id: '', from: 0, began: 0 }
  }

  /**
   * Resolves to the current database settings. Throws `RestartRun` if the database's id has changed, or the database
   * has restarted and begun a new timeline.
   */
  async revalidate(): Promise<DatabaseSettings> {
    const { catalog, buckets, moves, isCluster = false, clockSteps = [] } = await this.#source.settings()
    const history = catalog?.history
    if (catalog?.id !== this.#catalog.id || history?.timelines?.at(-1)?.id !== this.#timelines.at(-1)?.id)
      throw new RestartRun()
    this.spansAheadOfClock = history?.ahead ?? []
    this.isCluster = isCluster
    this.clockSteps = clockSteps
    return {
      catalog: { ...catalog, history: history && { ...history, timelines: undefined, ahead: undefined } },
      buckets,
      moves,
    }
  }

  pointAt(time: number): TimelinePoint {
    return { time, timeline: timelineAt({ timelines: this.#timelines }, time)?.id ?? '' }
  }

  /**
   * Returns the last timestamp of the timeline (the period between two restarts) that contains `time`, or infinity for
   * the current timeline.
   */
  endOfTimelineAt(time: number): number {
    return this.#timelines.find(({ from }) => from >= time)?.from ?? Number.POSITIVE_INFINITY
  }

  /**
   * Whether the point may belong to this database's history, rather than to a clone's or a rolled-back one. A point
   * without a timeline id is always accepted: if it does not belong, the database later answers a read from that point
   * with a `reset` event.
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
