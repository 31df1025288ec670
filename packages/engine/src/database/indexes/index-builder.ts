import { prefixSuccessor } from '../../bytes/bytes.js'
import type { Catalog, CatalogIndex } from '../../catalog.js'
import type { ErrorCode } from '../../errors.js'
import { type Runtime, realRuntime } from '../../runtime.js'
import type { IndexStatus } from '../../store-indexes.js'
import { type BuildProgress, type DatabaseEnv, type PageRange, pagesOf } from '../database-env.js'
import { type TaskHandle, type TaskRound, Tasks } from '../tasks.js'
import { bufferOf, bytesOf, indexedKeyBytesMax, indexPrefix } from './index-key-format.js'
import { numbersPerCount, withProgress } from './index-policy.js'
import { IndexShape } from './index-shape.js'
import type { IndexSource } from './index-source.js'

export interface IndexBuilderOptions {
  /** Whether this process is the one to do the work now. Two at a time do no harm. */
  readonly isWanted: () => boolean
  /** It tries again after a second. */
  readonly onError: (error: Error) => void
  /** So often the progress of a build goes into the catalog. */
  readonly noteEveryMs: number
}

const name = 'index-builder'
const persistentErrorCodes: readonly ErrorCode[] = [
  'CASKADE_DISK_FULL',
  'CASKADE_READ_ONLY',
  'CASKADE_CORRUPTION',
  'CASKADE_IO',
]

/** Why the building stands still, if that will not pass by itself. */
export function buildProblem(tasks: Tasks): IndexStatus['problem'] {
  const { state, lastError } = tasks.status(name)
  const code = persistentErrorCodes.find((each) => state === 'failing' && each === lastError!.code)
  return code && { code, message: lastError!.message }
}

/** Indexes the records that are older than an index, and removes the entries of indexes that are gone. */
export class IndexBuilder {
  readonly #source: IndexSource | DatabaseEnv
  readonly #saveProgressEveryMs: number
  readonly #tasks: Tasks
  readonly #task: TaskHandle
  /** The indexes of the catalog at the last removal. */
  #swept = ''

  constructor(source: IndexSource | DatabaseEnv, { isWanted, onError, noteEveryMs }: IndexBuilderOptions) {
    this.#source = source
    this.#saveProgressEveryMs = noteEveryMs
    // A source of a program makes its own pauses.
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

  /** See `buildProblem`. */
  get problem(): IndexStatus['problem'] {
    return buildProblem(this.#tasks)
  }

  /** Call it after each change of the catalog. */
  wake(): void {
    this.#task.wake()
  }

  #next(): ((round: TaskRound) => Promise<void>) | undefined {
    const { catalog } = this.#source
    if (catalog?.indexCount === undefined) return undefined
    const numbers = (catalog.indexes ?? []).map(({ number }) => number).sort((a, b) => a - b)
    const index = catalog.indexes?.find(({ building }) => building !== undefined)
    if (index !== undefined) return (round) => this.#build(index, round)
    const state = `${catalog.indexCount} ${numbers}`
    if (state === this.#swept) return undefined
    return async (round) => {
      await this.#sweep(catalog, numbers, round)
      this.#swept = state
    }
  }

  /** Writes keep the index up since `announce`. Each step reads the records as they are then, so it adds no old entry. */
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
      const progress = last && { after: bufferOf(last).toString('base64'), scanned }
      await source.sync()
      await source.change((catalog) => withProgress(catalog, number, progress))
      savedAtMs = runtime.nowMs()
    }
  }

  /** Ends early if the index is dropped, or if another process has completed it. */
  async *#addEntries(
    index: CatalogIndex,
    range: PageRange,
    round: TaskRound,
  ): AsyncGenerator<BuildProgress, undefined> {
    const source = this.#source
    const shape = IndexShape.of(index)
    const isBuilding = () =>
      source.catalog?.indexes?.some(({ number, building }) => number === index.number && building)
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

  /** Only of numbers that this catalog has given out: a newer one may have more. */
  async #sweep({ indexCount }: Catalog, numbers: readonly number[], round: TaskRound): Promise<void> {
    await this.#source.announce()
    let gte: Uint8Array = bytesOf(indexPrefix(0))
    for (const number of [...numbers, (indexCount! + 1) * numbersPerCount]) {
      const lt = bytesOf(indexPrefix(number))
      await this.#source.remove({ gte, lt }, round)
      gte = prefixSuccessor(lt)!
    }
  }
}

const runtimeOf = (source: IndexSource): Runtime => ({
  ...realRuntime,
  sleep: (ms) => source.pause(ms),
  nextTurn: () => source.pause(0),
})
