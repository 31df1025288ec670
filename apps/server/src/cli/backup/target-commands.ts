import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import {
  type BackupEvent,
  type BackupList,
  backup,
  listBackup,
  newKeys,
  pruneBackup,
  type Restored,
  type RestoreProgress,
  restore,
  type TargetOptions,
  type VerifyOptions,
  verifyBackup,
} from '@caskade/backup'
import { loadingStatusIn } from '@caskade/backup/internal'
import type { Client } from '@caskade/client'
import { omissionMessages, withoutCredentials } from '@caskade/engine/internal'
import { encryptionFrom } from '../../config/encryption-config.js'
import { keyLinesOf, readSecretFile } from '../../config/secret-file.js'
import { countOf } from '../../number-text.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { multiMasterAgeText } from '../output/multi-master-age.js'
import { createProgress, lineProgress, type Progress } from '../output/progress.js'
import { escapingOutput, warn } from '../output/terminal-text.js'
import { stopSignal } from '../stop-signals.js'
import { instantOf, timeAdvice } from '../typed-time.js'
import { clientFrom } from './backup-client.js'
import { expiredLines, pendingBucketsLine } from './restore-text.js'

/* The commands for continuous backups. See docs/operations/continuous-backup.md. */

const dayMs = 86_400_000
const usage = (message: string) => new CliError(exitCode.usage, message)

async function targetOptions(
  { config, args }: CommandContext,
  stopMessage: string,
): Promise<TargetOptions & { signal: AbortSignal }> {
  if (config.resolved.get('s3-endpoint')?.source === 'flag' && !args[0]!.startsWith('s3://'))
    throw usage(
      `with --s3-endpoint the target must be s3://BUCKET/PATH, got ${JSON.stringify(withoutCredentials(args[0]!))}`,
    )
  const path = config.optionalText('key-file')
  const key =
    path === undefined
      ? undefined
      : keyLinesOf(readSecretFile(path, 'the key file'))
          .map(({ text }) => text)
          .join('\n')
  return { key, s3: { endpoint: config.optionalText('s3-endpoint') }, signal: stopSignal(stopMessage) }
}

function print({ config, out }: CommandContext, result: object, lines: readonly string[]): void {
  out.write(
    config.text('output') === 'table' ? lines.map((line) => `${line}\n`).join('') : `${JSON.stringify(result)}\n`,
  )
}

async function withProgress<T>(
  { config, err }: CommandContext,
  verb: string,
  work: (onProgress: (progress: RestoreProgress) => void) => Promise<T>,
): Promise<T> {
  const progress = await createProgress(verb, err, config.boolean('progress'), () => performance.now())
  try {
    return await work(({ done, total, records, fraction = done / total }) => progress.update(fraction, 1, records))
  } finally {
    progress.stop()
  }
}

/**
 * Reports the progress of a full (base) backup in plain lines, because a progress bar would clash with the command's
 * other output. The rate and remaining time are estimated separately for each multi-master bucket.
 */
function baseProgress({ config, err }: CommandContext): (event: Extract<BackupEvent, { type: 'progress' }>) => void {
  let shown: { readonly verb: string; readonly progress: Progress } | undefined
  return ({ records, fraction, bucket }) => {
    if (!config.boolean('progress')) return
    const verb = bucket === undefined ? 'base' : `base, bucket ${JSON.stringify(bucket)}`
    if (shown?.verb !== verb)
      shown = { verb, progress: lineProgress(verb, escapingOutput(err), () => performance.now()) }
    shown.progress.update(fraction ?? 0, fraction === undefined ? 0 : 1, records)
  }
}

function eventText(event: BackupEvent): string | undefined {
  switch (event.type) {
    case 'base':
      return (
        `a base backup of ${countOf(event.records, 'record')} is complete: ` +
        `moments from ${event.at.toISOString()} on can be restored`
      )
    case 'gap':
      return `${event.reason}, so the moments until the next base backup cannot be restored`
    case 'multi-master-gap':
      return (
        'the target lacks changes of multi-master keys, so these keys fall behind until the next base backup, ' +
        'which begins now'
      )
    case 'users-omitted':
      return (
        'the users are left out, because this login may not read them: give it +acl|list. ' +
        'Until then, a restored database without a password refuses clients until a login is set'
      )
    case 'unsure':
      return event.reason
    case 'pruned':
      return `removed ${countOf(event.objects, 'old object')}`
    case 'failure':
      return `${event.error.message}: trying again`
    default:
      return undefined
  }
}

