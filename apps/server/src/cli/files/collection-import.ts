// Converts the import lines of a collection into Redis commands. See docs/reference/import-and-export.md#collections.

import { setTimeout as sleep } from 'node:timers/promises'
import { keyBytesMax } from '@caskade/engine'
import { didYouMean } from '@caskade/engine/internal'
import { isLongPast, longPastText } from '../../http/data/past-expiry.js'
import { JsonScanner, storedDepthMax } from '../../keyspace/json-scanner.js'
import type { Argument } from '../../rdb/rdb-format.js'
import { settleMs } from './failover.js'
import type { FailoverLink } from './failover-link.js'
import { expiryJson, type ImportRules, type JsonMember, RecordError } from './line-writes.js'
import { RedisError } from './redis-connection.js'

/** One line of an import file that holds all or part of a hash, list, set, sorted set or stream. */
export interface CollectionChunk {
  line: number
  bytes: Buffer
  /** The key as stored, including any prefix that encodes its Redis database number. */
  key: Buffer
  type: string
  /** Whether this line continues the collection of the previous line. */
  isMore: boolean
  expiresAt: number
  /**
   * Returns the Redis commands that add this line's items. `key` is the key without the prefix that encodes its Redis
   * database number.
   */
  commands(key: Argument): Argument[][]
}

const types = ['hash', 'list', 'set', 'zset', 'stream']
const commonMembers = ['key', 'type', 'more', 'members', 'expiresAt']
const streamMembers = [...commonMembers, 'groups', 'pending', 'lastId', 'maxDeletedId', 'entriesAdded']
/** Keeps each command well below the node's limit of a million arguments. */
const itemsPerCommandMax = 10_000

/** A value in the input file has the wrong type or shape. */
class UnexpectedValueError extends Error {}

