import type { Cancel, Runtime } from '@caskade/engine/internal'

const leaseMs = 2000
/**
 * Time after the last poll response at which the requester can be sure that the remote work's lease has expired. It
 * allows for clock rates that deviate by 10 % in each direction.
 */
export const leaseWaitMs = 2500
/** Time without a poll from the requester after which this node forgets the work and its result. */
const forgetMs = 10_000

export interface Lease {
  readonly id: string
  readonly isValid: () => boolean
  /**
   * Waits for proof that the requester still wants the work. The proof is a poll that carries a lease renewal token
   * (handle) which was issued after this call. Also resolves when the lease has expired.
   */
  readonly confirm: () => Promise<void>
}

interface WorkEntry<Result> {
  readonly run: (lease: Lease) => Promise<Result>
  running?: Promise<void>
  result?: Result
  validUntilMs: number
  polledAtMs: number
  /** The pending `confirm` calls, each with the time at which it began. */
  readonly unconfirmed: Map<() => void, number>
  endLongPoll?: () => void
}

export interface PollResponse<Result> {
  /**
   * The token to send with the next poll, which renews the lease. It holds the work's id and the time at which it was
   * issued.
   */
  readonly handle: string
  /** The work's result. Absent while the work is running. */
  readonly result?: Result | undefined
}

/**
 * Runs work for a remote requester, which keeps the work's lease alive by polling. `RangeJobs` uses it for subtasks,
 * and `StrongRoute` for clients' clears.
 *
 * Each response carries a handle with the work's id and this node's monotonic time. A poll extends the lease from the
 * time in its handle, not from its arrival. So a delayed message cannot revive abandoned work, and the requester knows
 * when the lease has expired. An expired lease is never renewed.
 */
export class LeasedWork<Result extends object> {
  readonly #runtime: Runtime
  /** The work by id, least recently polled first. */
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
   * Renews the work's lease, and returns the handle for the next poll and any result. A result is returned only once.
   * Returns `undefined` if `handle` was issued by another process, or if its work has been forgotten.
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
    let cancelTimer!: Cancel
    await new Promise<void>((resolve) => {
      cancelTimer = this.#runtime.after(ms, resolve)
      work.endLongPoll = resolve
    })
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

  /** Whether the work is still running here, and its lease has not expired. */
  isValid(id: string): boolean {
    const work = this.#entries.get(id)
    return work !== undefined && work.result === undefined && this.#runtime.nowMs() < work.validUntilMs
  }
}
