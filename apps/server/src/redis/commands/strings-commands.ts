import { type BorrowedRecord, valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyPermission } from '../acl-checks.js'
import { valueLimitReply } from '../caskade-limits.js'
import { type BucketAccess, type KeyCommandSpec, writesWholeValue } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { prefetchLaterKeys } from '../command-prefetch.js'
import {
  integerArgument,
  lookup,
  lookupString,
  notInteger,
  ownValue,
  replyToGet,
  stringTooLong,
  syntaxError,
} from '../command-replies.js'
import { wrongArity } from '../error-replies.js'
import { fitsInteger64, readInteger, readInteger64 } from '../integer-text.js'
import { ReplyError, typeOfTag, WrongTypeError } from '../record-type.js'
import type { ReplyWriter } from '../reply-writer.js'
import { type ExpireUnit, positiveExpireTime } from './expire-time.js'
import { addLongDouble, isInfinity, readLongDouble, writeLongDouble } from './long-double.js'
import { longestCommonSubsequence } from './longest-common-subsequence.js'

const digits = Buffer.alloc(32)

/** Writes one string record. `key` and `value` are argument indexes. */
function put(context: CommandContext, args: CommandArguments, key: number, value: number, expiresAt: number): void {
  const { bytes } = args
  const { store, now } = context
  store.putFrom(
    bytes,
    args.start(key),
    args.end(key),
    bytes,
    args.start(value),
    args.end(value),
    expiresAt,
    valueTag.raw,
    now,
  )
}

function putBytes(
  context: CommandContext,
  args: CommandArguments,
  value: Uint8Array,
  end: number,
  expiresAt: number,
  tag: number = valueTag.raw,
): void {
  const { store, now } = context
  store.putFrom(args.bytes, args.start(1), args.end(1), value, 0, end, expiresAt, tag, now)
}

/** A counter that was stored as JSON stays a number for the other clients. */
const counterTag = (record: BorrowedRecord | undefined): number =>
  record?.tag === valueTag.json ? valueTag.json : valueTag.raw

function exists(context: CommandContext, args: CommandArguments, key: number): boolean {
  return context.store.borrow(args.bytes, args.start(key), args.end(key)) !== undefined
}

function get({ store, counters }: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = store.borrow(args.bytes, args.start(1), args.end(1))
  if (record !== undefined && typeOfTag(record.tag) !== 'string') {
    counters.keyspaceHits++
    throw new WrongTypeError()
  }
  replyToGet(counters, record, out)
}

interface ExpireOption {
  index: number
  unit: ExpireUnit
  relative: boolean
}

const expireOptions: readonly (readonly [word: string, unit: ExpireUnit, relative: boolean])[] = [
  ['ex', 'seconds', true],
  ['px', 'milliseconds', true],
  ['exat', 'seconds', false],
  ['pxat', 'milliseconds', false],
]

interface StringOptions {
  expire: ExpireOption | undefined
  nx: boolean
  xx: boolean
  get: boolean
  keepTtl: boolean
  persist: boolean
}

/**
 * Parses the options of SET or GETEX, starting at argument `from`. Returns `undefined` after writing an error reply.
 */
function stringOptions(
  args: CommandArguments,
  from: number,
  command: 'set' | 'getex',
  out: ReplyWriter,
): StringOptions | undefined {
  const options: StringOptions = { expire: undefined, nx: false, xx: false, get: false, keepTtl: false, persist: false }
  const setting = command === 'set'
  let expireWord = ''
  for (let i = from; i < args.count; i++) {
    const free = !options.keepTtl && !options.persist
    if (setting && args.is(i, 'nx') && !options.xx) options.nx = true
    else if (setting && args.is(i, 'xx') && !options.nx) options.xx = true
    else if (setting && args.is(i, 'get')) options.get = true
    else if (setting && args.is(i, 'keepttl') && !options.expire) options.keepTtl = true
    else if (!setting && args.is(i, 'persist') && !options.expire) options.persist = true
    else {
      const option = expireOptions.find(([word]) => args.is(i, word))
      // As in Redis, an option may be repeated, and the last one counts.
      const fits = option !== undefined && free && (expireWord === '' || expireWord === option[0])
      if (!fits || i + 1 >= args.count) {
        out.error(syntaxError)
        return undefined
      }
      expireWord = option[0]
      options.expire = { index: ++i, unit: option[1], relative: option[2] }
    }
  }
  return options
}

