import { Fields } from '@caskade/engine'
import { keyName } from '../../../keyspace/keys.js'
import { fitsInteger64, readInteger, readInteger64 } from '../../integer-text.js'
import { addLongDouble, isInfinity, readLongDouble, writeLongDouble } from '../long-double.js'
import { integerAt } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { randomMembers, scanMembers, type WriteValue, writeAllMembers } from './member-reads.js'
import { anyOrder, anyResult, type CollectionSpec } from './specs.js'

const fieldsOf = (call: CollectionCall) => new Fields(call.read(1, 'hash'))
const writeValue: WriteValue = (out, value) => out.bulkBytes(value)

/** Sets the field-value pairs of HSET or HMSET, and returns how many fields are new. */
function setFields(call: CollectionCall): number {
  const { args } = call
  if (args.count % 2 === 1)
    throw new RangeError(`wrong number of arguments for '${args.text(0).toLowerCase()}' command`)
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  let added = 0
  call.loadMembers(fields, 2, 2)
  for (let i = 2; i < args.count; i += 2) {
    const exists = call.find(fields, i)
    fields.putFound(exists, args.bytes, args.start(i + 1), args.end(i + 1))
    if (!exists) added++
  }
  call.save(hash, 'hset')
  return added
}

function hsetnx(call: CollectionCall): void {
  const { args, out } = call
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  if (call.find(fields, 2)) return void out.integer(0)
  fields.putFound(false, args.bytes, args.start(3), args.end(3))
  call.save(hash, 'hset')
  out.integer(1)
}

function hdel(call: CollectionCall): void {
  const { args, out } = call
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  let removed = 0
  call.loadMembers(fields, 2)
  for (let i = 2; i < args.count; i++) if (fields.deleteFrom(args.bytes, args.start(i), args.end(i))) removed++
  if (removed > 0) call.save(hash, 'hdel')
  out.integer(removed)
}

/** Writes the value of each field named in the arguments, or null for a missing field. */
function writeValues(call: CollectionCall, fields: Fields): void {
  const { args, out } = call
  const { cursor } = fields.tree
  call.loadMembers(fields, 2)
  for (let i = 2; i < args.count; i++) {
    if (call.find(fields, i)) out.bulkIn(cursor, cursor.keyEnd, cursor.end)
    else out.null()
  }
}

function hstrlen(call: CollectionCall): void {
  const fields = fieldsOf(call)
  const { cursor } = fields.tree
  call.out.integer(call.find(fields, 2) ? cursor.end - cursor.keyEnd : 0)
}

function hmget(call: CollectionCall): void {
  const fields = fieldsOf(call)
  call.out.array(call.args.count - 2)
  writeValues(call, fields)
}

const getAllCommand = (hasNames: boolean, hasValues: boolean) => (call: CollectionCall) => {
  const { out } = call
  const fields = fieldsOf(call)
  if (hasNames && hasValues) out.map(fields.size)
  else out.array(fields.size)
  writeAllMembers(out, fields, hasNames, hasValues)
}

const zero = Buffer.from('0')
const digits = new Uint8Array(32)

/** Replaces the field's value with the result of `change`, and returns the new value. A missing field counts as 0. */
function changeField<Value>(
  call: CollectionCall,
  event: string,
  change: (old: Uint8Array, start: number, end: number) => Value,
): Value {
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  const { cursor } = fields.tree
  const exists = call.find(fields, 2)
  const value = exists ? change(cursor.bytes, cursor.keyEnd, cursor.end) : change(zero, 0, 1)
  const text = `${value}`
  const bytes = text.length <= digits.length ? digits : new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  fields.putFound(exists, bytes, 0, text.length)
  call.save(hash, event)
  return value
}

function hincrby(call: CollectionCall): void {
  const { args, out } = call
  const by = integerAt(args, 3)
  const value = changeField(call, 'hincrby', (bytes, start, end) => {
    const old = readInteger(bytes, start, end)
    if (Number.isNaN(old)) throw new RangeError('hash value is not an integer')
    if (Math.abs(old) + Math.abs(by) <= Number.MAX_SAFE_INTEGER) return old + by
    const sum = readInteger64(bytes, start, end) + BigInt(args.text(3))
    if (!fitsInteger64(sum)) throw new RangeError('increment or decrement would overflow')
    return sum
  })
  out.integer(value)
}

