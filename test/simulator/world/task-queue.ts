/** A function that runs at a certain virtual time. */
export type Task = () => void

/**
 * A binary heap of tasks, ordered by time. Tasks of the same time are taken in the order in which they were added, so
 * that every run has the same order.
 */
export class TaskQueue {
  readonly #times: number[] = []
  readonly #orders: number[] = []
  readonly #tasks: Task[] = []
  #scheduled = 0

  get size(): number {
    return this.#times.length
  }

  /** The time of the next task. Infinity if there is none. */
  get nextAtMs(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY
  }

  add(atMs: number, task: Task): void {
    this.#setAt(this.#times.length, atMs, this.#scheduled++, task)
    this.#rise(this.#times.length - 1)
  }

  /** Removes and returns the next task. The queue must not be empty. */
  take(): Task {
    const next = this.#tasks[0]!
    const time = this.#times.pop()!
    const order = this.#orders.pop()!
    const task = this.#tasks.pop()!
    if (this.#times.length > 0) {
      this.#setAt(0, time, order, task)
      this.#sink()
    }
    return next
  }

  #setAt(at: number, time: number, order: number, task: Task): void {
    this.#times[at] = time
    this.#orders[at] = order
    this.#tasks[at] = task
  }

  #before(a: number, b: number): boolean {
    const difference = this.#times[a]! - this.#times[b]!
    return difference < 0 || (difference === 0 && this.#orders[a]! < this.#orders[b]!)
  }

  #swap(a: number, b: number): void {
    const time = this.#times[a]!
    const order = this.#orders[a]!
    const task = this.#tasks[a]!
    this.#setAt(a, this.#times[b]!, this.#orders[b]!, this.#tasks[b]!)
    this.#setAt(b, time, order, task)
  }

  #rise(from: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!this.#before(at, parent)) return
      this.#swap(at, parent)
      at = parent
    }
  }

  #sink(): void {
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      if (left >= this.#times.length) return
      const least = left + 1 < this.#times.length && this.#before(left + 1, left) ? left + 1 : left
      if (!this.#before(least, at)) return
      this.#swap(least, at)
      at = least
    }
  }
}
