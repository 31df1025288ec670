import type { TransactionRecord } from '../journal/locks.js'
import type { PendingCommand } from './pending-command.js'

/** Maximum number of commands that wait in one partition. Further commands are rejected. */
const countMax = 50_000
/**
 * Maximum number of requests of cross-partition transactions that wait for locks in one partition. The requests get a
 * lock one after another, so the last ones of a longer queue would wait too long. The limit does not apply if the lock
 * belongs to a command that runs in a worker thread.
 */
const stepsMax = 1000
/**
 * A wait queue counts as long if it has more than `manyBatches` batches (runs of one client's commands). While a
 * command in a worker thread holds the blocking lock, a long queue is rescanned at a rate of only
 * `batchesCheckedPerMs`.
 */
const manyBatches = 1000
const batchesCheckedPerMs = 100

const senderOf = ({ from, client }: PendingCommand): number => client * 2 ** 16 + from

/** Consecutive waiting commands of one client, whose `heldUntilMs` never decreases. */
export interface HeldBatch {
  readonly commands: PendingCommand[]
  /** Index in `commands` of the first command that is still waiting. */
  first: number
}

const continuesBatch = (pending: PendingCommand, last: PendingCommand): boolean =>
  pending.client !== 0 && senderOf(pending) === senderOf(last) && pending.heldUntilMs >= last.heldUntilMs

/**
 * The queue of commands that wait at the leader of one partition. Commands are grouped into batches, so that a scan of
 * the queue can skip a client's long pipeline in one step.
 */
export class HeldCommands {
  /** The waiting batches, oldest first. */
  #batches: HeldBatch[] = []
  #count = 0
  #steps = 0
  readonly #senders = new Set<number>()
  #largeLock: TransactionRecord | undefined
  #drainedAtMs = 0

  get all(): PendingCommand[] {
    return this.#batches.flatMap(({ commands, first }) => commands.slice(first))
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  hasCapacityFor({ isStep }: PendingCommand): boolean {
    return this.#count < countMax && (!isStep || this.#steps < stepsMax || this.#largeLock !== undefined)
  }

  /**
   * Throttles rescans of a long wait queue. If the queue is long, was scanned recently, and has been blocked by a
   * command in a worker thread, returns that command's lock. The caller then skips the rescan if the lock is still
   * held. Otherwise returns `undefined`.
   */
  throttledBy(nowMs: number): TransactionRecord | undefined {
    const { length } = this.#batches
    return length > manyBatches && nowMs < this.#drainedAtMs + length / batchesCheckedPerMs
      ? this.#largeLock
      : undefined
  }

  hasClientOf(pending: PendingCommand): boolean {
    return this.#senders.has(senderOf(pending))
  }

  add(pending: PendingCommand): void {
    const latest = this.#batches.at(-1)?.commands
    if (latest !== undefined && continuesBatch(pending, latest.at(-1)!)) latest.push(pending)
    else this.#batches.push({ commands: [pending], first: 0 })
    this.#count++
    if (pending.isStep) this.#steps++
    this.#senders.add(senderOf(pending))
    if (pending.lock?.isEarly) this.#largeLock = pending.lock
  }

  /**
   * Requeues the remaining commands of a batch that `drain` has returned. An earlier command of the same client must
   * already be back in the queue.
   */
  addRest(batch: HeldBatch): void {
    this.#batches.push(batch)
    this.#count += batch.commands.length - batch.first
  }

  /** Empties the queue, and returns its batches. */
  drain(nowMs: number): readonly HeldBatch[] {
    this.#drainedAtMs = nowMs
    const batches = this.#batches
    this.#batches = []
    this.#count = this.#steps = 0
    this.#senders.clear()
    return batches
  }
}
