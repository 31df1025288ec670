import { bucketOfKey } from '../replication/stored-key.js'
import type { MarkedRecord } from './mark-format.js'
import type { SharedBudget } from './shared-budget.js'

/** A key whose local record may be unpublished, while its mark is in memory. */
export class Mark implements MarkedRecord {
  readonly partition: number
  readonly key: Uint8Array
  /** The number of the stored slot that has this mark, or -1 once the mark has been cleared or spilled. */
  slot: number
  /** Wall-clock time of the oldest change that may be unpublished. */
  sinceMs: number
  /** The two halves of the hash of the local record. */
  high = 0
  low = 0
  bytes = 0
  /** Whether the last change was a new write, rather than the repair of an old one. */
  isNewWrite = false
  /** Whether the mark is among those that `Marks.takeChanged` returns next. */
  isChanged = false
  /** The hash of the record about which another node was last asked. */
  sentHigh = 0
  sentLow = 0
  /** Wall-clock time of the first change since another node was asked, or 0. */
  changedMs = 0
  /** The replicas that have answered the last query. Bit i stands for `route.members[i]`. */
  answered = 0
  /** The entry in this node's `Publisher` that will read the key, unless it is done. */
  queued: { isDone: boolean } | undefined = undefined
  /** The next mark in the same chain of the hash table. */
  sibling: Mark | undefined = undefined
  list: MarkList | undefined = undefined
  previous: Mark | undefined = undefined
  next: Mark | undefined = undefined
  /** Monotonic time at which the mark's stay in `list` ends. */
  deadlineMs = 0
  /** Counts the moves between lists, by which a callback recognizes that it is outdated. */
  moves = 0

  constructor(partition: number, key: Uint8Array, slot: number, sinceMs: number) {
    this.partition = partition
    this.key = key
    this.slot = slot
    this.sinceMs = sinceMs
  }
}

/** A doubly linked queue of marks. All stay for the same time, so the first one has the earliest deadline. */
export class MarkList {
  first: Mark | undefined
  size = 0
  #last: Mark | undefined
  readonly #budgets: readonly SharedBudget[]
  readonly #timeoutMs: number

  /** Each mark in the list counts as 1 in all `budgets`. */
  constructor(budgets: readonly SharedBudget[], timeoutMs = Number.POSITIVE_INFINITY) {
    this.#budgets = budgets
    this.#timeoutMs = timeoutMs
  }

  get wakeAtMs(): number {
    return this.first?.deadlineMs ?? Number.POSITIVE_INFINITY
  }

  /** Moves the mark to the end of this list. */
  push(mark: Mark, nowMs: number): void {
    mark.list?.remove(mark)
    mark.list = this
    mark.deadlineMs = nowMs + this.#timeoutMs
    mark.previous = this.#last
    if (this.#last === undefined) this.first = mark
    else this.#last.next = mark
    this.#last = mark
    this.size++
    for (const budget of this.#budgets) budget.add(bucketOfKey(mark.key), 1)
  }

  remove(mark: Mark): void {
    const { previous, next } = mark
    if (previous === undefined) this.first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    mark.list = mark.previous = mark.next = undefined
    mark.moves++
    this.size--
    for (const budget of this.#budgets) budget.add(bucketOfKey(mark.key), -1)
  }

  *[Symbol.iterator](): Generator<Mark> {
    for (let mark = this.first; mark !== undefined; mark = mark.next) yield mark
  }
}
