import type { SubtaskBounds, SubtaskResult } from './range-job-format.js'

interface Cursor {
  /** The last key processed in the partition, as a latin1 string. Such strings sort in byte order. */
  after: string
  isRunning: boolean
  /** Total time spent on failed attempts to process this partition, since the last attempt that made progress in it. */
  failedMs: number
}

/**
 * Tracks a scatter-gather job's progress in each partition, and decides which subtasks (short pieces of work for one
 * leader) run next. Only a subtask's result advances a cursor, so a lost subtask is repeated and no key is counted
 * twice.
 */
export class RangeCursors {
  /** The cursors of the unfinished partitions. */
  readonly #cursors = new Map<number, Cursor>()

  constructor(partitions: Iterable<number>, after: string) {
    for (const partition of partitions) this.#cursors.set(partition, { after, isRunning: false, failedMs: 0 })
  }

  /** The key up to which all partitions are complete, or `undefined` if the job is done. */
  get lowest(): string | undefined {
    let lowest: string | undefined
    for (const { after } of this.#cursors.values()) if (lowest === undefined || after < lowest) lowest = after
    return lowest
  }

  /**
   * Plans the next piece of work (a subtask) for each idle leader. A subtask covers those of the leader's partitions
   * that have made the least progress in key order. It stops at the key that the next-slowest of the leader's
   * partitions has reached. Partitions that were taken over from another leader thus catch up, and can then share one
   * scan with the others.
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

  /**
   * Advances the partitions' cursors after a subtask (one leader's piece of the job) has ended. Returns the longest
   * time for which any of the subtask's partitions has been failing.
   */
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
