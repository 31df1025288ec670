import { type TableReads, tableReadsHeading } from './table-reads.js'

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value))

/**
 * One table for all rows that have the same fields. Numbers are aligned to the right. `tableReadPercent` is an optional
 * last column, so that Caskade's rows stay beside those of its peers.
 */
export function textTables(rows: readonly object[]): string {
  const split = rows.map(({ tableReadPercent, ...row }: TableReads) => ({
    fields: Object.keys(row).join(),
    values: Object.values(row),
    percent: `${tableReadPercent ?? ''}`,
  }))
  const tables = [...new Set(split.map(({ fields }) => fields))].map((fields) => {
    const found = split.filter((row) => row.fields === fields)
    const heading = found.some(({ percent }) => percent !== '') ? tableReadsHeading : ''
    const lines = [
      [...fields.split(','), heading],
      ...found.map(({ values, percent }) => [...values.map(textOf), percent.padStart(heading.length)]),
    ]
    const pad = (cell: string, column: number): string => {
      const width = Math.max(...lines.map((line) => line[column]!.length))
      return typeof found[0]!.values[column] === 'number' ? cell.padStart(width) : cell.padEnd(width)
    }
    return lines.map((line) => line.map(pad).join('  ').trimEnd()).join('\n')
  })
  return tables.join('\n\n')
}