function expiryOf(
  context: CommandContext,
  args: CommandArguments,
  option: ExpireOption,
  name: string,
  out: ReplyWriter,
) {
  return positiveExpireTime(
    args,
    option.index,
    option.unit,
    option.relative ? context.clock() : context.time.offsetMs,
    name,
    out,
  )
}

function set(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  if (args.count === 3) {
    put(context, args, 1, 2, 0)
    out.ok()
    return
  }
  const options = stringOptions(args, 3, 'set', out)
  if (options === undefined) return
  let expiresAt = 0
  if (options.expire !== undefined) {
    expiresAt = expiryOf(context, args, options.expire, 'set', out)
    if (Number.isNaN(expiresAt)) return
  }
  let old = options.get ? lookupString(context, args, 1) : undefined
  if (!options.get && (options.nx || options.xx || options.keepTtl))
    old = context.store.borrow(args.bytes, args.start(1), args.end(1))
  if (options.keepTtl && old !== undefined) expiresAt = old.expiresAt
  const refused = old === undefined ? options.xx : options.nx
  if (options.get) {
    if (old === undefined) out.null()
    else out.bulk(old.bytes, old.valueStart, old.valueEnd)
  } else if (refused) {
    out.null()
  } else {
    out.ok()
  }
  if (!refused) put(context, args, 1, 2, expiresAt)
}

function setnx(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  if (exists(context, args, 1)) {
    out.integer(0)
  } else {
    put(context, args, 1, 2, 0)
    out.integer(1)
  }
}

const setWithExpiry =
  (name: string, unit: ExpireUnit) =>
  (context: CommandContext, args: CommandArguments, out: ReplyWriter): void => {
    const expiresAt = positiveExpireTime(args, 2, unit, context.clock(), name, out)
    if (Number.isNaN(expiresAt)) return
    put(context, args, 1, 3, expiresAt)
    out.ok()
  }

function getset(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  get(context, args, out)
  put(context, args, 1, 2, 0)
}

function getdel(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookupString(context, args, 1)
  if (record === undefined) {
    out.null()
    return
  }
  out.bulk(record.bytes, record.valueStart, record.valueEnd)
  context.store.deleteFrom(args.bytes, args.start(1), args.end(1))
}

function getex(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const options = stringOptions(args, 2, 'getex', out)
  if (options === undefined) return
  const { store, now } = context
  if (lookupString(context, args, 1) === undefined) {
    out.null()
    return
  }
  let expiresAt = 0
  if (options.expire !== undefined) {
    expiresAt = expiryOf(context, args, options.expire, 'getex', out)
    if (Number.isNaN(expiresAt)) return
  }
  const entry = store.getEntry(args.view(1))
  if (entry === undefined) {
    out.null()
    return
  }
  out.bulkBytes(entry.value)
  if (options.expire !== undefined && expiresAt <= context.clock()) {
    store.deleteFrom(args.bytes, args.start(1), args.end(1))
  } else if (options.expire !== undefined || (options.persist && entry.expiresAt !== 0)) {
    store.putSync(entry.key, entry.value, { expiresAt, tag: entry.tag, writtenAt: now })
  }
}

/**
 * Once MGET's reply exceeds this size, MGET adds up the sizes of the remaining values, and fails early if the reply
 * would be too large.
 */
const measuredBytes = 1024 * 1024

function mget(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  out.array(args.count - 1)
  let measureAt = out.length + measuredBytes
  for (let i = 1; i < args.count; i++) {
    if (out.length > measureAt) {
      measureAt = Number.POSITIVE_INFINITY
      out.expect(stringBytes(context, args, i), 16 * (args.count - i))
    }
    prefetchLaterKeys(context.store, args, i, args.count)
    const record = lookup(context, args, i)
    if (record === undefined || typeOfTag(record.tag) !== 'string') out.null()
    else out.bulk(record.bytes, record.valueStart, record.valueEnd)
  }
}

