// Every import format is converted into NDJSON lines for the `batch/write` endpoint, which are validated with the
// node's own parser.

import { isUtf8 } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { checkValueLength, readLine } from '../../http/input/write-decoder.js'
import { JsonScanner, JsonSyntaxError } from '../../keyspace/json-scanner.js'
import type { Operation } from '../../keyspace/operations.js'
import { RequestError } from '../../keyspace/request-error.js'
import { instantOf, timeAdvice } from '../typed-time.js'

export interface ImportRules {
  valueBytesMax: number
  /** Maximum size of one record's text in the file. */
  recordBytesMax: number
  /** The fields that form a document's key, or `undefined` if the file has records with `key` and `value`. */
  keyFields: readonly string[] | undefined
  keyPrefix: string
  /** Whether the header of an export is ignored. */
  isRecordsOnly?: boolean
  /** Whether a likely mistake, such as an unknown column, is only a warning. */
  isLenient?: boolean
  warn(message: string): void
}

export interface ImportWrite {
  /** Number of the line on which the record begins. */
  line: number
  /** The operation as JSON, without a line end. */
  bytes: Buffer
  operation: Operation
}

export interface BadLine {
  line: number
  /** The column number. For CSV, the column's name follows it. */
  column: string
  cause: string
  /** Whether the import must stop, because the following records cannot be located. */
  isFatal?: boolean
}

/** Yields the records of a file, grouped by input chunk. */
export type RecordReader<Other = never> = AsyncIterable<Iterable<ImportWrite | BadLine | Other>>

/**
 * The error for an invalid input record. `at` locates the problem: a byte offset in a JSON record, or a cell index in a
 * CSV row.
 */
export class RecordError extends Error {
  readonly at: number

  constructor(at: number, message: string) {
    super(message)
    this.at = at
  }
}

export const notUtf8 = 'the text is not UTF-8: save the file as UTF-8 (in a spreadsheet: "CSV UTF-8")'

export const causeOf = (error: JsonSyntaxError | RequestError): string =>
  `${error.message.replace(/ (at byte \d+|\(byte \d+\))$/, '')} (${error.code})`

/** One member of an operation's JSON object. `at` is its position in the input record, as in `RecordError`. */
export interface JsonMember {
  name: string
  json: string
  at: number
}

export const keyJson = (key: Buffer): string =>
  isUtf8(key) ? JSON.stringify(key.toString()) : `{"base64":"${key.toString('base64')}"}`

const memberText = ({ name, json }: JsonMember) => `"${name}":${json}`

/**
 * Builds and validates a write from its JSON members, and applies the key prefix. Throws a `RecordError` that points to
 * the JSON member that the node would reject.
 */
export function writeOf(line: number, members: readonly JsonMember[], rules: ImportRules): ImportWrite {
  const write = checkedWrite(line, members, rules)
  if (rules.keyPrefix === '') return write
  const json = keyJson(Buffer.concat([Buffer.from(rules.keyPrefix), write.operation.key]))
  const prefixed = members.map((member) => (member.name === 'key' ? { ...member, json } : member))
  return checkedWrite(line, prefixed, rules)
}

const memberOfCode: Record<string, string> = {
  CASKADE_INVALID_KEY: 'key',
  CASKADE_INVALID_VALUE: 'value',
  CASKADE_TOO_LARGE: 'value',
}

