import type { SubtaskBounds, SubtaskResult } from './range-job-format.js'

interface Cursor {
  /** The partition is complete up to this key. Latin1 strings compare as their bytes do. */
  after: string
  isRunning: boolean
  /** Total time of its failed subtasks since its last progress. */
  failedMs: number
}

/** The progress of a range job in each partition. It decides which subtasks run next. */
export class RangeCursors {
  /** Of the partitions that are not complete. */
  readonly #cursors = new Map<number, Cursor>()

  constructor(partitions: Iterable<number>, after: string) {
    for (const partition of partitions) this.#cursors.set(partition, { after, isRunning: false, failedMs: 0 })
  }

  /** All partitions are complete up to this key. `undefined`: the job is done. */
  get lowest(): string | undefined {
    let lowest: string | undefined
    for (const { after } of this.#cursors.values()) if (lowest === undefined || after < lowest) lowest = after
    return lowest
  }

  /**
   * One subtask for each idle leader, with its partitions that are furthest behind. The subtask ends where the next ones stand. So
   * partitions from another leader catch up, and then share one pass over the store with the rest.
   */
  begin(leaderOf: (partition: number) => number, isBusy: (leader: number) => boolean): Map<number, SubtaskBounds> {
    const subtasks = new Map<number, { partitions: number[]; after: string; until: string | undefined }>()
    for (const [partition, { after, isRunning }] of this.#cursors) {
      const leader = leaderOf(partition)
      if (isRunning || isBusy(leader)) continue
      const subtask = subtasks.get(leader)
      if (subtask === undefined || after < subtask.after)
        subtasks.set(leader, { partitions: [partition], after, until: subtask?.after })
      else if (after === subtask.after) subtask.partitions.push(partition)
      else if (subtask.until === undefined || after < subtask.until) subtask.until = after
    }
    for (const { partitions } of subtasks.values())
      for (const partition of partitions) this.#cursors.get(partition)!.isRunning = true
    return subtasks
  }

  /** Returns the longest time for which a partition of the subtask has been failing. */
  end({ partitions }: SubtaskBounds, { completed, last, count }: SubtaskResult, elapsedMs: number): number {
    const isComplete = new Set(completed)
    let failedMs = 0
    for (const partition of partitions) {
      const cursor = this.#cursors.get(partition)!
      cursor.isRunning = false
      cursor.failedMs = isComplete.has(partition) || count > 0 ? 0 : cursor.failedMs + elapsedMs
      failedMs = Math.max(failedMs, cursor.failedMs)
      if (!isComplete.has(partition)) continue
      if (last === undefined) this.#cursors.delete(partition)
      else cursor.after = last
    }
    return failedMs
  }
}
