import {
  checkIndexDefinition,
  checkIndexName,
  checkIndexQuery,
  type Entry,
  type IndexQuery,
  type StoreIndexes,
} from '@caskade/engine'
import { stringifyJson } from '@caskade/engine/internal'
import { recordOf } from './records.js'
import type { Argument, Reply } from './resp.js'

/** Sends a command to any node. The command may be retried, so it must be idempotent. */
type SendCommand = (args: readonly Argument[]) => Promise<Reply>

/** A node of 0.6.0 sends no `unindexed`. */
type CheckReply = [
  cursor: Buffer,
  records: number,
  entries: number,
  missing: Buffer[],
  extra: Buffer[],
  unindexed?: Buffer,
]

const pageRecordsMax = 1000
const cursorOf = (reply: Buffer) => (reply.length === 0 ? {} : { cursor: reply.toString() })

function queryArguments({ eq = [], reverse, limit = pageRecordsMax, cursor, ...bounds }: IndexQuery): Argument[] {
  const args: Argument[] = eq.flatMap((value) => ['EQ', stringifyJson(value)])
  for (const [name, value] of Object.entries(bounds)) if (value !== undefined) args.push(name, stringifyJson(value))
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
  async explain(name, query = {}) {
    checkIndexName(name)
    checkIndexQuery(query)
    return String(await send(['CASKADE.QUERY', name, ...queryArguments(query), 'EXPLAIN'])) || undefined
  },
  async check(name, from) {
    checkIndexName(name)
    const reply = await send(['CASKADE.INDEX', 'CHECK', name, ...(from === undefined ? [] : [from])])
    const [cursor, records, entries, missing, extra, unindexed] = reply as CheckReply
    return { records, entries, missing, extra, unindexed: JSON.parse(String(unindexed ?? '{}')), ...cursorOf(cursor) }
  },
})
