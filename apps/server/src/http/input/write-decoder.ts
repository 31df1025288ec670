import { isUtf8 } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { describeValue } from '@caskade/engine/internal'
import { type Condition, ifNotExists } from '../../keyspace/condition.js'
import { type JsonScanner, type JsonSlice, jsonDepthMax, storedDepthMax, utf8Of } from '../../keyspace/json-scanner.js'
import { keyProblem } from '../../keyspace/keys.js'
import { type Operation, withoutValue } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { contextFrom } from '../../routing/multi-master/context-text.js'
import { isLongPast, longPastText } from '../data/past-expiry.js'
import { rejectMember } from './input-errors.js'

export type OperationType = Operation['type']
const keyForms = 'a string or {"base64": "…"}'
const conditionForms = '"ifExists", "ifNotExists" or {"ifVersion": n}'
export const writeTypes: readonly OperationType[] = ['put', 'delete']

export function checkKey(key: Uint8Array): void {
  // Allow database prefixes, because an import writes the keys of databases 1 to 15 with their prefixes.
  const problem = keyProblem(undefined, key, 0, key.length)
  if (problem !== undefined) throw new RequestError('CASKADE_INVALID_KEY', problem)
}

export function checkValueLength(length: number, valueBytesMax: number): void {
  if (length > valueBytesMax)
    throw new RequestError(
      'CASKADE_TOO_LARGE',
      `a value must have at most ${valueBytesMax} bytes (setting value-bytes-max), got ${length}`,
    )
}

/** Returns the size limit for JSON bodies: the largest value in base64, plus 1 MiB for keys and other fields. */
export const jsonBytesMaxOf = (valueBytesMax: number): number => Math.ceil(valueBytesMax / 3) * 4 + 1024 * 1024

export function base64Bytes(text: string, what: string, code: 'CASKADE_INVALID_KEY' | 'CASKADE_INVALID_VALUE'): Buffer {
  // Validate first, because `Buffer.from` would skip invalid characters and decode the rest. A single regular
  // expression for the entire text would use stack space for every group of four characters.
  const other = text.search(/[^A-Za-z0-9+/]/)
  if (text.length % 4 !== 0 || (other !== -1 && !/^==?$/.test(text.slice(other))))
    throw new RequestError(
      code,
      `${what} must be valid base64: letters, digits, "+" and "/", padded with "=" to a multiple of 4`,
    )
  return Buffer.from(text, 'base64')
}

/** Reads a key: a string, or `{"base64": "…"}` for bytes that are not UTF-8. */
export function readKey(scanner: JsonScanner): Buffer {
  let key: Buffer | undefined
  if (scanner.peek() === 0x7b) {
    scanner.object((name) => {
      if (name !== 'base64' || key !== undefined) rejectMember(name, 'a key object', ['base64'])
      key = base64Bytes(scanner.string(undefined, '"base64"'), 'the key', 'CASKADE_INVALID_KEY')
    })
    if (key === undefined)
      throw new RequestError('CASKADE_INVALID_KEY', `a key must be ${keyForms}, got an empty object`)
  } else {
    if (scanner.peek() !== 0x22) scanner.fail(keyForms, 'a key')
    key = utf8Of(scanner.bytes, scanner.stringSlice())
    if (key === undefined)
      throw new RequestError(
        'CASKADE_INVALID_KEY',
        'a key must not have a lone surrogate, which UTF-8 cannot encode: use {"base64": "…"} for such bytes',
      )
  }
  checkKey(key)
  return key
}

/** Reads a condition: `"ifExists"`, `"ifNotExists"` or `{"ifVersion": n}`. */
function readCondition(scanner: JsonScanner): Condition {
  if (scanner.peek() === 0x22) {
    const text = scanner.string()
    if (text === 'ifNotExists') return ifNotExists
    if (text === 'ifExists') return { kind: 'exists' }
    throw new RequestError('CASKADE_BAD_REQUEST', `"condition" must be ${conditionForms}, got ${describeValue(text)}`)
  }
  if (scanner.peek() !== 0x7b) scanner.fail(conditionForms, '"condition"')
  let version: number | undefined
  scanner.object((name) => {
    if (name !== 'ifVersion' || version !== undefined) rejectMember(name, 'a condition', ['ifVersion'])
    version = scanner.number('"ifVersion"')
  })
  if (version === undefined || !Number.isSafeInteger(version) || version < 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `"ifVersion" of a condition must be a record's version, or 0 if the record must not exist, got ${version ?? 'nothing'}`,
    )
  return { kind: 'equals', versions: [version] }
}

