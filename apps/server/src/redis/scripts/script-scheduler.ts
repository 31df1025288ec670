import { createHash } from 'node:crypto'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { ScriptLimitError } from '../../lua/lua.js'
import { postponed } from '../command.js'

export interface ScriptSchedulerOptions {
  readonly monotonic: () => number
  /** Returns the CPU time of the process, in milliseconds. */
  readonly cpuMs: () => number
  /** Schedules a callback for the end of the current event loop turn. */
  readonly afterTurn: (callback: () => void) => void
  readonly firstAttemptMs: () => number
  readonly limitMs: () => number
  /**
   * Called when a script reaches the time limit. Returns the error to throw if the script can be offloaded to a worker
   * thread, where it gets more time.
   */
  readonly offload?: () => Error | undefined
}

/** A command whose script was interrupted and rolled back, and will run again with more time. */
interface UnfinishedScript {
  /** Time for which the script was allowed to run before it was interrupted. */
  readonly previousMs: number
  /** Time at which the command was last retried. */
  seenAt: number
  isKilled: boolean
}

/** The time budget that the scripts of one EXEC share. */
interface ExecBudget {
  readonly startedAt: number
  /** CPU time of the process when the EXEC started. */
  readonly cpuMs: number
  /** Milliseconds of the EXEC's time limit that were used up by the monotonic time `chargedAt`. */
  chargedMs: number
  chargedAt: number
}

/** Maximum time that scripts may run in one event loop turn before further scripts are postponed. */
const turnMsMax = 50
/**
 * Extra time per event loop turn that keeps short scripts running after long ones have used up the turn's allowance
 * (`turnMsMax`). Each script gets at most `shortMs` of the extra time.
 */
const reserveMs = 20
const shortMs = 2
/** Factor by which an interrupted script's time allowance grows each time it is retried. */
const growth = 4
/**
 * Several scripts may share one time limit, as in an EXEC. A period in which the process does not run (a stall) uses up
 * at most this fraction of that limit, however long it lasts.
 */
const stallShareMax = 1 / 10
/**
 * An EXEC that has exceeded its time limit is aborted only if it has also used this fraction of the limit as CPU time.
 * Process stalls alone therefore cannot abort it.
 */
const execShareMin = 1 / 4
/** Maximum number of times that a running script's deadline is extended by the time spent waiting for a CPU. */
const extensionsMax = 2
export const killedMessage = 'Script killed by user with SCRIPT KILL...'
const attemptTimeout = Symbol('the time of the attempt is over')

/**
 * Decides when scripts run, and for how long. `Scripts` runs every compilation and every attempt (one execution of a
 * script) through this scheduler.
 *
 * A running script blocks the node. A long script is therefore interrupted and rolled back. After a pause for other
 * clients and SCRIPT KILL, it is retried with more time.
 *
 * The process may be paused at any moment, which makes even a short script seem slow. Elapsed time alone therefore only
 * postpones scripts. A script is interrupted only by `check`, which the interpreter does not call until the script has
 * done a minimum amount of work.
 */
export class ScriptScheduler {
  readonly #options: ScriptSchedulerOptions
  /** Interrupted commands, by a hash of their arguments. */
  readonly #unfinished = new Map<string, UnfinishedScript>()
  /** Script time used in the current event loop turn, excluding the extra time for short scripts (`reserveMs`). */
  #turnMs = 0
  #usedReserveMs = 0
  /** Whether a script in this event loop turn was interrupted, or used at least half of `turnMsMax` as CPU time. */
  #hasLongScript = false
  #compilingMs = 0
  /**
   * Scripts that are considered long-running. A script is added when it is interrupted, and removed when it completes
   * within `shortMs`.
   */
  readonly #long = new WeakSet<object>()
  /** Time that the latest script execution spent on a CPU (`#ranMs`) and waiting for one (`#stalledMs`). */
  #ranMs = 0
  #stalledMs = 0
  /** Whether the latest script execution did enough work for the interpreter to check its deadline (see `check`). */
  #calledCheck = false
  /**
   * After a long script execution, the scheduler leaves some time for other clients. This is the monotonic time at
   * which that period ends. Until then, no interrupted script is retried.
   */
  #pauseEndsAt = 0
  #deadline = 0
  #extensions = 0
  /** Monotonic time at which the process's CPU time was last read into `#cpuMs`. */
  #readAt = Number.NEGATIVE_INFINITY
  #cpuMs = 0
  #isInExec = false
  #exec: ExecBudget | undefined

