import type { Runtime } from '@caskade/engine/internal'
import type { Logger } from 'pino'
import { Bursts } from './bursts.js'
import type { EventRow, Fields } from './event-row.js'
import { adviceOf, rowOf, sentenceOf, sentenceWithCause, unknownRow } from './event-table.js'
import { RateLimit } from './rate-limit.js'

/**
 * Logs an event of the table in `event-table.ts`. `sentence` takes the place of the row's, if the caller has a more
 * specific one. Keys, values and passwords must not be logged.
 */
export type LogEvent = (event: string, fields?: Fields, sentence?: string) => void

/** The components whose sentences begin with the event's name, by which users match the cluster's lines. */
const namingComponents = ['cluster', 'store', 'bucket-store', 'journal'] as const

export type Component = (typeof namingComponents)[number] | 'resp' | 'http' | 'tls'

/** The logs that are open. They write their waiting lines if the process exits without closing them. */
const openLogs = new Set<EventLog>()

function closeOpenLogs(): void {
  for (const log of openLogs) log.close()
}

/** Turns a node's events into log lines with a level, a sentence and advice. */
export class EventLog {
  /** The number of each member, by its node id. */
  members: ReadonlyMap<unknown, number> = new Map()
  readonly #logger: Logger
  readonly #bursts: Bursts
  readonly #rateLimit: RateLimit

  constructor(logger: Logger, runtime: Runtime) {
    this.#logger = logger
    this.#bursts = new Bursts(runtime)
    this.#rateLimit = new RateLimit(runtime)
    if (openLogs.size === 0) process.on('exit', closeOpenLogs)
    openLogs.add(this)
  }

  /** Returns the function with which a component logs, or the node itself. */
  of(component?: Component): LogEvent {
    return (event, fields = {}, sentence) => this.#log(component, event, fields, sentence)
  }

  /** Writes the lines and counts that are still waiting. Later events are written at once. */
  close(): void {
    this.#bursts.close()
    this.#rateLimit.close()
    openLogs.delete(this)
    if (openLogs.size === 0) process.off('exit', closeOpenLogs)
  }

  #log(component: Component | undefined, event: string, given: Fields, sentence: string | undefined): void {
    const fields = { component, event, ...(component === 'cluster' && this.#memberIn(given)), ...given }
    const row = rowOf(event, fields) ?? unknownRow(event)
    const prefix = namingComponents.some((each) => each === component) ? `${event}: ` : ''
    const write = (line: Fields): void => this.#write(row, line, prefix + (sentence ?? sentenceWithCause(row, line)))
    if (row.endsBursts) this.#bursts.close()
    if (row.repeats === undefined || !openLogs.has(this)) write(fields)
    else if (row.repeats !== 'limited') this.#bursts.add(row, fields, write)
    else {
      const kind = prefix + (sentence ?? sentenceOf(row, fields))
      const report = (suppressed: number): void =>
        this.#logger[row.level]({ component, event, suppressed }, `suppressed: ${kind}`)
      if (this.#rateLimit.admits(`${component} ${row.level} ${kind}`, report)) write(fields)
    }
  }

  /** Returns the number of the node that a cluster event names by its id, or `null` for a node that has none. */
  #memberIn({ peer, node, from, address }: Fields): Fields | undefined {
    const id = peer ?? node ?? from ?? (this.members.has(address) ? address : undefined)
    return id === undefined ? undefined : { member: this.members.get(id) ?? null }
  }

  #write(row: EventRow, fields: Fields, sentence: string): void {
    this.#logger[row.level]({ ...fields, advice: adviceOf(row) }, sentence)
  }
}