/** Maximum time to live. Adding the current time to it still yields a safe integer. */
const ttlMsMax = 2 ** 52

export function ttlMsOf(ttlSeconds: number): number {
  const ttlMs = Math.ceil(ttlSeconds * 1000)
  if (!(ttlMs > 0 && ttlMs <= ttlMsMax))
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `"ttlSeconds" must be greater than 0 and at most ${Math.floor(ttlMsMax / 1000)}, got ${ttlSeconds}`,
    )
  return ttlMs
}

function storedValue(
  scanner: JsonScanner,
  slice: JsonSlice,
  encoding: string | undefined,
): { value: Buffer; tag: number } {
  if (encoding !== undefined) {
    if (slice.kind === 'other')
      throw new RequestError('CASKADE_INVALID_VALUE', `"value" must be a string if "encoding" is "${encoding}"`)
    const text = utf8Of(scanner.bytes, slice)?.toString('latin1') ?? '?'
    const value = base64Bytes(text, 'the value', 'CASKADE_INVALID_VALUE')
    if (encoding === 'base64') return { value, tag: valueTag.binary }
    if (isUtf8(value)) return { value, tag: valueTag.text }
    throw new RequestError(
      'CASKADE_INVALID_VALUE',
      '"value" must decode to UTF-8 if "encoding" is "base64-text": use "base64" for other bytes',
    )
  }
  if (slice.kind === 'other') return { value: scanner.bytes.subarray(slice.start, slice.end), tag: valueTag.json }
  const value = utf8Of(scanner.bytes, slice)
  if (value === undefined)
    throw new RequestError(
      'CASKADE_INVALID_VALUE',
      'a string value must not have a lone surrogate, which UTF-8 cannot encode: use "encoding": "base64" for such bytes',
    )
  return { value, tag: valueTag.text }
}

function readType(scanner: JsonScanner, types: readonly OperationType[]): OperationType {
  const text = scanner.string(types, '"type"') as OperationType
  if (types.includes(text)) return text
  const known = types.map((each) => `"${each}"`).join(', ')
  throw new RequestError('CASKADE_BAD_REQUEST', `"type" must be one of ${known}, got ${describeValue(text)}`)
}

const putMembers = ['value', 'encoding', 'condition', 'ttlSeconds', 'expiresAt']
const putBodyMembers = [...putMembers, 'context']
const deleteBodyMembers = ['condition', 'context']
/**
 * Passed to `readOperation` in place of a key when it parses a sibling (one concurrent value of a multi-master record).
 * A sibling has no key or causal context of its own.
 */
const siblingKey = Buffer.alloc(0)
export const operationMembers: readonly string[] = ['type', 'key', ...putMembers, 'context', 'siblings']
/**
 * Maximum number of concurrent values (siblings) per record. A record has up to 15 replicas, and each can accept 255
 * siblings independently.
 */
const siblingsMax = 15 * 255
/**
 * Maximum number of siblings per request: the bucket default of 16 for each of 10,000 operations. The limit exists
 * because a parsed sibling takes far more memory than its JSON.
 */
export const batchSiblingsMax = 160_000

function readSiblings(scanner: JsonScanner, valueBytesMax: number, depthMax: number): Operation[] | undefined {
  const siblings: Operation[] = []
  scanner.array(() => {
    if (siblings.push(readOperation(scanner, valueBytesMax, ['put'], siblingKey, depthMax)) > siblingsMax)
      throw new RequestError('CASKADE_TOO_LARGE', `a record must have at most ${siblingsMax} siblings`)
  }, '"siblings"')
  return siblings.length === 0 ? undefined : siblings
}

/**
 * Reads one operation. If `knownKey` is given, the input is a `PUT` body, `{"value", …}`. Otherwise it is a list item,
 * such as `{"key", "value", …}` or `{"type": "delete", "key"}`. Throws `RequestError` or `JsonSyntaxError`.
 *
 * `valueBytesMax` limits the stored size of a value, and `types` lists the allowed operation types.
 */
