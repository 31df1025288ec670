import { prefixSuccessor } from '../../bytes/bytes.js'
import type { ErrorCode } from '../../errors/errors.js'
import type { Catalog, CatalogIndex } from '../../interface/catalog.js'
import type { IndexStatus } from '../../interface/store-indexes.js'
import { type Runtime, realRuntime } from '../../tools/runtime.js'
import { type BuildProgress, type DatabaseEnv, type LeaderlessIndex, type PageRange, pagesOf } from '../database-env.js'
import { type TaskHandle, type TaskRound, Tasks } from '../tasks.js'
import { bufferOf, bytesOf, indexedKeyBytesMax, indexPrefix } from './index-key-format.js'
import { listedIndexes, nextToUpgrade, numbersPerCount, withProgress, withSuccessor } from './index-policy.js'
import { IndexShape } from './index-shape.js'
import type { IndexSource } from './index-source.js'

export interface IndexBuilderOptions {
  /**
   * Returns whether this process should currently build indexes. It is harmless if two processes do so at the same
   * time.
   */
  readonly isWanted: () => boolean
  /** Called when a build or removal fails. The builder retries after a second. */
  readonly onError: (error: Error) => void
  /** Interval at which a build's progress is saved in the catalog, in milliseconds. */
  readonly noteEveryMs: number
}

const name = 'index-builder'
const persistentErrorCodes: readonly ErrorCode[] = [
  'CASKADE_DISK_FULL',
  'CASKADE_READ_ONLY',
  'CASKADE_CORRUPTION',
  'CASKADE_IO',
]

/** Returns the error that is blocking index builds, unless that error is transient. */
export function buildProblem(tasks: Tasks): IndexStatus['problem'] {
  const { state, lastError } = tasks.status(name)
  const code = persistentErrorCodes.find((each) => state === 'failing' && each === lastError!.code)
  return code && { code, message: lastError!.message }
}

/**
 * Background task that backfills new indexes from existing records, deletes the entries of dropped indexes, and
 * upgrades those of version 1. It runs in a standalone store, and in a cluster at the first partition's leader.
 *
 * A backfill starts only once all writes maintain the index. Its progress is saved in the catalog after the entries are
 * durable, so a build resumes after a crash. See docs/internals/engine/indexes.md.
 */
export class IndexBuilder {
  readonly #source: IndexSource | DatabaseEnv
  readonly #saveProgressEveryMs: number
  readonly #tasks: Tasks
  readonly #task: TaskHandle
  /**
   * Fingerprint of the set of indexes, taken when the entries of dropped indexes were last deleted. While the current
   * fingerprint is the same, no index has been dropped since, so there is nothing to delete.
   */
  #swept = ''

