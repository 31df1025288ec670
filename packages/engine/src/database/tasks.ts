import { CaskadeError } from '../errors/errors.js'
import { InvariantError } from '../errors/invariant.js'
import { inTurns, type Steps } from '../store-parts/listing.js'
import type { Cancel, Runtime } from '../tools/runtime.js'

/**
 * How strongly a background task is throttled:
 * - `full`: unthrottled, because a client is waiting. The task only yields to requests between its steps.
 * - `shared`: all such tasks together use at most `Tasks.share` of the time.
 * - `slow`: like `shared`, and this task alone averages 1 % of the time.
 */
export type Pace = 'full' | 'shared' | 'slow'

/** One run of a task, through which the task reports its progress and yields. */
export interface TaskRound {
  pace: Pace
  /** Progress so far, in a unit that the task chooses. `total` is 0 if unknown. */
  done: number
  total: number
  /** Signal that is aborted when the task is stopped. */
  readonly signal: AbortSignal
  /**
   * Yields to the event loop and throttles the task. Call it after each bounded step. Throws if the task was stopped or
   * is no longer wanted. `workedMs` defaults to all the time since the last pause.
   */
  pause(workedMs?: number): Promise<void>
  /**
   * Runs a long computation that is written as a generator, and returns its result. After every few milliseconds of
   * work, it calls `pause` to yield to the event loop.
   */
  through<T>(steps: Steps<T>): T | Promise<T>
}

export interface Task {
  /** Tasks with the same name share their status. */
  readonly name: string
  /**
   * Returns whether the task should run. It is checked before each run, and whenever a run pauses. If absent, the task
   * is always wanted.
   */
  isWanted?(): boolean
  /**
   * How strongly each run of the task is throttled at its start.
   * @default 'shared'
   */
  readonly pace?: Pace
  /** If set, the task's pauses do not keep the process alive. */
  readonly endsWithProcess?: boolean
  run(round: TaskRound): Promise<void>
  /**
   * Returns the delay from the end of one run of the task to the start of the next, in milliseconds. If absent, the
   * task runs only when woken, and a second after a failure.
   */
  everyMs?(): number
  /** Called when a run of the task fails, unless the previous run failed with the same message. */
  onError?(error: Error): void
}

export interface TaskHandle {
  /**
   * Schedules a run of the task in `afterMs` milliseconds. If the task is running, the delay counts from the end of
   * that run. The task never starts synchronously.
   */
  wake(afterMs?: number): void
  stop(): void
}

export interface TaskStatus {
  readonly name: string
  /** The task's state. `failing` means that it has made no progress since its last error. */
  readonly state: 'idle' | 'running' | 'failing'
  /** Progress of the task's current run, or of its last run if it is not running. */
  readonly done: number
  readonly total: number
  /** Time at which a run of the task last ended without an error, in milliseconds since the epoch. 0 if none has. */
  readonly succeededAt: number
  readonly failures: number
  readonly lastError?: { readonly at: number; readonly code?: string | undefined; readonly message: string }
}

interface TaskStats extends Pick<TaskStatus, 'lastError'> {
  running: number
  round: Pick<TaskRound, 'done' | 'total'>
  isFailing: boolean
  succeededAt: number
  failures: number
}

const retryMs = 1000
const sharedPauseMsMax = 1000
const slowShare = 0.01
/**
 * A task with the pace `slow` pauses only after this many milliseconds of work. Working in bursts is cheaper, because
 * each range scan of the store must first sort what was written since the previous scan.
 */
const burstMs = 500

/**
 * Cooperative scheduler for the background tasks of one database in one process, available as `DatabaseEnv.tasks`.
 * Tasks work on the event loop in short slices, and call `TaskRound.pause` between slices. The scheduler throttles them
 * there, according to their `Pace`.
 *
 * Runs (rounds) of a task registered with `add` never overlap, and a failed run is retried, unless it broke an
 * invariant. The scheduler also keeps each task's status. See docs/internals/engine/tasks.md.
 */
export class Tasks {
  /**
   * Returns the fraction of the time that throttled background tasks may currently use, up to 1. It returns `undefined`
   * if the client load is unknown, and the scheduler then assumes 0.5.
   */
  share: () => number | undefined = () => undefined
  readonly runtime: Runtime
  readonly #stats = new Map<string, TaskStats>()
  readonly #controllers = new Set<AbortController>()
  /** Callbacks that end a paused task's sleep early, each mapped to the task's name. */
  readonly #sleepers = new Map<() => void, string>()
  /**
   * Time until which throttled tasks must pause, in milliseconds. Each slice of work moves it later, so that the tasks
   * together stay within their allowed fraction of the time (`share`).
   */
  #freeAtMs = 0
  #isClosed = false

  constructor(runtime: Runtime) {
    this.runtime = runtime
  }

  status(name: string): TaskStatus {
    const { running, round, isFailing, ...rest } = this.#statsOf(name)
    const state = isFailing ? 'failing' : running > 0 ? 'running' : 'idle'
    return { name, state, done: round.done, total: round.total, ...rest }
  }

