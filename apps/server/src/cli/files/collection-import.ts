// Turns a line of a collection into Redis commands: docs/server/import-and-export.md#collections
import { setTimeout as sleep } from 'node:timers/promises'
import { keyBytesMax } from '@caskade/engine'
import { JsonScanner, storedDepthMax } from '../../keyspace/json-scanner.js'
import type { Argument } from '../../rdb/rdb-format.js'
import { settleMs } from './failover.js'
import type { FailoverLink } from './failover-link.js'
import { expiryJson, Fault, type ImportRules, type Member } from './line-writes.js'
import { RedisError } from './redis-connection.js'

/** One line of a hash, list, set, sorted set or stream. */
export interface Piece {
  line: number
  bytes: Buffer
  /** As the store has it. */
  key: Buffer
  type: string
  /** It adds to what the line before has begun. */
  isMore: boolean
  expiresAt: number
  /** `key`: its name in its database. */
  commands(key: Argument): Argument[][]
}

const types = ['hash', 'list', 'set', 'zset', 'stream']
const ofAll = ['key', 'type', 'more', 'members', 'expiresAt']
const ofStreams = [...ofAll, 'groups', 'pending', 'lastId', 'maxDeletedId', 'entriesAdded']
/** A node takes a million arguments. */
const itemsOfCommandMax = 10_000

/** Of a value of the file that has not the form that it should. */
class Unexpected extends Error {}

function expect<T>(value: T, isRight: boolean, form: string): T {
  if (!isRight) throw new Unexpected(`expected ${form}, not ${JSON.stringify(value)?.slice(0, 40)}`)
  return value
}

const listOf = (value: unknown, length?: number) =>
  expect(
    value as unknown[],
    Array.isArray(value) && value.length === (length ?? value.length),
    length ? `a list of ${length}` : 'a list',
  )
const idOf = (value: unknown) =>
  expect(value as string, /^\d{1,20}-\d{1,20}$/.test(String(value)), 'an id such as "1-0"')
const countOf = (value: unknown) =>
  `${expect(value, Number.isSafeInteger(value) && Number(value) >= -1, 'a whole number')}`
const scoreOf = (value: unknown) =>
  `${expect(value, Number.isFinite(value) || value === 'inf' || value === '-inf', 'a number, "inf" or "-inf"')}`

function bytesOf(value: unknown, bytesMax: number): Buffer {
  const base64 = (value as { base64?: unknown } | null)?.base64
  const isText = typeof value === 'string' && !/\p{Surrogate}/u.test(value)
  expect(value, isText || (typeof base64 === 'string' && !/[^\w+/=-]/.test(base64)), 'a string or {"base64": "…"}')
  const bytes = isText ? Buffer.from(value) : Buffer.from(base64 as string, 'base64')
  expect(bytes.length, bytes.length <= bytesMax, `at most ${bytesMax} bytes`)
  return bytes
}

export const hasItems = (members: readonly Member[]): boolean =>
  members.some(({ name }) => ['members', 'groups', 'pending'].includes(name))

/** Lines of an export are shorter, unless they have long members. */
const longListBytes = 2 << 20

/** Tries the items of the list at `at` one by one, and keeps none. */
function checkItems(bytes: Buffer, { at, json }: Member, take: (item: unknown) => unknown): void {
  if (!json.startsWith('[')) throw new Unexpected(`expected a list, not ${json.slice(0, 40)}`)
  const scanner = new JsonScanner(bytes, at)
  scanner.array(() => {
    const { start, end } = scanner.value(storedDepthMax + 1)
    take(JSON.parse(bytes.toString('utf8', start, end)))
  })
}

