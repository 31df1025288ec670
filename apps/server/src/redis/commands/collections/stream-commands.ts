import { copyBytes, encodeStreamId, Stream, type StreamId, viewOf } from '@caskade/engine'
import { compareSlices } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { indexesFrom, integerAt, syntaxError } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { anyResult, type CollectionSpec } from './specs.js'
import { boundAt, idAt, idOf, saveStream, writeEntries, writeIdAt } from './stream-codec.js'

/** Maximum number of entries that approximate trimming (`~`) removes when no LIMIT is given. */
const approximateLimit = 10_000

interface AddOptions {
  /** The MAXLEN to trim to, or the MINID, which is the lowest id to keep. */
  bound: number | StreamId | undefined
  isApproximate: boolean
  limit: number | undefined
  onlyExisting: boolean
  /** Index of the first argument after the options. */
  end: number
}

function nonNegativeAt(args: CommandArguments, index: number, name: string): number {
  const value = integerAt(args, index)
  if (value < 0) throw new RangeError(`The ${name} argument must be >= 0.`)
  return value
}

/** Parses the options of XTRIM or XADD. XADD's options end at the id. */
function addOptions(args: CommandArguments, isAdding: boolean): AddOptions {
  const options: AddOptions = { bound: undefined, isApproximate: false, limit: undefined, onlyExisting: false, end: 2 }
  for (let i = 2; i < args.count; options.end = ++i) {
    const hasMore = i + 1 < args.count
    const isByLength = args.is(i, 'maxlen')
    if (hasMore && (isByLength || args.is(i, 'minid'))) {
      if (options.bound !== undefined)
        throw new RangeError('syntax error, MAXLEN and MINID options at the same time are not compatible')
      if (i + 2 < args.count && (args.is(i + 1, '~') || args.is(i + 1, '='))) options.isApproximate = args.is(++i, '~')
      options.bound = isByLength ? nonNegativeAt(args, ++i, 'MAXLEN') : idAt(args, ++i)
    } else if (hasMore && args.is(i, 'limit')) options.limit = nonNegativeAt(args, ++i, 'LIMIT')
    else if (!isAdding) throw syntaxError()
    else if (args.is(i, 'nomkstream')) options.onlyExisting = true
    else {
      requestedId(args, i)
      break
    }
  }
  if (options.limit && options.bound === undefined)
    throw new RangeError('syntax error, LIMIT cannot be used without specifying a trimming strategy')
  if (!isAdding && options.bound === undefined)
    throw new RangeError('syntax error, XTRIM must be called with a trimming strategy')
  if (options.limit !== undefined && !options.isApproximate)
    throw new RangeError('syntax error, LIMIT cannot be used without the special ~ option')
  return options
}

/** Returns the lowest id that XADD's id argument allows, or `undefined` for `*`, where the clock determines the id. */
const requestedId = (args: CommandArguments, index: number): StreamId | undefined =>
  args.is(index, '*') ? undefined : idOf(args.text(index).replace(/-\*$/, '-0'))

const idBytes = 16
/** Scratch buffer for the id of the entry that XADD adds. */
const newId = new Uint8Array(idBytes)
const newIdView = viewOf(newId)

/**
 * Sets the scratch buffer `newId` to the lowest id that XADD's id argument allows. Returns how many leading bytes of
 * the 16-byte id the client has specified: 0 for `*`, 8 for `ms-*`, and otherwise 16.
 */
function beginNewId({ args, context }: CollectionCall, index: number): number {
  const requested = requestedId(args, index)
  if (requested === undefined) {
    const ms = Math.floor(context.clock() - context.time.offsetMs)
    newIdView.setUint32(0, ms / 2 ** 32)
    newIdView.setUint32(4, ms)
    newIdView.setFloat64(8, 0)
    return 0
  }
  newId.set(encodeStreamId(requested))
  if (args.bytes[args.end(index) - 1] === 0x2a) return idBytes / 2
  if (requested === 0n) throw new RangeError('The ID specified in XADD must be greater than 0-0')
  return idBytes
}

/**
 * Ensures that `newId`, the id of the entry to add, is higher than the stream's last id, by setting it to `last` + 1 if
 * necessary. Throws if that would change the first `fixedBytes` bytes, which the client has specified.
 */
function raiseNewId(last: Uint8Array, fixedBytes: number): void {
  let at = idBytes - 1
  while (at >= 0 && last[at] === 255) at--
  if (at < 0) throw new RangeError('The stream has exhausted the last possible ID, unable to add more items')
  if (compareSlices(newId, 0, idBytes, last, 0, idBytes) > 0) return
  if (at < fixedBytes || compareSlices(newId, 0, fixedBytes, last, 0, fixedBytes) !== 0)
    throw new RangeError('The ID specified in XADD is equal or smaller than the target stream top item')
  copyBytes(last, 0, idBytes, newId, 0)
  for (; at < idBytes; at++) newId[at]!++
}

function trim(
  stream: Stream,
  { bound, isApproximate, limit = isApproximate ? approximateLimit : 0 }: AddOptions,
): number {
  if (bound === undefined) return 0
  const count = Math.min(typeof bound === 'number' ? stream.size - bound : stream.rankOf(bound), limit || stream.size)
  return count > 0 ? stream.trim(count, isApproximate) : 0
}

