import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { jobsOf } from '@caskade/backup/internal'
import type { Config } from '../../config/resolve-config.js'
import { settingNamed } from '../../config/settings.js'
import { jsonBytesMaxOf } from '../../http/input/write-decoder.js'
import { bytesText, countOf, countText } from '../../number-text.js'
import { isRdb } from '../../rdb/rdb-format.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, ConnectionError, type ExitCode, exitCode } from '../exit-code.js'
import { createProgress } from '../output/progress.js'
import { printable } from '../output/terminal-text.js'
import { BatchSender, RefusedError } from './batch-sender.js'
import { type CollectionChunk, storeCollectionChunk } from './collection-import.js'
import { headerFileOf } from './export-header-format.js'
import { Failover } from './failover.js'
import { FailoverLink } from './failover-link.js'
import { headerFrom, ImportLayout, LayoutError } from './import-layout.js'
import type { InputPosition } from './import-window.js'
import { type InputText, openText } from './input-text.js'
import { badLineText } from './json-errors.js'
import { type HeaderLine, jsonRecords } from './json-records.js'
import { type BadLine, type ImportRules, type ImportWrite, latestSiblingOf, type RecordReader } from './line-writes.js'
import { recordTextBytesMax } from './long-records.js'
import { LostRecords } from './lost-records.js'
import { deleteOldCheckpoints, oldCheckpointKey } from './old-checkpoints.js'
import { hasWitness, ProgressFile, type Witness, witnessIn } from './progress-file.js'
import { RedisError } from './redis-connection.js'
import { fetchServerInfo, type ServerInfo } from './server-info.js'

/**
 * The saved state of an interrupted import. `witness` is a sample record that was written after all input up to
 * `position`. If the node still has the sample on resume, it also has that earlier input.
 */
interface ImportProgress {
  position: InputPosition
  witness: Witness
  /** Start time, by the node's clock, of the import that saved this state. */
  sinceMs: number
}

interface Outcome {
  records: number
  bytes: number
  resumedAfter: number
  expired: number
  badLines: number
}

