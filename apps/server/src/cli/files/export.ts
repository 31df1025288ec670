import { createHash, type Hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { omissionMessages } from '@caskade/engine/internal'
import { countOf } from '../../number-text.js'
import { NodeClient } from '../client/node-client.js'
import { type Command, type CommandContext, write } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { createProgress } from '../output/progress.js'
import { warn } from '../output/terminal-text.js'
import { linesOf } from '../records/record-pages.js'
import { collectionLines, listedCollection, typeMarker } from './collection-export.js'
import { type ExportFormatter, ndjsonFormatter } from './export-formatter.js'
import { type ExportHeader, headerOf } from './export-header-format.js'
import { formatterOf, hasLayout, headerLines, isCompressed, report, writeFile } from './export-output.js'
import { ExportPages, type ExportPosition } from './export-pages.js'
import { Failover } from './failover.js'
import { FailoverLink } from './failover-link.js'
import { oldCheckpointKey, oldCheckpointPrefix } from './old-checkpoints.js'
import { hasWitness, ProgressFile, type Witness, witnessIn } from './progress-file.js'
import { RedisLink } from './redis-link.js'
import { fetchLayout, fetchProtections, fetchServerInfo } from './server-info.js'

interface ExportProgress extends ExportPosition {
  records: number
  /**
   * Bytes of the incomplete output (`FILE.part`) that were written when this progress was saved. The file itself may be
   * longer.
   */
  bytes: number
  digest: string
  witness: Witness
}

/**
 * Checks that the incomplete output (`FILE.part`) still begins with what the interrupted export wrote. Returns the
 * running hash to continue with, or `undefined` on a mismatch.
 */
async function hashOfPart(path: string, { bytes, digest }: ExportProgress): Promise<Hash | undefined> {
  const hash = createHash('sha256')
  try {
    for await (const chunk of createReadStream(path, { end: bytes - 1 })) hash.update(chunk)
  } catch {
    return undefined
  }
  return hash.copy().digest('hex') === digest ? hash : undefined
}

/**
 * Splits a page of NDJSON into lines, dropping the progress records that imports of earlier releases left among the
 * user's keys. As a fast path, `lines` holds the unsplit page if no line needs processing.
 */
function recordsOf(
  page: Buffer,
  formatter: ExportFormatter,
): { lines: Buffer[]; count: number; last: Buffer | undefined } {
  if (
    formatter !== ndjsonFormatter ||
    page.length === 0 ||
    page.includes(typeMarker) ||
    page.includes(oldCheckpointPrefix)
  ) {
    const lines = linesOf(page).filter((line) => oldCheckpointKey(line) === undefined)
    return { lines, count: lines.length, last: lines.at(-1) }
  }
  let count = 0
  for (let at = page.indexOf(0x0a); at !== -1; at = page.indexOf(0x0a, at + 1)) count++
  return { lines: [page], count, last: page.subarray(page.lastIndexOf(0x0a, -2) + 1) }
}

/**
 * After a full export, warns about what the file leaves out, such as the users. A partial export is not meant
 * as a copy of the database, and gets no warning.
 */
async function warnOfOmissions({ config, err }: CommandContext, client: NodeClient): Promise<void> {
  if (!config.has('prefix') && !config.has('limit'))
    warn(err, omissionMessages('export', await fetchProtections(client)))
}

const fetchHeader = async ({ config }: CommandContext, failover: Failover): Promise<ExportHeader | undefined> =>
  hasLayout(config) ? headerOf(await fetchLayout(failover), config.optionalText('prefix')) : undefined

/** Exports to an RDB file. Such an export cannot resume, and always starts over. */
async function exportRdb(context: CommandContext, path: string): Promise<ExitCode> {
  const { config, out, err } = context
  if (config.has('limit')) throw new CliError(exitCode.usage, '--limit cannot be used for an RDB file')
  const { RdbExport } = await import('../move-in/rdb-export.js')
  const { encodeSupplement } = await import('../move-in/rdb-supplement-format.js')
  const started = performance.now()
  const client = await NodeClient.from(config)
  const link = new RedisLink(config, client)
  const progress = await createProgress('exporting', err, config.boolean('progress') && path !== '-', () =>
    performance.now(),
  )
  try {
    const { keysEstimate } = await fetchServerInfo(client)
    using failover = await Failover.of(client, config.number('timeout-ms'))
    const prefix = config.optionalText('prefix')
    const pages = new ExportPages(failover, prefix, undefined).from(undefined)
    const supplement = config.boolean('records-only')
      ? []
      : encodeSupplement(await fetchHeader(context, failover), pages)
    const rdb = new RdbExport(link, prefix, supplement)
    const chunks = rdb.chunks(() => progress.update(rdb.keys, keysEstimate, rdb.keys))
    if (path === '-') for await (const chunk of chunks) await write(out, chunk)
    else {
      await writeFile(path, chunks, 0)
      progress.stop()
      report(context, path, rdb.keys, rdb.bytes, started)
    }
    await warnOfOmissions(context, client)
    return exitCode.ok
  } finally {
    progress.stop()
    link.close()
    client.close()
  }
}

export const exportFile: Command = async (context) => {
  const { config, args, out, err } = context
  const path = args[0] ?? '-'
  const toFile = path !== '-'
  const format =
    config.optionalText('format') ?? /\.(csv|rdb)(?:\.gz|\.zst)?$/.exec(path.toLowerCase())?.[1] ?? 'ndjson'
  // Export offline only if `--data-dir` is given as a flag. The same setting in the environment or config file may be
  // meant for the running node.
  if (config.resolved.get('data-dir')?.source === 'flag')
    return (await import('./export-directory.js')).exportDirectory(context, path, format)
  if (format === 'rdb') return exportRdb(context, path)
  const formatter = await formatterOf(format)
  const prefix = config.optionalText('prefix')
  const limit = config.optionalNumber('limit') ?? Number.POSITIVE_INFINITY
  const client = await NodeClient.from(config)
  const clock = () => performance.now()
  const started = clock()
  let saved: ProgressFile<ExportProgress> | undefined
  try {
    const { identity, keysEstimate } = await fetchServerInfo(client)
    using failover = await Failover.of(client, config.number('timeout-ms'))
    using link = new FailoverLink(config, failover)
    const header = await fetchHeader(context, failover)
    const firstLines = await headerLines(context, path, format, header)
    // A compressed stream cannot be resumed.
    if (toFile && !isCompressed(path))
      saved = new ProgressFile(`${path}.part`, [identity, format, prefix, limit, header])
    const stored = config.boolean('restart') ? undefined : saved?.read()
    const resumedHash =
      stored && (await hasWitness(client, stored.witness)) && (await hashOfPart(`${path}.part`, stored))
    const resumed = resumedHash ? stored : undefined
    const hash = resumedHash || createHash('sha256')
    let { records = 0, bytes = 0 } = resumed ?? {}
    if (resumed !== undefined)
      err.write(`resuming ${path} after ${countOf(records, 'record')} (--restart starts over)\n`)
    const progress = await createProgress('exporting', err, config.boolean('progress') && toFile, clock)

    const counted = (chunk: Buffer) => {
      bytes += chunk.length
      if (saved !== undefined) hash.update(chunk)
      return chunk
    }
    /**
     * Formats a page of NDJSON lines. A line that only names a collection is replaced by lines with the collection's
     * members.
     */
    async function* expandCollections(lines: readonly Buffer[]): AsyncGenerator<Buffer> {
      let plain: Buffer[] = []
      const flush = () => {
        const [batch, isFirst] = [plain, bytes === Buffer.byteLength(formatter.start)]
        plain = []
        return counted(formatter.page(batch, isFirst))
      }
      for (const line of lines) {
        const collection = listedCollection(line)
        if (collection === undefined) plain.push(line)
        else if (format === 'csv')
          throw new CliError(
            exitCode.failed,
            `CSV cannot hold a ${collection.type}: export as NDJSON, or select only plain values with --prefix`,
          )
        else
          for await (const collectionLine of collectionLines(link, collection)) {
            plain.push(collectionLine)
            yield flush()
          }
      }
      if (plain.length > 0) yield flush()
    }
    async function* chunks(): AsyncGenerator<Buffer> {
      if (resumed === undefined) {
        yield counted(Buffer.from(formatter.start))
        if (firstLines.length > 0) yield counted(formatter.page(firstLines, true))
      }
      const pages = new ExportPages(failover, prefix, config.has('limit') ? () => limit - records : undefined)
      for await (const { body, next } of pages.from(resumed)) {
        const { lines, count, last } = recordsOf(body, formatter)
        records += count
        yield* expandCollections(lines)
        progress.update(records, prefix === undefined ? keysEstimate : 0, records)
        if (next === undefined) break
        const witness = saved && last && witnessIn(last)
        if (witness) saved!.save({ records, bytes, digest: hash.copy().digest('hex'), ...next, witness })
      }
      yield counted(Buffer.from(formatter.end))
    }

    try {
      if (toFile) await writeFile(path, chunks(), bytes)
      else for await (const chunk of chunks()) await write(out, chunk)
    } finally {
      progress.stop()
    }
    saved?.remove()
    const warning = formatter.warning?.()
    if (warning !== undefined) err.write(`warning: ${warning}\n`)
    await warnOfOmissions(context, failover.leaders.fallback)
    if (toFile) report(context, path, records, bytes, started)
    return exitCode.ok
  } finally {
    saved?.close()
    client.close()
  }
}