export const run: Command = async (context) => {
  const { config, args, err } = context
  const encryption = config.boolean('encryption')
  if (config.has('key-file') !== encryption)
    throw usage(
      'give either --key-file or --no-encryption. "caskade key new --backup" creates the file write.key for ' +
        '--key-file',
    )
  const options = await targetOptions(
    context,
    'stopped before the base backup was complete: run the same command to resume',
  )
  const keepDays = config.optionalNumber('keep-days')
  const onProgress = baseProgress(context)
  await using client = await clientFrom(config)
  await backup(client, args[0]!, {
    ...options,
    encryption,
    once: config.boolean('once'),
    keepMs: keepDays === undefined ? undefined : keepDays * dayMs,
    baseEveryMs: config.number('base-hours') * 3_600_000,
    bytesPerSecond: config.optionalNumber('bytes-per-second'),
    jobs: config.optionalNumber('jobs'),
    onEvent(event) {
      if (event.type === 'progress') return onProgress(event)
      if (event.type === 'begun') return void escapingOutput(err).write(`backing up to ${event.place}\n`)
      const text = eventText(event)
      if (text === undefined) return
      if (['failure', 'gap', 'multi-master-gap', 'users-omitted', 'unsure'].includes(event.type))
        escapingOutput(err).write(`warning: ${text}\n`)
      else print(context, event, [text])
    },
  })
  return exitCode.ok
}

const ageLines = (
  { multiMasterAt, unreachableNodes }: Partial<Pick<BackupList, 'multiMasterAt' | 'unreachableNodes'>>,
  at: Date | undefined,
): string[] =>
  multiMasterAt && at ? [multiMasterAgeText(multiMasterAt.getTime(), at.getTime(), unreachableNodes)] : []

export const list: Command = async (context) => {
  const listing = await listBackup(context.args[0]!, await targetOptions(context, 'stopped'))
  print(context, listing, [
    ...listing.spans.map(({ from, to }) => `restorable from ${from.toISOString()} to ${to.toISOString()}`),
    ...listing.unsure.map(
      ({ from, to }) =>
        `not exact between ${from.toISOString()} and ${to.toISOString()}: a clock was wrong, or writes were lost`,
    ),
    ...ageLines(listing, listing.spans.at(-1)?.to).map((line) => `any ${line}`),
    `${countOf(listing.bases.length, 'base backup')}; ` +
      `last test restore: ${listing.provenAt?.toISOString() ?? 'never'}`,
  ])
  return listing.spans.length > 0 ? exitCode.ok : exitCode.failed
}

export const prune: Command = async (context) => {
  const { config, args } = context
  if (!config.has('keep-days')) throw usage('--keep-days is required: the number of days that must stay restorable')
  const options = await targetOptions(context, 'stopped: run the same command to resume')
  const result = await pruneBackup(args[0]!, { ...options, keepMs: config.number('keep-days') * dayMs })
  print(context, result, [`removed ${countOf(result.objects, 'old object')}`])
  return exitCode.ok
}

export const verify: Command = async (context) => {
  const { config, args } = context
  const options = {
    ...(await targetOptions(context, 'stopped')),
    restore: config.boolean('restore'),
    workDirectory: config.optionalText('work-dir'),
  }
  const startNode: VerifyOptions['startNode'] = async (...given) =>
    (await import('./scratch-node.js')).startScratchNode(...given)
  const result = await withProgress(context, 'verify', (onProgress) =>
    verifyBackup(args[0]!, { ...options, startNode, onProgress }),
  )
  const { objects, problems, restored } = result
  print(context, result, [
    ...problems,
    `${countOf(objects, 'object')}, ${problems.length === 0 ? 'all verified' : countOf(problems.length, 'problem')}`,
    ...ageLines(restored ?? {}, restored?.at),
    ...(restored
      ? [
          `test restore passed: ${restored.at.toISOString()} was restored, with ` +
            `${countOf(restored.records, 'record')}`,
        ]
      : []),
  ])
  return problems.length === 0 ? exitCode.ok : exitCode.corruption
}

/** Parses `--at`. A zone is required, because a local time would mean a different instant on each machine. */
function parseTimestamp(text: string): Date {
  const ms = instantOf(text)
  if (ms !== undefined) return new Date(ms)
  throw usage(
    `--at must be a time with its zone, such as 2027-01-31T14:02:07.250Z or 2027-01-31T15:02+01:00, got ${text}${timeAdvice(text)}`,
  )
}