/** `undefined`: the line is of no collection. @throws Fault */
export function pieceOf(
  line: number,
  bytes: Buffer,
  members: readonly Member[],
  rules: ImportRules,
): Piece | undefined {
  const named = (name: string) => members.findLast((member) => member.name === name)
  const type = types.find((each) => named('type')?.json === `"${each}"`)
  if (type === undefined) return undefined
  const unknown = members.find(({ name }) => !(type === 'stream' ? ofStreams : ofAll).includes(name))
  if (unknown !== undefined)
    throw new Fault(unknown.at, `a line of a ${type} has no member "${unknown.name.slice(0, 40)}"`)
  // A listing has such lines. They would delete the key.
  if (!hasItems(members)) throw new Fault(0, `a line of a ${type} has "members"`)

  function read<T>(name: string, take: (value: unknown) => T, takeItem?: (item: unknown) => unknown): T {
    const member = named(name)
    try {
      if (takeItem && member && member.json.length > longListBytes) checkItems(bytes, member, takeItem)
      return take(member && JSON.parse(member.json))
    } catch (error) {
      throw error instanceof Unexpected ? new Fault(member?.at ?? 0, `${name}: ${error.message}`) : error
    }
  }
  const each = <T>(name: string, take: (item: unknown) => T) =>
    read(name, (value = []) => listOf(value).map(take), take)
  const text = (value: unknown) => bytesOf(value, rules.valueBytesMax)
  const prefix = Buffer.from(rules.keyPrefix)
  const key = Buffer.concat([
    prefix,
    read('key', (value) => bytesOf(expect(value, value !== '', 'a key'), keyBytesMax - prefix.length)),
  ])
  const expiry = named('expiresAt')
  const expiresAt = expiry === undefined ? 0 : Number(expiryJson(String(JSON.parse(expiry.json)), expiry.at))
  const isMore = read('more', (value = false) => expect(value as boolean, typeof value === 'boolean', 'true or false'))

  const adding = (command: string, wordsOf: (item: unknown) => Argument[]): Piece['commands'] => {
    const items = each('members', wordsOf)
    return (name) =>
      Array.from({ length: Math.ceil(items.length / itemsOfCommandMax) }, (_, i) => [
        command,
        name,
        ...items.slice(i * itemsOfCommandMax, (i + 1) * itemsOfCommandMax).flat(),
      ])
  }
  const ofStream = (): Piece['commands'] => {
    const entries = each('members', (item) => {
      const [id, fields] = listOf(item, 2)
      const { length } = listOf(fields)
      return [idOf(id), ...listOf(expect(fields, length > 0 && length % 2 === 0, 'fields and their values')).map(text)]
    })
    const groups = each('groups', (item) => {
      const [name, lastId, read, consumers] = listOf(item, 4)
      return {
        group: text(name),
        start: [idOf(lastId), 'ENTRIESREAD', countOf(read)],
        consumers: listOf(consumers).map(text),
      }
    })
    const pending = each('pending', (item) => {
      const [group, id, consumer, idleMs, count] = listOf(item, 5)
      return [
        text(group),
        text(consumer),
        '0',
        idOf(id),
        'IDLE',
        countOf(idleMs),
        'RETRYCOUNT',
        countOf(count),
        'FORCE',
        'JUSTID',
      ]
    })
    const ids = named('lastId') && [
      read('lastId', idOf),
      'ENTRIESADDED',
      read('entriesAdded', countOf),
      'MAXDELETEDID',
      read('maxDeletedId', idOf),
    ]
    return (name) => [
      // A stream may be empty.
      ...(isMore || entries.length > 0
        ? []
        : [
            ['XGROUP', 'CREATE', name, '', '0', 'MKSTREAM'],
            ['XGROUP', 'DESTROY', name, ''],
          ]),
      ...entries.map((words) => ['XADD', name, ...words]),
      ...(ids ? [['XSETID', name, ...ids]] : []),
      ...groups.flatMap(({ group, start, consumers }) => [
        ['XGROUP', 'CREATE', name, group, ...start, 'MKSTREAM'],
        ...consumers.map((consumer) => ['XGROUP', 'CREATECONSUMER', name, group, consumer]),
      ]),
      ...pending.map((words) => ['XCLAIM', name, ...words]),
    ]
  }
  const commands = {
    hash: () => adding('HSET', (item) => listOf(item, 2).map(text)),
    list: () => adding('RPUSH', (item) => [text(item)]),
    set: () => adding('SADD', (item) => [text(item)]),
    zset: () => adding('ZADD', (item) => [scoreOf(listOf(item, 2)[1]), text(listOf(item)[0])]),
    stream: ofStream,
  }[type]!()
  return { line, bytes, key, type, isMore, expiresAt, commands }
}

/** Appending to these types cannot be repeated. The length tells whether an uncertain attempt has happened. */
const lengthCommands: Record<string, string> = { list: 'LLEN', stream: 'XLEN' }

const hasCode = (error: unknown, code: string): boolean => error instanceof RedisError && error.message.startsWith(code)

/** The first line replaces the key. Each line is one transaction. */
export async function storePiece(link: FailoverLink, piece: Piece): Promise<void> {
  const key = await link.select(piece.key)
  const lengthCommand = piece.isMore ? lengthCommands[piece.type] : undefined
  const lengthBefore = lengthCommand && (await link.call(lengthCommand, key))
  let failedMs: number | undefined
  await link.retry(async (connection) => {
    if (failedMs !== undefined) {
      await sleep(Math.max(0, failedMs + settleMs - performance.now()))
      if (lengthCommand && (await connection.call(lengthCommand, key)) !== lengthBefore) return
    }
    try {
      await connection.pipeline([
        ['MULTI'],
        ...(piece.isMore ? [] : [['DEL', key]]),
        ...piece.commands(key),
        ...(piece.expiresAt === 0 ? [] : [['PEXPIREAT', key, `${piece.expiresAt}`]]),
        ['EXEC'],
      ])
    } catch (error) {
      // The uncertain attempt has created the groups.
      if (failedMs !== undefined && piece.isMore && hasCode(error, 'BUSYGROUP')) return
      if (connection.hasConnected && !hasCode(error, 'TRYAGAIN')) failedMs = performance.now()
      throw error
    }
  })
}
