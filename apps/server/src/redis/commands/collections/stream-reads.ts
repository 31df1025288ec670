import { Stream, type StreamEntry, StreamGroup, type StreamId, streamIdMax } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { ReplyError } from '../../record-type.js'
import { indexesFrom, integerAt, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { type CollectionSpec, noFixedKeys } from './specs.js'
import { idAt, isSeenTimeStale, saveStream, writeEntries, writeEntry, writeId } from './stream-codec.js'

/* XREAD and XREADGROUP on stored streams. Their handlers never wait: `Waiters` implements the BLOCK option. */

interface ReadOptions {
  limit: number
  timeoutMs?: number
  /**
   * Whether this is an XREADGROUP that has already blocked and is being rerun. `Waiter.retryArguments` marks a rerun by
   * adding a second BLOCK option to the arguments.
   */
  isRetry?: boolean
  /** Index of the group name argument. The consumer name follows it. */
  groupAt?: number
  /**
   * Indexes of the consumer names in earlier GROUP options. A rerun lists in this way other blocked consumers, whose
   * last-seen times it updates too.
   */
  otherConsumers: number[]
  noAck: boolean
  /** Indexes of the key arguments. The ids follow the last key. */
  keys: number[]
}

function readOptions(args: CommandArguments): ReadOptions {
  const isGroup = args.is(0, 'xreadgroup')
  const options: ReadOptions = { limit: Number.POSITIVE_INFINITY, noAck: false, keys: [], otherConsumers: [] }
  const requireGroup = (option: string) => {
    if (!isGroup)
      throw new RangeError(`The ${option} option is only supported by XREADGROUP. You called XREAD instead.`)
  }
  for (let i = 1; i < args.count && options.keys.length === 0; i++) {
    const left = args.count - i - 1
    if (left > 0 && args.is(i, 'block')) {
      const ms = integerAt(args, ++i, 'timeout is not an integer or out of range')
      if (ms < 0 || ms >= 2 ** 63) throw new RangeError(`timeout is ${ms < 0 ? 'negative' : 'out of range'}`)
      options.isRetry = options.timeoutMs !== undefined
      options.timeoutMs = ms || Number.POSITIVE_INFINITY
    } else if (left > 0 && args.is(i, 'count'))
      options.limit = Math.max(0, integerAt(args, ++i)) || Number.POSITIVE_INFINITY
    else if (left > 0 && args.is(i, 'streams')) {
      if (left % 2 === 1)
        throw new RangeError(
          `Unbalanced '${args.text(0).toLowerCase()}' list of streams: for each stream key an ID or '${isGroup ? '>' : '$'}' must be specified.`,
        )
      options.keys = indexesFrom(i + 1, left / 2)
    } else if (left > 1 && args.is(i, 'group')) {
      requireGroup('GROUP')
      if (options.groupAt !== undefined) options.otherConsumers.push(options.groupAt + 1)
      options.groupAt = i + 1
      i += 2
    } else if (args.is(i, 'noack')) {
      requireGroup('NOACK')
      options.noAck = true
    } else throw syntaxError()
  }
  if (options.keys.length === 0) throw syntaxError()
  if (isGroup && options.groupAt === undefined) throw new RangeError('Missing GROUP option for XREADGROUP')
  return options
}

/** Returns the indexes of the key arguments, or none if the options are invalid. */
function streamKeys(args: CommandArguments): number[] {
  try {
    return readOptions(args).keys
  } catch {
    return []
  }
}

/** The key of a stream that has entries for the client, and a function that writes those entries to the reply. */
type StreamReply = [key: Uint8Array, write: () => void]

function writeStreams({ out }: CollectionCall, streams: readonly StreamReply[]): void {
  if (streams.length === 0) out.nullArray()
  else if (out.protocol === 3) out.map(streams.length)
  else out.array(streams.length)
  for (const [key, write] of streams) {
    if (out.protocol === 2) out.array(2)
    out.bulkBytes(key)
    write()
  }
}

/**
 * Writes the entries that XREADGROUP delivers. A bare id stands for an entry that was deleted after its first delivery.
 */
function writeDelivered({ out }: CollectionCall, entries: readonly (StreamEntry | StreamId)[]): void {
  out.array(entries.length)
  for (const entry of entries) {
    if (typeof entry === 'object') writeEntry(out, entry)
    else {
      out.array(2)
      writeId(out, entry)
      out.nullArray()
    }
  }
}

const entriesAfter = (stream: Stream, id: StreamId, limit: number) => [
  ...stream.range(id + 1n, streamIdMax, limit).entries,
]

function xread(call: CollectionCall): void {
  const { args } = call
  const { keys, limit } = readOptions(args)
  const found = keys.flatMap((index): StreamReply[] => {
    const stream = new Stream(call.read(index, 'stream'))
    const at = index + keys.length
    if (args.is(at, '>'))
      throw new RangeError(
        'The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
      )
    const ranks = args.is(at, '$') ? undefined : stream.ranks(idAt(args, at) + 1n, streamIdMax, limit)
    if (ranks !== undefined && ranks.count > 0) return [[args.view(index), () => writeEntries(call.out, stream, ranks)]]
    call.closeLast()
    return []
  })
  writeStreams(call, found)
}

function xreadgroup(call: CollectionCall): void {
  const { args, context } = call
  const { keys, limit, groupAt, noAck, timeoutMs, isRetry, otherConsumers } = readOptions(args)
  const consumer = args.view(groupAt! + 1)
  const deliveredMs = context.clock()
  // An error for a later key rolls back the changes to earlier keys.
  const found = keys.flatMap((index): StreamReply[] => {
    const stream = new Stream(call.read(index, 'stream'))
    const group = StreamGroup.find(stream, args.view(groupAt!))
    const at = index + keys.length
    if (group === undefined)
      throw new ReplyError(
        `NOGROUP No such key '${args.printable(index)}' or consumer group '${args.printable(groupAt!)}' in XREADGROUP with GROUP option`,
      )
    if (args.is(at, '$'))
      throw new RangeError(
        'The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.',
      )
    const seenId = args.is(at, '>') ? undefined : idAt(args, at)
    const fresh = seenId === undefined ? entriesAfter(stream, group.lastId, limit) : []
    let hasSeenOthers = false
    for (const other of isRetry === true ? otherConsumers : []) {
      const known = group.consumer(args.view(other))
      if (known === undefined || !isSeenTimeStale(known, deliveredMs, true)) continue
      group.see(args.view(other), deliveredMs)
      hasSeenOthers = true
    }
    if (seenId === undefined && fresh.length === 0) {
      const known = group.consumer(consumer)
      const wasDeleted = isRetry === true && known === undefined
      if (!wasDeleted && isSeenTimeStale(known, deliveredMs, timeoutMs !== undefined))
        saveStream(call, stream, group.see(consumer, deliveredMs) ? 'xgroup-createconsumer' : undefined)
      else if (hasSeenOthers) saveStream(call, stream)
      call.closeLast()
      return []
    }
    const isNew = group.see(consumer, deliveredMs, fresh.length > 0 && !noAck)
    for (const { id } of fresh) {
      group.advance(id)
      if (!noAck) group.deliver({ id, consumer, deliveredMs, deliveries: 1 })
    }
    const redelivered = (seenId === undefined ? [] : group.pendingRange(seenId + 1n, streamIdMax, limit, consumer)).map(
      ({ id, deliveries }) => {
        const entry = stream.get(id)
        if (entry !== undefined) group.deliver({ id, consumer, deliveredMs, deliveries: deliveries + 1 })
        return entry ?? id
      },
    )
    group.store()
    saveStream(call, stream, isNew ? 'xgroup-createconsumer' : undefined)
    call.closeLast()
    return [[args.view(index), () => writeDelivered(call, [...fresh, ...redelivered])]]
  })
  writeStreams(call, found)
}

const readSpec = {
  keys: noFixedKeys,
  findKeys: streamKeys,
  keyFlags: ['RO access'],
  since: '5.0.0',
  blocking: {
    type: 'stream',
    groupAt: (args: CommandArguments) => readOptions(args).groupAt,
    timeoutMs: (args: CommandArguments) => readOptions(args).timeoutMs,
  },
} as const

export const streamReads: readonly CollectionSpec[] = [
  {
    ...readSpec,
    name: 'xread',
    arity: -4,
    flags: 'readonly blocking movablekeys',
    summary: 'Get the entries after an id, or wait for them',
    differs: 'also reads [change streams](../guides/change-streams.md#with-a-redis-client)',
    call: xread,
  },
  {
    ...readSpec,
    name: 'xreadgroup',
    arity: -7,
    flags: 'write blocking movablekeys',
    summary: 'Get entries for a consumer of a group, or wait for them',
    call: xreadgroup,
  },
]
