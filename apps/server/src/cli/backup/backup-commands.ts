import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import {
  type BucketBlocks,
  bucketBlocksIn,
  bucketFileErrors,
  bucketFileOf,
  hasLiveKeys,
  isAddress,
  nothingLeft,
} from '@caskade/backup/internal'
import {
  checkEncryption,
  type EncryptionOptions,
  firstContentOf,
  LockedError,
  openStore,
  type Store,
  storeExists,
  storeKind,
} from '@caskade/engine'
import { refuseUnfinishedRestore } from '@caskade/engine/internal'
import { countMultiMasterKeys, countStrongKeys } from '../../backup/backup-counts.js'
import { unfinishedMarker, writeBackup } from '../../backup/backup-directory.js'
import { type Backup, type BackupRequest, Backups } from '../../backup/backups.js'
import type { MemberGaps } from '../../backup/stopped-member.js'
import { encryptionFrom } from '../../config/encryption-config.js'
import type { Config } from '../../config/resolve-config.js'
import { bytesText } from '../../number-text.js'
import { nodeAccess } from '../client/node-address.js'
import { NodeClient } from '../client/node-client.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { RedisLink } from '../files/redis-link.js'
import { escapingOutput, warn } from '../output/terminal-text.js'
import { stopSignal } from '../stop-signals.js'
import { expiredLines, pendingBucketsLine } from './restore-text.js'

export const backup: Command = async ({ config, args, out, err }) => {
  const request: BackupRequest = { name: args[0], keep: config.optionalNumber('keep') }
  const isFlag = (name: 'data-dir' | 'backup-dir') => config.resolved.get(name)?.source === 'flag'
  // Back up offline only if `--data-dir` is given as a flag. The same setting in the environment or config file may be
  // meant for the running node.
  const offline = isFlag('data-dir')
  if (!offline && isFlag('backup-dir'))
    throw new CliError(
      exitCode.usage,
      '--backup-dir cannot be changed for a running node: ' +
        'restart the node with that flag, or stop it and back up its directory with --data-dir',
    )
  const { name, path, removed }: Backup = await (offline
    ? backUpDirectory(config, request, err)
    : backUpNode(config, request))
  if (config.text('output') !== 'table') out.write(`${JSON.stringify({ name, path, removed })}\n`)
  else {
    out.write(`the backup is in ${path}\n`)
    for (const old of removed) out.write(`removed: ${old}\n`)
  }
  return exitCode.ok
}

/** Resolves to `undefined` unless the data directory belongs to a cluster member. */
async function examine(dataDir: string, encryption: EncryptionOptions | undefined): Promise<MemberGaps | undefined> {
  const directory = resolve(dataDir, 'cluster')
  if (!existsSync(resolve(directory, 'node'))) return undefined
  return (await import('../../backup/stopped-member.js')).examineMember(directory, encryption)
}

/** Returns a `BUCKETS` file with the settings of a member's strong buckets, if it has any. */
function bucketBlocksOf(member: MemberGaps | undefined): BucketBlocks | undefined {
  async function* blocks(): BucketBlocks {
    yield Buffer.from(JSON.stringify(member!.strongBuckets))
  }
  return member?.strongBuckets.length ? blocks() : undefined
}

/**
 * Warns about what a copy of a member's directory alone would leave out. Throws if keys would be missing, unless
 * `--partial` is given.
 */
function checkMember({ missingKeys, caveats }: MemberGaps, config: Config, err: CommandContext['err']): void {
  const advice = 'For a backup of the whole cluster, ask a running node with "caskade backup --url ADDRESS"'
  if (missingKeys.length > 0 && !config.boolean('partial'))
    throw new CliError(
      exitCode.failed,
      'nothing was copied, because this cluster member has only part of the data: ' +
        `${missingKeys.join('; ')}. ${advice}. To copy that part, use --partial`,
    )
  const all = [...missingKeys, ...caveats]
  if (all.length > 0)
    escapingOutput(err).write(`warning: this is a member of a cluster: ${all.join('; ')}. ${advice}\n`)
}

async function backUpNode(config: Config, request: BackupRequest): Promise<Backup> {
  // No timeout: a backup can take long, because files that cannot be hard-linked are copied.
  using client = new NodeClient({ ...(await nodeAccess(config)), timeoutMs: 0 })
  const { body } = await client.ask({
    method: 'POST',
    path: '/api/v1/checkpoint',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(request),
  })
  return JSON.parse(body.toString()) as Backup
}

async function backUpDirectory(config: Config, request: BackupRequest, err: CommandContext['err']): Promise<Backup> {
  const directory = resolve(config.text('data-dir'))
  const encryption = await encryptionFrom(config)
  try {
    await using store = await openExisting(directory, encryption)
    const member = await examine(directory, encryption)
    if (member !== undefined) checkMember(member, config, err)
    const backups = new Backups({
      store,
      directory: config.optionalText('backup-dir'),
      clock: Date.now,
      encryption,
      listBuckets: () => ({
        blocks: existsSync(bucketFileOf(directory)) ? undefined : bucketBlocksOf(member),
        sweep: member?.sweep,
      }),
    })
    return await backups.make({ ...request, signal: stopSignal('stopped: nothing was written') })
  } catch (error) {
    if (!(error instanceof LockedError) || error.pid === undefined) throw error
    throw new CliError(
      exitCode.locked,
      `${directory} is in use by process ${error.pid}: leave out --data-dir to ask the running node for a backup`,
    )
  }
}

