import type { Runtime } from '@caskade/engine/internal'

const leaseMs = 2000
/**
 * How long a requester must wait after a node's last response to a poll, to be sure that the node's lease has expired.
 * It exceeds the lease duration to allow for clock rates that deviate by 10 % in each direction.
 */
export const leaseWaitMs = 2500
/**
 * Time after which this node discards a leased task and its result, if the requester has stopped polling for that task.
 */
const forgetMs = 10_000

export interface Lease {
  readonly id: string
  readonly isValid: () => boolean
  /**
   * Waits for proof that the requester still wants this task. Each poll by the requester echoes a token (handle) from
   * the previous response, so the proof is a poll whose token was issued after this call. Also resolves when the lease
   * has expired.
   */
  readonly confirm: () => Promise<void>
}

interface WorkEntry<Result> {
  readonly run: (lease: Lease) => Promise<Result>
  running?: Promise<void>
  result?: Result
  validUntilMs: number
  polledAtMs: number
  /**
   * The `Lease.confirm` calls that are waiting for the requester's next poll. Maps the callback that resolves each call
   * to the time at which the call began.
   */
  readonly unconfirmed: Map<() => void, number>
  endLongPoll?: () => void
}

export interface PollResponse<Result> {
  /**
   * The token to send with the next poll, which renews the lease. It holds the work's id and the time at which it was
   * issued.
   */
  readonly handle: string
  /** The result of the polled task. Absent while that task is still running. */
  readonly result?: Result | undefined
}

/**
 * Runs tasks for a remote requester, which keeps each task's lease alive by polling. `RangeJobs` uses it for the pieces
 * of a scatter-gather job, and `StrongRoute` for bulk deletions that clients request.
 *
 * Each response carries a token (handle) with the task's id and this node's monotonic time, and the next poll sends it
 * back. The lease is extended from the time in that token, not from the poll's arrival. So a delayed poll cannot revive
 * an abandoned task, and the requester knows when the lease has expired. An expired lease is never renewed.
 */
export class LeasedWork<Result extends object> {
  readonly #runtime: Runtime
  /** The leased tasks by id, least recently polled first. */
  readonly #entries = new Map<string, WorkEntry<Result>>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /**
   * Registers work and returns the handle (lease renewal token) for its first poll. That poll calls `run`, which must
   * not reject.
   */
  add(run: WorkEntry<Result>['run']): string {
    const nowMs = this.#runtime.nowMs()
    for (const [id, { polledAtMs }] of this.#entries) {
      if (nowMs - polledAtMs < forgetMs) break
      this.#entries.delete(id)
    }
    const id = this.#runtime.uniqueName()
    this.#entries.set(id, { run, validUntilMs: nowMs + leaseMs, polledAtMs: nowMs, unconfirmed: new Map() })
    return `${id} ${nowMs}`
  }

  /**
   * Renews the lease of the task that the token `handle` identifies. Returns the token for the next poll and, if the
   * task has finished, its result. A result is returned only once. Returns `undefined` if another process issued
   * `handle`, or if the task has been discarded.
   */
  poll(handle: string): PollResponse<Result> | undefined {
    const [id = '', issuedAt] = handle.split(' ')
    const work = this.#entries.get(id)
    if (work === undefined) return undefined
    this.#entries.delete(id)
    if (work.result === undefined) this.#entries.set(id, work)
    work.polledAtMs = this.#runtime.nowMs()
    const untilMs = Math.min(Number(issuedAt), work.polledAtMs) + leaseMs
    if (this.isValid(id) && untilMs > work.validUntilMs) work.validUntilMs = untilMs
    for (const [confirmed, sinceMs] of work.unconfirmed) if (Number(issuedAt) > sinceMs) confirmed()
    work.running ??= work
      .run({ id, isValid: () => this.isValid(id), confirm: () => this.#confirm(work) })
      .then((result) => {
        work.result = result
        work.endLongPoll?.()
      })
    return { handle: `${id} ${work.polledAtMs}`, result: work.result }
  }

  /** Like `poll`, but waits up to `ms` for the result. */
  async longPoll(handle: string, ms: number): Promise<PollResponse<Result> | undefined> {
    const response = this.poll(handle)
    if (response === undefined || response.result !== undefined) return response
    const work = this.#entries.get(handle.split(' ')[0]!)!
    if (work.unconfirmed.size > 0) return response
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancelTimer = this.#runtime.after(ms, resolve)
    work.endLongPoll = resolve
    await promise
    cancelTimer()
    return this.poll(handle)
  }

  #confirm(work: WorkEntry<Result>): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        cancelTimer()
        work.unconfirmed.delete(end)
        resolve()
      }
      const cancelTimer = this.#runtime.after(leaseWaitMs, end)
      work.unconfirmed.set(end, this.#runtime.nowMs())
      work.endLongPoll?.()
    })
  }

  /** Number of tasks that have begun and not finished. */
  get running(): number {
    return [...this.#entries.values()].filter(({ running, result }) => running && result === undefined).length
  }

  /** Whether the work is still running here, and its lease has not expired. */
  isValid(id: string): boolean {
    const work = this.#entries.get(id)
    return work !== undefined && work.result === undefined && this.#runtime.nowMs() < work.validUntilMs
  }
}