  constructor(options: ScriptSchedulerOptions) {
    this.#options = options
  }

  /**
   * Throws if the running script is out of time. The interpreter calls this regularly, but only once a script has done
   * a minimum amount of work.
   */
  readonly check = (): void => {
    const now = this.#options.monotonic()
    this.#calledCheck = true
    if (now <= this.#deadline) return
    this.#deadline += this.#waitedMs(now)
    if (now > this.#deadline || ++this.#extensions > extensionsMax) throw attemptTimeout
  }

  /** Returns how long the process was off the CPU since the previous call. */
  #waitedMs(now: number): number {
    const cpuMs = this.#options.cpuMs()
    const waitedMs = Math.max(0, now - this.#readAt - (cpuMs - this.#cpuMs))
    this.#readAt = now
    this.#cpuMs = cpuMs
    this.#stalledMs += waitedMs
    return waitedMs
  }

  /**
   * Returns the current time, and refreshes `#cpuMs` if it is older than `shortMs`. A system call for every short
   * script would be too expensive.
   */
  #readClocks(): number {
    const now = this.#options.monotonic()
    if (now - this.#readAt > shortMs) this.#waitedMs(now)
    return now
  }

  /**
   * Returns how much of `elapsedMs` to deduct from a time limit that several scripts share. The latest script's CPU
   * time counts in full, if it ran long enough to reach a deadline check. The rest is capped, because the process may
   * have been paused.
   */
  #chargeFor(elapsedMs: number): number {
    const workedMs = this.#calledCheck ? this.#ranMs : 0
    return workedMs + Math.min(elapsedMs - workedMs, stallShareMax * this.#options.limitMs())
  }

  /**
   * Whether a script may run as part of a group, which may be rolled back. Not if it would be postponed, nor while any
   * script is unfinished: `run` forgets that such a script was killed or is out of time, once it has said so.
   */
  get allowsGroup(): boolean {
    return this.#turnMs < turnMsMax && this.#unfinished.size === 0
  }

  /**
   * Runs a command's script once by calling `attempt`, which must have no effect if it throws. Throws `postponed` if
   * the command must be retried later.
   */
  run(script: object, args: CommandArguments, attempt: () => void): void {
    if (this.#isInExec) {
      this.#runInExec(attempt)
      return
    }
    if (this.#turnMs >= turnMsMax) {
      // Scripts have used up their time in this event loop turn. If a long script was the cause, other scripts may
      // still run for up to `shortMs` each. Otherwise postpone this script rather than risk interrupting it, because an
      // interruption discards the interpreter and everything that it has compiled.
      if (!this.#hasLongScript || this.#long.has(script) || this.#usedReserveMs >= reserveMs) throw postponed
      if (this.#endsWithin(shortMs, attempt)) return
      this.#long.add(script)
      throw postponed
    }
    const { monotonic, firstAttemptMs, limitMs } = this.#options
    const previousMs = this.#unfinished.size === 0 ? 0 : this.#resume(hashOf(args))
    const allowedMs = Math.min(previousMs === 0 ? firstAttemptMs() : growth * previousMs, limitMs())
    if (this.#endsWithin(allowedMs, attempt)) {
      if (this.#ranMs < shortMs) this.#long.delete(script)
      return
    }
    this.#long.add(script)
    this.#unfinished.set(hashOf(args), { previousMs: allowedMs, seenAt: monotonic(), isKilled: false })
    throw postponed
  }

  /**
   * Runs a compilation that cannot be postponed. All calls in one event loop turn share the time limit of one script.
   */
  runOnce(attempt: () => void): void {
    try {
      if (!this.#endsWithin(this.#options.limitMs() - this.#compilingMs, attempt)) throw this.#tooLong()
    } finally {
      this.#compilingMs += this.#chargeFor(this.#ranMs + this.#stalledMs)
    }
  }

  /**
   * Compiles a script that is about to run. If compilations have used up their time in this event loop turn, it throws
   * `postponed`, which makes the command run again later.
   */
  prepare(compile: () => void): void {
    if (this.#isInExec) this.#runInExec(compile)
    else if (this.#compilingMs >= turnMsMax) throw postponed
    else if (!this.#endsWithin(this.#options.limitMs(), compile)) throw this.#tooLong()
    this.#compilingMs += this.#chargeFor(this.#ranMs + this.#stalledMs)
  }

  /**
   * Returns the time that the command's script was allowed before it was last interrupted, or 0 if it never was. Throws
   * if the command must keep waiting, was killed, or has reached the time limit.
   */
  #resume(hash: string): number {
    const now = this.#options.monotonic()
    this.#forgetAbandoned(now)
    const unfinished = this.#unfinished.get(hash)
    if (unfinished === undefined) return 0
    const { previousMs, isKilled } = unfinished
    const wasLast = previousMs >= this.#options.limitMs()
    unfinished.seenAt = now
    if (!isKilled && !wasLast && now < this.#pauseEndsAt) throw postponed
    this.#unfinished.delete(hash)
    if (isKilled) throw new RangeError(killedMessage)
    if (wasLast) throw this.#tooLong()
    return previousMs
  }

  /** Forgets commands that have stopped retrying, because their client disconnected or the leader changed. */
  #forgetAbandoned(now: number): void {
    const before = now - this.#options.limitMs() - 2000
    for (const [hash, { seenAt }] of this.#unfinished) if (seenAt < before) this.#unfinished.delete(hash)
  }

  #endsWithin(allowedMs: number, attempt: () => void): boolean {
    const start = this.#readClocks()
    this.#deadline = start + allowedMs
    this.#extensions = 0
    this.#stalledMs = 0
    this.#calledCheck = false
    try {
      attempt()
      return true
    } catch (error) {
      if (error !== attemptTimeout) throw error
      this.#hasLongScript = true
      return false
    } finally {
      const end = this.#readClocks()
      const usedMs = end - start
      this.#stalledMs = Math.min(this.#stalledMs, usedMs)
      this.#ranMs = usedMs - this.#stalledMs
      this.count(usedMs)
      this.#hasLongScript ||= this.#ranMs >= turnMsMax / 2
      if (usedMs >= turnMsMax) this.#pauseEndsAt = Math.max(this.#pauseEndsAt, end + Math.min(usedMs, allowedMs))
    }
  }

  /** Charges script time to the current event loop turn. */
  count(usedMs: number): void {
    if (this.#turnMs === 0) this.#options.afterTurn(this.#endTurn)
    if (this.#turnMs >= turnMsMax) this.#usedReserveMs += usedMs
    else this.#turnMs += usedMs
  }

  readonly #endTurn = () => {
    this.#turnMs = 0
    this.#usedReserveMs = 0
    this.#hasLongScript = false
    this.#compilingMs = 0
  }

  #tooLong(): Error {
    return (
      this.#options.offload?.() ??
      new ScriptLimitError(`it did not finish within ${this.#options.limitMs()} ms. Split its work`)
    )
  }

  /** Aborts all scripts that were interrupted and are waiting to be retried. Returns false if there are none. */
  kill(): boolean {
    this.#forgetAbandoned(this.#options.monotonic())
    const waiting = [...this.#unfinished.values()].filter(({ isKilled }) => !isKilled)
    for (const unfinished of waiting) unfinished.isKilled = true
    return waiting.length > 0
  }

  /** Runs the commands of an EXEC. Its scripts are never retried, and share the time limit of one script. */
  runExec<T>(run: () => T): T {
    this.#isInExec = true
    try {
      return run()
    } finally {
      this.#isInExec = false
      this.#exec = undefined
    }
  }

  /**
   * Starts the time budget that an EXEC's scripts share. If scripts may not run right now, it throws `postponed`, which
   * makes the EXEC run again later. Once it has returned, none of the EXEC's scripts is postponed. Call it inside
   * `runExec`.
   */
  admitExec(): void {
    if (this.#exec !== undefined) return
    const now = this.#readClocks()
    if (this.#turnMs >= turnMsMax || now < this.#pauseEndsAt) throw postponed
    this.#exec = { startedAt: now, cpuMs: this.#cpuMs, chargedMs: 0, chargedAt: now }
  }

  #runInExec(attempt: () => void): void {
    this.admitExec()
    const exec = this.#exec!
    const limitMs = this.#options.limitMs()
    const ranMs = Math.min(this.#readClocks() - exec.startedAt, this.#cpuMs - exec.cpuMs)
    if (exec.chargedMs > limitMs && ranMs > execShareMin * limitMs) throw this.#tooLong()
    const hasEnded = this.#endsWithin(limitMs - ranMs, attempt)
    const now = this.#options.monotonic()
    exec.chargedMs += this.#chargeFor(now - exec.chargedAt)
    exec.chargedAt = now
    if (!hasEnded) throw this.#tooLong()
  }
}

function hashOf(args: CommandArguments): string {
  const hash = createHash('sha1')
  for (let i = 0; i < args.count; i++) hash.update(`${args.length(i)} `).update(args.view(i))
  return hash.digest('hex')
}
