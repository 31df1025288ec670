import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command } from '../command.js'

const argumentsMax = 32
const argumentBytesMax = 128
/**
 * Length of the window in which `admitsWait` limits the slow log entries for commands that were slow because they
 * waited.
 */
const windowMs = 250

export interface SlowEntry {
  id: number
  timeSeconds: number
  microseconds: number
  /**
   * Returns the command's arguments, formatted by `shownArguments`. They are computed lazily, because most entries are
   * never read.
   */
  args: () => string[]
  address: string
  name: string
}

/** The SLOWLOG: the latest commands that took at least `threshold` microseconds. */
export class SlowLog {
  /** Minimum duration of a logged command, in microseconds. A negative value disables the log. */
  threshold = 10_000
  entriesMax = 128
  /** The logged commands, oldest first. */
  entries: SlowEntry[] = []
  #nextId = 0
  #window = { endMs: Number.NEGATIVE_INFINITY, waits: 0, longestMs: 0 }

  isSlow(ms: number): boolean {
    return ms * 1000 >= this.threshold && this.threshold >= 0
  }

  /**
   * Whether to log a command that was slow because it waited for `ms`. Under overload all commands wait, and logging
   * each would add load and evict the entry of the command that caused the overload. So once such commands have filled
   * half the log within `windowMs`, a further one is logged only if its wait is the longest so far.
   */
  admitsWait(ms: number, nowMs: number): boolean {
    if (nowMs >= this.#window.endMs) this.#window = { endMs: nowMs + windowMs, waits: 0, longestMs: 0 }
    const window = this.#window
    if (window.waits >= this.entriesMax / 2 && ms <= window.longestMs) return false
    window.waits++
    window.longestMs = Math.max(window.longestMs, ms)
    return true
  }

  add(args: SlowEntry['args'], ms: number, wallMs: number, address: string, name: string): SlowEntry {
    const timeSeconds = Math.floor(wallMs / 1000)
    const entry = { id: this.#nextId++, timeSeconds, microseconds: Math.floor(ms * 1000), args, address, name }
    if (this.entries.push(entry) > this.entriesMax) this.entries.shift()
    return entry
  }

  trim(): void {
    this.entries.splice(0, this.entries.length - this.entriesMax)
  }
}

/** Returns the arguments as the slow log shows them: in latin1, shortened as in Redis, and with secrets redacted. */
export function shownArguments({ isSecret }: Command, args: CommandArguments): string[] {
  const texts: string[] = []
  for (let i = 0; i < Math.min(args.count, argumentsMax); i++) {
    if (i === argumentsMax - 1 && args.count > argumentsMax) texts.push(`... (${args.count - i} more arguments)`)
    else texts.push(isSecret?.(i, args) === true ? '(redacted)' : shortened(args.bytes, args.start(i), args.end(i)))
  }
  return texts
}

export function shortened(bytes: Buffer, start: number, end: number): string {
  const shown = bytes.toString('latin1', start, Math.min(end, start + argumentBytesMax))
  return end - start <= argumentBytesMax ? shown : `${shown}... (${end - start - argumentBytesMax} more bytes)`
}
