import { Fields } from '@caskade/engine'
import { fitsInteger64, readInteger, readInteger64 } from '../integer-text.js'
import { addLongDouble, isInfinity, readLongDouble, writeLongDouble } from '../long-double.js'
import { integerAt } from './arguments.js'
import type { Call } from './call.js'
import { randomMembers, scanMembers, type WriteValue } from './samples.js'
import { anyOrder, anyResult, type CollectionSpec } from './specs.js'

const fieldsOf = (call: Call) => new Fields(call.read(1, 'hash'))
const writeValue: WriteValue = (out, value) => out.bulkBytes(value)

/** Returns how many fields are new. */
function setFields(call: Call): number {
  const { args } = call
  if (args.count % 2 === 1)
    throw new RangeError(`wrong number of arguments for '${args.text(0).toLowerCase()}' command`)
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  let added = 0
  for (let i = 2; i < args.count; i += 2) added += Number(fields.put(args.view(i), args.view(i + 1)))
  call.save(hash, 'hset')
  return added
}

function hsetnx(call: Call): void {
  const { args, out } = call
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  const isNew = fields.get(args.view(2)) === undefined && fields.put(args.view(2), args.view(3))
  if (isNew) call.save(hash, 'hset')
  out.integer(Number(isNew))
}

function hdel(call: Call): void {
  const { args, out } = call
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  let removed = 0
  for (let i = 2; i < args.count; i++) removed += Number(fields.delete(args.view(i)))
  if (removed > 0) call.save(hash, 'hdel')
  out.integer(removed)
}

/** The values of all fields that the arguments name. */
function writeValues(call: Call, fields: Fields): void {
  const { args, out } = call
  for (let i = 2; i < args.count; i++) {
    const value = fields.get(args.view(i))
    if (value === undefined) out.none()
    else out.bulkBytes(value)
  }
}

function hmget(call: Call): void {
  const fields = fieldsOf(call)
  call.out.array(call.args.count - 2)
  writeValues(call, fields)
}

const all = (hasNames: boolean, hasValues: boolean) => (call: Call) => {
  const { out } = call
  const fields = fieldsOf(call)
  if (hasNames && hasValues) out.map(fields.size)
  else out.array(fields.size)
  for (const { key, value } of fields.entries()) {
    if (hasNames) out.bulkBytes(key)
    if (hasValues) out.bulkBytes(value)
  }
}

/** Gives the field the value that `change` makes of its old one, and returns that. */
function changeField(call: Call, event: string, change: (old: Buffer) => string): string {
  const hash = call.open(1, 'hash')
  const fields = new Fields(hash)
  const value = change(fields.get(call.args.view(2)) ?? Buffer.from('0'))
  fields.put(call.args.view(2), Buffer.from(value))
  call.save(hash, event)
  return value
}

function hincrby(call: Call): void {
  const { args, out } = call
  integerAt(args, 3)
  const value = changeField(call, 'hincrby', (old) => {
    if (Number.isNaN(readInteger(old, 0, old.length))) throw new RangeError('hash value is not an integer')
    const sum = readInteger64(old, 0, old.length) + BigInt(args.text(3))
    if (!fitsInteger64(sum)) throw new RangeError('increment or decrement would overflow')
    return `${sum}`
  })
  out.integer(BigInt(value))
}

function hincrbyfloat(call: Call): void {
  const text = call.args.text(3)
  const by = readLongDouble(text)
  if (by === undefined)
    throw new RangeError(isInfinity(text) ? 'value is NaN or Infinity' : 'value is not a valid float')
  const value = changeField(call, 'hincrbyfloat', (bytes) => {
    const oldText = bytes.toString('latin1', 0, 8192)
    const old = readLongDouble(oldText)
    if (old === undefined && !isInfinity(oldText)) throw new RangeError('hash value is not a float')
    const sum = old && addLongDouble(old, by)
    if (sum === undefined) throw new RangeError('increment would produce NaN or Infinity')
    return writeLongDouble(sum)
  })
  call.out.bulkText(value)
}

const since = '2.0.0'
const adds = { flags: 'write denyoom fast', since }
const gets = { flags: 'readonly fast', keyFlags: ['RO access'], since }
const looks = { ...gets, keyFlags: ['RO'] }
const lists = { ...gets, arity: 2, flags: 'readonly', tips: anyOrder }

export const hashCommands: readonly CollectionSpec[] = [
  {
    ...adds,
    name: 'hset',
    arity: -4,
    keyFlags: ['RW update'],
    summary: 'Set fields',
    call: (call) => call.out.integer(setFields(call)),
  },
  {
    ...adds,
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
    ...adds,
    name: 'hsetnx',
    arity: 4,
    keyFlags: ['RW insert'],
    summary: 'Set a field that does not exist',
    call: hsetnx,
  },
  {
    ...adds,
    name: 'hincrby',
    arity: 4,
    keyFlags: ['RW access update'],
    summary: 'Add an integer to a field',
    call: hincrby,
  },
  {
    ...adds,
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
    ...gets,
    name: 'hget',
    arity: 3,
    summary: 'Get the value of a field',
    call: (call) => writeValues(call, fieldsOf(call)),
  },
  { ...gets, name: 'hmget', arity: -3, summary: 'Get the values of fields', call: hmget },
  {
    ...looks,
    name: 'hlen',
    arity: 2,
    summary: 'Count the fields',
    call: (call) => call.out.integer(fieldsOf(call).size),
  },
  {
    ...looks,
    name: 'hexists',
    arity: 3,
    summary: 'Tell whether a field exists',
    call: (call) => call.out.integer(Number(fieldsOf(call).get(call.args.view(2)) !== undefined)),
  },
  {
    ...looks,
    name: 'hstrlen',
    arity: 3,
    since: '3.2.0',
    summary: 'Get the length of the value of a field',
    call: (call) => call.out.integer(fieldsOf(call).get(call.args.view(2))?.length ?? 0),
  },
  { ...lists, name: 'hgetall', summary: 'Get all fields and values', call: all(true, true) },
  { ...lists, name: 'hkeys', summary: 'Get all fields', call: all(true, false) },
  { ...lists, name: 'hvals', summary: 'Get all values', call: all(false, true) },
  {
    ...lists,
    name: 'hrandfield',
    arity: -2,
    tips: anyResult,
    since: '6.2.0',
    summary: 'Get random fields',
    call: (call) => randomMembers(call, () => fieldsOf(call), { word: 'withvalues', write: writeValue }),
  },
  {
    ...lists,
    name: 'hscan',
    arity: -3,
    tips: anyResult,
    since: '2.8.0',
    summary: 'Iterate over the fields',
    call: (call) => scanMembers(call, () => fieldsOf(call), writeValue),
  },
]
