import { valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { valueLimitReply } from '../caskade-limits.js'
import { type KeyCommandSpec, writesWholeValue } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { integerArgument, lookupString, syntaxError } from '../command-replies.js'
import { readInteger } from '../integer-text.js'
import type { ReplyWriter } from '../reply-writer.js'

const badOffset = 'ERR bit offset is not an integer or out of range'
const badBit = 'ERR bit is not an integer or out of range'

const onesOf = Uint8Array.from({ length: 256 }, (_, byte) => {
  let count = 0
  for (let rest = byte; rest > 0; rest >>= 1) count += rest & 1
  return count
})

/**
 * Parses argument 2 as a bit offset (0 is the highest bit of the first byte). Returns NaN after writing an error reply.
 */
function bitOffset(context: CommandContext, args: CommandArguments, out: ReplyWriter): number {
  const offset = readInteger(args.bytes, args.start(2), args.end(2))
  if (offset >= 0 && offset < context.valueBytesMax * 8) return offset
  if (offset >= 0) valueLimitReply(out, badOffset, Math.floor(offset / 8) + 1, context.valueBytesMax)
  else out.error(badOffset)
  return Number.NaN
}

function getbit(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const offset = bitOffset(context, args, out)
  if (Number.isNaN(offset)) return
  const record = lookupString(context, args, 1)
  const at = record === undefined ? 0 : record.valueStart + Math.floor(offset / 8)
  if (record === undefined || at >= record.valueEnd) out.integer(0)
  else out.integer((record.bytes[at]! >> (7 - (offset % 8))) & 1)
}

function setbit(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const offset = bitOffset(context, args, out)
  if (Number.isNaN(offset)) return
  const bit = integerArgument(args, 3, out, badBit)
  if (Number.isNaN(bit)) return
  if (bit !== 0 && bit !== 1) {
    out.error(badBit)
    return
  }
  const record = lookupString(context, args, 1)
  const length = record === undefined ? 0 : record.valueEnd - record.valueStart
  const at = Math.floor(offset / 8)
  const mask = 128 >> (offset % 8)
  const old = record !== undefined && at < length && (record.bytes[record.valueStart + at]! & mask) !== 0 ? 1 : 0
  if (at >= length || old !== bit) {
    const value = Buffer.alloc(Math.max(length, at + 1))
    if (record !== undefined) Buffer.prototype.copy.call(record.bytes, value, 0, record.valueStart, record.valueEnd)
    const expiresAt = record?.expiresAt ?? 0
    value[at] = bit === 1 ? value[at]! | mask : value[at]! & ~mask
    const { bytes } = args
    const { store, now } = context
    store.putFrom(bytes, args.start(1), args.end(1), value, 0, value.length, expiresAt, valueTag.raw, now)
  }
  out.integer(old)
}

/** An inclusive range of bit offsets. */
interface BitRange {
  from: number
  to: number
}

/**
 * Converts `start` and `end`, given in bytes or bits, to a bit range. Negative indexes count from the end of the value.
 * Returns `undefined` for an empty range.
 */
function bitRange(start: number, end: number, length: number, inBits: boolean): BitRange | undefined {
  const total = inBits ? length * 8 : length
  const from = Math.max(0, start < 0 ? total + start : start)
  const to = Math.min(total - 1, Math.max(0, end < 0 ? total + end : end))
  if (from > to) return undefined
  return inBits ? { from, to } : { from: from * 8, to: to * 8 + 7 }
}

/** Counts the set bits in the range. Bit 0 is the highest bit of `bytes[base]`. */
function countOnes(bytes: Uint8Array, base: number, { from, to }: BitRange): number {
  const first = base + (from >>> 3)
  const last = base + (to >>> 3)
  let count = 0
  for (let i = first; i <= last; i++) count += onesOf[bytes[i]!]!
  count -= onesOf[bytes[first]! & ~(0xff >> (from & 7)) & 0xff]!
  return count - onesOf[bytes[last]! & (0x7f >> (to & 7))]!
}

function bitcount(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookupString(context, args, 1)
  if (record === undefined) {
    out.integer(0)
    return
  }
  const length = record.valueEnd - record.valueStart
  let start = 0
  let end = -1
  let inBits = false
  if (args.count === 4 || args.count === 5) {
    start = integerArgument(args, 2, out)
    if (Number.isNaN(start)) return
    end = integerArgument(args, 3, out)
    if (Number.isNaN(end)) return
    if (start < 0 && end < 0 && start > end) {
      out.integer(0)
      return
    }
    if (args.count === 5) {
      inBits = args.is(4, 'bit')
      if (!inBits && !args.is(4, 'byte')) {
        out.error(syntaxError)
        return
      }
    }
  } else if (args.count !== 2) {
    out.error(syntaxError)
    return
  }
  const range = length === 0 ? undefined : bitRange(start, end, length, inBits)
  out.integer(range === undefined ? 0 : countOnes(record.bytes, record.valueStart, range))
}

/** Returns the offset of the first bit in the range that equals `bit`, or -1. */
function findBit(bytes: Uint8Array, base: number, { from, to }: BitRange, bit: number): number {
  const skipped = bit === 1 ? 0 : 0xff
  for (let at = from; at <= to;) {
    if ((at & 7) === 0 && bytes[base + (at >>> 3)] === skipped) {
      at += 8
    } else {
      if (((bytes[base + (at >>> 3)]! >> (7 - (at & 7))) & 1) === bit) return at
      at++
    }
  }
  return -1
}

function bitpos(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const bit = integerArgument(args, 2, out)
  if (Number.isNaN(bit)) return
  if (bit !== 0 && bit !== 1) {
    out.error('ERR The bit argument must be 1 or 0.')
    return
  }
  const record = lookupString(context, args, 1)
  if (record === undefined) {
    out.integer(bit === 1 ? -1 : 0)
    return
  }
  const length = record.valueEnd - record.valueStart
  let start = 0
  let end = -1
  let inBits = false
  const endGiven = args.count >= 5
  if (args.count > 6) {
    out.error(syntaxError)
    return
  }
  if (args.count >= 4) {
    start = integerArgument(args, 3, out)
    if (Number.isNaN(start)) return
    if (args.count === 6) {
      inBits = args.is(5, 'bit')
      if (!inBits && !args.is(5, 'byte')) {
        out.error(syntaxError)
        return
      }
    }
    if (endGiven) {
      end = integerArgument(args, 4, out)
      if (Number.isNaN(end)) return
    }
  }
  const range = length === 0 ? undefined : bitRange(start, end, length, inBits)
  if (range === undefined) {
    out.integer(-1)
    return
  }
  const found = findBit(record.bytes, record.valueStart, range, bit)
  // As in Redis, the value counts as padded with zeros unless an end is given.
  out.integer(found < 0 && bit === 0 && !endGiven ? range.to + 1 : found)
}

const bitOperations: Record<string, (result: number, byte: number) => number> = {
  and: (result, byte) => result & byte,
  or: (result, byte) => result | byte,
  xor: (result, byte) => result ^ byte,
  not: (_, byte) => ~byte,
}

/** Deduplicates the source keys of BITOP. Otherwise a short command could read one long value a million times. */
function distinctSources(args: CommandArguments): Iterable<{ index: number; times: number }> {
  const sources = new Map<string, { index: number; times: number }>()
  for (let index = 3; index < args.count; index++) {
    const key = args.text(index)
    const known = sources.get(key)
    if (known === undefined) sources.set(key, { index, times: 1 })
    else known.times++
  }
  return sources.values()
}

/** Runs BITOP. Shorter source values are padded with zeros. */
function bitop(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const name = Object.keys(bitOperations).find((word) => args.is(1, word))
  if (name === undefined || (name === 'not' && args.count !== 4)) {
    out.error(name === undefined ? syntaxError : 'ERR BITOP NOT must be called with a single source key.')
    return
  }
  let result = Buffer.alloc(0)
  let shortest = Number.POSITIVE_INFINITY
  for (const { index, times } of distinctSources(args)) {
    const record = lookupString(context, args, index)
    const value = record?.bytes.subarray(record.valueStart, record.valueEnd) ?? new Uint8Array()
    if (value.length > result.length) result = Buffer.concat([result], value.length)
    shortest = Math.min(shortest, value.length)
    if (name === 'xor' && times % 2 === 0) continue
    const combine = bitOperations[index === 3 && name === 'and' ? 'or' : name]!
    for (let at = 0; at < value.length; at++) result[at] = combine(result[at]!, value[at]!)
  }
  if (name === 'and') result.fill(0, shortest)
  const { store, now } = context
  if (result.length > 0) store.putSync(args.view(2), result, { tag: valueTag.raw, writtenAt: now })
  else if (store.borrow(args.bytes, args.start(2), args.end(2)) !== undefined) store.deleteSync(args.view(2))
  out.integer(result.length)
}

const key1 = [1, 1, 1] as const

export const bitsCommands: readonly KeyCommandSpec[] = [
  {
    name: 'getbit',
    arity: 3,
    flags: 'readonly fast',
    keys: key1,
    keyFlags: ['RO access'],
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Get one bit of a value',
    runOnKeys: getbit,
  },
  {
    name: 'setbit',
    arity: 4,
    flags: 'write denyoom',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '2.2.0',
    complexity: 'O(N) where N is the length of the value: the whole value is written again.',
    summary: 'Set one bit of a value',
    differs: writesWholeValue,
    event: 'setbit',
    access: 'modify',
    runOnKeys: setbit,
  },
  {
    name: 'bitcount',
    arity: -2,
    flags: 'readonly',
    keys: key1,
    keyFlags: ['RO access'],
    since: '2.6.0',
    complexity: 'O(N) where N is the length of the range.',
    summary: 'Count the ones in a value',
    runOnKeys: bitcount,
  },
  {
    name: 'bitpos',
    arity: -3,
    flags: 'readonly',
    keys: key1,
    keyFlags: ['RO access'],
    since: '2.8.7',
    complexity: 'O(N) where N is the length of the range.',
    summary: 'Find the first one or zero in a value',
    runOnKeys: bitpos,
  },
  {
    name: 'bitop',
    arity: -4,
    flags: 'write denyoom',
    keys: [2, -1, 1],
    keyFlags: ['OW update', 'RO access'],
    since: '2.6.0',
    complexity: 'O(N) where N is the length of all values.',
    summary: 'Combine values bit by bit, and store the result',
    // Redis's key flag `OW` would imply that BITOP overwrites its destination without reading it. In Caskade, BITOP
    // does read the destination, to check whether it exists.
    overwrites: () => false,
    runOnKeys: bitop,
  },
]
