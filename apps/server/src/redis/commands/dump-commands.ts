import {
  type Collection,
  collectionTypeOf,
  encodeStreamId,
  Fields,
  LimitError,
  Members,
  SortedMembers,
  Stream,
  StreamGroup,
  streamIdMax,
} from '@caskade/engine'
import { argumentsOf, type CommandArguments } from '../../keyspace/command-arguments.js'
import { RdbError, UnknownTypeError } from '../../rdb/rdb-format.js'
import { parseDumpPayload } from '../../rdb/rdb-reader.js'
import {
  encodeConsumer,
  encodeDump,
  encodeGroup,
  encodeLength,
  encodePending,
  encodeScore,
  encodeStreamMetadata,
  encodeStreamNode,
  encodeString,
  streamNodeEntries,
} from '../../rdb/rdb-writer.js'
import type { Commands } from '../command.js'
import { lookup, ownValue } from '../command-replies.js'
import { ReplyError } from '../record-type.js'
import { integerAt, syntaxError } from './collections/arguments.js'
import type { CollectionCall } from './collections/collection-call.js'
import { anyResult, type CollectionSpec } from './collections/specs.js'

/* DUMP and RESTORE, whose payloads use Redis's RDB value encoding. See docs/internals/rdb-format.md. */

function* streamChunks(stream: Stream, offsetMs: number): Generator<Buffer, undefined> {
  const { size, lastId, deletedId, added } = stream
  yield encodeLength(Math.ceil(size / streamNodeEntries))
  for (let first = 0n, left = size; left > 0; left -= streamNodeEntries) {
    const entries = [...stream.range(first, streamIdMax, streamNodeEntries).entries]
    first = entries.at(-1)!.id + 1n
    yield encodeStreamNode(entries)
  }
  const groups = StreamGroup.all(stream)
  yield encodeStreamMetadata(size, [lastId, stream.idAtEnd(false), deletedId], added, groups.length)
  for (const group of groups) {
    yield encodeGroup(group.name, group.lastId, group.read, group.pendingCount)
    for (const { id, deliveredMs, deliveries } of group.pendingRange(0n, streamIdMax, group.pendingCount))
      yield encodePending(id, Math.max(0, deliveredMs - offsetMs), deliveries)
    const consumers = group.consumers()
    yield encodeLength(consumers.length)
    for (const { name, seenMs, pending } of consumers) {
      yield encodeConsumer(name, Math.max(0, seenMs - offsetMs), pending)
      for (const { id } of group.pendingRange(0n, streamIdMax, pending, name)) yield encodeStreamId(id)
    }
  }
}

function* chunksOf(collection: Collection, offsetMs: number): Generator<Buffer, undefined> {
  const { type, size, trees } = collection
  if (type === 'stream') return yield* streamChunks(new Stream(collection), offsetMs)
  yield encodeLength(size)
  if (type === 'list') for (const { value } of trees[0]!.fromRank(0)) yield encodeString(value)
  else if (type === 'set') for (const { key } of new Members(trees[0]!).entries()) yield encodeString(key)
  else if (type === 'hash')
    for (const { key, value } of new Fields(collection).entries()) yield* [key, value].map(encodeString)
  else
    for (const { member, score } of new SortedMembers(collection).range(0, size))
      yield* [encodeString(member), encodeScore(score)]
}

function dump(call: CollectionCall): void {
  const { context, args, out } = call
  const record = lookup(context, args, 1)
  if (record === undefined) return void out.null()
  const type = collectionTypeOf(record.tag)
  const chunks: Buffer[] = []
  let bytes = 0
  for (const chunk of type === undefined
    ? [encodeString(ownValue(record))]
    : chunksOf(call.openRecord(args.view(1), type, record), call.context.time.offsetMs)) {
    bytes += chunk.length
    out.checkFits(bytes)
    chunks.push(chunk)
  }
  out.bulkBytes(encodeDump(type ?? 'string', chunks))
}

