import { get } from 'node:http'
import { json } from 'node:stream/consumers'
import { sum } from './turns.js'

/** Point reads of LSM stores since they were opened. `tables` includes those that the row cache answered. */
export interface ReadCounts {
  readonly memtables: number
  readonly tables: number
}

/** To spread into a row. */
export interface TableReads {
  tableReadPercent?: number
}

export const tableReadsHeading = '% of reads from tables'

/** Adds up `StoreStats.details` of several stores. Bitcask stores and older releases have no counters, and give zeros. */
export const readCountsOf = (...details: Readonly<Record<string, number>>[]): ReadCounts => ({
  memtables: sum(details.map((each) => each['lsm.reads.memtables'] ?? 0)),
  tables: sum(details.map((each) => each['lsm.reads.tables'] ?? 0)),
})

/**
 * Asks a server for its status, because the first request for /metrics would load further modules into it. The
 * connection is new each time: a server that was stopped may close an idle one as soon as it continues.
 */
export async function readCountsAt(url: string): Promise<ReadCounts> {
  const status = await new Promise<unknown>((resolve, reject) => {
    get(`${url}/api/v1/status`, { agent: false }, (response) => resolve(json(response))).on('error', reject)
  })
  return readCountsOf((status as { store?: { details?: Record<string, number> } }).store?.details ?? {})
}

/** Has no field if no read was counted in between. Take both counts outside of any timed interval. */
export function tableReadsBetween(before: ReadCounts | undefined, after: ReadCounts | undefined): TableReads {
  if (before === undefined || after === undefined) return {}
  const tables = after.tables - before.tables
  const all = tables + after.memtables - before.memtables
  return all > 0 ? { tableReadPercent: Math.round((100 * tables) / all) } : {}
}
