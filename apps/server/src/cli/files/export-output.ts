import { open, rename, rm, truncate } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { bytesText, countOf } from '../../number-text.js'
import type { CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { arrayFormatter, type ExportFormatter, ndjsonFormatter } from './export-formatter.js'

export const isGzip = (path: string): boolean => /\.gz$/i.test(path)

export async function formatterOf(format: string): Promise<ExportFormatter> {
  if (format === 'dynamodb')
    throw new CliError(exitCode.usage, 'the format of an export must be ndjson, json, csv or rdb')
  if (format === 'csv') return (await import('./csv-export.js')).csvFormatter()
  return format === 'json' ? arrayFormatter : ndjsonFormatter
}

/** Writes to `FILE.part`, which is renamed when it is complete. */
export async function writeFile(path: string, chunks: AsyncIterable<Buffer>, keptBytes: number): Promise<void> {
  const partial = `${path}.part`
  if (keptBytes === 0) await rm(partial, { force: true })
  else await truncate(partial, keptBytes)
  const file = await open(partial, 'a', 0o600)
  try {
    // Write each chunk before requesting the next. When the producer is asked for a chunk, it saves the export's
    // progress, and assumes that all earlier chunks are in the file.
    const append = async (source: AsyncIterable<Buffer>) => {
      for await (const chunk of source) await file.appendFile(chunk)
    }
    await (isGzip(path) ? pipeline(chunks, createGzip({ chunkSize: 256 * 1024 }), append) : append(chunks))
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
