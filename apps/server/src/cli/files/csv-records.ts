// Reads records or documents from CSV rows. All cells stay text: none is converted to a number or a date.
import { base64Bytes } from '../../http/input/write-decoder.js'
import { JsonScanner, JsonSyntaxError, storedDepthMax } from '../../keyspace/json-scanner.js'
import { columnOf, type Header, possibleHeaders } from './csv-header.js'
import { type BrokenRow, type Row, RowReader } from './csv-rows.js'
import type { InputText } from './input-text.js'
import { withoutWhitespace } from './json-items.js'
import {
  type BadLine,
  causeOf,
  expiryJson,
  type ImportRules,
  type ImportWrite,
  type JsonMember,
  keyJson,
  notUtf8,
  RecordError,
  type RecordReader,
  writeOf,
} from './line-writes.js'
import { offsetBeyond, recordTextBytesMax, siblingsTextBytesMax, tooLargeError } from './long-records.js'
import { guardedSuffix, unguarded, unguardedInside } from './spreadsheet-text.js'

type RowMembers = (cells: readonly string[]) => JsonMember[]

const quoted = (names: readonly string[]) =>
  names
    .slice(0, 10)
    .map((name) => JSON.stringify(name.slice(0, 40)))
    .join(', ')

function checkedJson(text: string, at: number): string {
  const scanner = new JsonScanner(Buffer.from(text))
  try {
    scanner.value(storedDepthMax + 2)
    scanner.finish()
  } catch (error) {
    throw error instanceof JsonSyntaxError ? new RecordError(at, `the cell is not JSON: ${causeOf(error)}`) : error
  }
  return text.includes('\n') ? withoutWhitespace(scanner.bytes).toString() : text
}

function valueMembers(text: string, encoding: string, at: number, encodingAt: number): JsonMember[] {
  if (encoding === 'json') return [{ name: 'value', json: checkedJson(text, at), at }]
  if (encoding === 'siblings')
    return [
      { name: 'value', json: '0', at },
      { name: 'siblings', json: checkedJson(text, at), at },
    ]
  const value = { name: 'value', json: JSON.stringify(text), at }
  if (encoding === '' || encoding === 'text') return [value]
  if (encoding === 'base64' || encoding === 'base64-text')
    return [value, { name: 'encoding', json: `"${encoding}"`, at: encodingAt }]
  throw new RecordError(
    encodingAt,
    `encoding must be text, json, base64, base64-text or siblings, got ${quoted([encoding])}`,
  )
}

function keyMember(text: string, encoding: string, at: number, encodingAt: number): JsonMember {
  if (encoding === '' || encoding === 'text') return { name: 'key', json: JSON.stringify(text), at }
  if (encoding !== 'base64')
    throw new RecordError(encodingAt, `keyEncoding must be text or base64, got ${quoted([encoding])}`)
  try {
    return { name: 'key', json: keyJson(base64Bytes(text, 'the key', 'CASKADE_INVALID_KEY')), at }
  } catch (error) {
    throw new RecordError(at, (error as Error).message)
  }
}

