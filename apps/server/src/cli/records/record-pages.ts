import { percentEncode } from '../../keyspace/percent-bytes.js'

/** Maximum number of records that one request of a key scan fetches. */
export const pageRecords = 1000

export const boundFlags = ['gt', 'gte', 'lt', 'lte'] as const

/** Returns the request path for one page of results of a key scan. */
export function listPath(
  prefix: string | Buffer | undefined,
  records: number,
  cursor: string | undefined,
  values = true,
): string {
  const parameters = [`limit=${records}`]
  if (prefix !== undefined) parameters.push(`prefix=${percentEncode(Buffer.from(prefix))}`)
  if (cursor !== undefined) parameters.push(`cursor=${cursor}`)
  if (!values) parameters.push('values=false')
  return `/api/v1/kv?${parameters.join('&')}`
}

/** Splits an NDJSON page into lines, keeping the line feeds. */
export function linesOf(page: Buffer): Buffer[] {
  const lines: Buffer[] = []
  for (let from = 0, at = page.indexOf(10); at !== -1; from = at + 1, at = page.indexOf(10, from))
    lines.push(page.subarray(from, at + 1))
  return lines
}
