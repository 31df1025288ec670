import { type Exchange, get, httpGet, httpPut, set } from './requests.js'

/** The nodes and records that a row needs. */
export type SetupName = 'memtable' | 'tables' | 'strong' | 'lww'

export interface Row {
  readonly name: string
  readonly setup: SetupName
  /** Whether the node that gets the requests leads all their keys. Otherwise it leads a third of them. */
  readonly isAtLeader: boolean
  readonly port: 'resp' | 'http'
  /** The keys in each pipeline or batch. */
  readonly depth: number
  exchangeOf(keys: readonly string[]): Exchange
}

type Requests = Record<string, Pick<Row, 'port' | 'depth' | 'exchangeOf'>>

const reads: Requests = {
  get: { port: 'resp', depth: 1, exchangeOf: get },
  'get-p16': { port: 'resp', depth: 16, exchangeOf: get },
  'http-get': { port: 'http', depth: 1, exchangeOf: httpGet },
  'http-get-batch': { port: 'http', depth: 16, exchangeOf: httpGet },
}
const writes: Requests = {
  set: { port: 'resp', depth: 1, exchangeOf: set },
  'set-p16': { port: 'resp', depth: 16, exchangeOf: set },
  'http-put': { port: 'http', depth: 1, exchangeOf: httpPut },
  'http-put-batch': { port: 'http', depth: 16, exchangeOf: httpPut },
}

const rowsOf = (group: string, setup: SetupName, isAtLeader: boolean, requests: Requests): Row[] =>
  Object.entries(requests).map(([name, request]) => ({ name: `${group}-${name}`, setup, isAtLeader, ...request }))

/** Reads come before writes, because the first read of a new record would add its verification to their rows. */
export const allRows: readonly Row[] = [
  ...rowsOf('one-memtable', 'memtable', true, { ...reads, ...writes }),
  ...rowsOf('one-tables', 'tables', true, reads),
  ...(['strong', 'lww'] as const).flatMap((setup) =>
    [reads, writes].flatMap((requests) => [
      ...rowsOf(`${setup}-leader`, setup, true, requests),
      ...rowsOf(`${setup}-any`, setup, false, requests),
    ]),
  ),
]

/** The row with this name, or else the rows whose names contain these whole words, such as `strong-any` or `p16`. */
export function rowsMatching(words: string): Row[] {
  const named = allRows.filter(({ name }) => name === words)
  return named.length > 0 ? named : allRows.filter(({ name }) => `-${name}-`.includes(`-${words}-`))
}
