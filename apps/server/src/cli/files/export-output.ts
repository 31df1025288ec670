import { open, rename, rm, truncate } from 'node:fs/promises'
import type { Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { constants, createGzip, createZstdCompress } from 'node:zlib'
import type { Config } from '../../config/resolve-config.js'
import { bytesText, countOf } from '../../number-text.js'
import type { CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { arrayFormatter, type ExportFormatter, ndjsonFormatter } from './export-formatter.js'
import { type ExportHeader, encodeHeader, headerFileOf } from './export-header-format.js'

export const isCompressed = (path: string): boolean => /\.(?:gz|zst)$/i.test(path)

/** zstd needs the flag to detect damage, as gzip always does. */
const compressorOf = (path: string, chunkSize = 256 * 1024): Transform =>
  /\.gz$/i.test(path)
    ? createGzip({ chunkSize })
    : createZstdCompress({ chunkSize, params: { [constants.ZSTD_c_checksumFlag]: 1 } })

export async function formatterOf(format: string): Promise<ExportFormatter> {
  if (format === 'dynamodb')
    throw new CliError(exitCode.usage, 'the format of an export must be ndjson, json, csv or rdb')
  if (format === 'csv') return (await import('./csv-export.js')).csvFormatter()
  return format === 'json' ? arrayFormatter : ndjsonFormatter
}

/** Whether the export carries buckets and indexes. One with `--limit` is a sample of records, and no copy. */
export const hasLayout = (config: Config): boolean => !config.boolean('records-only') && !config.has('limit')

/**
 * Returns the lines that precede an export's records: its header, if there is one. The header of a CSV export is
 * written to a file of its own instead.
 */
export async function headerLines(
  { err }: CommandContext,
  path: string,
  format: string,
  header: ExportHeader | undefined,
): Promise<Buffer[]> {
  if (format !== 'csv') return header === undefined ? [] : [encodeHeader(header)]
  if (path === '-' && header !== undefined)
    throw new CliError(
      exitCode.failed,
      'CSV needs a second file for the buckets and indexes: name the file to export to, or use --records-only',
    )
  if (path === '-') return []
  const file = headerFileOf(path)
  if (header === undefined) await rm(file, { force: true })
  else {
    await writeFile(file, [encodeHeader(header)], 0)
    err.write(`the buckets and indexes are in ${file}: keep it beside ${path}, where "caskade import" finds it\n`)
  }
  return []
}

/** Writes to `FILE.part`, which is renamed when it is complete. */
export async function writeFile(
  path: string,
  chunks: AsyncIterable<Buffer> | Buffer[],
  keptBytes: number,
): Promise<void> {
  const partial = `${path}.part`
  if (keptBytes === 0) await rm(partial, { force: true })
  else await truncate(partial, keptBytes)
  const file = await open(partial, 'a', 0o600)
  try {
    // Write each chunk before requesting the next. When the producer is asked for a chunk, it saves the export's
    // progress, and assumes that all earlier chunks are in the file.
    const append = async (source: AsyncIterable<Buffer> | Buffer[]) => {
      for await (const chunk of source) await file.appendFile(chunk)
    }
    await (isCompressed(path) ? pipeline(chunks, compressorOf(path), append) : append(chunks))
    await file.sync()
  } finally {
    await file.close()
  }
  await rename(partial, path)
}

export function report(
  { config, out }: CommandContext,
  path: string,
  records: number,
  bytes: number,
  startedMs: number,
): void {
  const seconds = (performance.now() - startedMs) / 1000
  out.write(
    config.text('output') === 'table'
      ? `exported ${countOf(records, 'record')} (${bytesText(bytes)}) to ${path} in ${seconds.toFixed(2)} s\n`
      : `${JSON.stringify({ records, bytes, seconds, file: path })}\n`,
  )
}
