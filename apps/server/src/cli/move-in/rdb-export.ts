import { encodeStreamId, type StreamId } from '@caskade/engine'
import { storedKey } from '../../keyspace/keys.js'
import { Crc64 } from '../../rdb/crc64.js'
import {
  encodeConsumer,
  encodeDatabase,
  encodeGroup,
  encodeKey,
  encodeLength,
  encodePending,
  encodeScore,
  encodeStreamMetadata,
  encodeStreamNode,
  encodeString,
  fileEnd,
  fileStart,
  writtenTypes,
} from '../../rdb/rdb-writer.js'
import { idOf } from '../../redis/commands/collections/stream-codec.js'
import { ignoreMissingGroup, isGone } from '../files/collection-export.js'
import { type ListKey, readList } from '../files/list-snapshot.js'
import { PageSpool } from '../files/page-spool.js'
import { RedisError, type RedisReply } from '../files/redis-connection.js'
import type { RedisLink } from '../files/redis-link.js'
import { realExpiry } from './held-expiry.js'
import { scanKeys } from './key-scan.js'
import { isFollowing, isPositionKey } from './replication-position.js'
import {
  type Entry,
  entryPages,
  memberPages,
  parseInfoMap,
  parseScore,
  pendingPages,
  sizeCommands,
} from './value-pages.js'

/** A collection with more members than this is read page by page instead of with DUMP. */
const dumpedMembersMax = 1000
/** Number of values requested per pipeline. */
const keysPerBatch = 50
const dumpFooterBytes = 10
const chunkBytes = 256 << 10

type ByteStream = AsyncGenerator<Buffer, undefined>

const idIn = (reply: RedisReply | undefined): StreamId => idOf(`${reply}`)

/** Encodes a consumer group, or returns `undefined` if it has been destroyed meanwhile. */
async function groupParts(
  node: RedisLink,
  key: Buffer,
  group: Record<string, RedisReply>,
): Promise<Buffer | undefined> {
  const name = group.name as Buffer
  const consumers = new Map<string, { seenMs: number; ids: Buffer[]; count: number }>()
  const consumerOf = (bytes: RedisReply | undefined) => {
    const text = (bytes as Buffer).toString('latin1')
    if (!consumers.has(text)) consumers.set(text, { seenMs: Date.now(), ids: [], count: 0 })
    return consumers.get(text)!
  }
  const pending: Buffer[] = []
  let count = 0
  try {
    for (const each of ((await node.call('XINFO', 'CONSUMERS', key, name)) as RedisReply[]).map(parseInfoMap))
      consumerOf(each.name).seenMs -= each.idle as number
    // Redis rejects a file in which the consumers' pending entries differ from the group's, so read them only once.
    for await (const page of pendingPages(node, key, name)) {
      count += page.length
      pending.push(
        Buffer.concat(page.map(([id, , idleMs, times]) => encodePending(idIn(id), Date.now() - idleMs, times))),
      )
      for (const entries of Map.groupBy(page, ([, consumer]) => consumer.toString('latin1')).values()) {
        const consumer = consumerOf(entries[0]![1])
        consumer.ids.push(Buffer.concat(entries.map(([id]) => encodeStreamId(idIn(id)))))
        consumer.count += entries.length
      }
    }
  } catch (error) {
    return ignoreMissingGroup(error)
  }
  return Buffer.concat([
    encodeGroup(name, idIn(group['last-delivered-id']), (group['entries-read'] as number | null) ?? undefined, count),
    ...pending,
    encodeLength(consumers.size),
    ...[...consumers].flatMap(([consumer, { seenMs, ids, count }]) => [
      encodeConsumer(Buffer.from(consumer, 'latin1'), seenMs, count),
      ...ids,
    ]),
  ])
}

/*
 * The following functions encode a large collection after `start`, its key. The file needs the number of members first,
 * so they read all of them before they yield anything. They yield nothing if the key has been deleted meanwhile.
 */

async function* streamParts(node: RedisLink, key: Buffer, start: Buffer): ByteStream {
  using pages = new PageSpool<Entry>()
  await pages.addAll(entryPages(node, key))
  const info = parseInfoMap(await node.call('XINFO', 'STREAM', key))
  const groups: Buffer[] = []
  for (const group of (await node.call('XINFO', 'GROUPS', key)) as RedisReply[]) {
    const bytes = await groupParts(node, key, parseInfoMap(group))
    if (bytes !== undefined) groups.push(bytes)
  }
  yield Buffer.concat([start, encodeLength(pages.pageCount)])
  let firstId: Buffer | undefined
  for (const page of pages) {
    firstId ??= page[0]![0]
    yield encodeStreamNode(page.map(([id, fields]) => ({ id: idIn(id), fields })))
  }
  const ids = [info['last-generated-id'], firstId ?? '0-0', info['max-deleted-entry-id']].map((id) => idOf(`${id}`))
  yield encodeStreamMetadata(pages.count, ids, info['entries-added'] as number, groups.length)
  yield* groups
}

async function* listParts(node: RedisLink, key: ListKey, start: Buffer): ByteStream {
  using pages = new PageSpool<Buffer>()
  await readList(node, key, pages)
  if (pages.count > 0) yield Buffer.concat([start, encodeLength(pages.count)])
  for (const page of pages) yield Buffer.concat(page.map(encodeString))
}

