import { CaskadeError } from '../errors/errors.js'
import type { InvariantError } from '../errors/invariant.js'
import type { StoreEvent } from '../interface/store.js'
import { clearTimeout, setTimeout } from '../tools/real-timers.js'
import type { Background } from './log-store.js'

/**
 * Calls `run` once after a delay, unless the returned function cancels it. The timer does not keep the process alive.
 */
export type WakeLater = (run: () => void, delayMs: number) => () => void

export const wakeLater: WakeLater = (run, delayMs) => {
  const timer = setTimeout(run, delayMs).unref()
  return () => clearTimeout(timer)
}

/** Minimum delay of the timer that schedules work for expired records, so that it fires at most once a second. */
const wakeMsMin = 1000
/**
 * Maximum delay of the timer that schedules work for expired records. The cap is needed because the store's clock may
 * jump forwards during the wait. That happens on a cluster member once the cluster has confirmed the member's time.
 */
const wakeMsMax = 60_000

/** Controls background work right after a store is opened. See docs/internals/engine/lsm.md#short-lived-processes. */
export interface StartOptions {
  /**
   * For this long after the store opens, compactions start only if they are overdue, meaning that earlier processes
   * have left a backlog. Other compactions wait, because a short-lived process would exit before they finish.
   */
  startDelayMs: number
  /**
   * Whether the process is long-lived. If so, background work starts without `startDelayMs`. Opening the store then
   * waits for the compaction backlog of earlier processes only if many small files have accumulated
   * (`hasManySmallFiles`).
   */
  isServer?: boolean
}

export interface BackgroundWorkOptions extends StartOptions {
  /**
   * Whether to allow all compactions before `startDelayMs` has passed, because the process has written a lot or is
   * short of disk space.
   */
  isUnderLoad: () => boolean
  clock: () => number
  wakeLater: WakeLater
  /** Delay before retrying work that ran out of disk space or descriptors. */
  retryMs: number
  /** Called before failed work is retried. */
  beforeRetry: () => void
  /** The error to report if the store was opened read-only, in which case no background work runs. */
  readOnly: CaskadeError | undefined
  onEvent: (event: StoreEvent) => void
  /** Called when background work has failed permanently. The store must then reject writes. */
  onFailure: (error: unknown) => void
}

/** Maps the code of each transient error to the name of the event that reports it. */
export const transientErrorEvents: Partial<Record<string, string>> = {
  CASKADE_DISK_FULL: 'disk-full',
  CASKADE_EXHAUSTED: 'out-of-descriptors',
}

/**
 * Base class for the background schedulers of the LSM and Bitcask backends, which choose the flushes, compactions and
 * merges to run. The store drives it through `Background`.
 *
 * It owns the startup phases, the retry and expiry timers, and the callers waiting for progress. A transient error (no
 * disk space or descriptors) pauses new work for `retryMs`. Any other error passed to `onError` stops background work
 * permanently.
 *
 * *Owed* work is compaction debt that is so overdue that the open waits for it.
 */
export abstract class BackgroundWork implements Background {
  readonly #options: BackgroundWorkOptions
  /** The reason why background work has stopped permanently, or `undefined` if it has not. */
  protected failure: unknown
  #retry: NodeJS.Timeout | undefined
  /** The transient error that pauses background work until `#retry` fires. */
  #transientError: unknown
  #waiting: (() => void)[] = []
  #wakeTime = Infinity
  #cancelWake = () => {}
  #phase: 'opening' | 'starting' | 'running' | 'closing' = 'opening'
  #hasOwedFailed = false
  #cancelStart = () => {}

  constructor(options: BackgroundWorkOptions) {
    this.#options = options
    this.failure = options.readOnly
  }

  abstract schedule(): void
  abstract pump(): void
  abstract wait(timeoutMs: number): void
  abstract flushed(): Promise<void>
  abstract stop(): Promise<void>

  /**
   * Whether many small files have accumulated, because earlier processes exited before compacting them. If so, opening
   * the store waits for that compaction backlog, even in a server, which normally does not wait.
   */
  protected abstract get hasManySmallFiles(): boolean

  /**
   * Runs the backlog of flushes and compactions that earlier processes left and that opening the store must wait for.
   * Resolves when they have finished.
   */
  protected abstract finishOwed(): Promise<void>

