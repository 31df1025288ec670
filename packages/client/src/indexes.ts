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

/** Sends a command to any node. The command may be retried, so it must be idempotent. */
type SendCommand = (args: readonly Argument[]) => Promise<Reply>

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

export const indexRequests = (send: SendCommand): StoreIndexes => ({
  async create(name, definition) {
    checkIndexDefinition(name, definition)
    return (await send(['CASKADE.INDEX', 'CREATE', name, definition.prefix ?? '', ...definition.paths])) === 1
  },
  async drop(name) {
    checkIndexName(name)
    return (await send(['CASKADE.INDEX', 'DROP', name])) === 1
  },
  list: async () => JSON.parse(String(await send(['CASKADE.INDEX', 'LIST']))),
  async query(name, query = {}) {
    checkIndexName(name)
    checkIndexQuery(query)
    const [cursor, ...entries] = (await send(['CASKADE.QUERY', name, ...queryArguments(query)])) as [
      Buffer,
      ...[Buffer, Reply][],
    ]
    return { entries: entries.map(entryOf), ...cursorOf(cursor) }
  },
  async check(name, from) {
    checkIndexName(name)
    const reply = await send(['CASKADE.INDEX', 'CHECK', name, ...(from === undefined ? [] : [from])])
    const [cursor, records, entries, missing, extra] = reply as [Buffer, number, number, Buffer[], Buffer[]]
    return { records, entries, missing, extra, ...cursorOf(cursor) }
  },
})