function isCsv({ name, head }: InputText, format: string | undefined): boolean {
  if (format !== undefined) return format === 'csv'
  if (/^\s*(?:$|(?:\[\s*)?\{\s*["}]|\[\s*\]\s*$)/.test(head)) return false
  if (/\.[ct]sv(?:\.gz|\.zst)?$/i.test(name)) return true
  return !/json(?:l|lines)?(?:\.gz|\.zst)?$/i.test(name) && !/^\s*[[{]/.test(head)
}

/** Reads a CSV file. If an export has written its header to a second file, that comes first. */
async function* csvWithHeader(text: InputText, rules: ImportRules): RecordReader<HeaderLine> {
  const path = headerFileOf(text.name)
  if (!rules.isRecordsOnly && rules.keyFields === undefined && existsSync(path)) {
    const { chunks } = await openText(path, process.stdin)
    yield [{ header: headerFrom(await buffer(chunks), path, rules.keyPrefix) }]
  }
  yield* (await import('./csv-records.js')).csvRecords(text, rules)
}

function readerOf(
  text: InputText,
  format: string | undefined,
  rules: ImportRules,
): RecordReader<CollectionChunk | HeaderLine> {
  if (isCsv(text, format)) return csvWithHeader(text, rules)
  return jsonRecords(text, rules, format === undefined ? undefined : format === 'dynamodb')
}

function keyFieldsOf(config: Config): string[] | undefined {
  const fields = config.optionalText('key')?.split(',')
  if (fields?.some((field) => field.trim() === ''))
    throw new CliError(exitCode.usage, '--key must be the name of a field, or several separated by commas')
  return fields?.map((field) => field.trim())
}

/**
 * Returns the maximum number of concurrent requests. The default is at least four even on one core, because requests
 * mostly wait.
 */
function inFlightMaxOf(config: Config, nodes: number): number {
  const jobs = config.optionalNumber('jobs')
  return config.optionalNumber('in-flight') ?? Math.min(64, Math.max(jobs ?? 4, jobsOf(jobs) * nodes))
}

/** Fetches the node's limits and identity. A dry run falls back to defaults if no node responds. */
async function serverInfoOf({ config, err }: CommandContext, client: NodeClient): Promise<ServerInfo> {
  try {
    const serverInfo = await fetchServerInfo(client)
    // An import that follows its source closes the database, which then evicts nothing.
    if (serverInfo.isCache && !config.boolean('follow') && !config.boolean('finish'))
      throw new CliError(
        exitCode.failed,
        'eviction is on, and could delete keys or parts of a collection during the import: ' +
          'run CONFIG SET maxmemory 0 first, and set the limit again afterwards',
      )
    return serverInfo
  } catch (error) {
    if (!config.boolean('dry-run') || !(error instanceof ConnectionError)) throw error
    err.write(
      `warning: no node answers at ${client.url.origin}, so values are checked against the default of value-bytes-max\n`,
    )
    const valueBytesMax = settingNamed.get('value-bytes-max')!.default as number
    return { identity: '', clockMs: Date.now(), valueBytesMax, keysEstimate: 0, isOrdered: false }
  }
}

/** Prints a line to standard error. On a terminal, it erases the progress bar first. */
const printTo = ({ err }: CommandContext, message: string): void =>
  void err.write(`${err.isTTY === true ? '\r\x1b[K' : ''}${message}\n`)

/** The node that a file is imported into. */
interface Destination {
  readonly client: NodeClient
  readonly failover: Failover
  readonly serverInfo: ServerInfo
  /** When `serverInfo` arrived, by `performance.now()`. */
  readonly infoAtMs: number
  readonly layout: ImportLayout
}

async function withDestination<T>(
  context: CommandContext,
  text: InputText,
  use: (destination: Destination) => Promise<T>,
): Promise<T> {
  const { config } = context
  const [isDryRun, timeoutMs] = [config.boolean('dry-run'), config.number('timeout-ms')]
  using client = await NodeClient.from(config, Number.POSITIVE_INFINITY)
  const serverInfo = await serverInfoOf(context, client)
  const infoAtMs = performance.now()
  using failover = isDryRun ? new Failover(client, timeoutMs, false) : await Failover.of(client, timeoutMs)
  const layout = await ImportLayout.of({
    failover,
    identity: serverInfo.identity,
    isOrdered: serverInfo.isOrdered,
    path: text.stamp && text.name,
    isDryRun,
    warn: (message) => printTo(context, `warning: ${printable(message)}`),
  })
  return await use({ client, failover, serverInfo, infoAtMs, layout }).catch(async (error: unknown) => {
    await layout.abandon()
    throw error
  })
}

const expires = ({ type, expiresAt, ttlMs, siblings }: ImportWrite['operation']): boolean =>
  siblings?.every(expires) ?? (type !== 'put' || expiresAt !== 0 || ttlMs !== 0)

/** Stores the records of a JSON or CSV file. `skips` is whether it continues after a bad line. */
async function importRecords(
  context: CommandContext,
  text: InputText,
  { client, failover, serverInfo, infoAtMs, layout }: Destination,
  format: string | undefined,
  skips: boolean,
): Promise<Outcome> {
  const { config, err } = context
  const isDryRun = config.boolean('dry-run')
  const printLine = (message: string) => printTo(context, message)
  const warn = (message: string) => printLine(`warning: ${printable(message)}`)
  const keepsSiblings = config.boolean('siblings')
  const keyFields = keyFieldsOf(config)
  const keyPrefix = config.optionalText('key-prefix') ?? ''
  const { valueBytesMax } = serverInfo
  // Accept records of at least 64 MiB, because an export may write that much JSON-escaped text for one value. Escaping
  // can make a value six times as long.
  const recordBytesMax = Math.max(64 << 20, recordTextBytesMax(valueBytesMax)) + (1 << 20)
  const [isRecordsOnly, isLenient] = [config.boolean('records-only'), config.boolean('lenient')]
  const rules = { valueBytesMax, recordBytesMax, keyFields, keyPrefix, isRecordsOnly, isLenient, warn }
  const reader = readerOf(text, format, rules)

  // `job` identifies this import, and the progress file's encryption key is derived from it. `job` includes the first
  // 64 KiB of the input, so the progress file cannot be decrypted without the input file.
  const job = [
    serverInfo.identity,
    text.stamp,
    text.head.slice(0, 1 << 16),
    format,
    keyFields,
    keyPrefix,
    valueBytesMax,
    isRecordsOnly,
    isLenient,
    keepsSiblings,
  ]
  const saved = isDryRun || text.stamp === undefined ? undefined : new ProgressFile<ImportProgress>(text.name, job)
  const previous = config.boolean('restart') ? undefined : saved?.read()
  const resumes = previous !== undefined && (await hasWitness(client, previous.witness, previous.sinceMs))
  const start = resumes ? previous.position : { records: 0, line: 0 }
  if (resumes) printLine(`resuming ${basename(text.name)} after ${countText(start.line)} lines`)

  const outcome: Outcome = { records: 0, bytes: 0, resumedAfter: start.line, expired: 0, badLines: 0 }
  const reportBadLine = (bad: BadLine) => {
    outcome.badLines++
    printLine(`${text.name}: ${badLineText(bad)}`)
  }
  let refused = 0
  const bodyBytesMax = jsonBytesMaxOf(valueBytesMax)
  const sender = new BatchSender({
    failover,
    nodeClockMs: serverInfo.clockMs + performance.now() - infoAtMs,
    recordsMax: config.number('batch-records'),
    bytesMax: Math.min(config.number('batch-bytes'), bodyBytesMax),
    bodyBytesMax,
    inFlightMax: (nodes) => inFlightMaxOf(config, nodes),
    start,
    onRefused: skips
      ? (bad) => {
          refused++
          reportBadLine(bad)
        }
      : undefined,
    onStored(line, position) {
      const witness = saved && position.records > start.records && witnessIn(line)
      if (witness) saved.save({ position, witness, sinceMs: serverInfo.clockMs })
    },
  })
  const lost = new LostRecords(serverInfo.clockMs, rules)
  const clock = () => performance.now()
  const progress = await createProgress(isDryRun ? 'checking' : 'importing', err, config.boolean('progress'), clock)

  using link = new FailoverLink(config, failover)
  let toSkip = start.records
  /**
   * Key of the collection on the previous input line, if any. A line with `"more": true` may continue that collection.
   */
  const unfinished: { key?: Buffer } = {}
  let collections = 0

  /**
   * Stores one input line that holds all or part of a hash, list or other collection. The saved progress never counts
   * these lines, so a resumed import cannot begin in the middle of a collection.
   */
  async function storeChunk(chunk: CollectionChunk, followsSameKey: boolean): Promise<BadLine | undefined> {
    const bad = (cause: string) => ({ line: chunk.line, column: '1', cause })
    if (chunk.isMore && !followsSameKey) return bad('a line with "more" must follow a valid line of the same key')
    const problem = layout.problemOf(chunk.key, chunk.expiresAt !== 0, chunk.type)
    if (problem !== undefined) return bad(problem)
    if (toSkip <= 0) {
      // Finish the pending batches first, because an earlier line may write the same key.
      if (!isDryRun) await sender.finish()
      const refusal = isDryRun ? undefined : await storeCollectionChunk(link, chunk).catch(refusalIn)
      // The node names the transaction, which is only the means of storing the collection.
      if (refusal !== undefined) return bad(refusal.replace(/^WRONGBUCKET \w+/, `a ${chunk.type}`))
      collections += Number(!chunk.isMore)
      outcome.records += Number(!chunk.isMore)
      outcome.bytes += chunk.bytes.length + 1
    }
    unfinished.key = chunk.key
    return undefined
  }

  /** Returns the write to send for a record, or a bad line if it or another record would be lost. */
  function checked(read: ImportWrite): ImportWrite | BadLine | undefined {
    if (oldCheckpointKey(read.bytes) !== undefined) return undefined
    const { siblings } = read.operation
    const write = siblings !== undefined && (siblings.length === 1 || !keepsSiblings) ? latestSiblingOf(read) : read
    const { operation } = write
    const cause =
      layout.problemOf(operation.key, expires(operation), operation.siblings ? 'siblings' : 'string') ??
      lost.track(write)
    return cause === undefined ? write : { line: write.line, column: '1', cause }
  }

  try {
    for await (const records of reader) {
      for (const item of records) {
        const keyBefore = unfinished.key
        unfinished.key = undefined
        if ('header' in item) {
          if (item.header === undefined) continue
          // Concatenated exports have further headers, and the earlier records belong to the earlier buckets.
          await sender.finish()
          await layout.plan(item.header)
          await layout.create()
          continue
        }
        const record =
          'isMore' in item
            ? await storeChunk(item, keyBefore?.equals(item.key) === true)
            : 'cause' in item
              ? item
              : checked(item)
        if (record === undefined) continue
        if ('cause' in record) {
          if (record.isFatal || !(skips || isDryRun)) throw new RefusedError(badLineText(record))
          reportBadLine(record)
          continue
        }
        if (toSkip-- > 0) continue
        outcome.records++
        outcome.bytes += record.bytes.length + 1
        const sent = isDryRun ? undefined : sender.add(record)
        if (sent !== undefined) await sent
      }
      if (toSkip <= 0) progress.update(text.read(), text.size, outcome.records)
    }
    await sender.finish()
    // Delete the progress records left by imports of earlier releases. This is best effort: the import is complete even
    // if it fails.
    if (!isDryRun && serverInfo.isOrdered) await deleteOldCheckpoints(failover.leaders.fallback).catch(() => {})
    saved?.remove()
  } catch (error) {
    // If an in-flight batch fails too, report that error instead, because it concerns an earlier line.
    const firstError = await sender.stop().then(
      () => error,
      (failure: unknown) => failure,
    )
    if (firstError instanceof RefusedError) saved?.remove()
    throw interrupted(firstError, text, isDryRun ? undefined : sender.acknowledged.records + collections - refused)
  } finally {
    saved?.close()
    progress.stop()
    for (const warning of lost.warnings()) warn(warning)
  }
  return { ...outcome, records: outcome.records - refused, expired: lost.expired }
}

/** Returns the node's error message if a line's content caused it. Rethrows other errors, such as TRYAGAIN. */
function refusalIn(error: unknown): string {
  if (error instanceof RedisError && /^(ERR|WRONG\w+|BUSYGROUP|NOGROUP) /.test(error.message)) return error.message
  throw error
}

function interrupted(error: unknown, { name, stamp }: InputText, stored: number | undefined): CliError {
  const isRefusal = error instanceof RefusedError
  const reason = `${isRefusal || !(error instanceof CliError) ? `${name}: ` : ''}${(error as Error).message}`
  const code = error instanceof CliError ? error.exitCode : exitCode.failed
  if (stored === undefined || error instanceof LayoutError) return new CliError(code, reason)
  const advice = isRefusal
    ? 'fix the line, then run the command again. --dry-run lists all bad lines, and --skip-bad-lines leaves ' +
      'them out'
    : `run the same command again${stamp === undefined ? '' : ' to continue'}`
  return new CliError(code, `${reason}\n${countOf(stored, 'record')} ${stored === 1 ? 'is' : 'are'} stored; ${advice}`)
}

async function importServer(context: CommandContext): Promise<ExitCode> {
  const { config } = context
  using client = await NodeClient.from(config)
  const { valueBytesMax, identity, isOrdered } = await serverInfoOf(context, client)
  using failover = new Failover(client, config.number('timeout-ms'), false)
  const options = { failover, identity, isOrdered, path: undefined, isDryRun: true, warn() {} }
  const layout = () => ImportLayout.of({ ...options, closesDatabase: config.boolean('follow') })
  return await (await import('../move-in/import-from.js')).importFrom(context, client, valueBytesMax, layout)
}

async function importRdbFile(context: CommandContext, text: InputText, destination: Destination): Promise<ExitCode> {
  const { valueBytesMax } = destination.serverInfo
  const importLines = (lines: InputText) =>
    importRecords(context, lines, destination, 'ndjson', context.config.boolean('skip'))
  const { importRdb } = await import('../move-in/import-rdb.js')
  return importRdb(context, { ...destination, valueBytesMax, importLines }, text)
}

export const importFile: Command = async (context) => {
  const { config, args, out, input } = context
  const started = performance.now()
  const [path] = args
  if (path === undefined && (config.has('from') || config.boolean('finish'))) return importServer(context)
  const isFlag = (name: 'from' | 'follow' | 'finish') => config.resolved.get(name)?.source === 'flag'
  if (path === undefined || isFlag('from') || isFlag('follow') || isFlag('finish'))
    throw new CliError(
      exitCode.usage,
      'import needs exactly one source: a file, or --from redis://HOST. --follow works only with --from',
    )
  if (/^(?:redis|valkey)s?:\/\//.test(path))
    throw new CliError(exitCode.usage, 'the argument is the address of a server, not a file: give it with --from')
  using text = await openText(path, input)
  const format = config.optionalText('format')
  if (isRdb(text.head) || format === 'rdb')
    return await withDestination(context, text, (destination) => importRdbFile(context, text, destination))
  const outcome = await withDestination(context, text, async (destination) => {
    const stored = await importRecords(context, text, destination, format, config.boolean('skip-bad-lines'))
    await destination.layout.finish()
    return stored
  })
  const { records, bytes, badLines } = outcome
  const dryRun = config.boolean('dry-run')
  const seconds = (performance.now() - started) / 1000
  const recordsPerSecond = Math.round(records / seconds)
  const amount = `${countOf(records, 'record')} (${bytesText(bytes)})`
  const bad = badLines === 0 ? '' : `; ${dryRun ? 'found' : 'skipped'} ${countOf(badLines, 'bad line')}`
  if (config.text('output') !== 'table')
    out.write(`${JSON.stringify({ ...outcome, seconds, recordsPerSecond, dryRun })}\n`)
  else if (dryRun) out.write(`would import ${amount}${bad}\n`)
  else out.write(`imported ${amount} in ${seconds.toFixed(2)} s: ${countText(recordsPerSecond)} records/s${bad}\n`)
  const succeeded = badLines === 0 || (config.boolean('skip-bad-lines') && records + outcome.resumedAfter > 0)
  return succeeded ? exitCode.ok : exitCode.failed
}
