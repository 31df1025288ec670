import { closeSync, openSync, writeSync } from 'node:fs'
import { type Logger, levels, pino } from 'pino'
import { ConfigError } from './config/config-error.js'

export type { Logger }

export interface Log {
  readonly log: Logger
  /** Opens the log file again by its name. To be called after a program such as logrotate renamed it. */
  reopen(): void
  /** Later lines are dropped. */
  close(): void
}

export interface LogLine extends Record<string, unknown> {
  level: string
  time: string
  event?: string
  msg?: string
  err?: { message?: string }
}

export interface LogOptions {
  level: string
  file?: string | undefined
  /** Also hides the keys and values that errors and scripts quote. */
  hidesData?: boolean
  /** Gets each line from the level `info` on, also those that are not written. */
  onLine?: (line: LogLine) => void
}

const standardError = 2
const hidden = '(hidden)'

/**
 * Messages put keys and pieces of values in double quotes, and so does `JSON.parse`. What is quoted may have quotes itself, so
 * everything up to the last one goes. A command that the message recommends stays.
 */
const withoutQuoted = (text: string): string =>
  text.replace(/"caskade [\w -]+"|"[\s\S]*"/g, (quoted) => (/^"caskade [\w -]+"$/.test(quoted) ? quoted : hidden))

/** For `JSON.parse` of a line that a node with encrypted files logs. `key` is a key of a record, and `text` is what a script has logged. */
export function hideData(name: string, value: unknown): unknown {
  if (typeof value !== 'string') return value
  return name === 'key' || name === 'text' ? hidden : withoutQuoted(value)
}

/**
 * Writes JSON lines to a file or to standard error. Writes are synchronous, so that no line is lost if the process
 * crashes. Lines that cannot be written, for example to a full disk, are dropped. Keys, values and passwords must not
 * be logged.
 */
export function createLog({ level, file, hidesData = false, onLine }: LogOptions): Log {
  const open = (path: string) => openSync(path, 'a')
  let descriptor: number | undefined
  try {
    descriptor = file === undefined ? standardError : open(file)
  } catch (error) {
    throw new ConfigError(`cannot write the log file: ${error instanceof Error ? error.message : error}`)
  }
  // The disk became full in the middle of a line. The next line then starts with a line feed.
  let endsMidLine = false
  const rank = (name: string) => levels.values[name] ?? Number.POSITIVE_INFINITY
  const write = (json: string) => {
    const fields = JSON.parse(json, hidesData ? hideData : undefined) as LogLine
    const line = hidesData ? `${JSON.stringify(fields)}\n` : json
    onLine?.(fields)
    if (descriptor === undefined || rank(fields.level) < rank(level)) return
    const bytes = Buffer.from(endsMidLine ? `\n${line}` : line)
    try {
      endsMidLine = writeSync(descriptor, bytes) < bytes.length
    } catch {}
  }
  const log = pino(
    {
      level: rank(level) < rank('info') ? level : 'info',
      base: { pid: process.pid },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write },
  )
  const close = () => {
    if (descriptor !== undefined && descriptor !== standardError) closeSync(descriptor)
    descriptor = undefined
  }
  return {
    log,
    reopen() {
      if (descriptor === undefined) return
      if (file === undefined) {
        log.info({ event: 'log-not-reopened' }, 'SIGHUP reopens a log file; this node logs to standard error')
        return
      }
      try {
        const reopened = open(file)
        close()
        descriptor = reopened
        log.info({ event: 'log-reopened' })
      } catch (error) {
        log.error(
          { event: 'log-not-reopened', err: error },
          'the log file cannot be reopened; the old one stays in use',
        )
      }
    },
    close,
  }
}

type WriteLine = (level: 'info' | 'warn' | 'error', fields: object, message: string) => void

const repeatsMax = 10
const repeatWindowMs = 60_000

/**
 * For events that clients can cause, so that they cannot fill the disk with log lines: writes each message at most
 * `repeatsMax` times per minute and counts the others. There must be few different messages, so they must not include
 * text of clients.
 */
export function limitRepeats(log: Logger, now: () => number = () => performance.now()): WriteLine {
  const windows = new Map<string, { start: number; lines: number }>()
  return (level, fields, message) => {
    let window = windows.get(message)
    if (window === undefined || now() - window.start >= repeatWindowMs) {
      const suppressed = (window?.lines ?? 0) - repeatsMax
      if (suppressed > 0) log[level]({ suppressed }, `suppressed: ${message}`)
      window = { start: now(), lines: 0 }
      windows.set(message, window)
    }
    if (window.lines++ < repeatsMax) log[level](fields, message)
  }
}

/** For the setting `log-level` if it is unset. On a terminal only warnings and errors are useful. */
export function defaultLogLevel(toFile: boolean, terminal: boolean): string {
  return !toFile && terminal ? 'warn' : 'info'
}
