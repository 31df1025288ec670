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

/** So long after it has begun an attempt may run. */
export const attemptTimeoutMs = 600_000
/** Nobody waits for the steps after the answer. If they fail, the leaders repeat them. */
export const cleanupTimeoutMs = 2000
/** So long the removal of an outcome waits for another step of its partition, so that it needs no entry of its own. */
export const forgetDelayMs = 1500

/** Sends the steps of this node's transactions, and ends their attempts. */
export class StepSender implements Asker {
  /** History is on, so each transaction has one time: docs/engine/history.md. */
  hasHistory = false
  /** See `CommandView.bucketsChecksum`. */
  bucketsChecksum = 0
  now: Now
  readonly #self: MemberNumber
  readonly #router: CommandRouter
  #number: number
  /** Of the steps that have no answer. Their places are the indexes. */
  readonly #callbacks: (StepCallback | undefined)[] = []
  readonly #freeReplySlots: number[] = []
  /** For the next `tick`. */
  #actions: (() => void)[] = []
  /** Outcomes that are not needed any more, by home. */
  readonly #forgotten = new Map<number, { readonly ids: AttemptId[]; readonly atMs: number }>()
  /** The latest time that a home has told. */
  #latestMs = 0

  /** `boot`: higher at each start of the node. */
  constructor(self: MemberNumber, boot: number, router: CommandRouter, now: Now) {
    this.#self = self
    this.#number = boot * 2 ** 32
    this.#router = router
    this.now = now
  }

  newId(): AttemptId {
    return attemptId(this.#self, ++this.#number)
  }

  /** Of an attempt that begins now. By the clock of its home, it cannot run from then on. */
  get limitMs(): number {
    return Math.floor(Math.max(this.now.wallMs, this.#latestMs)) + attemptTimeoutMs
  }

  /** The field `after` of a step. */
  after(time: number): number | undefined {
    return this.hasHistory ? time : undefined
  }

  /** `callback` is called in a later `tick`. */
  send(partition: number, step: TransactionStep, deadlineMs: number, callback: StepCallback): void {
    const replySlot = this.#freeReplySlots.pop() ?? this.#callbacks.length
    this.#callbacks[replySlot] = callback
    const forgotten = step.kind === 'read' ? undefined : this.#forgotten.get(partition)
    if (forgotten !== undefined) this.#forgotten.delete(partition)
    const bytes = writeStep(step, forgotten?.ids)
    this.#router.submit(new Command(this, replySlot, partition, bytes, true, deadlineMs, true), this.now)
  }

  answered(replySlot: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const callback = this.#callbacks[replySlot]!
    this.#callbacks[replySlot] = undefined
    this.#freeReplySlots.push(replySlot)
    const { result, payload } = readResult(reply)
    if (result === 'aborted') this.#latestMs = Math.max(this.#latestMs, readTime(payload))
    this.later(() => callback(outcome, reply, version))
  }

  later(action: () => void): void {
    this.#actions.push(action)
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

  /** Unlocks these partitions with the writes in `partitionWrites`, and then removes the outcome. */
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

  /** Rule 5. `done` is called if all have done it. */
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

  /** Rule 6. */
  forget(home: number, id: AttemptId, afterMs: number): void {
    const others = this.#forgotten.get(home)
    if (others === undefined) this.#forgotten.set(home, { ids: [id], atMs: this.now.monotonicMs + afterMs })
    else others.ids.push(id)
  }

  /** For outcomes that no other step has taken along in time. */
  sendForgotten(): void {
    const { monotonicMs } = this.now
    for (const [home, { atMs }] of this.#forgotten)
      if (atMs <= monotonicMs) this.send(home, { kind: 'forget' }, monotonicMs + cleanupTimeoutMs, () => {})
  }
}