function recordMembers(names: readonly string[], { warn, valueBytesMax }: ImportRules): RowMembers {
  const known = ['key', 'value', 'encoding', 'keyEncoding', 'expiresAt', 'ttlSeconds', 'version', 'timestamp']
  const columns = known.map((name) => columnOf(names, name))
  const [key = 0, value = 0, encoding = 0, keyEncoding = 0, expiresAt = 0, ttlSeconds = 0] = columns
  const others = names.filter((name, at) => name !== '' && !columns.includes(at))
  if (others.length > 0) warn(`these columns are not imported: ${quoted(others)}. To store whole rows, use --key`)
  return (cells) => {
    // An export puts an apostrophe before text that a spreadsheet would misread. Strip it only in exported files, which
    // are recognised by their `encoding` column.
    const cell = (at: number) => (encoding === -1 ? (cells[at] ?? '') : unguarded(cells[at] ?? ''))
    const encoded = (at: number, encodingAt: number): [text: string, encoding: string] => {
      const name = cell(encodingAt).trim()
      const isGuarded = name.endsWith(guardedSuffix)
      const kind = isGuarded ? name.slice(0, -guardedSuffix.length) : name
      const [raw, lengthMax] = [
        cells[at] ?? '',
        (kind === 'siblings' ? siblingsTextBytesMax : recordTextBytesMax)(valueBytesMax),
      ]
      const isJson = kind === 'json' || kind === 'siblings'
      if (isJson ? offsetBeyond(raw, lengthMax) !== undefined : raw.length > lengthMax)
        throw tooLargeError(at, 'the cell', valueBytesMax)
      const text = isGuarded ? unguardedInside(cell(at)) : cell(at)
      if ((kind === '' || kind === 'text') && text.length > valueBytesMax)
        throw tooLargeError(at, 'the cell', valueBytesMax)
      return [text, kind]
    }
    const members = [
      keyMember(...encoded(key, keyEncoding), key, keyEncoding),
      ...valueMembers(...encoded(value, encoding), value, encoding),
    ]
    const [time, seconds] = [cell(expiresAt).trim(), cell(ttlSeconds).trim()]
    if (time !== '') members.push({ name: 'expiresAt', json: expiryJson(time, expiresAt), at: expiresAt })
    if (seconds === '') return members
    // At most two decimals are allowed, because the point in 1.000 may be a thousands separator.
    if (!/^\d+(?:\.\d\d?)?$/.test(seconds))
      throw new RecordError(ttlSeconds, `ttlSeconds must be a number such as 3600 or 1.5, got ${quoted([seconds])}`)
    return [...members, { name: 'ttlSeconds', json: String(Number(seconds)), at: ttlSeconds }]
  }
}

function documentMembers(names: readonly string[], fields: readonly string[], valueBytesMax: number): RowMembers {
  const keys = fields.map((field) => columnOf(names, field))
  const starts = names.flatMap((name, at) => (name === '' ? [] : [{ at, start: `${JSON.stringify(name)}:` }]))
  return (cells) => {
    const empty = keys.find((at) => cells[at]!.trim() === '')
    if (empty !== undefined) throw new RecordError(empty, 'the key column is empty in this row')
    let length = 0
    for (const { at } of starts) {
      length += cells[at]!.length
      if (length > valueBytesMax) throw tooLargeError(at, 'the row', valueBytesMax)
    }
    return [
      { name: 'key', json: JSON.stringify(keys.map((at) => cells[at]).join(':')), at: keys[0]! },
      { name: 'value', json: `{${starts.map(({ at, start }) => start + JSON.stringify(cells[at])).join()}}`, at: 0 },
    ]
  }
}

function findHeader(head: string, requiredColumns: readonly string[]): Header | BadLine {
  let widest: Header | undefined
  const width = (header: Header | undefined) => header?.names.filter(Boolean).length ?? 0
  let fallback: Header | undefined
  for (const header of possibleHeaders(head)) {
    const hasAll = requiredColumns.every((name) => columnOf(header.names, name) !== -1)
    // Prefer a candidate header with several columns, because a title line above the header may consist of just the key
    // column's name.
    if (hasAll && header.names.length > 1 && width(header) > 1) return header
    if (hasAll) fallback ??= header
    if (width(header) > width(widest)) widest = header
  }
  if (fallback !== undefined) return fallback
  const { line = 1, names = [] } = widest ?? {}
  const cause = names.join().includes('\ufffd')
    ? notUtf8
    : `the file is not JSON, and as CSV it has no header with ${quoted(requiredColumns)}; this line has ${quoted(names)}. ` +
      'Name the column with the keys: --key FIELD. A table without a header needs the first line "key,value"'
  return { line, column: '1', cause, isFatal: true }
}

/**
 * Returns a function that takes each chunk (`undefined` at the end), and reports whether the input so far is valid
 * UTF-8.
 */
function utf8Check(): (chunk: Buffer | undefined) => boolean {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  let isValid = true
  return (chunk) => {
    try {
      if (isValid) decoder.decode(chunk, { stream: chunk !== undefined })
    } catch {
      isValid = false
    }
    return isValid
  }
}