/** Returns the total size of the string values of the keys from argument `first` on. */
function stringBytes({ store }: CommandContext, args: CommandArguments, first: number): number {
  let bytes = 0
  for (let i = first; i < args.count; i++) {
    const record = store.borrow(args.bytes, args.start(i), args.end(i))
    if (record !== undefined && typeOfTag(record.tag) === 'string') bytes += record.valueEnd - record.valueStart
  }
  return bytes
}

function putPairs(context: CommandContext, args: CommandArguments): void {
  if (args.count === 3) put(context, args, 1, 2, 0)
  else
    context.store.atomic(() => {
      for (let i = 1; i < args.count; i += 2) put(context, args, i, i + 1, 0)
    })
}

function mset(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  if (args.count % 2 === 0) {
    out.error(wrongArity('mset'))
    return
  }
  putPairs(context, args)
  out.ok()
}

function msetnx(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  if (args.count % 2 === 0) {
    out.error(wrongArity('msetnx'))
    return
  }
  for (let i = 1; i < args.count; i += 2) {
    if (exists(context, args, i)) {
      out.integer(0)
      return
    }
  }
  putPairs(context, args)
  out.integer(1)
}

function strlen(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookupString(context, args, 1)
  out.integer(record === undefined ? 0 : record.valueEnd - record.valueStart)
}

function append(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookupString(context, args, 1)
  const added = args.length(2)
  if (record === undefined) {
    put(context, args, 1, 2, 0)
    out.integer(added)
    return
  }
  const { valueStart, valueEnd, expiresAt } = record
  const old = valueEnd - valueStart
  if (old + added > context.valueBytesMax) {
    valueLimitReply(out, stringTooLong, old + added, context.valueBytesMax)
    return
  }
  const value = Buffer.allocUnsafe(old + added)
  Buffer.prototype.copy.call(record.bytes, value, 0, valueStart, valueEnd)
  args.bytes.copy(value, old, args.start(2), args.end(2))
  putBytes(context, args, value, value.length, expiresAt)
  out.integer(value.length)
}

function getrange(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  let start = integerArgument(args, 2, out)
  if (Number.isNaN(start)) return
  let end = integerArgument(args, 3, out)
  if (Number.isNaN(end)) return
  const record = lookupString(context, args, 1)
  const length = record === undefined ? 0 : record.valueEnd - record.valueStart
  if (record === undefined || length === 0 || (start < 0 && end < 0 && start > end)) {
    out.bulkText('')
    return
  }
  if (start < 0) start = Math.max(0, length + start)
  if (end < 0) end = Math.max(0, length + end)
  end = Math.min(end, length - 1)
  if (start > end) out.bulkText('')
  else out.bulk(record.bytes, record.valueStart + start, record.valueStart + end + 1)
}

function setrange(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const offset = integerArgument(args, 2, out)
  if (Number.isNaN(offset)) return
  if (offset < 0) {
    out.error('ERR offset is out of range')
    return
  }
  const record = lookupString(context, args, 1)
  const old = record === undefined ? 0 : record.valueEnd - record.valueStart
  const added = args.length(3)
  if (added === 0) {
    out.integer(old)
    return
  }
  if (offset + added > context.valueBytesMax) {
    valueLimitReply(out, stringTooLong, offset + added, context.valueBytesMax)
    return
  }
  const value = Buffer.alloc(Math.max(old, offset + added))
  if (record !== undefined) Buffer.prototype.copy.call(record.bytes, value, 0, record.valueStart, record.valueEnd)
  const expiresAt = record?.expiresAt ?? 0
  args.bytes.copy(value, offset, args.start(3), args.end(3))
  putBytes(context, args, value, value.length, expiresAt)
  out.integer(value.length)
}

