// Splits CSV into rows, and continues after a malformed row. Cells are decoded only once the row's end is found, so an
// unterminated row is cheap.
import { bytesText, countText } from '../../number-text.js'

export interface Row {
  /** Number of the line on which the row begins. */
  line: number
  cells: string[]
}

export interface BrokenRow {
  line: number
  /** Zero-based index of the malformed cell. */
  cell: number
  cause: string
}

export interface Dialect {
  delimiter: string
  /** Whether leading spaces are stripped from unquoted cells. */
  isSpaced: boolean
}

const quote = 0x22
const backslash = 0x5c
const lf = 0x0a
const cr = 0x0d
/** Maximum number of cells in a row. For comparison, an Excel sheet has 16,384 columns. */
const cellsMax = 100_000

const backslashCause =
  'the cell escapes a quote with a backslash, but CSV writes it twice: export the file again, in cqlsh with COPY … ' +
  `WITH ESCAPE='"', or with dsbulk unload -c json`

/** Scanner state of the current row. Offsets are relative to the row's first byte. */
class PartialRow {
  /**
   * The scanner's state. In `closed`, it has just read a quote inside a quoted cell, which ends the cell unless a
   * second quote follows. In `broken`, the row is malformed, and the scanner is skipping the row's first line.
   */
  state: 'plain' | 'quoted' | 'closed' | 'broken' = 'plain'
  scanned = 0
  cellStart = 0
  /** Start and end offsets of each complete cell, including its quotes. */
  readonly bounds: number[] = []
  doubledQuotes = 0
  lines = 1
}

/** Decodes a quoted cell. The quotes are removed in place, which overwrites `bytes`. */
function unquoted(bytes: Buffer, start: number, end: number): string {
  let to = start
  for (let at = start + 1; at < end - 1; at += bytes[at] === quote ? 2 : 1) bytes[to++] = bytes[at]!
  return bytes.toString('utf8', start, to)
}

/**
 * Incremental CSV parser. It buffers the current row across chunks, and reports a row longer than `rowBytesMax` as
 * malformed.
 */
export class RowReader {
  readonly #delimiter: number
  readonly #isSpaced: boolean
  readonly #rowBytesMax: number
  #line: number
  #row = new PartialRow()
  /** Input buffer. The current row begins at `#from`, and the buffered text ends at `#to`. */
  #bytes = Buffer.alloc(0)
  #from = 0
  #to = 0
  #isAfterCr = false

  constructor({ delimiter, isSpaced }: Dialect, firstLine: number, rowBytesMax: number) {
    this.#delimiter = delimiter.charCodeAt(0)
    this.#isSpaced = isSpaced
    this.#line = firstLine
    this.#rowBytesMax = rowBytesMax
  }

  /** Lazily yields the rows that end in this chunk. `isLast` marks the final chunk of the input. */
  *read(chunk: Buffer, isLast = false): Generator<Row | BrokenRow> {
    this.#append(chunk)
    while (this.#from < this.#to) {
      const row = this.#row
      if (this.#isAfterCr) {
        this.#isAfterCr = false
        if (this.#bytes[this.#from] === lf) this.#from++
      } else if (row.state === 'broken') this.#skipLine()
      else {
        const cause = this.#scan(row) ?? this.#rowError(row, isLast)
        if (cause !== undefined) {
          row.state = 'broken'
          yield { line: this.#line++, cell: row.bounds.length / 2, cause }
        } else if (isLast || this.#from + row.scanned < this.#to) yield this.#finishRow(row)
        else return
      }
    }
  }

  #append(chunk: Buffer): void {
    if (this.#to + chunk.length > this.#bytes.length) {
      // Over-allocating is cheap, because the operating system commits no memory for pages that are never written.
      const larger = Buffer.allocUnsafe(4 * (this.#to - this.#from) + chunk.length)
      this.#to = this.#bytes.copy(larger, 0, this.#from, this.#to)
      this.#from = 0
      this.#bytes = larger
    }
    this.#to += chunk.copy(this.#bytes, this.#to)
  }

  /** Scans to the end of the row, or of the buffered text. Returns an error message if the row is malformed. */
  #scan(row: PartialRow): string | undefined {
    const bytes = this.#bytes
    const from = this.#from
    let at = from + row.scanned
    for (; at < this.#to; at++) {
      const byte = bytes[at]
      if (row.state === 'quoted') {
        if (byte === quote) row.state = 'closed'
        else if (byte === cr || (byte === lf && bytes[at - 1] !== cr)) row.lines++
      } else if (byte === lf || byte === cr) break
      else if (byte === this.#delimiter) {
        if (row.bounds.push(row.cellStart, at - from) === 2 * cellsMax)
          return `the row has more than ${countText(cellsMax)} cells: its line break may be missing`
        row.cellStart = at + 1 - from
        row.state = 'plain'
      } else if (row.state === 'closed') {
        if (byte !== quote && bytes[at - 2] === backslash) return backslashCause
        if (byte !== quote)
          return 'the cell continues after its closing quote: write each quote inside a cell twice, and close each cell'
        row.doubledQuotes++
        row.state = 'quoted'
      } else if (byte === quote) {
        if (from + row.cellStart < at && this.#plainCell(from + row.cellStart, at) !== '')
          return bytes[at - 1] === backslash
            ? backslashCause
            : 'the cell has a quote inside: put the whole cell in quotes, and write each quote in it twice'
        row.cellStart = at - from
        row.state = 'quoted'
      }
    }
    row.scanned = at - from
    return undefined
  }

  #rowError({ scanned, doubledQuotes, state }: PartialRow, isLast: boolean): string | undefined {
    if (scanned - doubledQuotes > this.#rowBytesMax)
      return (
        `the row is longer than ${bytesText(this.#rowBytesMax)}: ` +
        `a ${state === 'plain' ? 'line break' : 'closing quote'} may be missing`
      )
    if (!isLast || state !== 'quoted') return undefined
    const isEscaped = this.#bytes.subarray(this.#from, this.#from + scanned).includes('\\""')
    return isEscaped ? backslashCause : 'the quote that opens the cell is never closed'
  }

  #plainCell(start: number, end: number): string {
    const text = this.#bytes.toString('utf8', start, end)
    return this.#isSpaced ? text.trimStart() : text
  }

  #finishRow({ bounds, cellStart, scanned, lines }: PartialRow): Row {
    const row: Row = { line: this.#line, cells: [] }
    bounds.push(cellStart, scanned)
    for (let i = 0; i < bounds.length; i += 2) {
      const start = this.#from + bounds[i]!
      const end = this.#from + bounds[i + 1]!
      const isQuoted = start < end && this.#bytes[start] === quote
      row.cells.push(isQuoted ? unquoted(this.#bytes, start, end) : this.#plainCell(start, end))
    }
    this.#line += lines
    this.#from += scanned
    this.#skipLine()
    return row
  }

  /** Advances past the next line end, where a new row begins. */
  #skipLine(): void {
    while (this.#from < this.#to) {
      const byte = this.#bytes[this.#from++]
      if (byte !== lf && byte !== cr) continue
      this.#isAfterCr = byte === cr
      this.#row = new PartialRow()
      return
    }
  }
}