  add(task: Task): TaskHandle {
    const { runtime } = this
    const controller = this.#newController()
    const isWanted = () => !controller.signal.aborted && task.isWanted?.() !== false
    let cancel: Cancel | undefined
    let wokenMs: number | undefined
    let isBusy = false
    let reported: string | undefined
    const schedule = (ms: number | undefined) => {
      cancel?.()
      if (ms === undefined || controller.signal.aborted) return
      if (ms > 0) cancel = runtime.after(ms, round)
      else {
        isBusy = true
        void runtime.nextTurn().then(round, round)
      }
    }
    const round = async () => {
      let failure: Error | undefined
      isBusy = true
      wokenMs = undefined
      if (isWanted()) await this.#round(task, controller.signal).catch((error: Error) => (failure = error))
      if (failure instanceof InvariantError) {
        this.#stop(controller)
        task.onError?.(failure)
        return
      }
      // Clear the error of a task that has stopped being wanted, since another node may have taken over its work.
      if (!isWanted() && (failure ?? reported) !== undefined) {
        failure = undefined
        this.#statsOf(task.name).isFailing = false
      }
      if (failure !== undefined && failure.message !== reported) task.onError?.(failure)
      reported = failure?.message
      isBusy = false
      schedule(failure === undefined ? (wokenMs ?? task.everyMs?.()) : (task.everyMs?.() ?? retryMs))
      if (failure !== undefined) wokenMs = undefined
    }
    controller.signal.addEventListener('abort', () => cancel?.())
    schedule(task.everyMs?.())
    return {
      wake: (afterMs = 0) => {
        if ((wokenMs !== undefined && wokenMs <= afterMs) || !isWanted()) return
        wokenMs = afterMs
        for (const [end, name] of this.#sleepers) if (name === task.name) end()
        if (!isBusy) schedule(afterMs)
      },
      stop: () => this.#stop(controller),
    }
  }

  /**
   * Runs a task once, starting synchronously. If the task fails, the error goes to the caller, and the task is not
   * retried.
   */
  async runOnce(name: string, pace: Pace, run: Task['run'], signal?: AbortSignal): Promise<void> {
    const controller = this.#newController()
    const stop = () => this.#stop(controller)
    signal?.addEventListener('abort', stop)
    try {
      await this.#round({ name, pace, run }, controller.signal)
    } finally {
      signal?.removeEventListener('abort', stop)
      this.#controllers.delete(controller)
    }
  }

  /** Stops all tasks. A task that is running ends the next time it pauses. */
  close(): void {
    this.#isClosed = true
    for (const controller of this.#controllers) this.#stop(controller)
  }

  async #round(task: Task, signal: AbortSignal): Promise<void> {
    const { runtime } = this
    const stats = this.#statsOf(task.name)
    const mustEnd = () => signal.aborted || task.isWanted?.() === false
    let beganMs = runtime.nowMs()
    let burstWorkMs = 0
    const round: TaskRound = {
      pace: task.pace ?? 'shared',
      done: 0,
      total: 0,
      signal,
      through: (steps) => inTurns({ nowMs: () => runtime.nowMs(), nextTurn: () => round.pause() }, steps),
      pause: async (workedMs = runtime.nowMs() - beganMs) => {
        if (round.done > 0) stats.isFailing = false
        const pauseMs = round.pace === 'full' ? 0 : this.#pauseAfter(workedMs)
        burstWorkMs = round.pace === 'slow' ? burstWorkMs + workedMs : 0
        if (burstWorkMs >= burstMs && !signal.aborted) {
          await this.#sleep(task.name, burstWorkMs / slowShare - burstWorkMs, signal)
          burstWorkMs = 0
        } else if (task.endsWithProcess === true) await this.#sleep(task.name, pauseMs, signal)
        else if (pauseMs >= 1) await runtime.sleep(pauseMs)
        // Yield a full event loop turn even after a timer. Otherwise the timers of two tasks could alternate without
        // the event loop ever polling the sockets.
        await runtime.nextTurn()
        if (mustEnd()) throw new CaskadeError('CASKADE_CLOSED', `the task ${task.name} was stopped`)
        beganMs = runtime.nowMs()
      },
    }
    stats.running++
    stats.round = round
    try {
      await task.run(round)
      Object.assign(stats, { isFailing: false, succeededAt: runtime.wallMs() })
    } catch (error) {
      const { code, message } = error as CaskadeError
      const lastError = { at: runtime.wallMs(), code, message }
      if (!mustEnd()) Object.assign(stats, { isFailing: true, failures: stats.failures + 1, lastError })
      throw error
    } finally {
      stats.running--
    }
  }

  #pauseAfter(workedMs: number): number {
    const nowMs = this.runtime.nowMs()
    const freeAtMs = Math.max(this.#freeAtMs, nowMs - workedMs) + workedMs / (this.share() ?? 0.5)
    this.#freeAtMs = Math.min(freeAtMs, nowMs + sharedPauseMsMax)
    return workedMs > 0 ? this.#freeAtMs - nowMs : 0
  }

  #sleep(name: string, ms: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        cancel()
        this.#sleepers.delete(end)
        signal.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.runtime.after(ms, end)
      this.#sleepers.set(end, name)
      signal.addEventListener('abort', end)
    })
  }

  #newController(): AbortController {
    const controller = new AbortController()
    if (this.#isClosed) controller.abort()
    else this.#controllers.add(controller)
    return controller
  }

  #stop(controller: AbortController): void {
    this.#controllers.delete(controller)
    controller.abort()
  }

  #statsOf(name: string): TaskStats {
    if (!this.#stats.has(name))
      this.#stats.set(name, {
        running: 0,
        round: { done: 0, total: 0 },
        isFailing: false,
        succeededAt: 0,
        failures: 0,
      })
    return this.#stats.get(name)!
  }
}