function checkedWrite(line: number, members: readonly JsonMember[], { valueBytesMax }: ImportRules): ImportWrite {
  try {
    // Check the value's size before copying it. JSON other than a string is stored verbatim, so its size is already
    // known.
    for (const { name, json } of members)
      if (name === 'value' && json.length > valueBytesMax && !json.startsWith('"'))
        checkValueLength(Buffer.byteLength(json), valueBytesMax)
    const bytes = Buffer.from(`{${members.map(memberText).join()}}`)
    return { line, bytes, operation: readLine(new JsonScanner(bytes), valueBytesMax) }
  } catch (error) {
    if (error instanceof RequestError) {
      const named = memberOfCode[error.code] ?? error.message
      throw new RecordError(members.findLast(({ name }) => named.includes(name))?.at ?? 0, causeOf(error))
    }
    if (!(error instanceof JsonSyntaxError)) throw error
    let end = 0
    for (const member of members) {
      end += 1 + Buffer.byteLength(memberText(member))
      const prefix = error.message.startsWith(`"${member.name}"`) ? '' : `${member.name}: `
      if (end >= error.offset) throw new RecordError(member.at, prefix + causeOf(error))
    }
    throw error
  }
}

/** Returns the JSON for `expiresAt`, given Unix milliseconds or an ISO time with a zone. */
export function expiryJson(text: string, at: number): string {
  if (/^\d+(?:\.0{1,2})?$/.test(text)) return String(Number(text))
  const ms = instantOf(text)
  // Clamp to 1, because 0 means no expiry.
  if (ms !== undefined) return String(Math.max(1, ms))
  throw new RecordError(
    at,
    'expiresAt must be whole milliseconds since the epoch, or a time with its zone such as ' +
      `2100-01-01T00:00:00Z, got ${JSON.stringify(text.slice(0, 40))}${timeAdvice(text)}`,
  )
}

function compactMembers({ value, tag, expiresAt, ttlMs }: Operation): string {
  const expiry = ttlMs === 0 ? `"expiresAt":${expiresAt}` : `"ttlSeconds":${ttlMs / 1000}`
  if (tag === valueTag.json) return `${expiry},"value":${value}`
  const encoding = tag === valueTag.text ? 'base64-text' : 'base64'
  return `${expiry},"value":"${value.toString('base64')}","encoding":"${encoding}"`
}

/** Returns a write of only the latest of a record's siblings. */
export function latestSiblingOf(write: ImportWrite): ImportWrite {
  const { value, tag, expiresAt, ttlMs } = write.operation.siblings![0]!
  const { siblings: _, ...plain } = write.operation
  const operation = { ...plain, value, tag, expiresAt, ttlMs }
  return { line: write.line, operation, bytes: splitIntoLines({ ...write, operation }, 0)[0]! }
}

/**
 * Re-encodes an oversized write as NDJSON lines that each fit in a request. Text is encoded as base64 instead of with
 * JSON escapes. A key's siblings (concurrent values) are spread over several lines, with the oldest on the first line.
 * Only that line has the condition, because it changes the key's version.
 */
export function splitIntoLines({ operation }: ImportWrite, bytesMax: number): Buffer[] {
  const { type, key, conditions, context, siblings } = operation
  const [condition] = conditions
  const members = {
    type,
    key: { base64: key.toString('base64') },
    context: context && Buffer.from(context).toString('base64url'),
  }
  const laterStart = JSON.stringify(members).slice(0, -1)
  const start = JSON.stringify({
    ...members,
    condition: condition && (condition.kind === 'equals' ? { ifVersion: condition.versions[0] } : 'ifExists'),
  }).slice(0, -1)
  if (type === 'delete') return [Buffer.from(`${start}}`)]
  if (siblings === undefined) return [Buffer.from(`${start},${compactMembers(operation)}}`)]
  const lineOf = (group: readonly string[], index: number) =>
    Buffer.from(`${index === 0 ? start : laterStart},"value":0,"siblings":[${group.join()}]}`)
  const groups: string[][] = []
  let freeBytes = 0
  for (const sibling of siblings) {
    const json = `{${compactMembers(sibling)}}`
    const bytes = Buffer.byteLength(json) + 1
    if (bytes > freeBytes) {
      groups.unshift([])
      freeBytes = bytesMax - lineOf([], 0).length
    }
    groups[0]!.push(json)
    freeBytes -= bytes
  }
  return groups.map(lineOf)
}
