import { RdbError } from '../../rdb/rdb-format.js'
import { parseDumpPayload } from '../../rdb/rdb-reader.js'
import { CommandTable } from '../../redis/commands/command-table.js'
import type { NodeClient } from '../client/node-client.js'
import type { CommandContext } from '../command-context.js'
import { ConnectionError, type ExitCode } from '../exit-code.js'
import type { ImportLayout } from '../files/import-layout.js'
import type { RedisConnection } from '../files/redis-connection.js'
import { RedisLink } from '../files/redis-link.js'
import { FollowRun } from './follow-run.js'
import { ImportReport } from './import-report.js'
import { KeyLoader, type LoadCounts, type LoadRules, NewerFileError, type RdbFile } from './key-loader.js'
import { expiryTimes, keyLabel, scanKeys } from './key-scan.js'
import { RedisSource } from './redis-source.js'
import { PsyncRefusedError, Replica } from './replica.js'
import { Retrier } from './retrier.js'

/* Implements `caskade import --from`. See docs/guides/move-from-redis.md. */

/** Administration and replication commands. Applications do not need them, so the compatibility check ignores them. */
const adminCommands =
  /^(?:psync|sync|replconf|replicaof|slaveof|role|monitor|debug|shutdown|bgrewriteaof|cluster|config|hotkeys|trimslots|latency|memory|module|client\|(?:un)?pause)(?:\||$)/
/** DUMP commands per batch, which limits the number of values in memory during a scan. */
const dumpsPerBatch = 20
const scanWarning = 'keys are scanned: stop the writers, or their writes may be missed'

async function checkCommands(sources: readonly RedisSource[], report: ImportReport): Promise<void> {
  const table = new CommandTable()
  const missing = new Set<string>()
  for (const source of sources) {
    const fields = Object.entries(await source.info('commandstats'))
    if (fields.length === 0)
      report.print(`${source.name} does not report which commands its clients use: give its user +info`)
    for (const [field, value] of fields) {
      const name = field.replace('cmdstat_', '').toLowerCase()
      if (table.named(name) === undefined && !adminCommands.test(name) && !value.startsWith('calls=0,'))
        missing.add(name)
    }
  }
  for (const name of [...missing].sort())
    report.rules.onIncompatible(
      `the command ${name.replace('|', ' ').toUpperCase()}: ` +
        'clients of the source have used it, but Caskade does not support it',
    )
}

async function scan(source: RedisSource, loader: KeyLoader, rules: LoadRules): Promise<void> {
  for await (const { database, keys } of scanKeys(source)) {
    const times = await expiryTimes(source, keys)
    for (let at = 0; at < keys.length; at += dumpsPerBatch) {
      const payloads = await source.pipeline(keys.slice(at, at + dumpsPerBatch).map((key) => ['DUMP', key]))
      for (const [i, payload] of (payloads as (Buffer | null)[]).entries()) {
        const [key, time] = [keys[at + i]!, times[at + i]!]
        if (payload === null || time === -2) continue
        try {
          const value = parseDumpPayload(payload, key, rules.valueBytesMax)
          if (value === undefined) throw new RdbError('the DUMP of the key has a wrong checksum')
          await loader.load({ database, expiresAt: time < 0 ? undefined : time, value })
        } catch (error) {
          if (!(error instanceof RdbError)) throw error
          rules.onIncompatible(`the key ${keyLabel(database, key)}: ${error.message}`)
        }
      }
    }
    rules.onProgress(0, 0, loader.counts.keys)
  }
  await loader.finish()
}

/** Receives a master's snapshot. Returns `undefined` if the source refuses PSYNC. */
async function snapshotOf(replica: Replica, report: ImportReport): Promise<RdbFile | undefined> {
  try {
    await replica.begin(undefined)
    return await report.withProgress('receiving', () =>
      replica.snapshot((done, total) => report.rules.onProgress(done, total, 0)),
    )
  } catch (error) {
    if (!(error instanceof PsyncRefusedError)) throw error
    report.print(`${replica.source.name} refuses PSYNC (${error.message}), so its ${scanWarning}`)
    return undefined
  } finally {
    replica.stop()
  }
}

/**
 * Copies all keys of the source masters once, from their PSYNC snapshots or else with SCAN and DUMP. `node` is
 * `undefined` for a dry run.
 */
async function copyKeys(
  sources: readonly RedisSource[],
  node: RedisConnection | undefined,
  report: ImportReport,
  retrier: Retrier,
  layout: ImportLayout,
): Promise<LoadCounts> {
  const slotsNow = async () => `${await Promise.all(sources.map((source) => source.slots()))}`
  const slots = await slotsNow()
  const files: (RdbFile | undefined)[] = []
  for (const source of sources) files.push(await snapshotOf(retrier.track(new Replica(source)), report))
  const pass = async (verb: string, target: RedisConnection | undefined, rules: LoadRules, scans: boolean) => {
    const loader = new KeyLoader(target, { ...rules, problemOf: layout.problemOf.bind(layout) })
    for (const [i, file] of files.entries())
      if (file !== undefined) await report.withProgress(verb, () => loader.loadFile(file))
      else if (scans) await report.withProgress('scanning', () => scan(sources[i]!, loader, rules))
    return loader.counts
  }
  const check = () => pass('checking', undefined, report.rules, node === undefined)
  const checked = await check().catch((error: unknown) => {
    if (!(error instanceof NewerFileError && report.continuesOnError)) throw error
    report.restart(`the snapshot has a type that this release does not know, so the ${scanWarning}`)
    files.fill(undefined)
    return check()
  })
  if (node === undefined) return checked
  const counts = await pass('importing', node, files.includes(undefined) ? report.rules : report.rulesAfterCheck, true)
  if ((await slotsNow()) !== slots) throw new ConnectionError('the source moved slots during the import')
  return counts
}

export async function importFrom(
  context: CommandContext,
  client: NodeClient,
  valueBytesMax: number,
  fetchLayout: () => Promise<ImportLayout>,
): Promise<ExitCode> {
  const { config } = context
  const follows = (config.boolean('follow') || config.boolean('finish')) && !config.boolean('dry-run')
  const report = new ImportReport(context, valueBytesMax, follows)
  const retrier = new Retrier((message) => report.print(message))
  const openNode = (extraMs = 0) => retrier.track(new RedisLink(config, client, extraMs))
  const openSources = async () =>
    (await RedisSource.all(config.text('from'), config)).map((source) => retrier.track(source))
  if (follows) return new FollowRun({ config, report, retrier, openNode, openSources }).run()
  const counts = await retrier.run(async () => {
    const layout = await fetchLayout()
    const sources = await openSources()
    if (report.isDryRun) {
      await checkCommands(sources, report)
      return copyKeys(sources, undefined, report, retrier, layout)
    }
    const node = openNode()
    await node.call('SELECT', '0')
    retrier.markConnected()
    return copyKeys(sources, node, report, retrier, layout)
  })
  return report.end(counts)
}
