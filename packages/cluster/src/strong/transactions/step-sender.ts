import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type Asker, Command, type CommandOutcome, noBytes } from '../commands/command.js'
import type { CommandRouter } from '../commands/command-router.js'
import {
  type AttemptId,
  attemptId,
  type PartitionWrites,
  readResult,
  readTime,
  type TransactionStep,
  writeStep,
} from '../journal/transaction-format.js'

type StepCallback = (outcome: CommandOutcome, reply: Uint8Array, version: number) => void

/** Maximum time between the start of a transaction attempt and its commit (transactions.md, rule 4). */
export const attemptTimeoutMs = 600_000
/**
 * Timeout of the requests that clean up after a transaction, such as unlocks, once the client has its reply. If they
 * fail, the partition leaders repeat the cleanup themselves.
 */
export const cleanupTimeoutMs = 2000
/**
 * How long the removal of a transaction's commit decision (outcome record) waits to be piggybacked on another request
 * to the same partition, which saves a journal entry.
 */
export const forgetDelayMs = 1500

/**
 * Sends the requests (steps) of this node's transactions to the partition leaders, through the `CommandRouter`. After
 * each transaction attempt, it also unlocks the participants and removes the stored commit decision. `Transactions` and
 * `LargeAttempt` call it.
 *
 * Callbacks always run in a later `tick`, because an `Asker` must not submit commands while it is being answered.
 */
export class StepSender implements Asker {
  /**
   * Whether the change history is enabled, in which case all writes of a transaction get the same timestamp. See
   * docs/internals/engine/history.md.
   */
  hasHistory = false
  /**
   * Checksum of this node's bucket definitions (key prefixes with their own settings), which `commit` requests carry.
   * See `CommandView.bucketsChecksum`.
   */
  bucketsChecksum = 0
  now: Now
  readonly #self: MemberNumber
  readonly #router: CommandRouter
  #lastAttemptNumber: number
  /**
   * Callbacks of the unanswered requests to partition leaders, indexed by the `replySlot` number that was submitted
   * with each.
   */
  readonly #callbacks: (StepCallback | undefined)[] = []
  readonly #freeReplySlots: number[] = []
  /** Actions to run in the next `tick`. */
  #actions: (() => void)[] = []
  /** The transactions whose commit decisions (outcome records) can be removed, by the partition that stores them. */
  readonly #outcomesToForget = new Map<number, { readonly ids: AttemptId[]; readonly atMs: number }>()
  /**
   * The latest clock time that any partition has reported when aborting a transaction attempt. Deadlines (`limitMs`)
   * are computed from this time if this node's clock is behind it.
   */
  #latestHomeTimeMs = 0

  /** `boot` is the node's boot number, which rises with each start. */
  constructor(self: MemberNumber, boot: number, router: CommandRouter, now: Now) {
    this.#self = self
    this.#lastAttemptNumber = boot * 2 ** 32
    this.#router = router
    this.now = now
  }

  newId(): AttemptId {
    return attemptId(this.#self, ++this.#lastAttemptNumber)
  }

  /**
   * The deadline for a transaction attempt that begins now. The partition that executes the attempt refuses to run it
   * once its own clock has reached this time.
   */
  get limitMs(): number {
    return Math.floor(Math.max(this.now.wallMs, this.#latestHomeTimeMs)) + attemptTimeoutMs
  }

  /**
   * Returns the timestamp for the `after` field of a transaction request: `time` if the change history is enabled, and
   * otherwise `undefined`.
   */
  after(time: number): number | undefined {
    return this.hasHistory ? time : undefined
  }

  /**
   * Sends a transaction request to the partition's leader. Any pending requests to delete old commit decisions in that
   * partition are piggybacked on it. `callback` is called in a later `tick`.
   */
  send(partition: number, step: TransactionStep, deadlineMs: number, callback: StepCallback): void {
    const replySlot = this.#freeReplySlots.pop() ?? this.#callbacks.length
    this.#callbacks[replySlot] = callback
    const forgotten = step.kind === 'read' ? undefined : this.#outcomesToForget.get(partition)
    if (forgotten !== undefined) this.#outcomesToForget.delete(partition)
    const bytes = writeStep(step, forgotten?.ids)
    this.#router.submit(new Command(this, replySlot, partition, bytes, true, deadlineMs, true), this.now)
  }

  answered(replySlot: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const callback = this.#callbacks[replySlot]!
    this.#callbacks[replySlot] = undefined
    this.#freeReplySlots.push(replySlot)
    const { result, payload } = readResult(reply)
    if (result === 'aborted') this.#latestHomeTimeMs = Math.max(this.#latestHomeTimeMs, readTime(payload))
    this.later(() => callback(outcome, reply, version))
  }

  later(action: () => void): void {
    this.#actions.push(action)
  }

  get unansweredCount(): number {
    return this.#callbacks.length - this.#freeReplySlots.length
  }

  get hasActions(): boolean {
    return this.#actions.length > 0
  }

  tick(now: Now): void {
    this.now = now
    if (this.#actions.length === 0) return
    const actions = this.#actions
    this.#actions = []
    for (const action of actions) action()
  }

  /**
   * Ends a transaction attempt by unlocking the partitions in `locked`. Each of them applies its writes from
   * `partitionWrites` and releases its lock. Once all have done so, the commit decision, which partition `home` stores,
   * is scheduled for removal.
   */
  end(
    id: AttemptId,
    home: number,
    locked: readonly number[],
    partitionWrites: readonly PartitionWrites[],
    time: number,
  ): void {
    const writes = new Map(partitionWrites.map((group) => [group.partition, group.writes]))
    const all = locked.map((partition) => ({ partition, writes: writes.get(partition) ?? noBytes }))
    this.unlock(id, all, time, () => {
      if (partitionWrites.length > 0) this.forget(home, id, forgetDelayMs)
    })
  }

  /**
   * Makes each participant apply its writes and release its lock (transactions.md, rule 5). Calls `done` if all
   * succeed, and otherwise `failed`.
   */
  unlock(
    id: AttemptId,
    partitionWrites: readonly PartitionWrites[],
    time: number,
    done: () => void,
    failed?: () => void,
  ): void {
    let pendingSteps = partitionWrites.length
    let isDone = true
    const deadlineMs = this.now.monotonicMs + cleanupTimeoutMs
    for (const { partition, writes } of partitionWrites)
      this.send(partition, { kind: 'unlock', id, writes, after: this.after(time) }, deadlineMs, (outcome) => {
        isDone &&= outcome === 'ok'
        if (--pendingSteps > 0) return
        if (isDone) done()
        else failed?.()
      })
  }

  /**
   * Schedules the removal of a transaction's commit decision from partition `home`. The removal is piggybacked on the
   * next transaction request to that partition, or sent by itself after `afterMs` (transactions.md, rule 6).
   */
  forget(home: number, id: AttemptId, afterMs: number): void {
    const others = this.#outcomesToForget.get(home)
    if (others === undefined) this.#outcomesToForget.set(home, { ids: [id], atMs: this.now.monotonicMs + afterMs })
    else others.ids.push(id)
  }

  /**
   * Sends `forget` requests, which delete the stored commit decisions of finished transactions. They are needed only if
   * no other request to the partition has carried the deletion in time.
   */
  sendForgotten(): void {
    const { monotonicMs } = this.now
    for (const [home, { atMs }] of this.#outcomesToForget)
      if (atMs <= monotonicMs) this.send(home, { kind: 'forget' }, monotonicMs + cleanupTimeoutMs, () => {})
  }
}
