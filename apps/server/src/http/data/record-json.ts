import { type Buffer, isUtf8 } from 'node:buffer'
import { collectionTypeOf, decodeHead, type Entry, valueTag } from '@caskade/engine'
import { contextText } from '../../routing/multi-master/context-text.js'
import type { BucketEntry } from '../../routing/multi-master/multi-master.js'
import type { WriteResult } from '../../routing/multi-master-route.js'
import { responseBytesMax, responseTooLarge } from '../../routing/request/response-limits.js'
import { escapedLength, type JsonWriter, jsonBytes } from './json-writer.js'

/* Serialises records as JSON. See docs/reference/http.md#values. */

/** Up to this length, checking for ASCII in a loop is faster than calling the native `isUtf8`. */
const loopBytesMax = 48

function isText(bytes: Uint8Array): boolean {
  if (bytes.length > loopBytesMax) return isUtf8(bytes)
  for (let at = 0; at < bytes.length; at++) if (bytes[at]! >= 0x80) return isUtf8(bytes)
  return true
}

/** Writes a key as a JSON string if it is UTF-8, and otherwise as `{"base64": "…"}`. */
export function writeKey(json: JsonWriter, key: Uint8Array): void {
  if (isText(key)) json.string(key)
  else {
    json.ascii('{"base64":')
    json.base64(key)
    json.ascii('}')
  }
}

export const keyJson = (key: Uint8Array): string => jsonBytes((json) => writeKey(json, key)).toString()

type Encoding = 'base64' | 'base64-text' | undefined

/**
 * Chooses a value's encoding in JSON. A control character takes six bytes when escaped, so text is sent as
 * `base64-text` if its escaped length exceeds both `escapedBytesMax` and its base64 length.
 */
export function encodingOf(value: Uint8Array, tag: number, escapedBytesMax = responseBytesMax): Encoding {
  if (tag === valueTag.json) return undefined
  if (tag === valueTag.binary || !isText(value)) return 'base64'
  const fits =
    6 * value.length <= escapedBytesMax || escapedLength(value) <= Math.max(escapedBytesMax, (value.length * 4) / 3)
  return fits ? undefined : 'base64-text'
}

/**
 * Writes a stored value, and returns its encoding. A value that was stored as JSON is copied verbatim, except that
 * `isOnOneLine` replaces its line breaks with spaces.
 */
export function writeValue(
  json: JsonWriter,
  { value, tag }: Pick<Entry, 'value' | 'tag'>,
  isOnOneLine: boolean,
  escapedBytesMax?: number,
): Encoding {
  const encoding = encodingOf(value, tag, escapedBytesMax)
  if (encoding !== undefined) json.base64(value)
  else if (tag !== valueTag.json) json.string(value)
  else if (isOnOneLine) json.oneLine(value)
  else json.bytes(value)
  return encoding
}

type TimedValue = Pick<Entry, 'value' | 'tag' | 'writtenAt' | 'expiresAt'>

function writeValueMembers(json: JsonWriter, before: string, entry: TimedValue, isOnOneLine = false): void {
  json.ascii(before)
  const encoding = writeValue(json, entry, isOnOneLine)
  if (encoding !== undefined) json.ascii(`,"encoding":"${encoding}"`)
}

function writeNumber(json: JsonWriter, before: string, number: number): void {
  json.ascii(before)
  json.number(number)
}

function writeTimes(json: JsonWriter, { writtenAt, expiresAt }: TimedValue): void {
  if (writtenAt !== 0) writeNumber(json, ',"timestamp":', writtenAt)
  if (expiresAt !== 0) writeNumber(json, ',"expiresAt":', expiresAt)
}

/** Writes the `context` and `siblings` fields, which only records of multi-master buckets have. */
export function writeSiblings(
  json: JsonWriter,
  context: Uint8Array | undefined,
  siblings: readonly TimedValue[] | undefined,
  isOnOneLine = false,
): void {
  if (context !== undefined) {
    json.ascii(',"context":"')
    json.text(contextText(context))
    json.ascii('"')
  }
  if (siblings === undefined) return
  json.ascii(',"siblings":[')
  for (const [index, sibling] of siblings.entries()) {
    writeValueMembers(json, index === 0 ? '{"value":' : ',{"value":', sibling, isOnOneLine)
    writeTimes(json, sibling)
    json.ascii('}')
  }
  json.ascii(']')
}

/**
 * How much of a record to write. `values` and `members` differ only for a collection, such as a hash or a list.
 * `values` writes only its type and size. `members` writes the JSON with its contents, which `readWithMembers` has put
 * in the record's value.
 */
type Detail = 'keys' | 'values' | 'members'

