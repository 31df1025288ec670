import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'

/** A conditional write that has reached the leader of its partition. */
export interface LeaderWrite {
  readonly write: ConditionalWrite
  readonly bucket: MultiMasterBucket
  readonly partition: number
  /** The write is refused unless it is minted by this time, because it would probably end with an unknown outcome. */
  readonly mintByMs: number
  readonly deadlineMs: number
}

export const notRunError = (reason: string): RequestError =>
  new RequestError('CASKADE_UNAVAILABLE', `the conditional write was not run, because ${reason}: try again`)

export const uncertainError = (reason: string): RequestError =>
  new RequestError(
    'CASKADE_UNCERTAIN',
    `${reason}, so the conditional write may or may not have been applied: read the key`,
  )

/** A write in its key's queue at the leader. It ends by its own deadlines, whichever other writes are in its batch. */
export class QueuedWrite {
  readonly request: LeaderWrite
  /** Resolves to `undefined` if the write has not run, and must go to another leader. */
  readonly result: Promise<ConditionalResult | undefined>
  /** The reason that a refusal at `mintByMs` gives. */
  waitsFor = 'earlier writes to the key took too long'
  /** Why its previous attempt was refused. It overrides `waitsFor`. */
  #refusal: string | undefined
  #hasEnded = false
  readonly #runtime: Runtime
  #cancelTimer: Cancel | undefined
  readonly #outcome = Promise.withResolvers<ConditionalResult | undefined>()

  constructor(runtime: Runtime, request: LeaderWrite) {
    this.#runtime = runtime
    this.request = request
    this.result = this.#outcome.promise
    this.#setTimer(request.mintByMs, this.#refuse)
  }

  /** Whether the write may still run. It refuses a late one, because timers do not fire during a stall. */
  mayRun(): boolean {
    if (!this.#hasEnded && this.#runtime.nowMs() >= this.request.mintByMs) this.#refuse()
    return !this.#hasEnded
  }

  /** Call it before the write of its batch is sent, with that write's deadline. */
  onSent(batchDeadlineMs: number): void {
    const { deadlineMs } = this.request
    if (deadlineMs >= batchDeadlineMs) this.#cancelTimer?.()
    else this.#setTimer(deadlineMs, () => this.fail(uncertainError('too few replicas answered in time')))
  }

  /** Call it if the write of its batch was refused without effect, so that it waits again. */
  onRefused(reason: string): void {
    this.#refusal = reason
    if (!this.#hasEnded) this.#setTimer(this.request.mintByMs, this.#refuse)
  }

  end(result: ConditionalResult | undefined): void {
    this.#stop()
    this.#outcome.resolve(result)
  }

  fail(error: unknown): void {
    this.#stop()
    this.#outcome.reject(error)
  }

  readonly #refuse = (): void => this.fail(notRunError(this.#refusal ?? this.waitsFor))

  #setTimer(atMs: number, task: () => void): void {
    this.#cancelTimer?.()
    this.#cancelTimer = this.#runtime.after(atMs - this.#runtime.nowMs(), task)
  }

  #stop(): void {
    this.#hasEnded = true
    this.#cancelTimer?.()
  }
}
