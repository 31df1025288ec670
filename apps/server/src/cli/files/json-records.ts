// Reads records, documents and DynamoDB items from JSON.

import { isUtf8 } from 'node:buffer'
import { findField, nearestName } from '@caskade/engine/internal'
import { operationMembers, readLine } from '../../http/input/write-decoder.js'
import { JsonScanner, JsonSyntaxError, storedDepthMax } from '../../keyspace/json-scanner.js'
import { type CollectionChunk, collectionChunkOf, hasItems } from './collection-import.js'
import { dynamoAdvice, isDynamoItem, isDynamoKey, isDynamoScan, plainDocument } from './dynamodb-item.js'
import { decodeHeader, type ExportHeader, headerMember } from './export-header-format.js'
import type { InputText } from './input-text.js'
import { badLine, firstNotUtf8 } from './json-errors.js'
import { itemSplitter, type JsonItem, withoutWhitespace } from './json-items.js'
import {
  type BadLine,
  causeOf,
  expiryJson,
  type ImportRules,
  type ImportWrite,
  type JsonMember,
  notUtf8,
  RecordError,
  type RecordReader,
  writeOf,
} from './line-writes.js'
import {
  offsetBeyond,
  recordOverheadBytes,
  recordTextBytesMax,
  siblingsTextBytesMax,
  tooLargeError,
} from './long-records.js'

/**
 * Decodes a JSON value. A multi-line value loses its whitespace, so that the stored bytes do not depend on indentation
 * and line ends.
 */
function oneLine(json: Buffer): string {
  return (json.includes(0x0a) || json.includes(0x0d) ? withoutWhitespace(json) : json).toString()
}

function eachMember(bytes: Buffer, onMember: (name: string, start: number, end: number) => void): void {
  const scanner = new JsonScanner(bytes)
  scanner.object((name) => {
    const { start, end } = scanner.value(storedDepthMax + 2)
    onMember(name, start, end)
  })
  scanner.finish()
}

/** Maximum number of members to collect from an object. A valid record has far fewer. */
const membersMax = 100

/** Splits a record's JSON object into its members. */
export function membersOf(bytes: Buffer): JsonMember[] {
  const members: JsonMember[] = []
  eachMember(bytes, (name, at, end) => {
    if (members.push({ name, json: oneLine(bytes.subarray(at, end)), at }) > membersMax)
      throw notARecordError(0, `the object has more than ${membersMax} members`, members)
  })
  return members
}

/**
 * Returns the top-level members of a JSON document. Only those named in `fields` have their value. The others serve only
 * for error messages, and are omitted once there are `membersMax` members.
 */
function selectMembers(bytes: Buffer, fields: readonly string[] = []): JsonMember[] {
  const members = new Map<string, JsonMember>()
  eachMember(bytes, (name, at, end) => {
    const isSelected = fields.includes(name)
    if (isSelected || members.size < membersMax)
      members.set(name, { name, json: isSelected ? oneLine(bytes.subarray(at, end)) : '', at })
  })
  return [...members.values()]
}

const notARecordError = (at: number, cause: string, members: readonly JsonMember[]): RecordError =>
  new RecordError(
    at,
    `${cause}: a record must have key and value, and may have encoding and expiresAt or ttlSeconds. To store ` +
      'whole objects instead, use --key FIELD to name the field that identifies them. ' +
      `This object has ${namesOf(members)}`,
  )

const namesOf = (members: readonly JsonMember[]) =>
  members
    .slice(0, 10)
    .map(({ name }) => JSON.stringify(name.slice(0, 40)))
    .join(', ') + (members.length > 10 ? ', …' : '')

/** Converts a JSON member to key text: a string as it is, and a number as its digits. */
function keyText({ name, json, at }: JsonMember): string {
  if (json.startsWith('"')) return JSON.parse(json) as string
  if (/^-?\d+(?:\.\d*[1-9])?$/.test(json)) return json
  if (isDynamoKey(json)) throw new RecordError(at, `the key field "${name}" has a DynamoDB type: ${dynamoAdvice('.')}`)
  const [inner] = json.startsWith('{') ? selectMembers(Buffer.from(json)) : []
  const advice = inner === undefined ? '' : `; --key ${name}.${inner.name} names a field inside`
  throw new RecordError(
    at,
    `the key field "${name}" must be a string or a whole number, got ${json.slice(0, 40)}${advice}`,
  )
}