const usersWarnings: Record<NonNullable<Restored['users']>, string[]> = {
  restored: [],
  kept: ['the users of the backup are left out, because the destination keeps its own'],
  missing: [
    'the users are left out, because the backup lacks the newest ones. Nodes without a password refuse clients ' +
      'until you create an administrator with "caskade user put", and run "caskade user put default off"',
  ],
  unknown: ['any users are left out'],
}

const protectionWarnings = ({ users, omitsPassword, omitsEviction }: Restored): string[] => [
  ...(users ? usersWarnings[users] : []),
  ...(omitsPassword ? ['the password of the nodes is left out: start them with --password-file'] : []),
  ...(omitsEviction ? ['the settings of eviction are left out'] : []),
]

/** Says how to go on if a failed restore has left the database closed. */
async function adviseIfClosed(client: Client | undefined, { err }: CommandContext): Promise<void> {
  if (client === undefined) return
  const reply = client.rawCommand(['CASKADE.LOADING', 'STATUS'], { timeoutMs: 2000 })
  const status = await loadingStatusIn(reply).catch(() => undefined)
  if (status?.loading?.kind === 'restore') warn(err, [status.reason!])
}

/** Implements `caskade restore` for a continuous backup. */
export async function restoreTarget(context: CommandContext): Promise<ExitCode> {
  const { config, args, err } = context
  // Choose between `--url` and `--data-dir` only by flags, because the environment or config file may set both.
  const isFlag = (name: 'url' | 'data-dir') => config.resolved.get(name)?.source === 'flag'
  if (isFlag('url') && isFlag('data-dir'))
    throw usage('--data-dir and --url must not be given together: restore to one of them')
  const at = config.optionalText('at')
  const options = {
    at: at === undefined ? undefined : parseTimestamp(at),
    ...(await targetOptions(context, 'stopped: run the same command to resume')),
    jobs: config.optionalNumber('jobs'),
    inexact: config.boolean('inexact'),
    buckets: config.boolean('buckets'),
    fileEncryption: await encryptionFrom(config),
    bytesPerSecond: config.optionalNumber('bytes-per-second'),
    workDirectory: config.optionalText('work-dir'),
  }
  await using client = isFlag('url') ? await clientFrom(config) : undefined
  const directory = client === undefined ? resolve(config.text('data-dir')) : undefined
  const result = await withProgress(context, 'restore', (onProgress) =>
    restore(args[0]!, client ?? directory!, { ...options, onProgress }),
  ).catch(async (error: unknown) => {
    await adviseIfClosed(client, context)
    throw error
  })
  warn(err, omissionMessages(client ? 'targetToServer' : 'targetToDirectory', { history: true }))
  warn(err, protectionWarnings(result))
  for (const prefix of result.omittedBuckets) warn(err, [`the bucket ${prefix || '(default)'} is left out`])
  for (const prefix of result.loweredBuckets ?? [])
    warn(err, [
      `the number of replicas (N) of the bucket ${prefix || '(default)'} was lowered to the replication factor ` +
        'of this cluster',
    ])
  if (result.occurrence !== undefined)
    warn(err, [`the clock was set back, so this moment occurred twice: the ${result.occurrence} one was restored`])
  if (result.inexactUpTo !== undefined)
    err.write(
      'warning: a clock was wrong, or writes were lost. The restore has all writes up to its moment, and ' +
        `also later writes with timestamps up to ${result.inexactUpTo.toISOString()}\n`,
    )
  print(context, { ...result, directory }, [
    ...(result.pendingBuckets ? [pendingBucketsLine] : []),
    ...ageLines(result, result.at),
    `${result.at.toISOString()} is restored${directory ? ` in ${directory}` : ''}: ${countOf(result.records, 'record')}`,
    ...expiredLines(result.expiredRecords),
  ])
  return exitCode.ok
}

export const newKey: Command = async (context) => {
  const directory = context.args[0] ?? '.'
  const paths = { writeKey: join(directory, 'write.key'), restoreKey: join(directory, 'restore.key') }
  for (const path of Object.values(paths))
    if (existsSync(path))
      throw new CliError(
        exitCode.failed,
        `the key file ${path} already exists, and existing backups may need it: choose another directory`,
      )
  const keys = newKeys()
  await mkdir(directory, { recursive: true, mode: 0o700 })
  for (const kind of ['restoreKey', 'writeKey'] as const)
    await writeFile(paths[kind], keys[kind], { flag: 'wx', mode: 0o600, flush: true })
  print(context, paths, [
    `${paths.writeKey} makes backups, and cannot read them.`,
    `${paths.restoreKey} restores them. Keep it on another machine: without it, nothing can be restored.`,
  ])
  return exitCode.ok
}
