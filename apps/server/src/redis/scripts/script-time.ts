import { createHash } from 'node:crypto'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { ScriptLimitError } from '../../lua/lua.js'
import { postponed } from '../command.js'

export interface ScriptTimeOptions {
  readonly monotonic: () => number
  /** The processor time of the process. */
  readonly processorMs: () => number
  /** Calls back when the event loop has served others. */
  readonly afterTurn: (callback: () => void) => void
  readonly firstAttemptMs: () => number
  readonly limitMs: () => number
}

/** A command whose script has not ended in the time that it had. */
interface Unfinished {
  readonly hadMs: number
  /** When the command last tried to run. */
  seenAt: number
  isKilled: boolean
}

/** When scripts have taken so long in a turn of the event loop, the others wait. */
const turnMsMax = 50
/** If long ones have used that time, short ones still have so much together, and each of them `shortMs`. */
const reserveMs = 20
const shortMs = 2
/** Each attempt has so many times as long as the one before. */
const growth = 4
/** So many scripts of an EXEC still begin after its time: the process may only have waited for a processor. */
const lateScriptsMax = 10
/** So often an attempt gets back the time in which the process has waited for a processor. */
const extensionsMax = 2
const timeIsOver = Symbol('the time of the attempt is over')

/**
 * Decides when scripts run, and for how long. A node does nothing else while a script runs. So a long script is stopped, its
 * writes are taken back, and after a pause for other clients and for SCRIPT KILL it begins again, with more time.
 */
export class ScriptTime {
  readonly #options: ScriptTimeOptions
  /** By a hash of the command. */
  readonly #unfinished = new Map<string, Unfinished>()
  #turnMs = 0
  #usedReserveMs = 0
  /** One script has taken half of this turn, or more. */
  #hasLongScript = false
  #compilingMs = 0
  /** Scripts that were stopped, and have not been short since. */
  readonly #long = new WeakSet<object>()
  /** How long the latest attempt was. */
  #latestMs = 0
  /** Until then, only first attempts run. */
  #pauseEndsAt = 0
  #deadline = 0
  #extensions = 0
  /** When the processor time was read, and what it was. */
  #readAt = Number.NEGATIVE_INFINITY
  #processorMs = 0
  #isInExec = false
  #exec: { readonly deadline: number; lateScripts: number } | undefined

  constructor(options: ScriptTimeOptions) {
    this.#options = options
  }

  /** The script must call it regularly. */
  readonly check = (): void => {
    const now = this.#options.monotonic()
    if (now <= this.#deadline) return
    this.#deadline += this.#waitedMs(now)
    if (now > this.#deadline || ++this.#extensions > extensionsMax) throw timeIsOver
  }

  /** For how long the process has not run since the last call. */
  #waitedMs(now: number): number {
    const processorMs = this.#options.processorMs()
    const waitedMs = now - this.#readAt - (processorMs - this.#processorMs)
    this.#readAt = now
    this.#processorMs = processorMs
    return Math.max(0, waitedMs)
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
    const hadMs = this.#unfinished.size === 0 ? 0 : this.#resume(hashOf(args))
    const allowedMs = Math.min(hadMs === 0 ? firstAttemptMs() : growth * hadMs, limitMs())
    if (this.#endsWithin(allowedMs, attempt)) {
      if (this.#latestMs < shortMs) this.#long.delete(script)
      return
    }
    this.#long.add(script)
    this.#unfinished.set(hashOf(args), { hadMs: allowedMs, seenAt: monotonic(), isKilled: false })
    throw postponed
  }

  /** For compiling, which cannot be postponed. All calls of a turn share the time limit of one script. */
  runOnce(attempt: () => void): void {
    try {
      if (!this.#endsWithin(this.#options.limitMs() - this.#compilingMs, attempt)) throw this.#tooLong()
    } finally {
      this.#compilingMs += this.#latestMs
    }
  }

  /** Compiles a script that is about to run. This may throw `postponed`. */
  prepare(compile: () => void): void {
    if (this.#isInExec) this.#runInExec(compile)
    else if (this.#compilingMs >= turnMsMax) throw postponed
    else if (!this.#endsWithin(this.#options.limitMs(), compile)) throw this.#tooLong()
    this.#compilingMs += this.#latestMs
  }

  /** Returns how long the last attempt of the command was, or 0. */
  #resume(hash: string): number {
    const now = this.#options.monotonic()
    this.#forgetAbandoned(now)
    const unfinished = this.#unfinished.get(hash)
    if (unfinished === undefined) return 0
    const { hadMs, isKilled } = unfinished
    const wasLast = hadMs >= this.#options.limitMs()
    unfinished.seenAt = now
    if (!isKilled && !wasLast && now < this.#pauseEndsAt) throw postponed
    this.#unfinished.delete(hash)
    if (isKilled) throw new RangeError('Script killed by user with SCRIPT KILL...')
    if (wasLast) throw this.#tooLong()
    return hadMs
  }

  /** Forgets commands that no longer try to run: their clients have gone, or another node leads now. */
  #forgetAbandoned(now: number): void {
    const before = now - this.#options.limitMs() - 2000
    for (const [hash, { seenAt }] of this.#unfinished) if (seenAt < before) this.#unfinished.delete(hash)
  }

  #endsWithin(allowedMs: number, attempt: () => void): boolean {
    const { monotonic } = this.#options
    const start = monotonic()
    this.#deadline = start + allowedMs
    this.#extensions = 0
    // A system call for each short script would cost too much.
    if (start - this.#readAt > 1) this.#waitedMs(start)
    try {
      attempt()
      return true
    } catch (error) {
      if (error !== timeIsOver) throw error
      return false
    } finally {
      const end = monotonic()
      const usedMs = end - start
      this.#latestMs = usedMs
      this.count(usedMs)
      this.#hasLongScript ||= usedMs >= turnMsMax / 2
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

  #tooLong(): ScriptLimitError {
    return new ScriptLimitError(`it did not end within ${this.#options.limitMs()} ms. Split its work`)
  }

  /** Ends all scripts that wait for another attempt. False: there are none. */
  kill(): boolean {
    this.#forgetAbandoned(this.#options.monotonic())
    const waiting = [...this.#unfinished.values()].filter(({ isKilled }) => !isKilled)
    for (const unfinished of waiting) unfinished.isKilled = true
    return waiting.length > 0
  }

  /** Runs the commands of an EXEC. Its scripts have one attempt, and the time of one script together. */
  together<T>(run: () => T): T {
    this.#isInExec = true
    try {
      return run()
    } finally {
      this.#isInExec = false
      this.#exec = undefined
    }
  }

  /** Inside `together`: throws `postponed` now, or no script of this EXEC will. */
  admitExec(): void {
    if (this.#exec !== undefined) return
    const now = this.#options.monotonic()
    if (this.#turnMs >= turnMsMax || now < this.#pauseEndsAt) throw postponed
    this.#exec = { deadline: now + this.#options.limitMs(), lateScripts: 0 }
  }

  #runInExec(attempt: () => void): void {
    this.admitExec()
    const exec = this.#exec!
    const leftMs = exec.deadline - this.#options.monotonic()
    if (leftMs < 0) exec.lateScripts++
    if (exec.lateScripts > lateScriptsMax || !this.#endsWithin(leftMs, attempt)) throw this.#tooLong()
  }
}

function hashOf(args: CommandArguments): string {
  const hash = createHash('sha1')
  for (let i = 0; i < args.count; i++) hash.update(`${args.length(i)} `).update(args.view(i))
  return hash.digest('hex')
}
