/** Runs up to `count` tasks concurrently, and commits their results in the order in which the tasks were added. */
export class OrderedTasks implements AsyncDisposable {
  readonly #count: number
  readonly #pending: Promise<void>[] = []
  #failure: { readonly error: unknown } | undefined

  constructor(count: number) {
    this.#count = count
  }

  /**
   * Waits for a free slot, and resolves once the task has started. After any task or commit has failed, `add` rejects
   * and no further result is committed.
   */
  async add<T>(task: () => Promise<T>, commit: (result: T) => unknown): Promise<void> {
    await this.finish(this.#count - 1)
    const committed = Promise.allSettled([task(), this.#pending.at(-1)]).then(([outcome]) => {
      if (outcome.status === 'rejected') throw outcome.reason
      return this.#failure === undefined ? commit(outcome.value) : undefined
    })
    const fail = (error: unknown): void => {
      this.#failure ??= { error }
    }
    this.#pending.push(committed.then(() => {}, fail))
  }

  /** Waits until at most `left` tasks remain uncommitted. Throws the first failure, if any. */
  async finish(left = 0): Promise<void> {
    while (this.#pending.length > left) await this.#pending.shift()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pending.at(-1)
  }
}
