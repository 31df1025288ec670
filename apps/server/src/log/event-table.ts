import { manualPage } from '../manual-page.js'
import { bytesText, countOf, durationText } from '../number-text.js'
import { clientEvents } from './client-events.js'
import { clusterEvents } from './cluster-events.js'
import { commonAdvice, type EventRow, type Fields } from './event-row.js'
import { nodeEvents } from './node-events.js'
import { repairEvents } from './repair-events.js'
import { storeEvents } from './store-events.js'

/** All events that a node logs, under the headings that they have in the manual. */
export const eventTable: Readonly<Record<string, readonly EventRow[]>> = {
  'Lost writes and corruption': repairEvents,
  'Members and partitions': clusterEvents,
  'Disks and stores': storeEvents,
  Clients: clientEvents,
  'Start, stop and settings': nodeEvents,
}

const rowsByEvent = Map.groupBy(Object.values(eventTable).flat(), ({ event }) => event)

export const rowOf = (event: string, fields: Fields): EventRow | undefined =>
  rowsByEvent.get(event)?.find(({ when = {} }) => Object.entries(when).every(([name, value]) => fields[name] === value))

/** The row of an event that the table lacks. Such an event is still logged, although the tests allow none. */
export const unknownRow = (event: string): EventRow => ({
  event,
  level: 'warn',
  text: 'this event has no description',
  advice: commonAdvice.report,
})

function fieldText(name: string, value: unknown): string {
  if (name === 'partitions') {
    const partitions = new Set(value as number[] | undefined)
    if (partitions.size === 0) return 'some partitions'
    return partitions.size === 1 ? `partition ${[...partitions][0]}` : countOf(partitions.size, 'partition')
  }
  if (value === undefined) return `{${name}}`
  if (name === 'member' || name === 'relay') return value === null ? 'a node without a number' : `node ${value}`
  if (/bytes$/i.test(name)) return bytesText(Number(value))
  if (name.endsWith('Ms')) return durationText(Math.abs(Number(value)))
  return name.endsWith('Seconds') ? durationText(1000 * Number(value)) : String(value)
}

/** Returns the row's sentence, without the cause. Placeholders of missing fields stay in it. */
export const sentenceOf = ({ text }: EventRow, fields: Fields): string =>
  text.replace(/\{(\w+)\}/g, (_, name: string) => fieldText(name, fields[name]))

export function sentenceWithCause(row: EventRow, fields: Fields): string {
  const cause = typeof row.cause === 'function' ? row.cause(fields) : row.cause && fields[row.cause]
  if (cause === undefined) return sentenceOf(row, fields)
  // A combined line may have a cause for each partition.
  return `${sentenceOf(row, fields)}: ${Array.isArray(cause) ? `${cause[0]}, and ${cause.length - 1} more` : cause}`
}

export const adviceOf = ({ advice, page }: EventRow): string | undefined =>
  advice && page ? `${advice} See ${manualPage(page)}.` : advice
