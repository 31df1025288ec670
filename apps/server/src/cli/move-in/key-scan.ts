import { isUtf8 } from 'node:buffer'
import { databaseCount } from '@caskade/engine'
import type { Argument } from '../../rdb/rdb-format.js'
import { type RedisConnection, RedisError } from '../files/redis-connection.js'
import { printable } from '../terminal-text.js'

const shownBytesMax = 200

/** For messages. */
export function keyLabel(database: number, key: Argument): string {
  const bytes = Buffer.from(key)
  const start = bytes.subarray(0, shownBytesMax)
  const text = isUtf8(bytes)
    ? start.toString()
    : start.toString('latin1').replace(/[\x80-\xff]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`)
  return `"${printable(text)}${start.length < bytes.length ? '…' : ''}"${database === 0 ? '' : ` in database ${database}`}`
}

/** The pages of a SCAN, HSCAN, SSCAN or ZSCAN. `start`: its words before the cursor. */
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

/** All keys of a server, a few at a time. Their database is selected meanwhile. */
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

/** A cluster of Redis has only database 0. */
export const canSelect = async (link: RedisConnection, database: number): Promise<boolean> =>
  !((await link.tryPipeline([['SELECT', `${database}`]]))[0] instanceof RedisError) || database === 0

/** As PEXPIRETIME answers, which Redis has since 7.0: -1 is never, and -2 no such key. */
export async function expiryTimes(link: RedisConnection, keys: readonly Buffer[]): Promise<number[]> {
  const times = await link.tryPipeline(keys.map((key) => ['PEXPIRETIME', key]))
  if (times.every((time) => typeof time === 'number')) return times
  const left = (await link.pipeline(keys.map((key) => ['PTTL', key]))) as number[]
  return left.map((ms) => (ms < 0 ? ms : Date.now() + ms))
}
