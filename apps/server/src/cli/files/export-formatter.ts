/** Converts the NDJSON lines that the node sends into an export's file format. */
export interface ExportFormatter {
  start: string
  /** Formats one page of exported records. `lines` has at least one line, and each ends with a line feed. */
  page(lines: readonly Buffer[], isFirst: boolean): Buffer
  end: string
  warning?(): string | undefined
}

export const ndjsonFormatter: ExportFormatter = { start: '', page: (lines) => Buffer.concat(lines), end: '' }

const separator = Buffer.from(',\n')

export const arrayFormatter: ExportFormatter = {
  start: '[',
  page: (lines, isFirst) =>
    Buffer.concat(lines.flatMap((line) => [separator, line.subarray(0, -1)])).subarray(isFirst ? 1 : 0),
  end: '\n]\n',
}
