const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value))

/** One table for all rows that have the same fields. Numbers are aligned to the right. */
export function textTables(rows: readonly object[]): string {
  const fieldsOf = (row: object): string => Object.keys(row).join()
  const tables = [...new Set(rows.map(fieldsOf))].map((fields) => {
    const values = rows.filter((row) => fieldsOf(row) === fields).map((row) => Object.values(row))
    const lines = [fields.split(','), ...values.map((line) => line.map(textOf))]
    const pad = (cell: string, column: number): string => {
      const width = Math.max(...lines.map((line) => line[column]!.length))
      return typeof values[0]![column] === 'number' ? cell.padStart(width) : cell.padEnd(width)
    }
    return lines.map((line) => line.map(pad).join('  ').trimEnd()).join('\n')
  })
  return tables.join('\n\n')
}
