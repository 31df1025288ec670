import type { Cancel, Runtime } from '@caskade/engine/internal'

const leaseMs = 2000
/** A lease has surely expired this long after its handle arrived at the asker. Clock rates may differ by 10 % in each direction. */
export const leaseWaitMs = 2500
/** Work that has not been polled for this long is forgotten. */
const forgetMs = 10_000

export interface Lease {
  readonly id: string
  readonly isValid: () => boolean
  /** Resolves when the asker has returned a handle from after this call, or when the lease has expired. */
  readonly confirm: () => Promise<void>
}

interface WorkEntry<Result> {
  readonly run: (lease: Lease) => Promise<Result>
  running?: Promise<void>
  result?: Result
  validUntilMs: number
  polledAtMs: number
  /** The calls of `confirm` that wait, with their times. */
  readonly unconfirmed: Map<() => void, number>
  endLongPoll?: () => void
}

export interface PollResponse<Result> {
  /** For the next poll. */
  readonly handle: string
  /** Absent while the work goes on. */
  readonly result?: Result | undefined
}

/**
 * Work that another process has asked for, and keeps alive by polling. A handle has the id of the work and the time of this node.
 * A poll extends the lease from that time, not from its own arrival. So a delayed message cannot revive work that the asker has
 * given up, and the asker knows when the lease has expired.
 */
export class LeasedWork<Result extends object> {
  readonly #runtime: Runtime
  /** By id, least recently polled first. */
  readonly #entries = new Map<string, WorkEntry<Result>>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /** Returns the first handle. The first poll calls `run`, which must not reject. */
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

  /** `undefined`: the handle is of another process, or its work is forgotten. A result is given only once. */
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

  /** As `poll`, but waits up to `ms` for the result. */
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
