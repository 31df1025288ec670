import { CaskadeError } from '../errors.js'
import { inTurns, type Steps } from '../listing.js'
import type { Cancel, Runtime } from '../runtime.js'

/**
 * - `full`: somebody waits for the work, so it only lets requests through between its steps.
 * - `shared`: all such work together keeps to `Tasks.share`.
 * - `slow`: the same, and this work alone takes 1 % of the time.
 */
export type Pace = 'full' | 'shared' | 'slow'

/** One run of a task. */
export interface TaskRound {
  pace: Pace
  /** Progress, in the task's own unit. `total` 0: it is not known. */
  done: number
  total: number
  /** Aborts when the task is stopped. */
  readonly signal: AbortSignal
  /** Call it after each bounded step. It throws if the round must end. Default: all time since the last pause was work. */
  pause(workedMs?: number): Promise<void>
  /** As `inTurns`, with pauses of this round. */
  through<T>(steps: Steps<T>): T | Promise<T>
}

export interface Task {
  /** Tasks with the same name share their status. */
  readonly name: string
  /** Asked before each round, and at each pause. Absent: always. */
  isWanted?(): boolean
  /** With which each round begins. Default: `shared`. */
  readonly pace?: Pace
  /** Its pauses do not keep the process alive. */
  readonly endsWithProcess?: boolean
  run(round: TaskRound): Promise<void>
  /** From the end of a round to the next. Absent: the task runs when it is woken, and again after a failure. */
  everyMs?(): number
  /** Not called again while the message stays the same. */
  onError?(error: Error): void
}

export interface TaskHandle {
  /** A round begins so long after the call, or after the present round. It never begins within the call. */
  wake(afterMs?: number): void
  stop(): void
}

export interface TaskStatus {
  readonly name: string
  /** `failing`: it has made no progress since its last error. */
  readonly state: 'idle' | 'running' | 'failing'
  /** Of the present round, or the last. */
  readonly done: number
  readonly total: number
  /** When a round last ended without an error, in milliseconds since 1970. 0: never. */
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
/** Slow work rests only after so much work. Each scan sorts what was written since the last, so scans should be close together. */
const burstMs = 500

/** Runs the background work of one database in one process: docs/engine/tasks.md. */
export class Tasks {
  /** The part of the time that the work may take now, up to 1. `undefined`: half, as it is not known whether clients wait. */
  share: () => number | undefined = () => undefined
  readonly runtime: Runtime
  readonly #stats = new Map<string, TaskStats>()
  readonly #controllers = new Set<AbortController>()
  /** By name: these end the rests of slow rounds. */
  readonly #sleepers = new Map<() => void, string>()
  /** Until then, earlier steps have used up the share. */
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
      // Another node may have taken the work over, and then the error no longer holds.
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

  /** One round, which begins within the call. The caller gets its error, and it is not tried again. */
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

  /** Rounds end at their next pause. */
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
        // Also after a timer: those of two tasks can take turns without a look at the sockets.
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
