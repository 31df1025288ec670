import { isUtf8 } from 'node:buffer'
import { valueTag } from '@caskade/engine'
import { stringify } from 'csv-stringify/sync'
import { readLine } from '../../http/input/write-decoder.js'
import { JsonScanner } from '../../keyspace/json-scanner.js'
import { countOf } from '../../number-text.js'
import type { ExportFormatter } from './export-formatter.js'
import { membersOf } from './json-records.js'
import { guarded, guardedInside, guardedSuffix } from './spreadsheet-text.js'

/** Excel truncates cells that are longer than this. */
const cellCharactersMax = 32_767
/** The end of the year 9999. Later times have no ordinary ISO 8601 form, and are written as milliseconds. */
const isoMsMax = 253_402_300_799_999

/**
 * Decodes bytes as text. Returns `undefined` for invalid UTF-8 and for control characters, which a spreadsheet would
 * not preserve.
 */
function textOf(bytes: Buffer): string | undefined {
  const text = isUtf8(bytes) ? bytes.toString() : undefined
  return text === undefined || /[^\t\n\r -\uffff]/.test(text) ? undefined : text
}

function valueCells(line: Buffer, value: Buffer, tag: number, hasSiblings: boolean): [string, string] {
  if (hasSiblings) return [membersOf(line).find(({ name }) => name === 'siblings')!.json, 'siblings']
  if (tag === valueTag.json) return [value.toString(), 'json']
  if (tag === valueTag.binary) return [value.toString('base64'), 'base64']
  const text = textOf(value)
  return text === undefined ? [value.toString('base64'), 'base64-text'] : [text, 'text']
}

function cellsOf(line: Buffer): string[] {
  const { key, value, tag, expiresAt, siblings } = readLine(new JsonScanner(line), Number.POSITIVE_INFINITY)
  const keyText = textOf(key)
  const [cell, encoding] = valueCells(line, value, tag, siblings !== undefined)
  const [keyCell, valueCell] = [guardedInside(keyText ?? key.toString('base64')), guardedInside(cell)]
  return [
    guarded(keyCell),
    guarded(valueCell),
    valueCell === cell ? encoding : encoding + guardedSuffix,
    expiresAt === 0 ? '' : guarded(expiresAt > isoMsMax ? String(expiresAt) : new Date(expiresAt).toISOString()),
    keyText === undefined ? 'base64' : keyCell === keyText ? '' : `text${guardedSuffix}`,
  ]
}

export function csvFormatter(): ExportFormatter {
  let longCells = 0
  return {
    // Excel needs the byte order mark to read the file as UTF-8.
    start: '\ufeffkey,value,encoding,expiresAt,keyEncoding\r\n',
    page(lines) {
      const rows = lines.map(cellsOf)
      longCells += rows.flat().filter((cell) => cell.length > cellCharactersMax).length
      // Also quote cells with semicolons, which spreadsheets use as the delimiter in many countries.
      return Buffer.from(stringify(rows, { record_delimiter: '\r\n', quoted_match: /[;\t\r\n]| $/ }))
    },
    end: '',
    warning: () =>
      longCells === 0
        ? undefined
        : `Excel would truncate ${countOf(longCells, 'cell')} of more than 32,767 characters: ` +
          'import the file as it is, without saving it in Excel',
  }
}
