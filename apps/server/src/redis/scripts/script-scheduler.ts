import { createHash } from 'node:crypto'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { ScriptLimitError } from '../../lua/lua.js'
import { postponed } from '../command.js'

export interface ScriptSchedulerOptions {
  readonly monotonic: () => number
  /** The processor time of the process. */
  readonly cpuMs: () => number
  /** Calls back when the event loop has served others. */
  readonly afterTurn: (callback: () => void) => void
  readonly firstAttemptMs: () => number
  readonly limitMs: () => number
  /** A script has reached the limit. Returns what to throw if it can have more time elsewhere. */
  readonly offload?: () => Error | undefined
}

/** A command whose script has not ended in the time that it had. */
interface UnfinishedScript {
  readonly previousMs: number
  /** When the command last tried to run. */
  seenAt: number
  isKilled: boolean
}

/** An EXEC with scripts. */
interface ExecBudget {
  readonly startedAt: number
  /** At its start. */
  readonly cpuMs: number
  /** How much of the time limit it had used at `chargedAt`. */
  chargedMs: number
  chargedAt: number
}

/** When scripts have taken so long in a turn of the event loop, the others wait. */
const turnMsMax = 50
/** If long ones have used that time, short ones still have so much together, and each of them `shortMs`. */
const reserveMs = 20
const shortMs = 2
/** Each attempt has so many times as long as the one before. */
const growth = 4
/** Where several scripts share the time limit, a stall of any length takes at most this part of it. */
const stallShareMax = 1 / 10
/** Stalls end no EXEC before it has had the processor for this part of the time limit. */
const execShareMin = 1 / 4
/** So often an attempt gets back the time in which the process has waited for a processor. */
const extensionsMax = 2
export const killedMessage = 'Script killed by user with SCRIPT KILL...'
const attemptTimeout = Symbol('the time of the attempt is over')

/**
 * Decides when scripts run, and for how long. A node does nothing else while a script runs. So a long script is stopped, its
 * writes are taken back, and after a pause for other clients and for SCRIPT KILL it begins again, with more time.
 *
 * The process may stall at any moment, so the clock alone only makes scripts wait. A script is stopped only in `check`, which
 * one that does little work never calls.
 */
export class ScriptScheduler {
  readonly #options: ScriptSchedulerOptions
  /** By a hash of the command. */
  readonly #unfinished = new Map<string, UnfinishedScript>()
  #turnMs = 0
  #usedReserveMs = 0
  /** In this turn a script was stopped, or has had the processor for half of the turn. */
  #hasLongScript = false
  #compilingMs = 0
  /** Scripts that were stopped, and have not been short since. */
  readonly #long = new WeakSet<object>()
  /** For how long the latest attempt has had the processor, and for how long it has waited for one. */
  #ranMs = 0
  #stalledMs = 0
  /** The latest attempt has called `check`. */
  #hasWorked = false
  /** Until then, only first attempts run. */
  #pauseEndsAt = 0
  #deadline = 0
  #extensions = 0
  /** When the processor time was read, and what it was. */
  #readAt = Number.NEGATIVE_INFINITY
  #cpuMs = 0
  #isInExec = false
  #exec: ExecBudget | undefined

  constructor(options: ScriptSchedulerOptions) {
    this.#options = options
  }

  /** A script must call it regularly, once it has done more work than a short one. */
  readonly check = (): void => {
    const now = this.#options.monotonic()
    this.#hasWorked = true
    if (now <= this.#deadline) return
    this.#deadline += this.#waitedMs(now)
    if (now > this.#deadline || ++this.#extensions > extensionsMax) throw attemptTimeout
  }

  /** For how long the process has not run since the last call. */
  #waitedMs(now: number): number {
    const cpuMs = this.#options.cpuMs()
    const waitedMs = Math.max(0, now - this.#readAt - (cpuMs - this.#cpuMs))
    this.#readAt = now
    this.#cpuMs = cpuMs
    this.#stalledMs += waitedMs
    return waitedMs
  }

  /** The time, with `#cpuMs` nearly as new. A system call for each short script would cost too much. */
  #readClocks(): number {
    const now = this.#options.monotonic()
    if (now - this.#readAt > shortMs) this.#waitedMs(now)
    return now
  }

  /** How much of a shared time limit is used by a time that includes the latest attempt. */
  #chargeFor(elapsedMs: number): number {
    const workedMs = this.#hasWorked ? this.#ranMs : 0
    return workedMs + Math.min(elapsedMs - workedMs, stallShareMax * this.#options.limitMs())
  }

  /** `attempt` runs the script of the command, and has no effect if it throws. This may throw `postponed`. */
  run(script: object, args: CommandArguments, attempt: () => void): void {
    if (this.#isInExec) {
      this.#runInExec(attempt)
      return
    }
    if (this.#turnMs >= turnMsMax) {
      // In a burst of short scripts none is stopped: that would cost the interpreter, with all that it has compiled.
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

  /** For compiling, which cannot be postponed. All calls of a turn share the time limit of one script. */
  runOnce(attempt: () => void): void {
    try {
      if (!this.#endsWithin(this.#options.limitMs() - this.#compilingMs, attempt)) throw this.#tooLong()
    } finally {
      this.#compilingMs += this.#chargeFor(this.#ranMs + this.#stalledMs)
    }
  }

  /** Compiles a script that is about to run. This may throw `postponed`. */
  prepare(compile: () => void): void {
    if (this.#isInExec) this.#runInExec(compile)
    else if (this.#compilingMs >= turnMsMax) throw postponed
    else if (!this.#endsWithin(this.#options.limitMs(), compile)) throw this.#tooLong()
    this.#compilingMs += this.#chargeFor(this.#ranMs + this.#stalledMs)
  }

  /** Returns how long the last attempt of the command was, or 0. */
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

  /** Forgets commands that no longer try to run: their clients have gone, or another node leads now. */
  #forgetAbandoned(now: number): void {
    const before = now - this.#options.limitMs() - 2000
    for (const [hash, { seenAt }] of this.#unfinished) if (seenAt < before) this.#unfinished.delete(hash)
  }

  #endsWithin(allowedMs: number, attempt: () => void): boolean {
    const start = this.#readClocks()
    this.#deadline = start + allowedMs
    this.#extensions = 0
    this.#stalledMs = 0
    this.#hasWorked = false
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

  /** Time that was used for scripts in this turn. */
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
      new ScriptLimitError(`it did not end within ${this.#options.limitMs()} ms. Split its work`)
    )
  }

  /** Ends all scripts that wait for another attempt. False: there are none. */
  kill(): boolean {
    this.#forgetAbandoned(this.#options.monotonic())
    const waiting = [...this.#unfinished.values()].filter(({ isKilled }) => !isKilled)
    for (const unfinished of waiting) unfinished.isKilled = true
    return waiting.length > 0
  }

  /** Runs the commands of an EXEC. Its scripts have one attempt, and the time of one script together. */
  runExec<T>(run: () => T): T {
    this.#isInExec = true
    try {
      return run()
    } finally {
      this.#isInExec = false
      this.#exec = undefined
    }
  }

  /** Inside `runExec`: throws `postponed` now, or no script of this EXEC will. */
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