/**
 * JSON members that only the node's read responses have. An import ignores them, because each imported record is a new
 * write.
 */
const responseMembers = new Set(['version', 'timestamp', 'found'])

function siblingsJson(json: string): string {
  const scanner = new JsonScanner(Buffer.from(json))
  const siblings: string[] = []
  scanner.array(() => {
    const { start, end } = scanner.value(storedDepthMax + 1)
    const members = membersOf(scanner.bytes.subarray(start, end)).filter(({ name }) => !responseMembers.has(name))
    siblings.push(`{${members.map(({ name, json }) => `${JSON.stringify(name)}:${json}`).join()}}`)
  })
  return `[${siblings.join()}]`
}

function recordMembers(members: readonly JsonMember[]): JsonMember[] {
  const unknown = members.find(({ name }) => !operationMembers.includes(name) && !responseMembers.has(name))
  if (unknown !== undefined) {
    const nearest = nearestName(unknown.name, operationMembers)
    const hint = nearest === undefined ? '' : ` (Did you mean "${nearest}"?)`
    throw notARecordError(unknown.at, `unknown member ${namesOf([unknown])}${hint}`, members)
  }
  const isResponse = members.some(({ name }) => name === 'version')
  return members.flatMap((member) => {
    const { name, json, at } = member
    if (responseMembers.has(name) || (isResponse && name === 'context')) return []
    if (json === 'null' && name !== 'value' && name !== 'key' && name !== 'condition' && name !== 'type') return []
    if (name === 'key' && !json.startsWith('{')) return { ...member, json: JSON.stringify(keyText(member)) }
    if (name === 'expiresAt' && json.startsWith('"')) return { ...member, json: expiryJson(JSON.parse(json), at) }
    if (name === 'siblings' && isResponse && json.startsWith('[{')) return { ...member, json: siblingsJson(json) }
    return member
  })
}

function documentMembers(bytes: Buffer, fields: readonly string[]): JsonMember[] {
  const members = selectMembers(bytes)
  const parts = fields.map((name): JsonMember => {
    const found = findField(bytes, name)
    if (found !== undefined) return { name, json: oneLine(bytes.subarray(found.start, found.end)), at: found.start }
    throw new RecordError(
      0,
      `the document has no field "${name}" (--key): its fields are ${namesOf(members) || 'none at all'}`,
    )
  })
  const value = bytes.subarray(bytes.indexOf('{'), bytes.lastIndexOf('}') + 1)
  return [
    { name: 'key', json: JSON.stringify(parts.map(keyText).join(':')), at: parts[0]!.at },
    { name: 'value', json: oneLine(value), at: 0 },
  ]
}

function dynamoMembers(bytes: Buffer, fields: readonly string[] | undefined): JsonMember[] {
  const document = Buffer.from(plainDocument(bytes))
  if (fields === undefined)
    throw new RecordError(
      0,
      'this is a DynamoDB export: name its partition key with --key FIELD. If the table has a sort key, use ' +
        `--key FIELD,FIELD. The item has ${namesOf(selectMembers(document))}`,
    )
  // Report errors at offset 0, because offsets in the converted document do not match those in the file.
  try {
    return documentMembers(document, fields).map((member) => ({ ...member, at: 0 }))
  } catch (error) {
    throw error instanceof RecordError ? new RecordError(0, error.message) : error
  }
}

/**
 * Fast path for an input line that is already a valid `batch/write` operation, as most are. Returns `undefined` for any
 * other line.
 */
function parseVerbatim({ bytes, line }: JsonItem, { valueBytesMax, keyPrefix }: ImportRules): ImportWrite | undefined {
  if (keyPrefix !== '') return undefined
  try {
    return { line, bytes, operation: readLine(new JsonScanner(bytes), valueBytesMax) }
  } catch {
    return undefined
  }
}

