import { isUtf8 } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { type Condition, ifNotExists } from '../keyspace/condition.js'
import { type JsonScanner, type JsonSlice, jsonDepthMax, storedDepthMax, utf8Of } from '../keyspace/json-scanner.js'
import { keyProblem } from '../keyspace/keys.js'
import { type Operation, withoutValue } from '../keyspace/operations.js'
import { RequestError } from '../keyspace/request-error.js'
import { contextFrom } from '../routing/context-text.js'

export type OperationType = Operation['type']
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
      `a value has at most ${valueBytesMax} bytes (setting value-bytes-max), not ${length}`,
    )
}

/** Returns the size limit for JSON bodies: the largest value in base64, plus 1 MiB for keys and other fields. */
export const jsonBytesMaxOf = (valueBytesMax: number): number => Math.ceil(valueBytesMax / 3) * 4 + 1024 * 1024

export function base64Bytes(text: string, what: string, code: 'CASKADE_INVALID_KEY' | 'CASKADE_INVALID_VALUE'): Buffer {
  // Validate first, because `Buffer.from` would skip invalid characters and decode the rest. A single regular
  // expression for the entire text would use stack space for every group of four characters.
  const other = text.search(/[^A-Za-z0-9+/]/)
  if (text.length % 4 !== 0 || (other !== -1 && !/^==?$/.test(text.slice(other))))
    throw new RequestError(code, `${what} is not base64 (letters, digits, "+", "/", padded with "=")`)
  return Buffer.from(text, 'base64')
}

/** Reads a key: a string, or `{"base64": "…"}` for bytes that are not UTF-8. */
export function readKey(scanner: JsonScanner): Buffer {
  let key: Buffer | undefined
  if (scanner.peek() === 0x7b) {
    scanner.object((name) => {
      if (name !== 'base64' || key !== undefined) unknownMember(name, 'a key object', ['base64'])
      key = base64Bytes(scanner.string(), 'the key', 'CASKADE_INVALID_KEY')
    })
    if (key === undefined) throw new RequestError('CASKADE_INVALID_KEY', 'a key is a string, or {"base64": "…"}')
  } else {
    if (scanner.peek() !== 0x22) scanner.fail('a key: a string, or {"base64": "…"}')
    key = utf8Of(scanner.bytes, scanner.stringSlice())
    if (key === undefined)
      throw new RequestError(
        'CASKADE_INVALID_KEY',
        'a key cannot have a lone surrogate, since UTF-8 has none: use {"base64": "…"} for such bytes',
      )
  }
  checkKey(key)
  return key
}