function xadd(call: CollectionCall): void {
  const { args, out } = call
  const options = addOptions(args, true)
  const fieldCount = args.count - options.end - 1
  if (fieldCount < 2 || fieldCount % 2 === 1) throw new RangeError("wrong number of arguments for 'xadd' command")
  const fixedBytes = beginNewId(call, options.end)
  const stream = new Stream(call.open(1, 'stream'))
  if (options.onlyExisting && !stream.collection.exists) return void out.null()
  raiseNewId(stream.collection.attributeBytes, fixedBytes)
  stream.addFrom(newId, args.bytes, args.offsets, options.end + 1, args.count)
  saveStream(call, stream, 'xadd', trim(stream, options) > 0 ? 'xtrim' : undefined)
  writeIdAt(out, newId, newIdView, 0)
}

function xtrim(call: CollectionCall): void {
  const options = addOptions(call.args, false)
  const stream = new Stream(call.open(1, 'stream'))
  const removed = trim(stream, options)
  if (removed > 0) saveStream(call, stream, 'xtrim')
  call.out.integer(removed)
}

function xdel(call: CollectionCall): void {
  const { args, out } = call
  const stream = new Stream(call.open(1, 'stream'))
  const ids = stream.collection.exists ? indexesFrom(2, args.count - 2).map((index) => idAt(args, index)) : []
  const removed = ids.filter((id) => stream.delete(id)).length
  if (removed > 0) saveStream(call, stream, 'xdel')
  out.integer(removed)
}

const rangeCommand = (isReverse: boolean) => (call: CollectionCall) => {
  const { args, out } = call
  const [first, last] = [boundAt(args, isReverse ? 3 : 2, 'start'), boundAt(args, isReverse ? 2 : 3, 'end')]
  let limit = Number.POSITIVE_INFINITY
  for (let i = 4; i < args.count; i += 2) {
    if (!args.is(i, 'count') || i + 1 === args.count) throw syntaxError()
    limit = integerAt(args, i + 1)
  }
  const stream = new Stream(call.read(1, 'stream'))
  if (limit <= 0 && stream.collection.exists) out.nullArray()
  else writeEntries(out, stream, stream.ranks(first, last, limit, isReverse), isReverse)
}

function xsetid(call: CollectionCall): void {
  const { args, out } = call
  const id = idAt(args, 2)
  const tooSmall = (what: string, than: string) =>
    new RangeError(`The ${what} specified in XSETID is smaller than ${than}`)
  let added: number | undefined
  let deletedId = 0n
  for (let i = 3; i < args.count; i += 2) {
    if (i + 1 < args.count && args.is(i, 'entriesadded')) added = integerAt(args, i + 1)
    else if (i + 1 < args.count && args.is(i, 'maxdeletedid')) deletedId = idAt(args, i + 1)
    else throw syntaxError()
    if (added !== undefined && added < 0) throw new RangeError('entries_added must be positive')
    if (id < deletedId) throw tooSmall('ID', 'the provided max_deleted_entry_id')
  }
  const stream = new Stream(call.open(1, 'stream'))
  if (!stream.collection.exists) throw new RangeError('no such key')
  if (id < stream.deletedId) throw tooSmall('ID', 'current max_deleted_entry_id')
  if (id < stream.idAtEnd(true)) throw tooSmall('ID', 'the target stream top item')
  if (added !== undefined && added < stream.size) throw tooSmall('entries_added', 'the target stream length')
  stream.lastId = id
  stream.added = added ?? stream.added
  stream.deletedId = deletedId || stream.deletedId
  saveStream(call, stream, 'xsetid')
  out.ok()
}

const since = '5.0.0'
const rangeSpec = { arity: -4, flags: 'readonly', keyFlags: ['RO access'], since }
const trimDifference = '`~` removes whole pages of about 1 KiB (Redis: nodes of 100 entries)'

export const streamCommands: readonly CollectionSpec[] = [
  {
    name: 'xadd',
    arity: -5,
    flags: 'write denyoom fast',
    keyFlags: ['RW update'],
    tips: anyResult,
    since,
    summary: 'Add an entry',
    differs: trimDifference,
    call: xadd,
  },
  {
    name: 'xtrim',
    arity: -4,
    flags: 'write',
    keyFlags: ['RW delete'],
    tips: anyResult,
    since,
    summary: 'Delete the oldest entries',
    differs: trimDifference,
    call: xtrim,
  },
  {
    name: 'xdel',
    arity: -3,
    flags: 'write fast',
    keyFlags: ['RW delete'],
    since,
    summary: 'Delete entries',
    call: xdel,
  },
  {
    name: 'xlen',
    arity: 2,
    flags: 'readonly fast',
    keyFlags: ['RO'],
    since,
    summary: 'Count the entries',
    call: (call) => call.out.integer(call.read(1, 'stream').size),
  },
  {
    ...rangeSpec,
    name: 'xrange',
    summary: 'Get the entries between two ids',
    differs: 'also reads [change streams](../guides/change-streams.md#with-a-redis-client)',
    call: rangeCommand(false),
  },
  {
    ...rangeSpec,
    name: 'xrevrange',
    summary: 'Get the entries between two ids, the newest first',
    call: rangeCommand(true),
  },
  {
    name: 'xsetid',
    arity: -3,
    flags: 'write denyoom fast',
    keyFlags: ['RW update'],
    since,
    summary: 'Set the last id',
    call: xsetid,
  },
]