/** Rejects an object that is certain to be too large, after parsing only its beginning. */
function checkLength(bytes: Buffer, { valueBytesMax, keyFields }: ImportRules): void {
  if (bytes.length <= recordTextBytesMax(valueBytesMax)) return
  const valueMax = bytes.includes('"encoding"')
    ? recordTextBytesMax(valueBytesMax)
    : valueBytesMax + recordOverheadBytes
  const end = offsetBeyond(bytes, bytes.includes('"siblings"') ? siblingsTextBytesMax(valueBytesMax) : valueMax)
  if (end === undefined) return
  const members: JsonMember[] = []
  const scanner = new JsonScanner(bytes, 0, end)
  try {
    scanner.object((name) => {
      if (members.length < membersMax) members.push({ name, json: '', at: 0 })
      scanner.value(storedDepthMax + 2)
    })
    scanner.finish()
  } catch (error) {
    // Report a syntax error in preference to "too large", because a missing bracket or line end may be why the object
    // seems so large. But only the start of the object was scanned, so ignore an error in the last, truncated token.
    if (!(error instanceof JsonSyntaxError) || error.offset < end - 'false'.length) throw error
  }
  // A collection's line holds many values, so it may exceed the limit for one value.
  if (keyFields !== undefined || !hasItems(members))
    throw tooLargeError(0, `the object with ${namesOf(members)}`, valueBytesMax)
}

/** The header of an export, which is absent if the import ignores it. */
export interface HeaderLine {
  readonly header: ExportHeader | undefined
}

function headerLineOf({ bytes, line, column }: JsonItem, rules: ImportRules): HeaderLine | BadLine {
  try {
    return { header: rules.isRecordsOnly ? undefined : decodeHeader(JSON.parse(bytes.toString()), rules.keyPrefix) }
  } catch (error) {
    // Without their buckets, the following records would not be stored as they were.
    return { line, column: `${column}`, cause: (error as Error).message, isFatal: true }
  }
}

/**
 * Reads the records of a JSON file. If `isDynamo` is `undefined`, the DynamoDB format is detected from the first item.
 */
export async function* jsonRecords(
  text: InputText,
  rules: ImportRules,
  isDynamo: boolean | undefined,
): RecordReader<CollectionChunk | HeaderLine> {
  if (isDynamoScan(text.head)) {
    const cause = `this is the output of "aws dynamodb scan" or "query": ${dynamoAdvice('.Items[]')}`
    return yield [{ line: 1, column: '1', cause, isFatal: true }]
  }
  const splitter = itemSplitter(text.head, rules.recordBytesMax)
  const { keyFields } = rules

  type Item = ImportWrite | CollectionChunk | HeaderLine | BadLine

  function read(item: JsonItem): Item {
    const { bytes, line } = item
    if (!isUtf8(bytes)) throw new RecordError(firstNotUtf8(bytes), notUtf8)
    checkLength(bytes, rules)
    isDynamo ??= isDynamoItem(selectMembers(bytes, ['Item'])) && !keyFields?.[0]?.startsWith('Item.')
    if (isDynamo) return writeOf(line, dynamoMembers(bytes, keyFields), rules)
    if (keyFields !== undefined) return writeOf(line, documentMembers(bytes, keyFields), rules)
    const write = bytes.includes(splitter.lineEnd) ? undefined : parseVerbatim(item, rules)
    if (write !== undefined) return write
    const members = membersOf(bytes)
    if (members.some(({ name }) => name === headerMember)) return headerLineOf(item, rules)
    return collectionChunkOf(line, bytes, members, rules) ?? writeOf(line, recordMembers(members), rules)
  }

  function* records(items: Iterable<JsonItem | BadLine>): Generator<Item> {
    for (const item of items) {
      if ('cause' in item) return yield item
      try {
        yield read(item)
      } catch (error) {
        if (error instanceof JsonSyntaxError) yield badLine(item, splitter.lineEnd, error.offset, causeOf(error))
        else if (error instanceof RecordError) yield badLine(item, splitter.lineEnd, error.at, error.message)
        else throw error
      }
    }
  }

  for await (const chunk of text.chunks) yield records(splitter.push(chunk))
  yield records(splitter.finish())
}
