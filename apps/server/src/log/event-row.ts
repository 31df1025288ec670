export type Level = 'info' | 'warn' | 'error' | 'fatal'

export type Fields = Readonly<Record<string, unknown>>

/** A state of the cluster that a warning reports. `member` is the node that the line names. */
export type Condition =
  'member-down' | 'any-down' | 'recopy-held' | 'link-broken' | 'unfit' | 'disk-full' | 'copies-paused'

/** A row of the table of events, from which the log, the admin page and the manual take their texts. */
export interface EventRow {
  readonly event: string
  /** Restricts the row to lines with these field values. The first matching row of an event applies. */
  readonly when?: Fields
  readonly level: Level
  /**
   * What happened. `{name}` stands for a field of the line. The admin page shows this sentence to all users, so such a
   * field must never hold keys, values or error messages.
   */
  readonly text: string
  /** The field with the cause, or a function that describes it. Only the log appends the cause to the sentence. */
  readonly cause?: string | ((fields: Fields) => unknown)
  /** What to do. The admin page shows the events that have advice. */
  readonly advice?: string
  /** The advice applies only while this holds. Afterwards, the admin page marks the warning as over. */
  readonly lastsWhile?: Condition
  /** The page of the manual that has the details, relative to `docs/`. */
  readonly page?: string
  /**
   * How to log an event that can recur quickly. Other events get a line each.
   * - `combined`: a burst becomes one line, see `Bursts`.
   * - `retried`: the same, for the failures of one job. They may differ in numbers, as in the names of new files.
   * - `limited`: only for events that clients or other outsiders can cause at will, see `RateLimit`.
   */
  readonly repeats?: 'combined' | 'retried' | 'limited'
  /** Whether the event ends a failure or the process. All bursts then end, and their waiting lines come before it. */
  readonly endsBursts?: true
  /** The fields whose values differ between the partitions of a combined line. */
  readonly perPartition?: readonly string[]
}

/** A warning about a job that the node repeats until it succeeds. */
export const retried = (event: string, text: string, advice: string, page?: string): EventRow => ({
  event,
  level: 'warn',
  text,
  cause: ({ message, reason, code }) => message ?? reason ?? code,
  advice,
  ...(page && { page }),
  repeats: 'retried',
})

/** Advice that several rows share. */
export const commonAdvice = {
  checkDirectory: 'Check the free space and the permissions of the data directory.',
  checkDisk: 'Check the disk and its free space.',
  freeSpace: 'Free some space, or delete keys, but never files in the data directory. Stop no other node meanwhile.',
  raiseOpenFiles: 'Raise the limit of open files (ulimit -n, or LimitNOFILE with systemd).',
  restartAfterDiskFailure: 'Check the disk, then restart the node. Until then it may refuse all writes.',
  scrub: 'Check the disk, and run "caskade check --cluster".',
  report: 'If it happens again, report it as a bug, with the lines of the log around this time.',
  retriedTask:
    'The node tries again. Check the free disk space, and in a cluster that a majority of the nodes is alive.',
} as const
