/** Runs up to `count` tasks at once, and commits their results in the order in which they were added. */
export class OrderedTasks implements AsyncDisposable {
  readonly #count: number
  readonly #pending: Promise<void>[] = []
  #failure: { readonly error: unknown } | undefined

  constructor(count: number) {
    this.#count = count
  }

  /** Resolves when the task has begun. After a task or commit has failed, it rejects, and nothing more is committed. */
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

  /** Waits until at most `left` tasks are not committed. */
  async finish(left = 0): Promise<void> {
    while (this.#pending.length > left) await this.#pending.shift()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pending.at(-1)
  }
}
