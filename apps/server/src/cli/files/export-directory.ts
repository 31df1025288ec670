import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { loadStoredBuckets, type StoredBucketRecord } from '@caskade/cluster/internal'
import type { Entry } from '@caskade/engine'
import { offsetOfCopy, storedTimeOf } from '@caskade/engine/internal'
import { encryptionFrom } from '../../config/encryption-config.js'
import { pageLines } from '../../http/data/record-json.js'
import { allByClock } from '../../keyspace/clock-times.js'
import { manualPage } from '../../manual-page.js'
import type { BucketEntry } from '../../routing/multi-master/multi-master.js'
import { type CommandContext, write } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { createProgress } from '../output/progress.js'
import { warn } from '../output/terminal-text.js'
import { linesOf } from '../records/record-pages.js'
import { headerOf } from './export-header-format.js'
import { formatterOf, hasLayout, headerLines, report, writeFile } from './export-output.js'
import { memberLayout } from './stored-layout.js'

const runbook = manualPage('runbooks/damaged-member.md#load-saved-records')

function entryOf({ key, siblings }: StoredBucketRecord): BucketEntry {
  // The first byte of a stored value is its tag.
  const entries = siblings.map(
    ({ value, stampMs, revisedAt, expiresAt }): Entry => ({
      key,
      value: value.subarray(1),
      tag: value[0]!,
      sequence: 0,
      version: 0,
      writtenAt: revisedAt?.stampMs ?? stampMs,
      expiresAt,
    }),
  )
  return entries.length === 1 ? entries[0]! : { ...entries[0]!, siblings: entries }
}

/** Names the directories in which the node has saved the files of its earlier memberships. */
async function savedMemberMessages(directory: string): Promise<string[]> {
  const names = await readdir(join(directory, 'lost')).catch(() => [])
  return names
    .filter((name) => name.startsWith('member'))
    .map((name) => `${join(directory, 'lost', name)} has further records: export them with that path as --data-dir`)
}

/** Exports the multi-master records of a stopped member's data directory, or of its `lost/member`. */
export async function exportDirectory(context: CommandContext, path: string, format: string): Promise<ExitCode> {
  const { config, out, err } = context
  if (config.resolved.get('url')?.source === 'flag')
    throw new CliError(exitCode.usage, '--data-dir and --url must not be given together')
  if (format === 'rdb') throw new CliError(exitCode.usage, 'with --data-dir, the format must be ndjson, json or csv')
  const formatter = await formatterOf(format)
  const directory = resolve(config.text('data-dir'))
  const state = join(directory, 'cluster', 'node')
  warn(err, await savedMemberMessages(directory))
  if (!existsSync(state))
    throw new CliError(
      exitCode.failed,
      `${directory} has no multi-master records, because ${state} does not exist. ` +
        `For the records of strong buckets, see ${runbook}`,
    )
  const toFile = path !== '-'
  const limit = config.optionalNumber('limit') ?? Number.POSITIVE_INFINITY
  const started = performance.now()
  let [records, bytes, isDamaged] = [0, 0, false]
  const encryption = await encryptionFrom(config)
  const stored = await memberLayout(directory, encryption)
  const layout = hasLayout(config) ? stored : undefined
  const offsetMs = offsetOfCopy(storedTimeOf(directory), Date.now())
  const pages = (await loadStoredBuckets()).readStoredBuckets(state, {
    encryption,
    prefix: Buffer.from(config.optionalText('prefix') ?? ''),
    wallMs: Date.now() + offsetMs,
    scratchPrefix: toFile ? `${resolve(path)}.repair-` : join(tmpdir(), 'caskade-repair-'),
    onDamage: (message) => {
      isDamaged = true
      warn(err, [message])
    },
  })
  const progress = await createProgress('exporting', err, config.boolean('progress') && toFile, () => performance.now())
  const counted = (chunk: Buffer): Buffer => {
    bytes += chunk.length
    return chunk
  }
  async function* chunks(header: Buffer[], first: IteratorResult<StoredBucketRecord[]>): AsyncGenerator<Buffer> {
    yield counted(Buffer.from(formatter.start))
    if (header.length > 0) yield counted(formatter.page(header, true))
    for (let page = first; page.done !== true; page = await pages.next()) {
      const entries = page.value.slice(0, limit - records).map(entryOf)
      const isFirst = records + header.length === 0
      if (entries.length > 0)
        yield counted(formatter.page(linesOf(pageLines(allByClock([{ atMs: 0, offsetMs }], entries), true)), isFirst))
      records += entries.length
      progress.update(records, 0, records)
      if (records >= limit) break
    }
    yield counted(Buffer.from(formatter.end))
  }
  try {
    // Open the store before the output, so that a refused export writes nothing.
    const first = await pages.next()
    const header = await headerLines(context, path, format, layout && headerOf(layout, config.optionalText('prefix')))
    if (toFile) await writeFile(path, chunks(header, first), 0)
    else for await (const chunk of chunks(header, first)) await write(out, chunk)
  } finally {
    progress.stop()
    await pages.return(undefined)
  }
  const warning = formatter.warning?.()
  if (warning !== undefined) warn(err, [warning])
  warn(err, [`the export has only this node's multi-master records. For the records of strong buckets, see ${runbook}`])
  if (stored?.isRestoring) warn(err, ['the node has only a part of a backup, because its restore is unfinished'])
  if (hasLayout(config) && layout === undefined)
    warn(err, ['the buckets and indexes are unreadable: import the records into a cluster that has them'])
  if (toFile) report(context, path, records, bytes, started)
  if (!isDamaged) return exitCode.ok
  throw new CliError(
    exitCode.corruption,
    `${state} is damaged. The export has all that was readable, but keys may be missing, outdated or already deleted`,
  )
}
