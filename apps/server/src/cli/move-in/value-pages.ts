import { sequenceMax } from '@caskade/engine'
import type { Argument } from '../../rdb/rdb-format.js'
import { streamNodeEntries } from '../../rdb/rdb-writer.js'
import type { RedisConnection, RedisReply } from '../files/redis-connection.js'
import { scanPages } from './key-scan.js'

/* Reads large collections page by page, with commands that both Redis and Caskade support. */

export const sizeCommands = { list: 'LLEN', set: 'SCARD', zset: 'ZCARD', hash: 'HLEN', stream: 'XLEN' } as const
const membersPerPage = streamNodeEntries

export type Entry = [id: Buffer, fields: Buffer[]]

export async function* listPages(link: RedisConnection, key: Buffer): AsyncGenerator<Buffer[], undefined> {
  for (let first = 0; ; first += membersPerPage) {
    const elements = (await link.call('LRANGE', key, `${first}`, `${first + membersPerPage - 1}`)) as Buffer[]
    if (elements.length === 0) return
    yield elements
  }
}

/** Yields pages of a collection's members. For a hash or sorted set, names alternate with values or scores. */
export const memberPages = (
  link: RedisConnection,
  key: Buffer,
  type: 'set' | 'zset' | 'hash',
): AsyncGenerator<Buffer[], undefined> => scanPages(link, [`${type[0]}SCAN`, key])

/** Pages of `XRANGE` or `XPENDING`, whose items begin with an id. */
async function* idPages<Item extends [Buffer, ...unknown[]]>(
  link: RedisConnection,
  argsOf: (first: string, count: string) => Argument[],
): AsyncGenerator<Item[], undefined> {
  for (let first = '-'; ;) {
    const items = (await link.call(...argsOf(first, `${membersPerPage}`))) as unknown as Item[]
    if (items.length > 0) yield items
    if (items.length < membersPerPage) return
    // Compute the next id, because Redis 5 has no exclusive ranges.
    const [ms, sequence] = `${items.at(-1)![0]}`.split('-').map(BigInt) as [bigint, bigint]
    if (ms === sequenceMax && sequence === sequenceMax) return
    first = sequence === sequenceMax ? `${ms + 1n}-0` : `${ms}-${sequence + 1n}`
  }
}

export const entryPages = (link: RedisConnection, key: Buffer): AsyncGenerator<Entry[], undefined> =>
  idPages(link, (first, count) => ['XRANGE', key, first, '+', 'COUNT', count])

type Pending = [id: Buffer, consumer: Buffer, idleMs: number, deliveries: number]

export const pendingPages = (
  link: RedisConnection,
  key: Buffer,
  group: Buffer,
  ...consumer: Buffer[]
): AsyncGenerator<Pending[], undefined> =>
  idPages(link, (first, count) => ['XPENDING', key, group, first, '+', count, ...consumer])

/** Converts a flat reply of alternating names and values, as from XINFO, into an object. */
export const parseInfoMap = (reply: RedisReply): Record<string, RedisReply> =>
  Object.fromEntries((reply as RedisReply[]).flatMap((name, i, all) => (i % 2 === 0 ? [[`${name}`, all[i + 1]!]] : [])))

export const parseScore = (text: RedisReply): number => Number(`${text}`.replace('inf', 'Infinity'))