function hincrbyfloat(call: CollectionCall): void {
  const text = call.args.text(3)
  const by = readLongDouble(text)
  if (by === undefined)
    throw new RangeError(isInfinity(text) ? 'value is NaN or Infinity' : 'value is not a valid float')
  const value = changeField(call, 'hincrbyfloat', (bytes, start, end) => {
    const oldText = keyName(bytes, start, Math.min(end, start + 8192))
    const old = readLongDouble(oldText)
    if (old === undefined && !isInfinity(oldText)) throw new RangeError('hash value is not a float')
    const sum = old && addLongDouble(old, by)
    if (sum === undefined) throw new RangeError('increment would produce NaN or Infinity')
    return writeLongDouble(sum)
  })
  call.out.bulkText(value)
}

const since = '2.0.0'
const addSpec = { flags: 'write denyoom fast', since }
const getSpec = { flags: 'readonly fast', keyFlags: ['RO access'], since }
const metadataSpec = { ...getSpec, keyFlags: ['RO'] }
const listSpec = { ...getSpec, arity: 2, flags: 'readonly', tips: anyOrder }

export const hashCommands: readonly CollectionSpec[] = [
  {
    ...addSpec,
    name: 'hset',
    arity: -4,
    keyFlags: ['RW update'],
    summary: 'Set fields',
    call: (call) => call.out.integer(setFields(call)),
  },
  {
    ...addSpec,
    name: 'hmset',
    arity: -4,
    keyFlags: ['RW update'],
    summary: 'Set fields, like HSET',
    call(call) {
      setFields(call)
      call.out.ok()
    },
  },
  {
    ...addSpec,
    name: 'hsetnx',
    arity: 4,
    keyFlags: ['RW insert'],
    summary: 'Set a field that does not exist',
    call: hsetnx,
  },
  {
    ...addSpec,
    name: 'hincrby',
    arity: 4,
    keyFlags: ['RW access update'],
    summary: 'Add an integer to a field',
    call: hincrby,
  },
  {
    ...addSpec,
    name: 'hincrbyfloat',
    arity: 4,
    keyFlags: ['RW access update'],
    since: '2.6.0',
    summary: 'Add a number to a field',
    call: hincrbyfloat,
  },
  {
    name: 'hdel',
    arity: -3,
    flags: 'write fast',
    keyFlags: ['RW delete'],
    since,
    summary: 'Delete fields',
    call: hdel,
  },
  {
    ...getSpec,
    name: 'hget',
    arity: 3,
    summary: 'Get the value of a field',
    call: (call) => writeValues(call, fieldsOf(call)),
  },
  { ...getSpec, name: 'hmget', arity: -3, summary: 'Get the values of fields', call: hmget },
  {
    ...metadataSpec,
    name: 'hlen',
    arity: 2,
    summary: 'Count the fields',
    call: (call) => call.out.integer(fieldsOf(call).size),
  },
  {
    ...metadataSpec,
    name: 'hexists',
    arity: 3,
    summary: 'Tell whether a field exists',
    call: (call) => call.out.integer(Number(call.find(fieldsOf(call), 2))),
  },
  {
    ...metadataSpec,
    name: 'hstrlen',
    arity: 3,
    since: '3.2.0',
    summary: 'Get the length of the value of a field',
    call: hstrlen,
  },
  { ...listSpec, name: 'hgetall', summary: 'Get all fields and values', call: getAllCommand(true, true) },
  { ...listSpec, name: 'hkeys', summary: 'Get all fields', call: getAllCommand(true, false) },
  { ...listSpec, name: 'hvals', summary: 'Get all values', call: getAllCommand(false, true) },
  {
    ...listSpec,
    name: 'hrandfield',
    arity: -2,
    tips: anyResult,
    since: '6.2.0',
    summary: 'Get random fields',
    call: (call) => randomMembers(call, () => fieldsOf(call), { word: 'withvalues', write: writeValue }),
  },
  {
    ...listSpec,
    name: 'hscan',
    arity: -3,
    tips: anyResult,
    since: '2.8.0',
    summary: 'Iterate over the fields',
    call: (call) => scanMembers(call, () => fieldsOf(call), writeValue),
  },
]
