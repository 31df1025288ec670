import { CaskadeError } from '../errors.js'
import { clearTimeout, setTimeout } from '../real-timers.js'
import type { StoreEvent } from '../store.js'
import type { Background } from './log-store.js'

/** Runs something once after a delay, unless the returned function cancels it. Does not keep the process alive. */
export type WakeLater = (run: () => void, delayMs: number) => () => void

export const wakeLater: WakeLater = (run, delayMs) => {
  const timer = setTimeout(run, delayMs).unref()
  return () => clearTimeout(timer)
}

/** A store wakes once a second at most. */
const wakeMsMin = 1000
/** The clock may jump forwards meanwhile, as that of a cluster member does once its time is confirmed. */
const wakeMsMax = 60_000

/** How a store treats its first moments: docs/engine/lsm.md#short-lived-processes. */
export interface StartOptions {
  /** For so long after the open only owed compactions start: a short-lived process would cancel the others. */
  startDelayMs: number
  /** The process is long-lived. All work starts at once, and its open waits only if it `hasManySmallFiles`. */
  isServer?: boolean
}

export interface BackgroundWorkOptions extends StartOptions {
  /** Ends `startDelayMs` early: the process has written much, or needs disk space. */
  isUnderLoad: () => boolean
  clock: () => number
  wakeLater: WakeLater
  /** Pause before work is tried again that found no space, or no free descriptor. */
  retryMs: number
  /** Called before work is tried again. */
  beforeRetry: () => void
  /** Why nothing may be changed, from the beginning. */
  readOnly: CaskadeError | undefined
  onEvent: (event: StoreEvent) => void
  /** Background work failed for good: the store must stop taking writes. */
  onFailure: (error: unknown) => void
}

/** For each error that passes when there is free space or a free descriptor again: the event that reports it. */
export const transientErrorEvents: Partial<Record<string, string>> = {
  CASKADE_DISK_FULL: 'disk-full',
  CASKADE_EXHAUSTED: 'out-of-descriptors',
}

/**
 * What the background work of both backends does alike: wait for progress, try again after a passing failure, or
 * stop.
 */
export abstract class BackgroundWork implements Background {
  readonly #options: BackgroundWorkOptions
  /** Why nothing is started any more. */
  protected failure: unknown
  #retry: NodeJS.Timeout | undefined
  /** Why nothing is started before `#retry` fires. */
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

  /** Whether small files are piling up, because even the processes of a server end too soon. */
  protected abstract get hasManySmallFiles(): boolean

  /** Starts the owed flushes and compactions, and resolves when they have ended. */
  protected abstract finishOwed(): Promise<void>

  /**
   * Call it once, at the end of the open. Waits for the work that earlier processes have left, and then for the owed work of
   * the store's other parts. It does not reject: work that fails is left to the background.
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

  /** No compaction starts from now on, because `stop` would cancel it. */
  beginClose(): void {
    this.#cancelStart()
    this.#phase = 'closing'
  }

  /** Which compactions or merges may start now. */
  protected get allowedCompactions(): 'all' | 'owed' | 'none' {
    const phase = this.#phase
    if (phase === 'running' || (phase === 'starting' && this.#options.isUnderLoad())) return 'all'
    return phase === 'closing' || this.#hasOwedFailed ? 'none' : 'owed'
  }

  /** Whether the open still waits for owed work. */
  protected get awaitsOwed(): boolean {
    return this.#phase === 'opening' && !this.#hasOwedFailed && !this.isHalted
  }

  /**
   * As `onError`, for a job that has changed nothing and can be repeated. If the open waits for it, the store stays as usable
   * as if the job had not run. The next attempt is ordinary background work.
   */
  protected onJobError(error: unknown): void {
    if (this.awaitsOwed) this.#postpone(error)
    else this.onError(error)
  }

  #postpone(error: unknown): void {
    this.#hasOwedFailed = true
    const message = error instanceof Error ? error.message : String(error)
    this.#options.onEvent({ level: 'warn', name: 'compaction-postponed', details: { message } })
  }

  /** Whether nothing may be started now. */
  protected get isHalted(): boolean {
    return this.failure !== undefined || this.#retry !== undefined
  }

  protected throwIfHalted(): void {
    if (this.failure !== undefined) throw this.failure
    if (this.#retry !== undefined) throw this.#transientError
  }

  /**
   * Starts what is due and resolves after the next progress. Rejects if the work has failed, or can only be tried
   * again later.
   */
  protected async progress(): Promise<void> {
    this.schedule()
    await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.throwIfHalted()
  }

  /** Call after anything that may have made something due, or that somebody waits for. */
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

  /** Starts nothing before a pause. Whoever waits for progress meanwhile gets the error. */
  protected retryLater(error: unknown, event: string): void {
    if (this.failure !== undefined) return
    this.#transientError = error
    const message = error instanceof Error ? error.message : String(error)
    this.#options.onEvent({ level: 'warn', name: event, details: { message } })
    this.#retry ??= setTimeout(() => {
      this.#retry = undefined
      this.#options.beforeRetry()
      this.changed()
    }, this.#options.retryMs)
  }

  /**
   * Call in `schedule` with the next time at which expired records may make something due; `Infinity`: there is none.
   * `schedule` is called then, even if nobody uses the store.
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

  /** Starts nothing more. */
  protected halt(): void {
    this.#cancelWake()
    this.failure ??= new CaskadeError('CASKADE_CLOSED', 'the store was closed before its background work ended')
    clearTimeout(this.#retry)
  }
}
