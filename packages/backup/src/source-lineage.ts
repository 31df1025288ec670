import type { Catalog, Timeline, TimeSpan } from '@caskade/engine'
import { cursorAfter, timelineAt } from '@caskade/engine/internal'
import type { TimelinePoint } from './object-name-format.js'
import type { DatabaseSettings } from './repository.js'
import type { Source } from './source.js'

/** No failure: the runner compares the database with the target again, as at its start. */
export class RestartRun extends Error {}

/**
 * The past of a database, as a runner has found it. A database that has started again may have another one. So the runner
 * calls `revalidate` between each read and the write that makes it count.
 */
export class SourceLineage {
  readonly #source: Source
  readonly #catalog: Catalog
  readonly #timelines: readonly Timeline[]
  /** As of the last `revalidate`. */
  spansAheadOfClock: readonly TimeSpan[] = []
  isCluster = false

  /** The history must have been read before, which gives the timeline its id. */
  constructor(source: Source, catalog: Catalog) {
    this.#source = source
    this.#catalog = catalog
    this.#timelines = catalog.history?.timelines ?? []
  }

  get newestTimeline(): Timeline {
    return this.#timelines.at(-1) ?? { id: '', from: 0, began: 0 }
  }

  /** Resolves to the present settings. Throws `RestartRun` if the database has begun another timeline. */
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

  /** The last time of the timeline that has this one. */
  endOfTimelineAt(time: number): number {
    return this.#timelines.find(({ from }) => from >= time)?.from ?? Number.POSITIVE_INFINITY
  }

  /** Of a point without a timeline, only the database can tell: it answers its cursor with a reset. */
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
