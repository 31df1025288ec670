import {
  checkBoolean,
  checkDeletedBounds,
  checkOptionsObject,
  checkSignal,
  expiryAfter,
  isOptionsObject,
} from '@caskade/engine'
import { describeValue, typeError, unknownOption } from '@caskade/engine/internal'
import type { Condition, ContextOption, KeyRange, StreamOptions } from './database.js'

// Argument checks shared by embedded and remote databases. They run before anything is read or written.

const range = ['prefix', 'gt', 'gte', 'lt', 'lte']
const scan = [...range, 'reverse', 'limit', 'unordered']

const optionNames = {
  get: ['encoding'],
  getEntry: ['encoding'],
  put: ['ttl', 'ifVersion', 'ifNotExists'],
  del: ['ifVersion'],
  expire: ['ifVersion'],
  update: ['ttl', 'conditional'],
  batch: [],
  'tx.put': ['ttl'],
  'tx.del': [],
  clear: range,
  keys: scan,
  entries: [...scan, 'encoding'],
  scan: [...scan, 'encoding'],
  watch: ['prefix', 'signal', 'since', 'multiMaster'],
  diskUsage: [],
  compact: ['signal'],
}

const operationNames = {
  put: ['type', 'key', 'value', ...optionNames.put],
  del: ['type', 'key', ...optionNames.del],
}

/** Throws a `TypeError` for options that would be ignored otherwise, such as a misspelt `ttl`. */
export function checkOptions(
  call: keyof typeof optionNames,
  options: object | undefined,
  names: readonly string[] = optionNames[call],
): void {
  if (options === undefined) return
  checkOptionsObject(call, options)
  for (const name in options) checkOption(call, names, name, options[name as never])
}

const remoteNames = { put: [...optionNames.put, 'context'], del: [...optionNames.del, 'context'] }

/** Checks the options of a write to a server, which may have a context. */
export function checkRemoteWrite(call: 'put' | 'del', options: (Condition & ContextOption) | undefined): void {
  checkOptions(call, options, remoteNames[call])
  if (options?.context !== undefined && (options.ifVersion !== undefined || options.ifNotExists))
    throw new TypeError(`${call} cannot take both the option "context" and a condition: pass only one`)
}

export function checkWatch(options: object): void {
  checkOptions('watch', options)
  if (!('since' in options) && (options as StreamOptions).multiMaster)
    throw new TypeError('the option "multiMaster" needs the option "since", such as new Date() or \'snapshot\'')
}

/**
 * Returns the range that `clear` deletes. Only a call without an argument defaults to all keys: `clear(ranges[name])`
 * with a missing range must throw instead of deleting everything.
 */
export function clearedRange(given: readonly [KeyRange?]): KeyRange {
  if (given.length === 0) return {}
  checkDeletedBounds(given[0]!)
  checkOptions('clear', given[0])
  return given[0]!
}

export function checkBatch(operations: readonly { type: string }[], options: object | undefined): void {
  checkArray('the operations of a batch', operations)
  checkOptions('batch', options)
  for (const operation of operations) {
    if (!isOptionsObject(operation)) throw typeError('each operation of a batch', 'an object', operation)
    const { type } = operation
    if (type !== 'put' && type !== 'del')
      throw new TypeError(`the type of a batch operation must be 'put' or 'del', got ${describeValue(type)}`)
    const call = type === 'put' ? 'put in a batch' : 'del in a batch'
    for (const name in operation) checkOption(call, operationNames[type], name, operation[name as never])
  }
}

export function checkGetMany(keys: readonly unknown[], options: object | undefined): void {
  checkArray('the keys of getMany', keys)
  checkOptions('get', options)
}

export function checkExpire(ttl: number | null, options: object | undefined): void {
  if (ttl !== null) expiryAfter(ttl, 0)
  checkOptions('expire', options)
}

export function checkFunction(call: string, value: unknown): void {
  if (typeof value !== 'function') throw typeError(`the callback of ${call}`, 'a function', value)
}

function checkArray(what: string, value: unknown): void {
  if (!Array.isArray(value)) throw typeError(what, 'an array', value)
}

function checkOption(call: string, names: readonly string[], name: string, value: unknown): void {
  if (!names.includes(name)) throw unknownOption(call, name, names)
  // Reject an `undefined` condition, such as `entry?.version` of a missing record: it would make the write
  // unconditional.
  if (name === 'ifVersion' && !(Number.isSafeInteger(value) && (value as number) >= 0))
    throw new TypeError(`ifVersion must be the version of a record, or 0 for no record, got ${describeValue(value)}`)
  if (name === 'ifNotExists' && typeof value !== 'boolean') throw typeError('ifNotExists', 'true or false', value)
  if (value === undefined) return
  if (name === 'ttl') expiryAfter(value as number, 0)
  else if (name === 'encoding' && value !== 'bytes')
    throw new TypeError(`encoding must be 'bytes' or undefined, got ${describeValue(value)}`)
  else if (['reverse', 'unordered', 'conditional', 'multiMaster'].includes(name)) checkBoolean(name, value)
  else if (name === 'context' && !(typeof value === 'string' && /^[\w-]*$/.test(value)))
    throw new TypeError(
      `the option "context" must be the "context" string of an event from watch(), got ${describeValue(value)}`,
    )
  else if (name === 'signal') checkSignal(value as AbortSignal)
  else if (name === 'limit' && typeof value !== 'number') throw typeError('limit', 'a number', value)
}
