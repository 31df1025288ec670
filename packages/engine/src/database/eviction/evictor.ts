import type { DatabaseEnv } from '../database-env.js'
import { withoutReadTracking } from '../recent-reads.js'
import type { Task, TaskHandle, TaskRound, Tasks } from '../tasks.js'
import {
  type Census,
  type EvictionPlan,
  excessOf,
  idleMsAfter,
  nextWalk,
  planEviction,
  rankingOf,
  toleratedExcess,
  type WalkRequest,
  writeShareOf,
} from './eviction-policy.js'
import { deleteVictims, type WalkScope, walk } from './eviction-walk.js'
import type { EvictionLimit } from './prefix-limit.js'

export const evictorName = 'evictor'

/** The evictor's interface to a standalone store or a cluster. */
export interface EvictionTarget {
  /** Approximate number of bytes written so far, counting one replica. It never decreases. */
  writtenBytes(): number | Promise<number>
  /**
   * Runs one eviction scan over all of the database's data, split into disjoint parts. Resolves to one result or error
   * for each part.
   */
  walk(request: WalkRequest, round: TaskRound): Promise<(Census | Error)[]>
}

const checkIntervalMs = 200
const retryMs = 1000

/**
 * Background task that keeps a database, or a prefix, within its limit. It decides when a round of eviction is due, and
 * runs the round's full scans (walks) through an `EvictionTarget`: the first scan measures, and later ones evict.
 *
 * Servers and embedded caches create one. Its settings are fixed, so a change of settings requires a new evictor. See
 * docs/internals/engine/tasks.md#the-evictor.
 */
export class Evictor {
  readonly #tasks: Tasks
  readonly #settings: EvictionLimit
  readonly #database: EvictionTarget
  readonly #task: TaskHandle
  readonly #onCounted: ((bytes: number) => void) | undefined
  /**
   * Result and timing of the last eviction scan. `writtenBytes` is the database's write counter at the start of that
   * scan.
   */
  #last: { plan: EvictionPlan; writtenBytes: number; endedAtMs: number; walkMs: number; records: number } | undefined
  /** If the last eviction run failed, how long it took in milliseconds, up to a cap. Otherwise `undefined`. */
  #failedMs: number | undefined
  /** See `writeShareOf`. It stays `undefined` without a prefix. */
  #writeShare: number | undefined

  constructor(
    tasks: Tasks,
    settings: EvictionLimit,
    database: EvictionTarget,
    options: Pick<Task, 'isWanted' | 'onError' | 'endsWithProcess'> & { onCounted?(bytes: number): void },
  ) {
    this.#tasks = tasks
    this.#settings = settings
    this.#database = database
    this.#onCounted = options.onCounted
    this.#task = tasks.add({
      ...options,
      name: evictorName,
      everyMs: () => (this.#failedMs === undefined ? checkIntervalMs : Math.max(retryMs, this.#failedMs)),
      run: async (round) => {
        round.done = this.#last?.records ?? 0
        if (await this.#isDue()) await this.#evict(round)
      },
    })
  }

  stop(): void {
    this.#task.stop()
  }

  /**
   * Stops the task, and runs a final eviction if one is overdue. If this process has never measured the database's
   * size, it decides at random, with a probability proportional to the bytes that it wrote. Many short-lived processes
   * together thus measure the size as often as one long-running process would.
   */
  async finish(): Promise<void> {
    this.stop()
    const last = this.#last
    const written = (await this.#database.writtenBytes()) - (last?.writtenBytes ?? 0)
    const excess = last === undefined ? written / this.#settings.maxmemory : excessOf(last.plan, written)
    const tolerated = toleratedExcess * (last === undefined ? this.#tasks.runtime.random() : 1)
    if (excess > tolerated) await this.#tasks.runOnce(evictorName, 'full', (round) => this.#evict(round, true))
  }

  async #isDue(): Promise<boolean> {
    const last = this.#last
    if (last === undefined || this.#failedMs !== undefined) return true
    const written = (await this.#database.writtenBytes()) - last.writtenBytes
    return (
      this.#tasks.runtime.nowMs() >= last.endedAtMs + idleMsAfter(last.plan, written, last.walkMs, this.#writeShare)
    )
  }

  /**
   * Runs one eviction, which consists of a series of full scans. The first scan only measures the data, because keys
   * may have expired or been deleted since the previous measurement.
   */
  async #evict(round: TaskRound, evictsOnce = false): Promise<void> {
    const { runtime } = this.#tasks
    const settings = this.#settings
    const ranking = rankingOf(settings, () => runtime.random())
    const roundBeganMs = runtime.nowMs()
    try {
      for (let request: WalkRequest | undefined = { settings, ranking }; request !== undefined; await round.pause(0)) {
        const writtenBytes = await this.#database.writtenBytes()
        const beganMs = runtime.nowMs()
        const results = await this.#database.walk({ ...request, writeShare: this.#writeShare }, round)
        const endedAtMs = runtime.nowMs()
        // Data whose scan failed goes uncounted. That is safe, because underestimating the size only evicts fewer keys.
        const failure = results.find((result) => Error.isError(result))
        const censuses = results.filter((result): result is Census => !Error.isError(result))
        const plan = planEviction(censuses, settings.maxmemory)
        const last = this.#last
        const next = nextWalk(request, plan, last?.plan)
        if (settings.prefix !== undefined && request.cutoff === undefined && last && writtenBytes > last.writtenBytes)
          this.#writeShare = writeShareOf(last.plan, plan, writtenBytes - last.writtenBytes)
        this.#last = { plan, writtenBytes, endedAtMs, walkMs: endedAtMs - beganMs, records: round.done }
        if (failure === undefined) this.#onCounted?.(plan.bytes)
        else if (request.cutoff !== undefined || next === undefined) throw failure
        request = evictsOnce && request.cutoff !== undefined ? undefined : next
      }
      this.#failedMs = undefined
    } catch (error) {
      this.#failedMs = Math.min(runtime.nowMs() - roundBeganMs, 10 * retryMs)
      throw error
    }
  }
}

export interface StoreEvictionHooks extends Pick<WalkScope, 'reads' | 'onGarbage'> {
  /** Called before each batch of deletions. Throws if keys must not be deleted now. */
  admit?(): void
  onEvicted?(key: Uint8Array): void
}

/** Creates the `EvictionTarget` of a standalone store. */
export function storeEvictionTarget(
  env: DatabaseEnv,
  { admit, onEvicted = () => {}, ...hooks }: StoreEvictionHooks,
): EvictionTarget {
  const { store } = env
  const timeOf: WalkScope['timeOf'] = ({ sequence }) => sequence
  return {
    writtenBytes: () => store.logged!.bytesWritten,
    async walk(request, round) {
      const evict: WalkScope['evict'] = (victims) => {
        round.signal.throwIfAborted()
        admit?.()
        withoutReadTracking(store, () => deleteVictims(store, victims, timeOf, onEvicted))
      }
      return [await walk(env, { ...hooks, timeOf, victimsPerStep: 64, has: () => true, evict }, request, round)]
    },
  }
}
