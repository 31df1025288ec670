import { LimitError, valueTag } from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyPermission } from '../acl-checks.js'
import { redisValueBytesMax, valueLimitHint } from '../caskade-limits.js'
import { type KeyCommandSpec, writesWholeValue } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { lookupString } from '../command-replies.js'
import { readInteger } from '../integer-text.js'
import type { ReplyWriter } from '../reply-writer.js'
import { integerAt, syntaxError } from './collections/arguments.js'

const overflows = ['wrap', 'sat', 'fail'] as const

/** One GET, SET or INCRBY operation of a BITFIELD command. */
interface Field {
  readonly action: 'get' | 'set' | 'incrby'
  readonly isSigned: boolean
  readonly bits: number
  readonly offset: number
  readonly value: bigint
  readonly overflow: (typeof overflows)[number]
}

function fieldAt(args: CommandArguments, at: number, bitsMax: number): Pick<Field, 'isSigned' | 'bits' | 'offset'> {
  const [, sign, digits] = /^([iu])([1-9]\d?)$/.exec(args.text(at)) ?? []
  const bits = Number(digits)
  if (!(bits <= (sign === 'i' ? 64 : 63)))
    throw new RangeError('Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.')
  const isIndex = args.text(at + 1)[0] === '#'
  const offset = readInteger(args.bytes, args.start(at + 1) + Number(isIndex), args.end(at + 1)) * (isIndex ? bits : 1)
  if (offset >= 0 && offset < bitsMax) return { isSigned: sign === 'i', bits, offset }
  const message = 'bit offset is not an integer or out of range'
  const isLimit = offset >= 0 && offset < 8 * redisValueBytesMax
  throw isLimit ? new LimitError(message + valueLimitHint(bitsMax / 8)) : new RangeError(message)
}

function fieldsOf(args: CommandArguments, bitsMax: number): Field[] {
  const fields: Field[] = []
  let overflow: Field['overflow'] | undefined = 'wrap'
  for (let i = 2; i < args.count;) {
    const action = (['get', 'set', 'incrby', 'overflow'] as const).find((word) => args.is(i, word))
    const length = action === 'overflow' ? 2 : action === 'get' ? 3 : 4
    if (action === undefined || i + length > args.count) throw syntaxError()
    if (action === 'overflow') overflow = overflows.find((word) => args.is(i + 1, word))
    if (overflow === undefined) throw new RangeError('Invalid OVERFLOW type specified')
    if (action !== 'overflow') {
      const location = fieldAt(args, i + 1, bitsMax)
      if (action !== 'get') integerAt(args, i + 3)
      fields.push({ ...location, action, overflow, value: action === 'get' ? 0n : BigInt(args.text(i + 3)) })
    }
    i += length
  }
  return fields
}

const truncate = ({ isSigned, bits }: Field, value: bigint) =>
  isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value)

function read(bytes: Uint8Array, field: Field): bigint {
  let value = 0n
  for (let at = field.offset; at < field.offset + field.bits; at++)
    value = (value << 1n) | BigInt(((bytes[Math.floor(at / 8)] ?? 0) >> (7 - (at % 8))) & 1)
  return truncate(field, value)
}

function write(bytes: Uint8Array, { offset, bits }: Field, value: bigint): void {
  for (let i = 0; i < bits; i++) {
    const [at, mask] = [Math.floor((offset + i) / 8), 128 >> ((offset + i) % 8)]
    bytes[at] = ((value >> BigInt(bits - 1 - i)) & 1n) === 1n ? bytes[at]! | mask : bytes[at]! & ~mask
  }
}

/** Returns the field's value after a SET or INCRBY, or `undefined` if the value overflows under OVERFLOW FAIL. */
function newValue(field: Field, old: bigint): bigint | undefined {
  const { action, isSigned, bits, value, overflow } = field
  const exact = action === 'incrby' ? old + value : isSigned ? value : BigInt.asUintN(64, value)
  const wrapped = truncate(field, exact)
  if (wrapped === exact || overflow === 'wrap') return wrapped
  const highest = 2n ** BigInt(bits - Number(isSigned)) - 1n
  return overflow === 'fail' ? undefined : exact > highest ? highest : truncate(field, highest + 1n)
}

const bitfield = (mayWrite: boolean) => (context: CommandContext, args: CommandArguments, out: ReplyWriter) => {
  const fields = fieldsOf(args, 8 * context.valueBytesMax)
  const end = fields.reduce(
    (highest, { action, offset, bits }) => (action === 'get' ? highest : Math.max(highest, offset + bits)),
    0,
  )
  if (end > 0 && !mayWrite) throw new RangeError('BITFIELD_RO only supports the GET subcommand')
  const record = lookupString(context, args, 1)
  const before = record?.bytes.subarray(record.valueStart, record.valueEnd) ?? new Uint8Array()
  const bytes = end === 0 ? before : Buffer.concat([before], Math.max(before.length, Math.ceil(end / 8)))
  out.array(fields.length)
  for (const field of fields) {
    const old = read(bytes, field)
    const value = field.action === 'get' ? old : newValue(field, old)
    if (value === undefined) out.null()
    else out.integer(field.action === 'set' ? old : value)
    if (value !== undefined && value !== old) write(bytes, field, value)
  }
  if (bytes !== before && Buffer.compare(bytes, before) !== 0)
    context.store.putSync(args.view(1), bytes, {
      expiresAt: record?.expiresAt ?? 0,
      tag: valueTag.raw,
      writtenAt: context.now,
    })
}

const baseSpec = { arity: -2, keys: [1, 1, 1], complexity: 'O(1) for each field.' } as const

export const bitfieldCommands: readonly KeyCommandSpec[] = [
  {
    ...baseSpec,
    name: 'bitfield',
    flags: 'write denyoom',
    keyFlags: ['RW access update variable_flags'],
    keyPermissionOf: (args) =>
      keyPermission.read | (args.texts(2).some((word) => /^(set|incrby)$/i.test(word)) ? keyPermission.write : 0),
    since: '3.2.0',
    summary: 'Get, set and increment integers at any bit of a value',
    differs: writesWholeValue,
    event: 'setbit',
    access: 'modify',
    runOnKeys: bitfield(true),
  },
  {
    ...baseSpec,
    name: 'bitfield_ro',
    flags: 'readonly fast',
    keyFlags: ['RO access'],
    since: '6.0.0',
    summary: 'Get integers at any bit of a value',
    runOnKeys: bitfield(false),
  },
]
