import {
  checkIndexDefinition,
  checkIndexName,
  checkIndexQuery,
  type Entry,
  type IndexQuery,
  type StoreIndexes,
} from '@caskade/engine'
import { recordOf } from './records.js'
import type { Argument, Reply } from './resp.js'

/** Asks any node. Each of these requests may be repeated. */
type Ask = (args: readonly Argument[]) => Promise<Reply>

const pageRecordsMax = 1000
const cursorOf = (reply: Buffer) => (reply.length === 0 ? {} : { cursor: reply.toString() })

function queryArguments({ eq = [], reverse, limit = pageRecordsMax, cursor, ...bounds }: IndexQuery): Argument[] {
  const args: Argument[] = eq.flatMap((value) => ['EQ', JSON.stringify(value)])
  for (const [name, value] of Object.entries(bounds)) if (value !== undefined) args.push(name, JSON.stringify(value))
  if (reverse === true) args.push('REV')
  if (cursor !== undefined) args.push('CURSOR', cursor)
  return [...args, 'LIMIT', Math.min(limit, pageRecordsMax)]
}

function entryOf([key, reply]: [Buffer, Reply]): Entry {
  const { value, tag, version, expiresAt } = recordOf(key, reply)!
  return { key, value, tag, version, expiresAt, sequence: 0, writtenAt: 0 }
}

export const indexRequests = (ask: Ask): StoreIndexes => ({
  async create(name, definition) {
    checkIndexDefinition(name, definition)
    return (await ask(['CASKADE.INDEX', 'CREATE', name, definition.prefix ?? '', ...definition.paths])) === 1
  },
  async drop(name) {
    checkIndexName(name)
    return (await ask(['CASKADE.INDEX', 'DROP', name])) === 1
  },
  list: async () => JSON.parse(String(await ask(['CASKADE.INDEX', 'LIST']))),
  async query(name, query = {}) {
    checkIndexName(name)
    checkIndexQuery(query)
    const [cursor, ...found] = (await ask(['CASKADE.QUERY', name, ...queryArguments(query)])) as [
      Buffer,
      ...[Buffer, Reply][],
    ]
    return { entries: found.map(entryOf), ...cursorOf(cursor) }
  },
  async check(name, from) {
    checkIndexName(name)
    const reply = await ask(['CASKADE.INDEX', 'CHECK', name, ...(from === undefined ? [] : [from])])
    const [cursor, records, entries, missing, extra] = reply as [Buffer, number, number, Buffer[], Buffer[]]
    return { records, entries, missing, extra, ...cursorOf(cursor) }
  },
})
