import { encodeStreamId, type StreamId } from '@caskade/engine'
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
  streamNodeEntries,
  writtenTypes,
} from '../../rdb/rdb-writer.js'
import { idOf } from '../../redis/commands/collections/stream-codec.js'
import { CliError, exitCode } from '../exit-code.js'
import { type RedisConnection, RedisError, type RedisReply } from '../files/redis-connection.js'
import { realExpiry } from './held-expiry.js'
import { keyLabel, scanKeys } from './key-scan.js'
import { isFollowing, isPositionKey } from './replication-position.js'
import {
  entryPages,
  listPages,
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

class KeyChangedError extends Error {}

/**
 * Encodes a collection's items page by page. Throws `KeyChangedError` unless their number equals `count`, which has
 * already been written to the RDB file.
 */
async function* counted<Item>(
  count: unknown,
  pages: AsyncIterable<Item[]>,
  encode: (page: Item[]) => Buffer[],
): ByteStream {
  let seen = 0
  for await (const page of pages) {
    seen += page.length
    yield Buffer.concat(encode(page))
  }
  if (seen !== count) throw new KeyChangedError()
}

async function* groupParts(node: RedisConnection, key: Buffer, group: Record<string, RedisReply>): ByteStream {
  const [name, count] = [group.name as Buffer, group.pending as number]
  yield encodeGroup(
    name,
    idIn(group['last-delivered-id']),
    (group['entries-read'] as number | null) ?? undefined,
    count,
  )
  // Redis rejects a file in which the consumers' pending entries differ from those of their consumer group. To detect
  // that, compare the sums of the entry ids on both sides.
  let [groupIdSum, consumerIdSum] = [0n, 0n]
  yield* counted(count, pendingPages(node, key, name), (page) =>
    page.map(([id, , idleMs, deliveries]) => {
      groupIdSum += idIn(id)
      return encodePending(idIn(id), Date.now() - idleMs, deliveries)
    }),
  )
  const consumers = ((await node.call('XINFO', 'CONSUMERS', key, name)) as RedisReply[]).map(parseInfoMap)
  yield encodeLength(consumers.length)
  for (const consumer of consumers) {
    yield encodeConsumer(consumer.name as Buffer, Date.now() - (consumer.idle as number), consumer.pending as number)
    yield* counted(consumer.pending, pendingPages(node, key, name, consumer.name as Buffer), (page) =>
      page.map(([id]) => {
        consumerIdSum += idIn(id)
        return encodeStreamId(idIn(id))
      }),
    )
  }
  if (groupIdSum !== consumerIdSum) throw new KeyChangedError()
}

async function* streamParts(node: RedisConnection, key: Buffer, size: number): ByteStream {
  yield encodeLength(Math.ceil(size / streamNodeEntries))
  yield* counted(size, entryPages(node, key), (page) => [
    encodeStreamNode(page.map(([id, fields]) => ({ id: idIn(id), fields }))),
  ])
  const info = parseInfoMap(await node.call('XINFO', 'STREAM', key))
  const ids = ['last-generated-id', 'recorded-first-entry-id', 'max-deleted-entry-id'].map((name) => idIn(info[name]))
  const groups = ((await node.call('XINFO', 'GROUPS', key)) as RedisReply[]).map(parseInfoMap)
  yield encodeStreamMetadata(size, ids, info['entries-added'] as number, groups.length)
  for (const group of groups) yield* groupParts(node, key, group)
}

async function* valueParts(
  node: RedisConnection,
  key: Buffer,
  type: keyof typeof sizeCommands,
  size: number,
): ByteStream {
  if (type === 'stream') return yield* streamParts(node, key, size)
  yield encodeLength(size)
  const pages = type === 'list' ? listPages(node, key) : memberPages(node, key, type)
  yield* counted(type === 'hash' || type === 'zset' ? 2 * size : size, pages, (page) =>
    page.map((element, i) =>
      type === 'zset' && i % 2 === 1 ? encodeScore(parseScore(element)) : encodeString(element),
    ),
  )
}

/**
 * Streams the keys of a node as an RDB file, for `caskade export`. Small values are copied from DUMP payloads, and
 * large collections are encoded page by page. The export is not a snapshot, and fails if a paged collection changes
 * size while it is read.
 */
export class RdbExport {
  keys = 0
  bytes = 0
  readonly #node: RedisConnection
  readonly #prefix: string | undefined

  constructor(node: RedisConnection, prefix: string | undefined) {
    this.#node = node
    this.#prefix = prefix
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
      this.keys++
      const expiresAt = isExpiryHeld ? realExpiry(time) : time
      if (Buffer.isBuffer(dumped)) {
        yield Buffer.concat([encodeKey(key, dumped[0]!, expiresAt), dumped.subarray(1, -dumpFooterBytes)])
        continue
      }
      // DUMP can also fail on a collection with few but large members. Such a collection is read page by page too.
      if (dumped instanceof RedisError && !(dumped.message.startsWith('ERR') && type in sizeCommands)) throw dumped
      yield encodeKey(key, writtenTypes[type], expiresAt)
      try {
        yield* valueParts(node, key, type, sizes[i]!)
      } catch (error) {
        if (!(error instanceof KeyChangedError)) throw error
        throw new CliError(
          exitCode.failed,
          `the key ${keyLabel(database, key)} has changed while it was read: stop its writers, and export again`,
        )
      }
    }
  }
}