function expect<T>(value: T, isValid: boolean, form: string): T {
  if (!isValid) throw new UnexpectedValueError(`expected ${form}, got ${JSON.stringify(value)?.slice(0, 40)}`)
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

export const hasItems = (members: readonly JsonMember[]): boolean =>
  members.some(({ name }) => ['members', 'groups', 'pending'].includes(name))

/**
 * A JSON array longer than this is validated item by item before it is parsed. Exported lines are shorter, unless a
 * single member is this long.
 */
const longListBytes = 2 << 20

/** Validates the items of the JSON array at offset `at` one by one, without keeping them in memory. */
function checkItems(bytes: Buffer, { at, json }: JsonMember, parse: (item: unknown) => unknown): void {
  if (!json.startsWith('[')) throw new UnexpectedValueError(`expected a list, got ${json.slice(0, 40)}`)
  const scanner = new JsonScanner(bytes, at)
  scanner.array(() => {
    const { start, end } = scanner.value(storedDepthMax + 1)
    parse(JSON.parse(bytes.toString('utf8', start, end)))
  })
}

/**
 * Parses one line of a collection. Returns `undefined` if the line does not describe a collection, and throws a
 * `RecordError` if it is invalid.
 */
export function collectionChunkOf(
  line: number,
  bytes: Buffer,
  members: readonly JsonMember[],
  rules: ImportRules,
): CollectionChunk | undefined {
  const named = (name: string) => members.findLast((member) => member.name === name)
  const type = types.find((each) => named('type')?.json === `"${each}"`)
  if (type === undefined) return undefined
  const known = type === 'stream' ? streamMembers : commonMembers
  const unknown = members.find(({ name }) => !known.includes(name))
  if (unknown !== undefined)
    throw new RecordError(
      unknown.at,
      `a line with the type ${type} must not have the field ` +
        `"${unknown.name.slice(0, 40)}"${didYouMean(unknown.name, known)}`,
    )
  // The output of a key scan has collection lines without members. Reject such a line, because importing it would
  // delete the key.
  if (!hasItems(members)) throw new RecordError(0, `a line with the type ${type} must have the field "members"`)

  function read<T>(name: string, parse: (value: unknown) => T, parseItem?: (item: unknown) => unknown): T {
    const member = named(name)
    try {
      if (parseItem && member && member.json.length > longListBytes) checkItems(bytes, member, parseItem)
      return parse(member && JSON.parse(member.json))
    } catch (error) {
      throw error instanceof UnexpectedValueError
        ? new RecordError(member?.at ?? 0, `${name}: ${error.message}`)
        : error
    }
  }
  const each = <T>(name: string, parse: (item: unknown) => T) =>
    read(name, (value = []) => listOf(value).map(parse), parse)
  const text = (value: unknown) => bytesOf(value, rules.valueBytesMax)
  const prefix = Buffer.from(rules.keyPrefix)
  const key = Buffer.concat([
    prefix,
    read('key', (value) => bytesOf(expect(value, value !== '', 'a key'), keyBytesMax - prefix.length)),
  ])
  const expiry = named('expiresAt')
  const expiresAt = expiry === undefined ? 0 : Number(expiryJson(String(JSON.parse(expiry.json)), expiry.at))
  if (isLongPast(expiresAt)) throw new RecordError(expiry!.at, longPastText(expiresAt))
  const isMore = read('more', (value = false) => expect(value as boolean, typeof value === 'boolean', 'true or false'))

  const batchedCommands = (command: string, argsOf: (item: unknown) => Argument[]): CollectionChunk['commands'] => {
    const items = each('members', argsOf)
    return (name) =>
      Array.from({ length: Math.ceil(items.length / itemsPerCommandMax) }, (_, i) => [
        command,
        name,
        ...items.slice(i * itemsPerCommandMax, (i + 1) * itemsPerCommandMax).flat(),
      ])
  }
  const streamCommands = (): CollectionChunk['commands'] => {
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
      // Create an empty stream by creating and destroying a temporary consumer group.
      ...(isMore || entries.length > 0
        ? []
        : [
            ['XGROUP', 'CREATE', name, '', '0', 'MKSTREAM'],
            ['XGROUP', 'DESTROY', name, ''],
          ]),
      ...entries.map((args) => ['XADD', name, ...args]),
      ...(ids ? [['XSETID', name, ...ids]] : []),
      ...groups.flatMap(({ group, start, consumers }) => [
        ['XGROUP', 'CREATE', name, group, ...start, 'MKSTREAM'],
        ...consumers.map((consumer) => ['XGROUP', 'CREATECONSUMER', name, group, consumer]),
      ]),
      ...pending.map((args) => ['XCLAIM', name, ...args]),
    ]
  }
  const commands = {
    hash: () => batchedCommands('HSET', (item) => listOf(item, 2).map(text)),
    list: () => batchedCommands('RPUSH', (item) => [text(item)]),
    set: () => batchedCommands('SADD', (item) => [text(item)]),
    zset: () => batchedCommands('ZADD', (item) => [scoreOf(listOf(item, 2)[1]), text(listOf(item)[0])]),
    stream: streamCommands,
  }[type]!()
  return { line, bytes, key, type, isMore, expiresAt, commands }
}

/**
 * Length commands of the collection types whose appends are not idempotent. If an append's outcome is unknown, a
 * changed length shows that it was applied.
 */
const lengthCommands: Record<string, string> = { list: 'LLEN', stream: 'XLEN' }

const hasCode = (error: unknown, code: string): boolean => error instanceof RedisError && error.message.startsWith(code)

/** Stores one line of a collection in one transaction, with retries. A collection's first line replaces the key. */
export async function storeCollectionChunk(link: FailoverLink, chunk: CollectionChunk): Promise<void> {
  const key = await link.select(chunk.key)
  const lengthCommand = chunk.isMore ? lengthCommands[chunk.type] : undefined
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
        ...(chunk.isMore ? [] : [['DEL', key]]),
        ...chunk.commands(key),
        ...(chunk.expiresAt === 0 ? [] : [['PEXPIREAT', key, `${chunk.expiresAt}`]]),
        ['EXEC'],
      ])
    } catch (error) {
      // On a retry, BUSYGROUP means that the earlier attempt, whose outcome was unknown, has already created the
      // consumer groups.
      if (failedMs !== undefined && chunk.isMore && hasCode(error, 'BUSYGROUP')) return
      if (connection.hasConnected && !hasCode(error, 'TRYAGAIN')) failedMs = performance.now()
      throw error
    }
  })
}