async function* memberParts(node: RedisLink, key: Buffer, type: 'set' | 'zset' | 'hash', start: Buffer): ByteStream {
  const width = type === 'set' ? 1 : 2
  using pages = new PageSpool<Buffer>()
  let last: Buffer[] = []
  for await (const page of memberPages(node, key, type)) {
    pages.add(last)
    last = page
  }
  // A scan ends with all members if the collection has meanwhile become small, and Redis rejects a repeated member.
  const lastNames = new Set(last.filter((_, i) => i % width === 0).map((name) => name.toString('latin1')))
  function* distinct(): Generator<Buffer[]> {
    for (const page of pages) yield page.filter((_, i) => !lastNames.has(page[i - (i % width)]!.toString('latin1')))
    yield last
  }
  const count = distinct().reduce((sum, { length }) => sum + length / width, 0)
  if (count > 0) yield Buffer.concat([start, encodeLength(count)])
  const encode = (each: Buffer, i: number) =>
    type === 'zset' && i % 2 === 1 ? encodeScore(parseScore(each)) : encodeString(each)
  for (const page of distinct()) if (page.length > 0) yield Buffer.concat(page.map(encode))
}

/**
 * Streams the keys of a node as an RDB file, for `caskade export`. Small values are copied from DUMP payloads, and
 * large collections are read page by page. The export is not a snapshot.
 */
export class RdbExport {
  keys = 0
  bytes = 0
  readonly #node: RedisLink
  readonly #prefix: string | undefined
  readonly #supplement: AsyncIterable<Buffer> | Buffer[]

  /** `supplement` has encoded auxiliary fields, which precede the keys. */
  constructor(node: RedisLink, prefix: string | undefined, supplement: AsyncIterable<Buffer> | Buffer[]) {
    this.#node = node
    this.#prefix = prefix
    this.#supplement = supplement
  }

  async *chunks(onChunk: () => void): ByteStream {
    const crc = new Crc64()
    let [parts, flushedBytes] = [[] as Buffer[], 0]
    const flush = () => {
      const chunk = Buffer.concat(parts)
      crc.update(chunk)
      ;[parts, flushedBytes] = [[], this.bytes]
      onChunk()
      return chunk
    }
    for await (const part of this.#parts()) {
      parts.push(part)
      this.bytes += part.length
      if (this.bytes - flushedBytes >= chunkBytes) yield flush()
    }
    yield flush()
    this.bytes += crc.bytes.length
    yield crc.bytes
  }

  async *#parts(): ByteStream {
    const isExpiryHeld = await isFollowing(this.#node)
    yield fileStart
    yield* this.#supplement
    let selected = -1
    for await (const { database, keys } of scanKeys(this.#node, this.#prefix)) {
      if (database !== selected) yield encodeDatabase(database)
      selected = database
      const userKeys = keys.filter((key) => !(isExpiryHeld && isPositionKey(database, key)))
      for (let at = 0; at < userKeys.length; at += keysPerBatch)
        yield* this.#keyParts(database, userKeys.slice(at, at + keysPerBatch), isExpiryHeld)
    }
    yield fileEnd
  }

  async *#keyParts(database: number, keys: readonly Buffer[], isExpiryHeld: boolean): ByteStream {
    const node = this.#node
    const types = (await node.pipeline(keys.map((key) => ['TYPE', key]))).map(String) as (keyof typeof sizeCommands)[]
    const sizes = (await node.pipeline(keys.map((key, i) => [sizeCommands[types[i]!] ?? 'EXISTS', key]))) as number[]
    const replies = await node.tryPipeline(
      keys.flatMap((key, i) => [
        [sizes[i]! > dumpedMembersMax ? 'EXISTS' : 'DUMP', key],
        ['PEXPIRETIME', key],
      ]),
    )
    for (const [i, key] of keys.entries()) {
      const [type, dumped, time] = [types[i]!, replies[2 * i], replies[2 * i + 1]]
      if (typeof time !== 'number') throw time
      if (dumped === null || time === -2) continue
      const expiresAt = isExpiryHeld ? realExpiry(time) : time
      if (Buffer.isBuffer(dumped)) {
        this.keys++
        yield Buffer.concat([encodeKey(key, dumped[0]!, expiresAt), dumped.subarray(1, -dumpFooterBytes)])
        continue
      }
      // DUMP can also fail on a collection with few but large members. Such a collection is read page by page too.
      if (dumped instanceof RedisError && !(dumped.message.startsWith('ERR') && type in sizeCommands)) throw dumped
      const start = encodeKey(key, writtenTypes[type], expiresAt)
      const parts =
        type === 'stream'
          ? streamParts(node, key, start)
          : type === 'list'
            ? listParts(node, { name: key, stored: storedKey(database, key) }, start)
            : memberParts(node, key, type, start)
      let isFirst = true
      try {
        for await (const part of parts) {
          this.keys += Number(isFirst)
          isFirst = false
          yield part
        }
      } catch (error) {
        if (!isGone(error)) throw error
      }
    }
  }
}
