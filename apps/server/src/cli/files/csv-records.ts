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

const recordColumns = ['key', 'value', 'encoding', 'keyEncoding', 'expiresAt', 'ttlSeconds', 'version', 'timestamp']

function recordMembers(columns: readonly number[], valueBytesMax: number): RowMembers {
  const [key = 0, value = 0, encoding = 0, keyEncoding = 0, expiresAt = 0, ttlSeconds = 0] = columns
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
  const { keyFields, warn, valueBytesMax } = rules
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

  const columns = recordColumns.map((name) => columnOf(names, name))
  const membersOf =
    keyFields === undefined ? recordMembers(columns, valueBytesMax) : documentMembers(names, keyFields, valueBytesMax)
  const width = names.findLastIndex((name) => name !== '') + 1
  /** The columns whose cells would be left out. */
  const unused = names
    .slice(0, width)
    .flatMap((name, at) => (name === '' || (keyFields === undefined && !columns.includes(at)) ? [at] : []))
  const hasGuards = columnOf(names, 'encoding') !== -1
  const keyColumn = columnOf(names, keyFields?.[0] ?? 'key')
  const keyStart = Buffer.byteLength(rules.keyPrefix)
  const isStillUtf8 = utf8Check()
  let isUtf8 = true
  const warned = new Set<string>()
  /** A row that is a mistake if no other follows. */
  let totals: ImportWrite | undefined

  /** Refuses a row with a likely mistake. With `--lenient`, warns once of each kind instead. */
  function suspect(line: number, at: number, mistake: string, advice: string): void {
    if (!rules.isLenient) throw new RecordError(at, `${mistake}: ${advice}, or accept that with --lenient`)
    if (!warned.has(mistake)) warn(`line ${line}: ${mistake}`)
    warned.add(mistake)
  }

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
    for (const at of unused)
      if (cells[at]!.trim() === '') continue
      else if (names[at] === '') suspect(line, at, `column ${at + 1} has no name, and is left out`, 'name or remove it')
      else suspect(line, at, `the column ${quoted([names[at]!])} is left out`, 'remove it, store whole rows with --key')
    const write = writeOf(line, membersOf(cells), rules)
    const { key } = write.operation
    if (!hasGuards && (key[keyStart] === 0x20 || key.at(-1) === 0x20))
      suspect(line, keyColumn, 'the key begins or ends with a space', 'remove it')
    return write
  }

  const isTotals = ({ operation: { key } }: ImportWrite): boolean =>
    !hasGuards && key.length - keyStart < 20 && /^(?:(?:grand )?totals?|sum):?$/i.test(key.toString('utf8', keyStart))

  function* records(rows: Iterable<Row | BrokenRow>, isEnd: boolean): Generator<ImportWrite | BadLine> {
    let line = 0
    const refused = (error: unknown): BadLine => {
      if (!(error instanceof RecordError)) throw error
      return badLine(line, error.at, error.message)
    }
    for (const row of rows) {
      if ('cells' in row && (row.line === header.line || row.cells.every((cell) => cell.trim() === ''))) continue
      if (totals !== undefined) yield totals
      totals = undefined
      line = row.line
      if ('cause' in row) yield badLine(line, row.cell, row.cause)
      else
        try {
          const write = read(row)
          if (isTotals(write)) totals = write
          else yield write
        } catch (error) {
          yield refused(error)
        }
    }
    if (!isEnd || totals === undefined) return
    line = totals.line
    try {
      suspect(line, keyColumn, 'the last row looks like a row of totals', 'remove it')
      yield totals
    } catch (error) {
      yield refused(error)
    }
  }

  const reader = new RowReader(header, header.line, rules.recordBytesMax)
  let { offset } = header
  for await (const chunk of text.chunks) {
    isUtf8 = isStillUtf8(chunk)
    yield records(reader.read(chunk.subarray(offset)), false)
    offset = Math.max(0, offset - chunk.length)
  }
  isUtf8 = isStillUtf8(undefined)
  yield records(reader.read(Buffer.alloc(0), true), true)
}
