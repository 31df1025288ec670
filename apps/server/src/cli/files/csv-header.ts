// Finds the header row of a CSV file, and with it the delimiter.
import { type Dialect, RowReader } from './csv-rows.js'

export interface Header extends Dialect {
  line: number
  /** Byte offset at which the header line begins. */
  offset: number
  names: string[]
}

const lineEnds = /\r\n|\n|\r/g
const delimiters = [',', ';', '\t', '|']
/** The header is searched for in this many lines, because a title and notes may precede it. */
const linesMax = 50

const plainName = (name: string) =>
  name
    .normalize()
    .toLowerCase()
    .replace(/[\s_-]/g, '')

/** Returns the index of a column, or -1. An exact match wins; otherwise case, spaces, `_` and `-` are ignored. */
export function columnOf(names: readonly string[], name: string): number {
  return names.includes(name) ? names.indexOf(name) : names.map(plainName).indexOf(plainName(name))
}

function namesOf(text: Buffer, delimiter: string): string[] {
  const [row] = new RowReader({ delimiter, isSpaced: true }, 1, text.length).read(text, true)
  return row !== undefined && 'cells' in row ? row.cells.map((cell) => cell.trim()) : []
}

/**
 * Yields each of the first lines as a candidate header, once per delimiter. The delimiter that gives the most columns
 * comes first.
 */
export function* possibleHeaders(head: string): Generator<Header> {
  const bytes = Buffer.from(head, 'latin1')
  // Excel's convention: a first line such as `sep=;` names the delimiter.
  const named = /^"?sep=([\t -~])"?[\r\n]/i.exec(head)?.[1]
  const offsets = [0, ...Array.from(head.matchAll(lineEnds), ({ index, 0: end }) => index + end.length)]
  for (const [index, offset] of offsets.slice(0, linesMax).entries()) {
    if (index === 0 && named !== undefined) continue
    const text = head.slice(offset, offsets[index + 1])
    yield* (named === undefined ? delimiters : [named])
      .map((delimiter) => {
        const [, ...later] = text.split(delimiter).filter((cell) => cell.trim() !== '')
        const isSpaced = delimiter !== '\t' && later.length > 0 && later.every((cell) => cell.startsWith(' '))
        return { line: index + 1, offset, delimiter, isSpaced, names: namesOf(bytes.subarray(offset), delimiter) }
      })
      .sort((a, b) => b.names.length - a.names.length)
  }
}