/** Writes a record's fields and closing brace. The caller writes the opening brace. */
function writeRecord(json: JsonWriter, entry: BucketEntry, detail: Detail): void {
  json.ascii('"key":')
  writeKey(json, entry.key)
  const type = collectionTypeOf(entry.tag)
  if (type === undefined) {
    if (detail !== 'keys') writeValueMembers(json, ',"value":', entry)
  } else if (detail === 'members') {
    json.ascii(',')
    json.bytes(entry.value.subarray(1, -1))
  } else {
    json.ascii(`,"type":"${type}"`)
    // Omit the size if only keys were requested, because the value of the collection's root record, which holds the
    // size, was not read.
    if (detail === 'values') writeNumber(json, ',"size":', decodeHead(entry.value).trees[0]!.count)
  }
  writeNumber(json, ',"version":', entry.version)
  writeTimes(json, entry)
  // Omit the causal context if only keys were requested. A write with that context replaces the current values, so only
  // a client that has seen those values may have it.
  if (detail !== 'keys') writeSiblings(json, entry.context, entry.siblings)
  json.ascii('}')
}

/** Returns the response body for a single-key read. */
export const recordJson = (entry: BucketEntry): Buffer =>
  jsonBytes((json) => {
    json.ascii('{')
    writeRecord(json, entry, 'members')
  })

/** Returns the response body for a single-key write. */
export const writtenJson = ({ version, timestamp, context, siblings }: WriteResult): Buffer =>
  jsonBytes((json) => {
    writeNumber(json, '{"success":true,"version":', version)
    if (timestamp !== undefined) writeNumber(json, ',"timestamp":', timestamp)
    writeSiblings(json, context, siblings)
    json.ascii('}')
  })

/** Closes the `items` array, appends the defined fields of `rest`, and closes the response object. */
function endItems(json: JsonWriter, rest: object | undefined): void {
  const members = rest === undefined ? '{}' : JSON.stringify(rest)
  if (members === '{}') json.ascii(']}')
  else json.text(`],${members.slice(1)}`)
}

/**
 * Returns a response body with one item per key. `start` is the JSON text before the `items` field, and `rest` has the
 * fields that follow it.
 */
export const itemsJson = (
  start: string,
  keys: readonly Uint8Array[],
  entries: readonly (BucketEntry | undefined)[],
  rest?: object,
): Buffer =>
  jsonBytes((json) => {
    json.ascii(start)
    json.ascii('"items":[')
    let recordsBytes = 0
    for (let i = 0; i < keys.length; i++) {
      const entry = entries[i]
      if (i > 0) json.ascii(',')
      if (entry === undefined) {
        json.ascii('{"found":false,"key":')
        writeKey(json, keys[i]!)
        json.ascii('}')
        continue
      }
      json.ascii('{"found":true,')
      const before = json.length
      writeRecord(json, entry, 'values')
      recordsBytes += json.length - before
      if (recordsBytes > responseBytesMax) throw responseTooLarge()
    }
    endItems(json, rest)
  })

/** Returns the response body for one page of listed records. `rest` has the fields that follow `items`. */
export const pageJson = (entries: readonly BucketEntry[], withValues: boolean, rest: object): Buffer =>
  jsonBytes((json) => {
    json.ascii('{"items":[')
    for (let i = 0; i < entries.length; i++) {
      json.ascii(i === 0 ? '{' : ',{')
      writeRecord(json, entries[i]!, withValues ? 'values' : 'keys')
    }
    endItems(json, rest)
  })

/**
 * Serialises records as export lines (NDJSON), which are also valid `batch/write` operations. The spacing matches
 * Python's `json.dumps`, so data that was imported in that form is exported byte for byte the same.
 */
export const pageLines = (entries: readonly BucketEntry[], withValues: boolean): Buffer =>
  jsonBytes((json) => {
    for (const entry of entries) {
      json.ascii('{"key": ')
      writeKey(json, entry.key)
      if (withValues) writeLineMembers(json, entry)
      json.ascii('}\n')
    }
  })

function writeLineMembers(json: JsonWriter, entry: BucketEntry): void {
  const type = collectionTypeOf(entry.tag)
  if (type !== undefined) {
    // Write only a collection's type and expiry. Its members are stored in other records, and an export fetches them
    // with Redis commands.
    json.ascii(`, "type": "${type}"`)
    if (entry.expiresAt !== 0) writeNumber(json, ', "expiresAt": ', entry.expiresAt)
    return
  }
  const { siblings } = entry
  // JSON escaping can make text much longer, so text above `escapeBudget` may be written as base64. All values of the
  // key (its siblings) share one limit, so that the exported line stays short enough to be imported.
  const escapeBudget = siblings && responseBytesMax / 2 / (siblings.length + 1)
  writeLineValue(json, ', "value": ', entry, escapeBudget)
  if (siblings === undefined) return
  json.ascii(', "siblings": [')
  for (const [index, sibling] of siblings.entries()) {
    writeLineValue(json, index === 0 ? '{"value": ' : ', {"value": ', sibling, escapeBudget)
    json.ascii('}')
  }
  json.ascii(']')
}

function writeLineValue(json: JsonWriter, before: string, entry: Entry, escapedBytesMax: number | undefined): void {
  json.ascii(before)
  const encoding = writeValue(json, entry, true, escapedBytesMax)
  if (encoding !== undefined) json.ascii(`, "encoding": "${encoding}"`)
  if (entry.expiresAt !== 0) writeNumber(json, ', "expiresAt": ', entry.expiresAt)
}
