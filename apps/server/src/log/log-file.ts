import { closeSync, fchmodSync, fstatSync, openSync, writeSync } from 'node:fs'
import { type Runtime, realRuntime } from '@caskade/engine/internal'
import { type Logger, levels, pino } from 'pino'
import { ConfigError } from '../config/config-error.js'
import { EventLog } from './event-log.js'

export interface Log {
  /** Writes lines of any shape. The node itself logs through `events`. */
  readonly log: Logger
  readonly events: EventLog
  /** Reopens the log file by name. Call it after a program such as logrotate has renamed the file. */
  reopen(): void
  /** Writes the lines that are waiting, and closes the log file. Later lines are dropped. */
  close(): void
}

export interface LogLine extends Record<string, unknown> {
  level: string
  time: string
  event?: string
  msg?: string
  advice?: string
  err?: { message?: string }
}

export interface LogOptions {
  level: string
  file?: string | undefined
  /** Whether to redact the keys and values that error messages and scripts put into log lines. */
  hidesData?: boolean
  /** Called with each line of level `info` or higher, even if `level` keeps the line out of the log. */
  onLine?: (line: LogLine) => void
  runtime?: Runtime
}

const standardError = 2
const hidden = '(hidden)'

/**
 * Redacts quoted text, which is how our messages and `JSON.parse` errors include keys and values. Quoted data may
 * itself contain quotes, so everything up to the last quote is redacted. A recommended `"caskade …"` command is kept.
 */
const withoutQuoted = (text: string): string =>
  text.replace(/("caskade (?:manual [\w/.#-]+|[\w -]+)")|"[\s\S]*"/g, (_, command?: string) => command ?? hidden)

/**
 * A `JSON.parse` reviver that redacts user data in the log lines of an encrypted node. The field `key` holds a record's
 * key, and `text` holds a script's log output.
 */
export function hideData(name: string, value: unknown): unknown {
  if (typeof value !== 'string') return value
  return name === 'key' || name === 'text' ? hidden : withoutQuoted(value)
}

/**
 * Opens a log file for appending. Its lines can name keys, so a file that all users may access gets mode 0600 like a new
 * one. Access for only a group is taken as the operator's choice.
 */
function openPrivately(path: string): number {
  const descriptor = openSync(path, 'a', 0o600)
  try {
    const stats = fstatSync(descriptor)
    if (stats.isFile() && (stats.mode & 0o007) !== 0) fchmodSync(descriptor, 0o600)
  } catch {
    // Only its owner may change a file's mode, and some file systems have none.
  }
  return descriptor
}

/**
 * Writes JSON lines to a file or to standard error. Writes are synchronous, so that no line is lost if the process
 * crashes. Lines that cannot be written, for example to a full disk, are dropped and counted. Keys, values and
 * passwords must not be logged.
 */
export function createLog({ level, file, hidesData = false, onLine, runtime = realRuntime }: LogOptions): Log {
  let descriptor: number | undefined
  try {
    descriptor = file === undefined ? standardError : openPrivately(file)
  } catch (error) {
    throw new ConfigError(`cannot write the log file: ${Error.isError(error) ? error.message : error}`)
  }
  // Set when a line was only partly written, as on a full disk. The next line then starts with a line feed.
  let endsMidLine = false
  let lostLines = 0
  const append = (to: number, line: string): boolean => {
    const bytes = Buffer.from(endsMidLine ? `\n${line}` : line)
    try {
      endsMidLine = writeSync(to, bytes) < bytes.length
      return !endsMidLine
    } catch {
      return false
    }
  }
  const rank = (name: string) => levels.values[name] ?? Number.POSITIVE_INFINITY
  const write = (json: string): void => {
    const fields = JSON.parse(json, hidesData ? hideData : undefined) as LogLine
    onLine?.(fields)
    if (descriptor === undefined || rank(fields.level) < rank(level)) return
    if (!append(descriptor, hidesData ? `${JSON.stringify(fields)}\n` : json))
      lostLines += fields.event === 'log-lines-lost' ? Number(fields.lines) : 1
    else if (lostLines > 0) {
      const lines = lostLines
      lostLines = 0
      logEvent('log-lines-lost', { lines })
    }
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
  const events = new EventLog(log, runtime)
  const logEvent = events.of()
  const closeFile = () => {
    if (descriptor !== undefined && descriptor !== standardError) closeSync(descriptor)
    descriptor = undefined
  }
  return {
    log,
    events,
    reopen() {
      if (descriptor === undefined) return
      if (file === undefined) return logEvent('log-not-reopened', { hasFile: false })
      try {
        const reopened = openPrivately(file)
        closeFile()
        descriptor = reopened
        logEvent('log-reopened')
      } catch (error) {
        logEvent('log-not-reopened', { err: error })
      }
    },
    close() {
      events.close()
      closeFile()
    },
  }
}

/** Returns the default for the `log-level` setting. On a terminal, only warnings and errors are useful. */
export function defaultLogLevel(toFile: boolean, terminal: boolean): string {
  return !toFile && terminal ? 'warn' : 'info'
}
