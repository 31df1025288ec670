import type { RecordLoader } from '../../store.js'

/** Thrown while a page is on its way from the disk. The request must have no effect, and run again. */
export const pageNotLoaded: unique symbol = Symbol('a page is being loaded')

/** A request that waits begins again from its start. After so many searches it rather reads the disk itself. */
const searchesMax = 64
/** The random numbers of so many commands that wait are kept. */
const savedDrawsMax = 1024

/** The pages that the running request waits for: docs/engine/collections.md#pages-on-disk */
export class PageLoads {
  /** In trees, by this request. */
  searches = 0
  #loader: RecordLoader | undefined
  #pending: Promise<void>[] = []
  /** The random numbers of the running request's commands, and of those that wait. */
  readonly #draws: [command: string, numbers: number[]][] = []
  readonly #savedDraws: [command: string, numbers: number[]][] = []

  /** A request begins that can run again. */
  begin(loader: RecordLoader): void {
    this.#loader = loader
    this.searches = 0
  }

  /** Returns what the request has to wait for. */
  end(): Promise<unknown> | undefined {
    this.#loader = undefined
    const draws = this.#draws.length === 0 ? undefined : this.#draws.splice(0)
    if (this.#pending.length === 0) return undefined
    if (draws !== undefined)
      this.#savedDraws.splice(0, this.#savedDraws.push(...draws.slice(0, searchesMax)) - savedDrawsMax)
    return Promise.all(this.#pending.splice(0))
  }

  /** Random numbers for a command. If an equal one has waited, they begin with those that led it to its pages. */
  repeatableRandom(command: string, random: () => number): () => number {
    const at = this.#savedDraws.findIndex(([each]) => each === command)
    const numbers = at < 0 ? [] : this.#savedDraws.splice(at, 1)[0]![1]
    this.#draws.push([command, numbers])
    let used = 0
    return () => {
      if (!this.mayWait) return random()
      numbers[used] ??= random()
      return numbers[used++]!
    }
  }

  get hasBegun(): boolean {
    return this.#loader !== undefined
  }

  /** A script has done much work of its own, which each wait would repeat. */
  recordWork(): void {
    this.searches += searchesMax / 2
  }

  get mayWait(): boolean {
    return this.#loader !== undefined && (this.searches <= searchesMax || this.#pending.length > 0)
  }

  /** Begins to load the record if it is not in memory, and tells whether that is so. Only while `mayWait`. */
  startLoading(key: Uint8Array, end: number): boolean {
    const loading = this.#loader!.load(key, 0, end)
    if (loading !== undefined && loading !== this.#pending.at(-1)) this.#pending.push(loading)
    return loading !== undefined
  }

  throwIfWaiting(): void {
    if (this.#pending.length > 0) throw pageNotLoaded
  }
}