function increment(context: CommandContext, args: CommandArguments, out: ReplyWriter, by: number | bigint): void {
  const record = lookupString(context, args, 1)
  let expiresAt = 0
  let value: number | bigint = 0
  if (record !== undefined) {
    value = readInteger(record.bytes, record.valueStart, record.valueEnd)
    if (Number.isNaN(value)) {
      out.error(notInteger)
      return
    }
    if (!Number.isSafeInteger(value)) value = readInteger64(record.bytes, record.valueStart, record.valueEnd)
    expiresAt = record.expiresAt
  }
  let sum: number | bigint = Number.NaN
  if (typeof value === 'number' && typeof by === 'number') sum = value + by
  if (!Number.isSafeInteger(sum)) {
    sum = BigInt(value) + BigInt(by)
    if (!fitsInteger64(sum)) {
      out.error('ERR increment or decrement would overflow')
      return
    }
  }
  putBytes(context, args, digits, digits.write(String(sum), 0, 'latin1'), expiresAt, counterTag(record))
  out.integer(sum)
}

function incrementBy(context: CommandContext, args: CommandArguments, out: ReplyWriter, sign: 1 | -1): void {
  const by = integerArgument(args, 2, out)
  if (Number.isNaN(by)) return
  if (Number.isSafeInteger(by)) {
    increment(context, args, out, sign * by)
    return
  }
  const exact = readInteger64(args.bytes, args.start(2), args.end(2))
  if (sign === -1 && exact === -(2n ** 63n)) out.error('ERR decrement would overflow')
  else increment(context, args, out, BigInt(sign) * exact)
}

function incrbyfloat(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookupString(context, args, 1)
  const oldText =
    record === undefined
      ? '0'
      : Buffer.from(
          record.bytes.subarray(record.valueStart, Math.min(record.valueEnd, record.valueStart + 8192)),
        ).toString('latin1')
  const expiresAt = record?.expiresAt ?? 0
  const byText = args.text(2)
  const old = readLongDouble(oldText)
  const by = readLongDouble(byText)
  if ((old === undefined && !isInfinity(oldText)) || (by === undefined && !isInfinity(byText))) {
    out.error('ERR value is not a valid float')
    return
  }
  const sum = old && by && addLongDouble(old, by)
  if (sum === undefined) {
    out.error('ERR increment would produce NaN or Infinity')
    return
  }
  const value = Buffer.from(writeLongDouble(sum), 'latin1')
  putBytes(context, args, value, value.length, expiresAt, counterTag(record))
  out.bulkBytes(value)
}

function lcs(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const a = lcsOperand(context, args, 1)
  const b = lcsOperand(context, args, 2)
  let lengthOnly = false
  let indexes = false
  let withLengths = false
  let lengthMin = 0
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'idx')) indexes = true
    else if (args.is(i, 'len')) lengthOnly = true
    else if (args.is(i, 'withmatchlen')) withLengths = true
    else if (args.is(i, 'minmatchlen') && i + 1 < args.count) {
      lengthMin = integerArgument(args, ++i, out)
      if (Number.isNaN(lengthMin)) return
    } else {
      out.error(syntaxError)
      return
    }
  }
  if (lengthOnly && indexes) {
    out.error('ERR If you want both the length and indexes, please just use IDX.')
    return
  }
  const tableBytes = (a.length + 1) * (b.length + 1) * 4
  if (tableBytes > context.valueBytesMax) {
    const message = 'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len'
    valueLimitReply(out, message, tableBytes, context.valueBytesMax)
    return
  }
  const common = longestCommonSubsequence(a, b)
  if (indexes) {
    const ranges = common.ranges.filter((range) => range.aEnd - range.aStart + 1 >= lengthMin)
    out.map(2)
    out.bulkText('matches')
    out.array(ranges.length)
    for (const range of ranges) {
      out.array(withLengths ? 3 : 2)
      out.array(2)
      out.integer(range.aStart)
      out.integer(range.aEnd)
      out.array(2)
      out.integer(range.bStart)
      out.integer(range.bEnd)
      if (withLengths) out.integer(range.aEnd - range.aStart + 1)
    }
    out.bulkText('len')
    out.integer(common.length)
  } else if (lengthOnly) {
    out.integer(common.length)
  } else {
    out.bulkBytes(common.bytes)
  }
}

