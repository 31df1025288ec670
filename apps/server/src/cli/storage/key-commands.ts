import { existsSync } from 'node:fs'
import { readdir, realpath, rm, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { bucketFileKeys, rewriteBucketFile } from '@caskade/backup/internal'
import { encryptionKeyIds, encryptStore, type FileKey, fileKeys, newEncryptionKey } from '@caskade/engine'
import { partitionNotesPath } from '../../admin/partition-notes-file.js'
import { removeScrubResumeKey, scrubNotesPath } from '../../admin/scrub/scrub-schedule.js'
import { encryptionFrom } from '../../config/encryption-config.js'
import { bytesText, countOf } from '../../number-text.js'
import type { Command, CommandContext } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'

/* The `caskade key` commands, which manage the keys for encryption at rest. See docs/operations/encryption.md. */

export const newKey: Command = async (context) => {
  const { config, args, out } = context
  if (config.boolean('backup')) return (await import('../backup/target-commands.js')).newKey(context)
  if (args.length > 0)
    throw new CliError(
      exitCode.usage,
      'a directory can be given only with --backup: otherwise "caskade key new" prints the key and writes no file',
    )
  const key = newEncryptionKey()
  const [id] = encryptionKeyIds({ keys: [key] })
  out.write(`${config.text('output') === 'table' ? key : JSON.stringify({ key, id })}\n`)
  return exitCode.ok
}

async function directoryOf({ config, args }: CommandContext): Promise<string> {
  const directory = resolve(args[0] ?? config.text('data-dir'))
  if ((await stat(directory).catch(() => undefined))?.isDirectory() === true) return directory
  throw new CliError(exitCode.failed, `there is no directory ${directory}`)
}

/**
 * Yields a directory and its subdirectories, except `lost/` (corrupt files set aside by a repair), which is handled
 * with its store. Follows symbolic links, because the replicated log may be on another disk.
 */
async function* directoriesIn(directory: string, seen = new Set<string>()): AsyncGenerator<string> {
  const real = await realpath(directory)
  if (seen.has(real)) return
  if (basename(directory) !== 'lost' || seen.size === 0) yield directory
  seen.add(real)
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name)
    const stats = entry.isSymbolicLink() ? await stat(path).catch(() => undefined) : entry
    // Skip `lost+found`, which only root can read.
    if (stats?.isDirectory() === true && entry.name !== 'lost+found') yield* directoriesIn(path, seen)
  }
}

async function filesIn(directory: string): Promise<FileKey[]> {
  const files: FileKey[] = []
  for await (const each of directoriesIn(directory)) files.push(...fileKeys(each), ...(await bucketFileKeys(each)))
  return files
}

const sizeOf = (files: readonly FileKey[]): number => files.reduce((sum, { bytes }) => sum + bytes, 0)
const amountOf = (files: readonly FileKey[]): string => `${countOf(files.length, 'file')}, ${bytesText(sizeOf(files))}`

export const status: Command = async (context) => {
  const { config, out } = context
  const directory = await directoryOf(context)
  const encryption = await encryptionFrom(config)
  const given = encryption && encryptionKeyIds(encryption)
  const files = await filesIn(directory)
  const ids = [...new Set([...(given ?? []), ...files.map(({ keyId }) => keyId)])]
  const groups = ids.map((id) => ({ id, keyFiles: files.filter(({ keyId }) => keyId === id) }))
  if (config.text('output') !== 'table') {
    const keys = groups.map(({ id, keyFiles }) => ({
      id: id ?? null,
      files: keyFiles.length,
      bytes: sizeOf(keyFiles),
    }))
    out.write(`${JSON.stringify({ directory, given, keys })}\n`)
    return exitCode.ok
  }
  for (const { id, keyFiles } of groups) {
    const role =
      given === undefined ? '' : id === given[0] ? ' (newest)' : given.includes(id!) ? ' (older)' : ' (not given)'
    out.write(`${id === undefined ? 'not encrypted' : `key ${id}${role}`}: ${amountOf(keyFiles)}\n`)
  }
  if (files.length === 0) out.write(`there is no store in ${directory}\n`)
  return exitCode.ok
}

export const rewrite: Command = async (context) => {
  const { config, out, err } = context
  const directory = await directoryOf(context)
  const encryption = await encryptionFrom(config)
  if (encryption === undefined)
    throw new CliError(exitCode.usage, 'give the keys with --encryption-key-file or --encryption-key-command')
  const [id] = encryptionKeyIds(encryption)
  if ((await filesIn(directory)).length === 0) throw new CliError(exitCode.failed, `there is no store in ${directory}`)
  const rewritten: FileKey[] = []
  // The main store's directory is processed first, so that a running node's lock on it is detected before anything is
  // changed.
  for await (const each of directoriesIn(directory)) {
    if (fileKeys(each).length > 0) rewritten.push(...(await encryptStore(each, encryption)))
    for (const file of await bucketFileKeys(each))
      if (file.keyId !== id) rewritten.push(await rewriteBucketFile(file, encryption))
    await removeScrubResumeKey(scrubNotesPath(each))
    await rm(partitionNotesPath(each), { force: true })
  }
  if (config.text('output') !== 'table')
    out.write(`${JSON.stringify({ directory, key: id, files: rewritten.length, bytes: sizeOf(rewritten) })}\n`)
  else out.write(`${directory} is encrypted with the key ${id}; rewritten: ${amountOf(rewritten)}\n`)
  const backups = config.optionalText('backup-dir') ?? `${directory}-backups`
  const others = existsSync(backups) ? (await filesIn(backups)).filter(({ keyId }) => keyId !== id) : []
  if (others.length > 0)
    err.write(`warning: the backups in ${backups} are unencrypted or use an older key: rewrite or remove them\n`)
  return exitCode.ok
}