  constructor(source: IndexSource | DatabaseEnv, { isWanted, onError, noteEveryMs }: IndexBuilderOptions) {
    this.#source = source
    this.#saveProgressEveryMs = noteEveryMs
    // An application's own `IndexSource` has no task scheduler, so create one that waits by calling `source.pause`.
    this.#tasks = 'pause' in source ? new Tasks(runtimeOf(source)) : source.tasks
    this.#task = this.#tasks.add({
      name,
      isWanted: () => isWanted() && this.#next() !== undefined,
      run: async (round) => {
        await this.#next()!(round)
        this.wake()
      },
      onError,
    })
  }

  /** The non-transient error that is blocking index builds, such as a full disk, or `undefined` if there is none. */
  get problem(): IndexStatus['problem'] {
    return buildProblem(this.#tasks)
  }

  /** Schedules a check for indexes to build or remove. Call it after each catalog change. */
  wake(): void {
    this.#task.wake()
  }

  #next(): ((round: TaskRound) => Promise<void>) | undefined {
    const source = this.#source
    const { catalog } = source
    if (catalog?.indexCount === undefined) return undefined
    const index = this.#unbuiltOf(listedIndexes(catalog))
    if (index !== undefined) return (round) => this.#build(index, round)
    const state = `${catalog.indexCount} ${numbersOf(catalog)}`
    if (state !== this.#swept)
      return async (round) => {
        await deleteDroppedEntries(this.#source, catalog, round)
        this.#swept = state
      }
    const successor = this.#unbuiltOf(catalog.indexes ?? [])
    if (successor !== undefined) return (round) => this.#build(successor, round)
    if (nextToUpgrade(catalog) === undefined || (!('pause' in source) && source.hasOldNodes?.())) return undefined
    const random = this.#tasks.runtime.random()
    return () => source.change((latest) => withSuccessor(latest, random))
  }

  #unbuiltOf(indexes: readonly CatalogIndex[]): CatalogIndex | undefined {
    return indexes.find(
      (each) => each.building && !each.building.hasStrongEntries && this.#leaderless(each)?.hasStrongKeys !== false,
    )
  }

  #leaderless(index: CatalogIndex): LeaderlessIndex | undefined {
    const source = this.#source
    return 'pause' in source ? undefined : source.leaderless?.(index)
  }

  /**
   * Backfills one index. It first waits until all new writes maintain the index (`announce`). Each batch of records is
   * then read and indexed atomically, so the backfill never adds a stale entry.
   */
  async #build(index: CatalogIndex, round: TaskRound): Promise<void> {
    const source = this.#source
    const { runtime } = this.#tasks
    const { number, building } = index
    let { scanned } = building!
    const after = building!.after === '' ? undefined : Buffer.from(building!.after, 'base64')
    await source.announce()
    let savedAtMs = runtime.nowMs()
    for await (const { count, last } of this.#addEntries(index, { ...IndexShape.of(index).keys, after }, round)) {
      round.done = scanned += count
      if (
        last !== undefined &&
        (runtime.nowMs() - savedAtMs < this.#saveProgressEveryMs || last.length > indexedKeyBytesMax)
      )
        continue
      // If the index has multi-master keys too, their replicas decide when it is ready.
      const progress = last
        ? { after: bufferOf(last).toString('base64'), scanned }
        : this.#leaderless(index) && ({ after: '', scanned, hasStrongEntries: true } as const)
      await source.sync()
      await source.change((catalog) => withProgress(catalog, number, progress))
      savedAtMs = runtime.nowMs()
    }
  }

  /**
   * Indexes the records in a range, and yields the progress. Stops early if the index is dropped or another process
   * completes it. An upgrade also gives way to the build of a new index.
   */
  async *#addEntries(
    index: CatalogIndex,
    range: PageRange,
    round: TaskRound,
  ): AsyncGenerator<BuildProgress, undefined> {
    const source = this.#source
    const shape = IndexShape.of(index)
    const isSuccessor = listedIndexes(source.catalog).every(({ number }) => number !== index.number)
    const isBuilding = () =>
      source.catalog?.indexes?.some(({ number, building }) => number === index.number && building) &&
      !(isSuccessor && this.#unbuiltOf(listedIndexes(source.catalog)))
    if (!('pause' in source) && source.build !== undefined)
      for await (const progress of source.build(index, range)) {
        await round.pause(0)
        if (!isBuilding()) return
        yield progress
      }
    else
      for await (const { entries, last } of pagesOf(source, range, round)) {
        if (!isBuilding()) return
        const keys = entries.map(({ key }) => key).filter((key) => shape.covers(key, 0, key.length))
        await source.work({ action: 'add', index, keys })
        yield { count: keys.length, last }
      }
  }
}

const numbersOf = ({ indexes = [] }: Catalog): number[] => indexes.map(({ number }) => number).sort((a, b) => a - b)

/**
 * Deletes the entries of the indexes that `catalog` no longer lists. Ids that have not been assigned yet, according to
 * `indexCount`, are skipped, so that an index that is created concurrently keeps its entries.
 */
export async function deleteDroppedEntries(
  source: IndexSource | DatabaseEnv,
  catalog: Catalog,
  round: TaskRound,
): Promise<void> {
  await source.announce()
  let gte: Uint8Array = bytesOf(indexPrefix(0))
  for (const number of [...numbersOf(catalog), (catalog.indexCount! + 1) * numbersPerCount]) {
    const lt = bytesOf(indexPrefix(number))
    await source.remove({ gte, lt }, round)
    gte = prefixSuccessor(lt)!
  }
}

const runtimeOf = (source: IndexSource): Runtime => ({
  ...realRuntime,
  sleep: (ms) => source.pause(ms),
  nextTurn: () => source.pause(0),
})
