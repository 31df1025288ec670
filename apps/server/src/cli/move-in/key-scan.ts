import { isUtf8 } from 'node:buffer'
import { databaseCount } from '@caskade/engine'
import type { Argument } from '../../rdb/rdb-format.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { printable } from '../output/terminal-text.js'

const shownBytesMax = 200

/** Formats a key for a message: quoted, escaped, shortened, and with its database unless that is 0. */
export function keyLabel(database: number, key: Argument): string {
  const bytes = Buffer.from(key)
  const start = bytes.subarray(0, shownBytesMax)
  const text = isUtf8(bytes)
    ? start.toString()
    : start.toString('latin1').replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`)
  return `"${printable(text)}${start.length < bytes.length ? '…' : ''}"${database === 0 ? '' : ` in database ${database}`}`
}

/** Yields the pages of a SCAN, HSCAN, SSCAN or ZSCAN. `start` holds the arguments before the cursor. */
export async function* scanPages(
  link: RedisConnection,
  start: readonly Argument[],
  options: readonly Argument[] = [],
): AsyncGenerator<Buffer[], undefined> {
  let cursor = '0'
  do {
    const [next, items] = (await link.call(...start, cursor, 'COUNT', '200', ...options)) as [Buffer, Buffer[]]
    cursor = next.toString()
    if (items.length > 0) yield items
  } while (cursor !== '0')
}

/**
 * Yields all keys of a server, one SCAN reply at a time. While the caller processes a reply, its Redis database stays
 * selected on `link`.
 */
export async function* scanKeys(
  link: RedisConnection,
  prefix?: string,
): AsyncGenerator<{ database: number; keys: Buffer[] }, undefined> {
  const [info] = await link.tryPipeline([['INFO', 'keyspace']])
  const used = Array.from(`${info}`.matchAll(/^db(\d+):/gm), ([, number]) => Number(number))
  const options = prefix === undefined ? [] : ['MATCH', `${prefix.replace(/[\\*?[]/g, '\\$&')}*`]
  for (const database of new Set([...Array(databaseCount).keys(), ...used])) {
    if (database > 0 && used.includes(database)) await link.call('SELECT', `${database}`)
    else if (!(await canSelect(link, database))) continue
    for await (const keys of scanPages(link, ['SCAN'], options)) yield { database, keys }
  }
}

/** Selects a database, and returns whether it exists. Redis Cluster has only database 0. */
export const canSelect = async (link: RedisConnection, database: number): Promise<boolean> =>
  !((await link.tryPipeline([['SELECT', `${database}`]]))[0] instanceof RedisError) || database === 0

/**
 * Returns the keys' expiry times as PEXPIRETIME does: -1 means no expiry, and -2 a missing key. Falls back to PTTL
 * before Redis 7.0.
 */
export async function expiryTimes(link: RedisConnection, keys: readonly Buffer[]): Promise<number[]> {
  const times = await link.tryPipeline(keys.map((key) => ['PEXPIRETIME', key]))
  if (times.every((time) => typeof time === 'number')) return times
  const left = (await link.pipeline(keys.map((key) => ['PTTL', key]))) as number[]
  return left.map((ms) => (ms < 0 ? ms : Date.now() + ms))
}
