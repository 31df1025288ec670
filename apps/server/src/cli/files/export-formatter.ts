/** How an export is written. The node sends lines of NDJSON. */
export interface ExportFormatter {
  start: string
  /** `lines`: at least one, each with its line feed. */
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
