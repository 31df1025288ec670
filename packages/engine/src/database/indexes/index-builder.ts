import { prefixSuccessor } from '../../bytes/bytes.js'
import type { Catalog, CatalogIndex } from '../../catalog.js'
import type { CaskadeError, ErrorCode } from '../../errors.js'
import { setTimeout } from '../../real-timers.js'
import type { IndexStatus } from '../../store-indexes.js'
import { bufferOf, bytesOf, indexedKeyBytesMax, indexPrefix } from './index-key-format.js'
import { numbersPerCount, withProgress } from './index-policy.js'
import { IndexShape } from './index-shape.js'
import type { IndexSource } from './index-source.js'

export interface IndexBuilderOptions {
  /** Whether this process is the one to do the work now. Two at a time do no harm. */
  readonly isWanted: () => boolean
  /** It tries again after `retryMs`. */
  readonly onError: (error: Error) => void
  /** So often the progress of a build goes into the catalog. */
  readonly noteEveryMs: number
}

const retryMs = 1000
const lastingCodes: readonly ErrorCode[] = [
  'CASKADE_DISK_FULL',
  'CASKADE_READ_ONLY',
  'CASKADE_CORRUPTION',
  'CASKADE_IO',
]

/** Indexes the records that are older than an index, and removes the entries of indexes that are gone. */
export class IndexBuilder {
  readonly #source: IndexSource
  readonly #options: IndexBuilderOptions
  /** Why the work stands still, if that will not pass by itself. */
  problem: IndexStatus['problem']
  #isRunning = false
  #lastError = ''
  /** The indexes of the catalog at the last removal. */
  #swept = ''

  constructor(source: IndexSource, options: IndexBuilderOptions) {
    this.#source = source
    this.#options = options
  }

  /** Call it after each change of the catalog. */
  wake(): void {
    if (this.#isRunning || this.#next() === undefined) return
    this.#isRunning = true
    this.#run().then(
      () => {
        this.#succeeded()
        this.#wakeAgain()
      },
      (error: Error) => {
        const { code, message } = error as CaskadeError
        this.problem = lastingCodes.includes(code) ? { code, message } : undefined
        if (this.#options.isWanted() && message !== this.#lastError) this.#options.onError(error)
        this.#lastError = message
        setTimeout(() => this.#wakeAgain(), retryMs).unref()
      },
    )
  }

  #succeeded(): void {
    this.problem = undefined
    this.#lastError = ''
  }

  #wakeAgain(): void {
    this.#isRunning = false
    this.wake()
  }

  #next(): (() => Promise<void>) | undefined {
    const { catalog } = this.#source
    if (catalog?.indexCount === undefined || !this.#options.isWanted()) return undefined
    const numbers = (catalog.indexes ?? []).map(({ number }) => number).sort((a, b) => a - b)
    const index = catalog.indexes?.find(({ building }) => building !== undefined)
    if (index !== undefined) return () => this.#build(index)
    const state = `${catalog.indexCount} ${numbers}`
    if (state === this.#swept) return undefined
    return async () => {
      await this.#sweep(catalog, numbers)
      this.#swept = state
    }
  }

  async #run(): Promise<void> {
    // The caller may be in the middle of a write.
    await this.#source.pause(0)
    await this.#next()?.()
  }

  /** Writes keep the index up since `announce`. Each step reads the records as they are then, so it adds no old entry. */
  async #build(index: CatalogIndex): Promise<void> {
    const source = this.#source
    const { number, building } = index
    const shape = IndexShape.of(index)
    const isDue = () =>
      this.#options.isWanted() &&
      source.catalog?.indexes?.some((each) => each.number === number && each.building) === true
    let { scanned } = building!
    let after: Buffer | undefined = building!.after === '' ? undefined : Buffer.from(building!.after, 'base64')
    await source.announce()
    for (let notedAtMs = performance.now(); isDue(); ) {
      const startMs = performance.now()
      const { entries, last } = await source.list({ ...shape.keys, after })
      const keys = entries.map(({ key }) => key).filter((key) => shape.covers(key, 0, key.length))
      await source.work({ action: 'add', index, keys })
      this.#succeeded()
      scanned += keys.length
      after = last && bufferOf(last)
      const endMs = performance.now()
      if (
        after === undefined ||
        (endMs - notedAtMs >= this.#options.noteEveryMs && after.length <= indexedKeyBytesMax)
      ) {
        const progress = after && { after: after.toString('base64'), scanned }
        await source.sync()
        await source.change((catalog) => withProgress(catalog, number, progress))
        notedAtMs = performance.now()
      }
      if (after === undefined) return
      await source.pause(endMs - startMs)
    }
  }

  /** Only of numbers that this catalog has given out: a newer one may have more. */
  async #sweep({ indexCount }: Catalog, numbers: readonly number[]): Promise<void> {
    await this.#source.announce()
    let gte: Uint8Array = bytesOf(indexPrefix(0))
    for (const number of [...numbers, (indexCount! + 1) * numbersPerCount]) {
      const lt = bytesOf(indexPrefix(number))
      await this.#source.remove({ gte, lt })
      gte = prefixSuccessor(lt)!
    }
  }
}
