import type { TransactionRecord } from '../journal/locks.js'
import type { PendingCommand } from './pending-command.js'

/** So many commands wait in a partition. Others are refused. */
const countMax = 50_000
/** So many of them may be steps of transactions, except behind a large command. They get a lock one by one, so more would wait too long. */
const stepsMax = 1000
/** Behind a large command, a queue with more batches than `manyBatches` is looked through at the rate `batchesCheckedPerMs`. */
const manyBatches = 1000
const batchesCheckedPerMs = 100

const senderOf = ({ from, client }: PendingCommand): number => client * 2 ** 16 + from

/** Commands of one client that have arrived one after another. None has less time than the one before it. */
export interface HeldBatch {
  readonly commands: PendingCommand[]
  /** Those before this index have left. */
  first: number
}

const continuesBatch = (pending: PendingCommand, last: PendingCommand): boolean =>
  pending.client !== 0 && senderOf(pending) === senderOf(last) && pending.heldUntilMs >= last.heldUntilMs

/** The commands that wait at the leader of one partition. They are in batches, so that a look can skip a long pipeline. */
export class HeldCommands {
  /** Oldest first. */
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

  /** While this lock is open, it is too early for another look at all of them. */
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

  /** Puts back the rest of a batch from `drain`. An earlier command of its client must be in the queue. */
  addRest(batch: HeldBatch): void {
    this.#batches.push(batch)
    this.#count += batch.commands.length - batch.first
  }

  /** Empties the queue. */
  drain(nowMs: number): readonly HeldBatch[] {
    this.#drainedAtMs = nowMs
    const batches = this.#batches
    this.#batches = []
    this.#count = this.#steps = 0
    this.#senders.clear()
    return batches
  }
}