/** Quotes a string for an error message. It is truncated, because a string in a body can be megabytes long. */
const quoted = (text: string): string => JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}…` : text)

export function unknownMember(name: string, where: string, known: readonly string[]): never {
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    known.includes(name)
      ? `${where} has "${name}" twice`
      : `unknown member ${quoted(name)}: ${where} takes ${known.join(', ')}`,
  )
}

/** Reads a condition: `"ifExists"`, `"ifNotExists"` or `{"ifVersion": n}`. */
function readCondition(scanner: JsonScanner): Condition {
  if (scanner.peek() === 0x22) {
    const text = scanner.string()
    if (text === 'ifNotExists') return ifNotExists
    if (text === 'ifExists') return { kind: 'exists' }
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `a condition is "ifExists", "ifNotExists" or {"ifVersion": n}, not ${quoted(text)}`,
    )
  }
  let version: number | undefined
  scanner.object((name) => {
    if (name !== 'ifVersion' || version !== undefined) unknownMember(name, 'a condition', ['ifVersion'])
    version = scanner.number()
  })
  if (version === undefined || !Number.isSafeInteger(version) || version < 0)
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      'ifVersion is a version from an answer of this API, or 0 for a record that does not exist',
    )
  return { kind: 'equals', versions: [version] }
}

/** Maximum time to live. Adding the current time to it still yields a safe integer. */
const ttlMsMax = 2 ** 52

export function ttlMsOf(ttlSeconds: number): number {
  const ttlMs = Math.ceil(ttlSeconds * 1000)
  if (!(ttlMs > 0 && ttlMs <= ttlMsMax))
    throw new RequestError('CASKADE_BAD_REQUEST', `ttlSeconds is a number greater than 0, not ${ttlSeconds}`)
  return ttlMs
}

function storedValue(
  scanner: JsonScanner,
  slice: JsonSlice,
  encoding: string | undefined,
): { value: Buffer; tag: number } {
  if (encoding !== undefined) {
    if (slice.kind === 'other')
      throw new RequestError('CASKADE_INVALID_VALUE', `with "encoding": "${encoding}" the value is a string`)
    const text = utf8Of(scanner.bytes, slice)?.toString('latin1') ?? '?'
    const value = base64Bytes(text, 'the value', 'CASKADE_INVALID_VALUE')
    if (encoding === 'base64') return { value, tag: valueTag.binary }
    if (isUtf8(value)) return { value, tag: valueTag.text }
    throw new RequestError('CASKADE_INVALID_VALUE', 'the value is not UTF-8: use "encoding": "base64" for such bytes')
  }
  if (slice.kind === 'other') return { value: scanner.bytes.subarray(slice.start, slice.end), tag: valueTag.json }
  const value = utf8Of(scanner.bytes, slice)
  if (value === undefined)
    throw new RequestError(
      'CASKADE_INVALID_VALUE',
      'a string value cannot have a lone surrogate, since UTF-8 has none: use "encoding": "base64" for such bytes',
    )
  return { value, tag: valueTag.text }
}

function readType(scanner: JsonScanner, types: readonly OperationType[]): OperationType {
  const text = scanner.string(types) as OperationType
  if (types.includes(text)) return text
  const known = types.map((each) => `"${each}"`).join(', ')
  throw new RequestError('CASKADE_BAD_REQUEST', `"type" is one of ${known}, not ${quoted(text)}`)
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
      throw new RequestError('CASKADE_TOO_LARGE', `a record has at most ${siblingsMax} siblings`)
  })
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
  const where = knownKey === undefined ? 'an operation' : 'the body'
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
  if (scanner.peek() !== 0x7b) scanner.fail(`${where}: an object with ${members.join(', ')}`)
  scanner.object((name) => {
    const index = members.indexOf(name)
    if (index === -1 || seen & (1 << index)) unknownMember(name, where, members)
    seen |= 1 << index
    if (name === 'value') slice = scanner.value(depthMax)
    else if (name === 'key') key = readKey(scanner)
    else if (name === 'type') type = readType(scanner, types)
    else if (name === 'encoding') encoding = scanner.string()
    else if (name === 'condition') conditions.push(readCondition(scanner))
    else if (name === 'ttlSeconds') ttlSeconds = scanner.number()
    else if (name === 'context') context = contextFrom(scanner.string())
    else if (name === 'siblings') siblings = readSiblings(scanner, valueBytesMax, depthMax)
    else expiresAt = scanner.number()
  }, members)
  if (key === undefined) throw new RequestError('CASKADE_BAD_REQUEST', `${where} needs "key"`)
  if (type !== 'put') {
    if (slice || encoding || ttlSeconds || expiresAt || siblings)
      throw new RequestError('CASKADE_BAD_REQUEST', `an operation of type "${type}" takes only "key" and "condition"`)
    if (type === 'check' && conditions.length === 0)
      throw new RequestError('CASKADE_BAD_REQUEST', 'an operation of type "check" needs "condition"')
    return withoutValue(type, key, conditions, context)
  }
  if (slice === undefined) throw new RequestError('CASKADE_BAD_REQUEST', `${where} needs "value"`)
  if (encoding !== undefined && encoding !== 'base64' && encoding !== 'base64-text')
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `"encoding" is "base64", "base64-text" or absent, not ${quoted(encoding)}`,
    )
  if (ttlSeconds !== undefined && expiresAt !== undefined)
    throw new RequestError('CASKADE_BAD_REQUEST', 'give "ttlSeconds" or "expiresAt", not both')
  if (expiresAt !== undefined && !(Number.isSafeInteger(expiresAt) && expiresAt >= 0))
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `expiresAt is in whole milliseconds since the epoch, 0 for never, not ${expiresAt}`,
    )
  // With `siblings`, the expiry belongs to each sibling rather than to the record. The record's own `expiresAt` is
  // still accepted if some sibling has an expiry, because an export writes the latest sibling's expiry in that field
  // too.
  if (
    siblings !== undefined &&
    (ttlSeconds !== undefined || (expiresAt && siblings.every((each) => each.expiresAt + each.ttlMs === 0)))
  )
    throw new RequestError('CASKADE_BAD_REQUEST', 'with "siblings", give the expiry to each sibling')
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
  scanner.object((name) => {
    if (name === 'condition' && conditions.length === 0) conditions.push(readCondition(scanner))
    else if (name === 'context' && context === undefined) context = contextFrom(scanner.string())
    else unknownMember(name, 'the body of a DELETE', deleteBodyMembers)
  })
  scanner.finish()
  return withoutValue('delete', key, conditions, context)
}

/** Reads one line of an export. Its value may be nested as deeply as values that the `caskade` package stores. */
export function readLine(scanner: JsonScanner, valueBytesMax: number): Operation {
  const operation = readOperation(scanner, valueBytesMax, writeTypes, undefined, storedDepthMax)
  scanner.finish()
  return operation
}