function restoreOptions(args: CommandArguments): { replaces: boolean; isAbsolute: boolean } {
  const options = { replaces: false, isAbsolute: false }
  for (let i = 4, hasHint = false; i < args.count; i++) {
    if (args.is(i, 'replace')) options.replaces = true
    else if (args.is(i, 'absttl')) options.isAbsolute = true
    else if (!hasHint && i + 1 < args.count && (args.is(i, 'idletime') || args.is(i, 'freq'))) {
      const [isIdle, hint] = [args.is(i, 'idletime'), integerAt(args, ++i)]
      if (isIdle && hint < 0) throw new RangeError('Invalid IDLETIME value, must be >= 0')
      if (!isIdle && (hint < 0 || hint > 255)) throw new RangeError('Invalid FREQ value, must be >= 0 and <= 255')
      hasHint = true
    } else throw syntaxError()
  }
  return options
}

const badData = () => new RangeError('Bad data format')
const cannotKeep = (problem: string) => new LimitError(`the value cannot be stored: ${problem}`)

/**
 * Builds RESTORE, which translates the payload into ordinary write commands and runs them. If one fails, all are rolled
 * back.
 */
const restoreCommand = (commands: () => Commands) => (call: CollectionCall) => {
  const { context, args, out, heads } = call
  const { replaces, isAbsolute } = restoreOptions(args)
  const key = args.view(1)
  const old = heads.borrow(key, 0, key.length)
  if (old !== undefined && !replaces) throw new ReplyError('BUSYKEY Target key name already exists.')
  const ttl = integerAt(args, 2)
  if (ttl < 0) throw new RangeError('Invalid TTL value, must be >= 0')
  const run = (argv: Parameters<typeof argumentsOf>[0]) => {
    const [{ length, errors }, called] = [out, argumentsOf(argv)]
    const command = commands().findText(called.text(0))!
    const chosen = command.children?.findText(called.text(1)) ?? command
    chosen.runOnKeys!(context, called, out)
    out.length = length
    if (out.errors !== errors) throw badData()
  }
  try {
    const value = parseDumpPayload(args.view(3), key, context.valueBytesMax)
    if (value === undefined) throw new RangeError('DUMP payload version or checksum are wrong')
    if (old !== undefined) run(['del', key])
    for (const argv of value.commands()) {
      // RESTORE rebuilds the value by running write commands. A leader limits the work of one command, so count each
      // argument as one B-tree page access. The payload's length would understate the work, because it may be
      // compressed.
      for (const _ of argv) call.onPage()
      run(argv)
    }
    if (value.damage !== undefined) throw badData()
    if (value.problem !== undefined) throw cannotKeep(value.problem)
    if (value.input.offset < value.input.size || heads.borrow(key, 0, key.length) === undefined) throw badData()
  } catch (error) {
    if (error instanceof UnknownTypeError) throw cannotKeep(error.message)
    throw error instanceof RdbError ? badData() : error
  }
  if (ttl > 0) run([isAbsolute ? 'pexpireat' : 'pexpire', key, `${ttl}`])
  out.ok()
}

const baseSpec = { since: '2.6.0', complexity: 'O(N) where N is the size of the value.', emitsOwnEvents: false }

/**
 * Builds DUMP and RESTORE. `commands` returns the command table that will contain them, which RESTORE uses to run other
 * commands.
 */
export const dumpCommands = (commands: () => Commands): CollectionSpec[] => [
  {
    ...baseSpec,
    name: 'dump',
    arity: 2,
    flags: 'readonly',
    keyFlags: ['RO access'],
    tips: anyResult,
    summary: 'Get a value in the format of Redis',
    call: dump,
  },
  {
    ...baseSpec,
    name: 'restore',
    arity: -4,
    flags: 'write denyoom',
    keyFlags: ['OW update'],
    categories: '@keyspace @dangerous',
    event: 'restore',
    summary: 'Write a value that DUMP returned',
    differs: '`IDLETIME` and `FREQ` have no effect',
    call: restoreCommand(commands),
  },
]