export async function* csvRecords(text: InputText, rules: ImportRules): RecordReader {
  const { keyFields, warn } = rules
  const found = findHeader(text.head, keyFields ?? ['key', 'value'])
  if ('cause' in found) return yield [found]
  const header = found
  const { names } = header
  const badLine = (line: number, at: number, cause: string): BadLine => {
    const column = names[at] ? `${at + 1} (${names[at]})` : String(at + 1)
    return { line, column, cause }
  }
  const wrong = names.findIndex((name, at) => name.includes('\ufffd') || (name !== '' && names.indexOf(name) < at))
  if (wrong !== -1) {
    const cause = names[wrong]!.includes('\ufffd') ? notUtf8 : 'two columns have this name: rename one'
    return yield [{ ...badLine(header.line, wrong, cause), isFatal: true }]
  }
  if (/[^\s,;|"]/.test(text.head.slice(0, header.offset).replace(/^"?sep=./i, '')))
    warn(`the header is line ${header.line}: the text above it is left out`)

  const membersOf =
    keyFields === undefined ? recordMembers(names, rules) : documentMembers(names, keyFields, rules.valueBytesMax)
  const width = names.findLastIndex((name) => name !== '') + 1
  const unnamed = new Set(names.slice(0, width).flatMap((name, at) => (name === '' ? [at] : [])))
  const hasGuards = columnOf(names, 'encoding') !== -1
  const isStillUtf8 = utf8Check()
  let isUtf8 = true
  let hasPaddedKey = false
  let last: ImportWrite | undefined

  function read({ line, cells }: Row): ImportWrite {
    const broken = isUtf8 ? -1 : cells.findIndex((cell) => cell.includes('\ufffd'))
    if (broken !== -1) throw new RecordError(broken, notUtf8)
    if (cells.length < width)
      throw new RecordError(cells.length, `the cell is missing: the row has ${cells.length} of ${width} columns`)
    const more = cells.findIndex((cell, at) => at >= width && cell.trim() !== '')
    if (more !== -1)
      throw new RecordError(
        more,
        `the row has more cells than the header: put a cell that contains ${quoted([header.delimiter])} in quotes`,
      )
    if (names.every((name, at) => name === (cells[at] ?? '').trim()))
      throw new RecordError(0, 'the row repeats the header, probably because files were concatenated: remove it')
    for (const at of unnamed)
      if (cells[at]!.trim() !== '' && unnamed.delete(at)) warn(`column ${at + 1} has no name, and is left out`)
    last = writeOf(line, membersOf(cells), rules)
    const { key } = last.operation
    if (!hasGuards && !hasPaddedKey && (key[0] === 0x20 || key.at(-1) === 0x20)) {
      hasPaddedKey = true
      warn(
        `line ${line}: the key begins or ends with a space, and is imported with that space. ` +
          'This warning is shown only once',
      )
    }
    return last
  }

  function* records(rows: Iterable<Row | BrokenRow>): Generator<ImportWrite | BadLine> {
    for (const row of rows) {
      if ('cause' in row) yield badLine(row.line, row.cell, row.cause)
      else if (row.line !== header.line && row.cells.some((cell) => cell.trim() !== ''))
        try {
          yield read(row)
        } catch (error) {
          if (!(error instanceof RecordError)) throw error
          yield badLine(row.line, error.at, error.message)
        }
    }
  }

  const reader = new RowReader(header, header.line, rules.recordBytesMax)
  let { offset } = header
  for await (const chunk of text.chunks) {
    isUtf8 = isStillUtf8(chunk)
    yield records(reader.read(chunk.subarray(offset)))
    offset = Math.max(0, offset - chunk.length)
  }
  isUtf8 = isStillUtf8(undefined)
  yield records(reader.read(Buffer.alloc(0), true))
  const lastKey = last?.operation.key.toString().slice(rules.keyPrefix.length) ?? ''
  if (!hasGuards && /^(?:(?:grand )?totals?|sum):?$/i.test(lastKey))
    warn(`line ${last!.line} looks like a row of totals, but is imported as the record "${lastKey}"`)
}