  /**
   * Starts background work. Call it once, at the end of opening the store. It first waits for the backlog of flushes
   * and compactions that earlier processes left. It then calls `finishOthers`, which clears the backlog of the store's
   * other components. It never rejects: failed work is retried in the background.
   */
  async start(finishOthers?: () => Promise<void>): Promise<void> {
    const { isServer, startDelayMs, wakeLater } = this.#options
    if (!this.isHalted && (isServer !== true || this.hasManySmallFiles)) {
      try {
        await this.finishOwed()
        if (isServer !== true && this.awaitsOwed) await finishOthers?.()
      } catch (error) {
        if (this.awaitsOwed) this.#postpone(error)
      }
    }
    const run = () => {
      this.#phase = 'running'
      this.schedule()
    }
    if (isServer === true || startDelayMs === 0 || this.failure !== undefined) return run()
    this.#phase = 'starting'
    this.#cancelStart = wakeLater(run, startDelayMs)
    this.schedule()
  }

  abort(error: InvariantError): void {
    this.failure ??= error
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  /** Prevents new compactions from starting when the store begins to close, because `stop` would cancel them anyway. */
  beginClose(): void {
    this.#cancelStart()
    this.#phase = 'closing'
  }

  /**
   * Which compactions or merges may currently start. `owed` allows only urgent ones, which clear a backlog that earlier
   * processes left.
   */
  protected get allowedCompactions(): 'all' | 'owed' | 'none' {
    const phase = this.#phase
    if (phase === 'running' || (phase === 'starting' && this.#options.isUnderLoad())) return 'all'
    return phase === 'closing' || this.#hasOwedFailed ? 'none' : 'owed'
  }

  /**
   * Whether the store is still being opened, and the open is waiting for a backlog of background work that earlier
   * processes left.
   */
  protected get awaitsOwed(): boolean {
    return this.#phase === 'opening' && !this.#hasOwedFailed && !this.isHalted
  }

  /**
   * Handles the failure of a background job that changed nothing and can be retried. If the store is still being opened
   * and is waiting for the job, the error is only logged, and the job is retried later. Otherwise the error goes to
   * `onError`.
   */
  protected onJobError(error: unknown): void {
    if (this.awaitsOwed) this.#postpone(error)
    else this.onError(error)
  }

  #postpone(error: unknown): void {
    this.#hasOwedFailed = true
    const message = Error.isError(error) ? error.message : String(error)
    this.#options.onEvent({ level: 'warn', name: 'compaction-postponed', details: { message } })
  }

  /** Whether no work may start, because of a permanent failure or a pending retry delay. */
  protected get isHalted(): boolean {
    return this.failure !== undefined || this.#retry !== undefined
  }

  protected throwIfHalted(): void {
    if (this.failure !== undefined) throw this.failure
    if (this.#retry !== undefined) throw this.#transientError
  }

  /**
   * Starts any work that is due, and resolves the next time that background work makes progress (see `changed`).
   * Rejects if background work has failed or is paused for a retry.
   */
  protected async progress(): Promise<void> {
    this.schedule()
    if (this.failure !== undefined) throw this.failure
    await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.throwIfHalted()
  }

  /**
   * Schedules due work and wakes the callers of `progress`. Call it after any change that may make work due or end a
   * caller's wait.
   */
  protected changed(): void {
    this.schedule()
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  protected onError(error: unknown): void {
    if (this.failure !== undefined) return
    const event = error instanceof CaskadeError ? transientErrorEvents[error.code] : undefined
    if (event === undefined) {
      this.failure = error
      this.#options.onFailure(error)
      return
    }
    this.retryLater(error, event)
  }

  /** Pauses new work for `retryMs`. Callers that wait for progress during the pause get `error`. */
  protected retryLater(error: unknown, event: string): void {
    if (this.failure !== undefined) return
    this.#transientError = error
    const message = Error.isError(error) ? error.message : String(error)
    this.#options.onEvent({ level: 'warn', name: event, details: { message } })
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined
      this.#options.beforeRetry()
      this.changed()
    }, this.#options.retryMs)
  }

  /**
   * Sets a timer that calls `schedule` at `time`, so that expired records are reclaimed even if the store is idle.
   * `time` is the next moment at which an expiry may make work due. `Infinity` cancels the timer.
   */
  protected wakeAt(time: number, now: number): void {
    if (time === this.#wakeTime) return
    this.#cancelWake()
    this.#wakeTime = time
    if (time === Infinity) return
    const delayMs = Math.min(Math.max(time - now, wakeMsMin), wakeMsMax)
    this.#cancelWake = this.#options.wakeLater(() => {
      this.#wakeTime = Infinity
      this.schedule()
    }, delayMs)
  }

  /** Stops scheduling permanently, and cancels the retry and expiry timers. */
  protected halt(): void {
    this.#cancelWake()
    this.failure ??= new CaskadeError('CASKADE_CLOSED', 'the store was closed before its background work ended')
    clearTimeout(this.#retry)
  }
}