function lcsOperand(context: CommandContext, args: CommandArguments, index: number): Uint8Array {
  const record = lookup(context, args, index)
  if (record === undefined) return Buffer.alloc(0)
  if (typeOfTag(record.tag) !== 'string') throw new ReplyError('ERR The specified keys must contain string values')
  return ownValue(record)
}

const key1 = [1, 1, 1] as const
const rewriteComplexity =
  'O(N) where N is the length of the value: records are immutable, so the value is written anew.'

/** Returns whether a SET command has the given option. */
function hasOption(args: CommandArguments, option: string): boolean {
  for (let i = 3; i < args.count; i++) if (args.is(i, option)) return true
  return false
}

function accessOfSet(args: CommandArguments): BucketAccess {
  if (hasOption(args, 'nx') || hasOption(args, 'xx') || hasOption(args, 'get')) return 'conditional'
  return hasOption(args, 'keepttl') ? 'check' : 'overwrite'
}

export const stringsCommands: readonly KeyCommandSpec[] = [
  {
    name: 'get',
    arity: 2,
    flags: 'readonly fast',
    keys: key1,
    keyFlags: ['RO access'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Get the value of a key',
    joinsRun: true,
    runOnKeys: get,
  },
  {
    name: 'set',
    arity: -3,
    flags: 'write denyoom',
    keys: key1,
    keyFlags: ['RW access update variable_flags'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Set the value of a key',
    access: accessOfSet,
    keyPermissionOf: (args) =>
      hasOption(args, 'get') ? keyPermission.read | keyPermission.write : keyPermission.write,
    overwrites: (args) => args.count === 3 || accessOfSet(args) === 'overwrite',
    keepsExpiry: (args) => hasOption(args, 'keepttl'),
    joinsRun: true,
    runOnKeys: set,
  },
  {
    name: 'setnx',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['OW insert'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Set the value of a key that does not exist',
    access: 'conditional',
    runOnKeys: setnx,
  },
  {
    name: 'setex',
    arity: 4,
    flags: 'write denyoom',
    keys: key1,
    keyFlags: ['OW update'],
    since: '2.0.0',
    complexity: 'O(1)',
    summary: 'Set the value of a key and its time to live in seconds',
    access: 'overwrite',
    joinsRun: true,
    runOnKeys: setWithExpiry('setex', 'seconds'),
  },
  {
    name: 'psetex',
    arity: 4,
    flags: 'write denyoom',
    keys: key1,
    keyFlags: ['OW update'],
    since: '2.6.0',
    complexity: 'O(1)',
    summary: 'Set the value of a key and its time to live in milliseconds',
    access: 'overwrite',
    joinsRun: true,
    runOnKeys: setWithExpiry('psetex', 'milliseconds'),
  },
  {
    name: 'getset',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Set the value of a key and return the old one',
    notifiesMiss: true,
    access: 'conditional',
    runOnKeys: getset,
  },
  {
    name: 'getdel',
    arity: 2,
    flags: 'write fast',
    keys: key1,
    keyFlags: ['RW access delete'],
    since: '6.2.0',
    complexity: 'O(1)',
    summary: 'Get the value of a key and delete it',
    notifiesMiss: true,
    access: 'conditional',
    runOnKeys: getdel,
  },
  {
    name: 'getex',
    arity: -2,
    flags: 'write fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '6.2.0',
    complexity: rewriteComplexity,
    summary: 'Get the value of a key and set or remove its expiry',
    differs: writesWholeValue,
    access: (args) => (args.count === 2 ? 'read' : 'rewrite'),
    event: 'expire',
    notifiesMiss: true,
    runOnKeys: getex,
  },
  {
    name: 'mget',
    arity: -2,
    flags: 'readonly fast',
    keys: [1, -1, 1],
    keyFlags: ['RO access'],
    tips: 'request_policy:multi_shard',
    since: '1.0.0',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Get the values of keys',
    merge: 'list',
    runOnKeys: mget,
  },
  {
    name: 'mset',
    arity: -3,
    flags: 'write denyoom',
    keys: [1, -1, 2],
    keyFlags: ['OW update'],
    tips: 'request_policy:multi_shard response_policy:all_succeeded',
    since: '1.0.1',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Set the values of keys, atomically',
    access: 'overwrite',
    runOnKeys: mset,
  },
  {
    name: 'msetnx',
    arity: -3,
    flags: 'write denyoom',
    keys: [1, -1, 2],
    keyFlags: ['OW insert'],
    since: '1.0.1',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Set the values of keys, atomically, if none of them exists',
    access: (args) => (args.count === 3 ? 'conditional' : undefined),
    runOnKeys: msetnx,
  },
  {
    name: 'strlen',
    arity: 2,
    flags: 'readonly fast',
    keys: key1,
    keyFlags: ['RO'],
    since: '2.2.0',
    complexity: 'O(1)',
    summary: 'Get the length of a value',
    runOnKeys: strlen,
  },
  {
    name: 'append',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW insert'],
    since: '2.0.0',
    complexity: rewriteComplexity,
    summary: 'Append to a value, or create it',
    differs: writesWholeValue,
    event: 'append',
    access: 'modify',
    runOnKeys: append,
  },
  {
    name: 'getrange',
    arity: 4,
    flags: 'readonly',
    keys: key1,
    keyFlags: ['RO access'],
    since: '2.4.0',
    complexity: 'O(N) where N is the length of the part.',
    summary: 'Get a part of a value',
    runOnKeys: getrange,
  },
  {
    name: 'substr',
    arity: 4,
    flags: 'readonly',
    keys: key1,
    keyFlags: ['RO access'],
    since: '1.0.0',
    complexity: 'O(N) where N is the length of the part.',
    summary: 'Get a part of a value (old name of GETRANGE)',
    runOnKeys: getrange,
  },
  {
    name: 'setrange',
    arity: 4,
    flags: 'write denyoom',
    keys: key1,
    keyFlags: ['RW update'],
    since: '2.2.0',
    complexity: rewriteComplexity,
    summary: 'Overwrite a part of a value from an offset on',
    differs: writesWholeValue,
    event: 'setrange',
    access: 'modify',
    runOnKeys: setrange,
  },
  {
    name: 'incr',
    arity: 2,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Add one to an integer value',
    event: 'incrby',
    access: 'modify',
    runOnKeys: (context, args, out) => increment(context, args, out, 1),
  },
  {
    name: 'decr',
    arity: 2,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Subtract one from an integer value',
    event: 'incrby',
    access: 'modify',
    runOnKeys: (context, args, out) => increment(context, args, out, -1),
  },
  {
    name: 'incrby',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Add to an integer value',
    event: 'incrby',
    access: 'modify',
    runOnKeys: (context, args, out) => incrementBy(context, args, out, 1),
  },
  {
    name: 'decrby',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Subtract from an integer value',
    event: 'incrby',
    access: 'modify',
    runOnKeys: (context, args, out) => incrementBy(context, args, out, -1),
  },
  {
    name: 'incrbyfloat',
    arity: 3,
    flags: 'write denyoom fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '2.6.0',
    complexity: 'O(1)',
    summary: 'Add to a decimal value',
    differs: 'uses the same 80-bit arithmetic, but rejects hexadecimal numbers',
    event: 'incrbyfloat',
    access: 'modify',
    runOnKeys: incrbyfloat,
  },
  {
    name: 'lcs',
    arity: -3,
    flags: 'readonly',
    keys: [1, 2, 1],
    keyFlags: ['RO access'],
    since: '7.0.0',
    complexity: 'O(N*M) where N and M are the lengths of the values.',
    summary: 'Find the longest common subsequence of two values',
    runOnKeys: lcs,
  },
]
