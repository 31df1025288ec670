import { existsSync } from 'node:fs'
import { mkdir, readdir, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { bucketFileErrors, bucketFileOf, syncDirectory, writeBucketFile } from '@caskade/backup/internal'
import {
  checkEncryption,
  damagedCollections,
  type EncryptionOptions,
  fileKeys,
  firstContentOf,
  hasRedoRecords,
  inspectFile,
  isOfCollection,
  openStore,
  redoManifestVersion,
  repairStore,
  type Store,
  type StoreKind,
  storeExists,
  storeKind,
  type VerifyReport,
  versionMin,
} from '@caskade/engine'
import {
  checkNoBucketRecords,
  copyCatalog,
  copyTime,
  omissionMessages,
  realRuntime,
  recordIs,
  refuseUnfinishedRestore,
  waitForIndexBuilds,
} from '@caskade/engine/internal'
import { replacedLines } from '../../admin/scrub/replaced-records.js'
import { unfinishedMarker } from '../../backup/backup-directory.js'
import { encryptionFrom } from '../../config/encryption-config.js'
import { bytesText } from '../../number-text.js'
import { type Command, write } from '../command-context.js'
import { CliError, exitCode } from '../exit-code.js'
import { warn } from '../output/terminal-text.js'

const count = (value: number) => value.toLocaleString('en-US')

/**
 * Returns the path of a cluster member's second store, which holds the member's own cluster state and the records of
 * multi-master buckets.
 */
const stateDirectoryOf = (directory: string): string => join(directory, 'cluster', 'node')

/** Returns a warning if a command that reads only the store in `directory` leaves out other records of its database. */
function scopeWarnings(directory: string): string[] {
  if (existsSync(stateDirectoryOf(directory)))
    return [
      `this covers only the strong records of this member. Its state and multi-master records are in ${stateDirectoryOf(directory)}, ` +
        'from which "caskade export --data-dir" reads the records',
    ]
  if (!existsSync(bucketFileOf(directory))) return []
  return [`this covers only the strong records. Buckets and multi-master records are in ${bucketFileOf(directory)}`]
}

export const check: Command = async (context) => {
  const { config, args, out } = context
  if (config.boolean('cluster')) return (await import('./check-cluster.js')).checkCluster(context)
  const directory = resolve(args[0] ?? config.text('data-dir'))
  const stats = await stat(directory).catch(() => undefined)
  if (stats?.isDirectory() !== true) throw new CliError(exitCode.failed, `there is no directory ${directory}`)
  const mmap = config.text('mmap') === 'off' ? 'off' : 'auto'
  const encryption = await encryptionFrom(config)
  const { collections, ...report } = await verify(directory, mmap, encryption)
  report.errors.push(...(await bucketFileErrors(directory, encryption)))
  const isMember = storeExists(stateDirectoryOf(directory))
  if (isMember) {
    const stateReport = await verify(stateDirectoryOf(directory), mmap, encryption)
    report.files += stateReport.files
    report.bytes += stateReport.bytes
    report.errors.push(...stateReport.errors)
  }
  const { errors } = report
  // On a cluster member, an incomplete hash, list or other collection is not corruption, because the member may hold
  // only part of a partition that is being moved.
  const damaged = errors.length + (isMember ? 0 : collections.length)
  if (config.text('output') !== 'table')
    out.write(`${JSON.stringify({ directory, ...report, ...(collections.length > 0 && { collections }) })}\n`)
  else {
    for (const { key, message } of collections) out.write(`key ${JSON.stringify(key)}: ${message}\n`)
    if (isMember && collections.length > 0)
      out.write('This is expected if the node was stopped while a partition with these keys was moving.\n')
    for (const { file, offset, message } of errors) out.write(`${file} at offset ${offset}: ${message}\n`)
    for (const { message } of report.unusable) out.write(`${message}\n`)
    const read = `${report.files} files, ${bytesText(report.bytes)}, ${count(report.records)} records`
    const locationsText = damaged === 1 ? '1 place' : `${damaged} places`
    out.write(
      damaged === 0 ? `${directory} is intact: ${read}\n` : `${directory} is damaged in ${locationsText}: ${read}\n`,
    )
    if (isMember || existsSync(bucketFileOf(directory)))
      out.write(
        `The count is of strong records. The ${isMember ? "member's state and " : ''}multi-master records were checked too.\n`,
      )
    if (isMember && errors.length > 0)
      out.write('This node is a member of a cluster. To repair it, start it and run "caskade check --cluster".\n')
  }
  return damaged === 0 ? exitCode.ok : exitCode.corruption
}

async function verify(
  directory: string,
  mmap: 'auto' | 'off',
  encryption: EncryptionOptions | undefined,
): Promise<VerifyReport & { collections: { key: string; message: string }[] }> {
  checkEncryption(directory, encryption)
  await using store = await openStore(directory, {
    store: storeKind(directory) ?? 'lsm',
    readOnly: true,
    mmap,
    encryption,
  })
  const report = await store.verify()
  const mayHaveCollections = store.isFormatRaised === true && report.errors.length + report.unusable.length === 0
  const damaged = mayHaveCollections ? [...damagedCollections(store)] : []
  return { ...report, collections: damaged.map(({ key, message }) => ({ key: Buffer.from(key).toString(), message })) }
}

export const repair: Command = async ({ config, args, out, err }) => {
  const directory = resolve(args[0] ?? config.text('data-dir'))
  const report = await repairStore(directory, {
    mmap: config.text('mmap') === 'off' ? 'off' : 'auto',
    encryption: await encryptionFrom(config),
  })
  warn(err, scopeWarnings(directory))
  if (config.text('output') !== 'table') {
    out.write(`${JSON.stringify({ directory, ...report })}\n`)
    return exitCode.ok
  }
  if (report.damage.length === 0) {
    out.write(`${directory} is intact: nothing was changed\n`)
    return exitCode.ok
  }
  for (const { file, offset, message } of report.damage) out.write(`${file} at offset ${offset}: ${message}\n`)
  for (const file of report.lost) out.write(`moved: ${file}\n`)
  if (report.manifestRebuilt) out.write('the manifest was rebuilt: deleted records may be back\n')
  out.write(
    `${directory} can be opened again; ${count(report.recordsSalvaged)} records were copied out of damaged files\n`,
  )
  if (storeExists(stateDirectoryOf(directory)))
    out.write(
      'This node is a member of a cluster. At its next start it fetches its records again from the other ' +
        'replicas. If there are none, what was unreadable may be lost.\n',
    )
  return exitCode.ok
}

export const dump: Command = async ({ config, args, out, err }) => {
  const encryption = await encryptionFrom(config)
  if (existsSync(join(args[0]!, 'CURRENT'))) {
    warn(err, scopeWarnings(resolve(args[0]!)))
    for await (const line of replacedLines(args[0]!, encryption)) await write(out, `${line}\n`)
    return exitCode.ok
  }
  let damaged = false
  for (const line of inspectFile(args[0]!, { encryption })) {
    damaged ||= line.includes('DAMAGED: ')
    await write(out, `${line}\n`)
  }
  return damaged ? exitCode.corruption : exitCode.ok
}

export const convert: Command = async ({ config, args, out, err }) => {
  const [from, to] = [resolve(args[0]!), resolve(args[1]!)]
  const kind = storeKind(from)
  if (kind === undefined) throw new CliError(exitCode.failed, `there is no store in ${from}`)
  const content = firstContentOf(await readdir(to).catch(() => []))
  if (content !== undefined) throw new CliError(exitCode.failed, `${to} is not empty: it contains ${content}`)
  const store = config.text('store') as StoreKind
  const keys = await encryptionFrom(config)
  // Make an unencrypted copy only if `--no-encryption` is given as a flag. The same setting in the environment or
  // config file may be meant for `backup run`.
  const isPlainCopy = !config.boolean('encryption') && config.resolved.get('encryption')?.source === 'flag'
  const encryption = isPlainCopy ? undefined : keys
  if (store === 'bitcask' && encryption !== undefined)
    throw new CliError(
      exitCode.usage,
      'a bitcask store cannot be encrypted: for an unencrypted copy, use --no-encryption',
    )
  const sourceKeys = fileKeys(from).some(({ keyId }) => keyId !== undefined) ? keys : undefined
  checkNoBucketRecords(from)
  await using source = await openStore(from, { store: kind, readOnly: true, encryption: sourceKeys })
  refuseUnfinishedRestore(from, source.bareCatalog!.value)
  warn(err, await memberCaveats(from, sourceKeys))
  const isRecordsOnly = config.boolean('records-only')
  const { indexes = [], ...others } = source.bareCatalog!.value ?? { id: '' }
  const catalog = { ...others, indexes: isRecordsOnly ? [] : indexes }
  const { storedBuckets } = await import('../files/stored-layout.js')
  const buckets = isRecordsOnly ? [] : await storedBuckets(from, sourceKeys)
  if (store === 'bitcask' && buckets.length + catalog.indexes.length > 0)
    throw new CliError(
      exitCode.failed,
      `${from} has ${buckets.length > 0 ? 'buckets' : 'indexes'}, which a bitcask store cannot hold: to copy the ` +
        'records without buckets and indexes, use --records-only',
    )
  const method = store === 'bitcask' ? 'toBitcask' : 'toLsm'
  const records = await writeWhole(to, async (directory) => {
    // Open and close the new store once, because reopening a store makes its sequence numbers jump ahead. Sequence
    // numbers serve as record versions, so without the jump the new store would reuse versions of the source store.
    await (await openStore(directory, { store, uniqueVersions: true, encryption })).close()
    await using target = await openStore(directory, { store, uniqueVersions: true, encryption })
    const copied = await copyRecords(source, target)
    await copyCatalog(method, catalog, target)
    const stuck = target.catalog && (await waitForIndexBuilds(target.catalog.indexes, () => realRuntime.sleep(20)))
    if (stuck) throw new CliError(exitCode.failed, `the index ${stuck.name} cannot be built: ${stuck.problem!.message}`)
    await target.sync()
    if (buckets.length > 0)
      await writeBucketFile(directory, Readable.from([Buffer.from(JSON.stringify(buckets))]), encryption)
    return copied
  })
  warn(err, omissionMessages(method, catalog))
  out.write(`copied ${count(records)} records from ${from} (${kind}) to ${to} (${store})\n`)
  return exitCode.ok
}

/** Throws if `directory` is that of a cluster member with only a part of the records. Otherwise returns any warnings. */
async function memberCaveats(directory: string, encryption: EncryptionOptions | undefined): Promise<string[]> {
  if (!existsSync(stateDirectoryOf(directory)) && !existsSync(join(directory, 'cluster', 'MEMBER'))) return []
  const { examineMember } = await import('../../backup/stopped-member.js')
  const { missingKeys, caveats } = await examineMember(join(directory, 'cluster'), encryption)
  if (missingKeys.length > 0)
    throw new CliError(
      exitCode.failed,
      `nothing was copied, because this cluster member has only part of the data: ${missingKeys.join('; ')}. For all ` +
        'records, start the node, run "caskade export FILE", and "caskade import FILE" at a node with the new store, ' +
        `with --records-only for bitcask. To convert only that part, run "caskade backup --data-dir ${directory} ` +
        '--partial", and convert the backup',
    )
  return caveats.map((each) => `this is a member of a cluster: ${each}`)
}

/**
 * Has `fill` write a store, and moves it into the empty or new directory `to`. Until then `to` is marked as unfinished,
 * so that no program takes a part of the records for all of them.
 */
async function writeWhole<T>(to: string, fill: (directory: string) => Promise<T>): Promise<T> {
  const [marker, work] = [join(to, unfinishedMarker), join(to, 'converting')]
  await mkdir(to, { recursive: true, mode: 0o700 })
  await writeFile(marker, 'A conversion has not ended. Empty this directory, and run it again.\n')
  await syncDirectory(to)
  const result = await fill(work).catch(async (error: unknown) => {
    for (const path of [work, marker]) await rm(path, { recursive: true, force: true })
    throw error
  })
  for (const name of await readdir(work)) await rename(join(work, name), join(to, name))
  await rmdir(work)
  await syncDirectory(to)
  await rm(marker)
  for (const path of [to, dirname(to)]) await syncDirectory(path)
  return result
}

const copyRecordsMax = 1000
const copyBytesMax = 4 * 1024 * 1024

/**
 * Copies every user record with its expiry, its value type (`tag`), and its version or write time. Returns the number
 * of records.
 */
async function copyRecords(source: Store, target: Store): Promise<number> {
  copyTime(source.clock, target)
  let records = 0
  let batch: Parameters<Store['write']>[0][number][] = []
  let bytes = 0
  for await (const { key, value, expiresAt, tag, writtenAt, version } of source.scan()) {
    if (!recordIs('copied', { key, tag })) continue
    if (recordIs('counted', { key, tag })) records++
    if (isOfCollection(tag) && target.isFormatRaised === false) await target.raiseFormat()
    if (hasRedoRecords(tag, value)) await target.raiseFormat(redoManifestVersion)
    const written = version < versionMin ? { writtenAt } : { version }
    batch.push({ type: 'put', key, value, expiresAt, tag, ...written })
    bytes += key.length + value.length
    if (batch.length >= copyRecordsMax || bytes >= copyBytesMax) {
      await target.write(batch)
      batch = []
      bytes = 0
    }
  }
  await target.write(batch)
  return records
}
