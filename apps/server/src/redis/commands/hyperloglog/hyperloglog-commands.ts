import { type BorrowedRecord, valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { limitReply } from '../../caskade-limits.js'
import type { KeyCommandSpec } from '../../command.js'
import type { CommandContext } from '../../command-context.js'
import { lookup } from '../../command-replies.js'
import { asString } from '../../record-type.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { ElementHash } from './element-hash.js'
import { estimate } from './estimate.js'
import {
  checkHeader,
  damaged,
  denseRank,
  emptyValue,
  encodeValue,
  isDense,
  mergeValue,
  registerCount,
  setDenseRank,
} from './hyperloglog-format.js'

/* Scratch state shared by all HyperLogLog commands, and valid only during one command. */
const registers = new Uint8Array(registerCount)
const hash = new ElementHash()

/**
 * Returns the record's HyperLogLog value after checking its header, or an empty one for a missing key. The bytes are
 * valid until the next store call.
 */
function valueIn(record: BorrowedRecord | undefined): Uint8Array {
  const value = asString(record)?.bytes.subarray(record!.valueStart, record!.valueEnd) ?? emptyValue
  checkHeader(value)
  return value
}

const borrowTarget = ({ store }: CommandContext, args: CommandArguments): BorrowedRecord | undefined =>
  store.borrow(args.bytes, args.start(1), args.end(1))

/** Writes `value` to the first key. Returns false after writing an error reply if the value is too large. */
function putTarget(
  { store, now, valueBytesMax }: CommandContext,
  args: CommandArguments,
  out: ReplyWriter,
  value: Uint8Array,
  expiresAt = 0,
): boolean {
  const fits = value.length <= valueBytesMax
  if (fits) store.putFrom(args.bytes, args.start(1), args.end(1), value, 0, value.length, expiresAt, valueTag.raw, now)
  else limitReply(out, `ERR this HyperLogLog needs ${value.length} bytes: raise the setting value-bytes-max`)
  return fits
}

/** Adds the elements to a dense value. Returns the new value, or `undefined` if no register changed. */
function addToDense(value: Uint8Array, args: CommandArguments): Uint8Array | undefined {
  let changed: Uint8Array | undefined
  for (let i = 2; i < args.count; i++) {
    const { index, rank } = hash.compute(args.bytes, args.start(i), args.end(i))
    if (rank <= denseRank(changed ?? value, index)) continue
    changed ??= Buffer.from(value)
    setDenseRank(changed, index, rank)
  }
  return changed
}

/**
 * Adds the elements to a sparse value. Returns the new value, or `undefined` if the key exists and no register changed.
 */
function addToSparse(value: Uint8Array, args: CommandArguments): Uint8Array | undefined {
  mergeValue(registers.fill(0), value)
  let hasChanged = value === emptyValue
  for (let i = 2; i < args.count; i++) {
    const { index, rank } = hash.compute(args.bytes, args.start(i), args.end(i))
    if (rank <= registers[index]!) continue
    registers[index] = rank
    hasChanged = true
  }
  return hasChanged ? encodeValue(registers, value, true) : undefined
}

function pfadd(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = borrowTarget(context, args)
  const value = valueIn(record)
  const changed = isDense(value) ? addToDense(value, args) : addToSparse(value, args)
  if (changed === undefined) out.integer(0)
  else if (putTarget(context, args, out, changed, record?.expiresAt)) out.integer(1)
}

/** Sets `registers` to the union of all keys. Returns whether all values are sparse. */
function mergeKeys(context: CommandContext, args: CommandArguments): boolean {
  // Skip repeated keys. Otherwise a short command could decode one value a million times.
  const merged = new Set<string>()
  let areSparse = true
  registers.fill(0)
  for (let i = 1; i < args.count; i++) {
    if (merged.has(args.text(i))) continue
    merged.add(args.text(i))
    const value = valueIn(lookup(context, args, i))
    mergeValue(registers, value)
    areSparse &&= !isDense(value)
  }
  return areSparse
}

function pfcount(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  mergeKeys(context, args)
  const count = estimate(registers)
  if (count >= 2 ** 63) throw damaged()
  out.integer(Number.isSafeInteger(count) ? count : BigInt(count))
}

function pfmerge(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const areSparse = mergeKeys(context, args)
  const record = borrowTarget(context, args)
  const value = encodeValue(registers, valueIn(record), areSparse)
  // Write even if nothing changed, because in Redis PFMERGE always emits a keyspace event and invalidates a WATCH.
  if (putTarget(context, args, out, value, record?.expiresAt)) out.ok()
}

const shared = { arity: -2, since: '2.8.9' }
const multiKeySpec = { ...shared, keys: [1, -1, 1], complexity: 'O(N) where N is the number of keys.' } as const

export const hyperloglogCommands: readonly KeyCommandSpec[] = [
  {
    ...shared,
    name: 'pfadd',
    flags: 'write denyoom fast',
    keys: [1, 1, 1],
    keyFlags: ['RW insert'],
    complexity: 'O(N) where N is the number of elements.',
    summary: 'Add elements to a HyperLogLog',
    differs: 'rewrites the whole value, up to 12 KiB, whenever it returns 1',
    event: 'pfadd',
    access: 'modify',
    runOnKeys: pfadd,
  },
  {
    ...multiKeySpec,
    name: 'pfcount',
    flags: 'readonly',
    keyFlags: ['RO access'],
    summary: 'Estimate the number of different elements in HyperLogLogs',
    differs: 'recomputes the cardinality on every call instead of caching it in the value',
    runOnKeys: pfcount,
  },
  {
    ...multiKeySpec,
    name: 'pfmerge',
    flags: 'write denyoom',
    keyFlags: ['RW access insert', 'RO access'],
    summary: 'Add the elements of other HyperLogLogs to one',
    event: 'pfadd',
    runOnKeys: pfmerge,
  },
]
