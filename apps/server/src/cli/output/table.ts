export interface Column {
  title: string
  /** Whether the column is right-aligned. */
  right?: boolean
}

/** Formats rows as aligned columns. Lines longer than `lineWidth` are truncated. */
export class Table {
  readonly #columns: readonly Column[]
  readonly #widths: number[]
  readonly #lineWidth: number

  /** Pass `Infinity` as `lineWidth` if the output is not a terminal. */
  constructor(columns: readonly Column[], lineWidth: number) {
    this.#columns = columns
    this.#widths = columns.map(({ title }) => title.length)
    this.#lineWidth = lineWidth
  }

  header(): string {
    return this.#line(this.#columns.map(({ title }) => title))
  }

  /** Formats the rows, widening the columns as needed. Later rows keep the new widths. */
  rows(rows: readonly (readonly string[])[]): string {
    this.fit(rows)
    return rows.map((row) => this.#line(row)).join('')
  }

  fit(rows: readonly (readonly string[])[]): void {
    for (const row of rows)
      for (const [index, text] of row.entries()) this.#widths[index] = Math.max(this.#widths[index]!, text.length)
  }

  #line(cells: readonly string[]): string {
    const last = cells.length - 1
    let line = ''
    for (const [index, text] of cells.entries()) {
      const width = this.#widths[index]!
      if (this.#columns[index]?.right === true) line += text.padStart(width)
      else line += index === last ? text : text.padEnd(width)
      if (index !== last) line += '  '
    }
    return `${line.length > this.#lineWidth ? `${line.slice(0, Math.max(0, this.#lineWidth - 1))}…` : line}\n`
  }
}