async function discardRestore({ config, args, out }: CommandContext): Promise<ExitCode> {
  // Only the flag counts, because a variable may name another database than the restore's.
  if (args[0] !== undefined || config.resolved.get('url')?.source !== 'flag')
    throw new CliError(
      exitCode.usage,
      '--discard needs --url, and no backup. To discard an unfinished restore to a directory, remove the directory',
    )
  const client = await NodeClient.from(config)
  // No timeout: deleting the keys of a cluster can take long.
  const node = new RedisLink(config, client, Number.POSITIVE_INFINITY)
  try {
    await node.call('CASKADE.LOADING', 'DISCARD').catch((error: Error) => {
      error.message = error.message
        .replace(/^ERR CASKADE_\w+ /, '')
        .replace(
          /^ERR unknown command.*/s,
          'this node is of an earlier release, and stays open: empty it with FLUSHALL',
        )
      throw error
    })
  } finally {
    node.close()
    client.close()
  }
  const text = 'the unfinished restore is discarded, and the database is open. Its buckets and indexes remain'
  out.write(`${config.text('output') === 'table' ? text : JSON.stringify({ isDiscarded: true })}\n`)
  return exitCode.ok
}

export const restore: Command = async (context) => {
  const { config, args, out, err } = context
  if (config.boolean('discard')) return discardRestore(context)
  if (args[0] === undefined) throw new CliError(exitCode.usage, "missing required argument 'backup'")
  const from = resolve(args[0]!)
  const isCheckpoint = existsSync(from) && !existsSync(resolve(from, 'repository.json'))
  if (
    !isCheckpoint &&
    (existsSync(from) || isAddress(args[0]!) || config.resolved.get('s3-endpoint')?.source === 'flag')
  )
    return (await import('./target-commands.js')).restoreTarget(context)
  for (const name of ['at', 'url', 's3-endpoint'] as const)
    if (isCheckpoint && config.resolved.get(name)?.source === 'flag')
      throw new CliError(
        exitCode.usage,
        `--${name} works only for a continuous backup, but ${from} is a one-time backup: ` +
          `restore the backup to a data directory, without --${name}`,
      )
  const to = resolve(config.text('data-dir'))
  // Fail early on a non-empty destination. The store checks this too, but only after the slow verification.
  const present: string[] = await readdir(to).catch(() => [])
  const content = firstContentOf(present)
  if (content !== undefined && !present.includes(unfinishedMarker))
    throw new CliError(
      exitCode.failed,
      `${to} is not empty: it contains ${content}. Choose another directory with --data-dir, or move this ` +
        'one away',
    )
  const encryption = await encryptionFrom(config)
  await using store = await openExisting(from, encryption)
  refuseUnfinishedRestore(from, store.bareCatalog?.value)
  const member = await examine(from, encryption)
  if (member !== undefined) checkMember(member, config, err)
  const { errors, files, bytes, records: strongRecords } = await store.verify()
  const allBuckets = bucketBlocksIn(from, encryption) ?? bucketBlocksOf(member)
  const buckets = config.boolean('buckets') ? allBuckets : undefined
  if (buckets) errors.push(...(await bucketFileErrors(from, encryption)))
  if (errors.length > 0) {
    const locations = errors.map(({ file, offset, message }) => `\n${file} at offset ${offset}: ${message}`)
    throw new CliError(exitCode.corruption, `${from} is damaged, so nothing was restored:${locations.join('')}`)
  }
  const nowMs = Date.now()
  const strong = await countStrongKeys(from, encryption, nowMs)
  // Read omitted buckets only if they matter, so that --no-buckets can rescue the rest from a damaged file.
  const multiMaster = buckets || !hasLiveKeys(strong) ? await countMultiMasterKeys(from, encryption, nowMs) : undefined
  if (!buckets && multiMaster && hasLiveKeys(multiMaster)) throw nothingLeft()
  const records = strongRecords + (buckets ? multiMaster!.records : 0)
  const expiredRecords = strong.expiredRecords + (buckets ? multiMaster!.expiredRecords : 0)
  const signal = stopSignal('stopped: nothing was written')
  await writeBackup(to, (path) => store.checkpoint(path, { signal }), buckets, encryption, member?.sweep)
  if (buckets !== allBuckets) warn(err, ['the buckets and any multi-master keys are left out'])
  if (config.text('output') !== 'table')
    out.write(`${JSON.stringify({ from, directory: to, files, bytes, records, expiredRecords })}\n`)
  else
    out.write(
      `${from} is restored in ${to}: ${files} files, ${bytesText(bytes)}, ${records.toLocaleString('en-US')} records, all verified\n` +
        [...expiredLines(expiredRecords), ...(buckets ? [pendingBucketsLine] : [])].map((line) => `${line}\n`).join(''),
    )
  return exitCode.ok
}

async function openExisting(directory: string, encryption: EncryptionOptions | undefined): Promise<Store> {
  if (!storeExists(directory)) throw new CliError(exitCode.failed, `there is no store in ${directory}`)
  checkEncryption(directory, encryption)
  return openStore(directory, { store: storeKind(directory)!, readOnly: true, encryption })
}