export function readOperation(
  scanner: JsonScanner,
  valueBytesMax: number,
  types: readonly OperationType[],
  knownKey?: Buffer,
  depthMax = jsonDepthMax,
): Operation {
  const where = knownKey === undefined ? 'an operation' : knownKey === siblingKey ? 'a sibling' : 'the body'
  const members = knownKey === undefined ? operationMembers : knownKey === siblingKey ? putMembers : putBodyMembers
  let type: OperationType = 'put'
  let key = knownKey
  let slice: JsonSlice | undefined
  let encoding: string | undefined
  const conditions: Condition[] = []
  let ttlSeconds: number | undefined
  let expiresAt: number | undefined
  let context: Uint8Array | undefined
  let siblings: Operation[] | undefined
  /** Bitmask of the fields read so far, with one bit for each of `members`. */
  let seen = 0
  if (scanner.peek() !== 0x7b)
    scanner.fail(
      knownKey === undefined ? 'an object such as {"key": …, "value": …}' : 'an object such as {"value": …}',
      where,
    )
  scanner.object((name) => {
    const index = members.indexOf(name)
    if (index === -1 || seen & (1 << index)) rejectMember(name, where, members)
    seen |= 1 << index
    if (name === 'value') slice = scanner.value(depthMax)
    else if (name === 'key') key = readKey(scanner)
    else if (name === 'type') type = readType(scanner, types)
    else if (name === 'encoding') encoding = scanner.string(undefined, '"encoding"')
    else if (name === 'condition') conditions.push(readCondition(scanner))
    else if (name === 'ttlSeconds') ttlSeconds = scanner.number('"ttlSeconds"')
    else if (name === 'context') context = contextFrom(scanner.string(undefined, '"context"'))
    else if (name === 'siblings') siblings = readSiblings(scanner, valueBytesMax, depthMax)
    else expiresAt = scanner.number('"expiresAt"')
  }, members)
  if (key === undefined) throw new RequestError('CASKADE_BAD_REQUEST', `${where} must have "key"`)
  if (type !== 'put') {
    if (slice || encoding || ttlSeconds || expiresAt || siblings)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `an operation of type "${type}" must not have a value, an encoding, an expiry or siblings`,
      )
    if (type === 'check' && conditions.length === 0)
      throw new RequestError('CASKADE_BAD_REQUEST', 'an operation of type "check" must have "condition"')
    return withoutValue(type, key, conditions, context)
  }
  if (slice === undefined) throw new RequestError('CASKADE_BAD_REQUEST', `${where} must have "value"`)
  if (encoding !== undefined && encoding !== 'base64' && encoding !== 'base64-text')
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `"encoding" must be "base64" or "base64-text", got ${describeValue(encoding)}`,
    )
  if (ttlSeconds !== undefined && expiresAt !== undefined)
    throw new RequestError('CASKADE_BAD_REQUEST', '"ttlSeconds" and "expiresAt" must not be given together')
  if (expiresAt !== undefined && !(Number.isSafeInteger(expiresAt) && expiresAt >= 0))
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `"expiresAt" must be in whole milliseconds since the epoch, or 0 for no expiry, got ${expiresAt}`,
    )
  if (expiresAt !== undefined && isLongPast(expiresAt))
    throw new RequestError('CASKADE_BAD_REQUEST', longPastText(expiresAt))
  // With `siblings`, the expiry belongs to each sibling rather than to the record. The record's own `expiresAt` is
  // still accepted if some sibling has an expiry, because an export writes the latest sibling's expiry in that field
  // too.
  if (
    siblings !== undefined &&
    (ttlSeconds !== undefined || (expiresAt && siblings.every((each) => each.expiresAt + each.ttlMs === 0)))
  )
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'an operation with "siblings" must set the expiry on each sibling instead',
    )
  const { value, tag } = storedValue(scanner, slice, encoding)
  checkValueLength(value.length, valueBytesMax)
  return {
    type: 'put',
    key,
    value,
    tag,
    expiresAt: expiresAt ?? 0,
    ttlMs: ttlSeconds === undefined ? 0 : ttlMsOf(ttlSeconds),
    conditions,
    context,
    siblings,
  }
}

/** Reads the body of a `DELETE`: `{"condition", "context"}`, both optional. */
export function readDeletion(scanner: JsonScanner, key: Buffer): Operation {
  const conditions: Condition[] = []
  let context: Uint8Array | undefined
  scanner.object(
    (name) => {
      if (name === 'condition' && conditions.length === 0) conditions.push(readCondition(scanner))
      else if (name === 'context' && context === undefined)
        context = contextFrom(scanner.string(undefined, '"context"'))
      else rejectMember(name, 'the body of a DELETE', deleteBodyMembers)
    },
    undefined,
    'the body',
  )
  scanner.finish()
  return withoutValue('delete', key, conditions, context)
}

/** Reads one line of an export. Its value may be nested as deeply as values that the `caskade` package stores. */
export function readLine(scanner: JsonScanner, valueBytesMax: number): Operation {
  const operation = readOperation(scanner, valueBytesMax, writeTypes, undefined, storedDepthMax)
  scanner.finish()
  return operation
}
