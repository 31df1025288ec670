import { hash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  damagedCollections,
  type EncryptionOptions,
  newEncryptionKey,
  openStore,
  type Store,
  type TimeSpan,
} from '@caskade/engine'
import { mergeSpans, recordIs } from '@caskade/engine/internal'
import { checkNonNegative, jobsOf, type MultiMasterAge } from './backup-options.js'
import { type BackupRecord, decodeRecords, encodeRecords, pieceStart } from './backup-record-format.js'
import { proveBuckets } from './bucket-proof.js'
import {
  ageOf,
  basesInChain,
  chooseRecoveryPoint,
  completeBases,
  dateOf,
  datesOfSpan,
  expiryOffsetMs,
  gapAfter,
  isoTimeOf,
  lastCompleteMs,
  newestPoint,
  restorableSpans,
  usableBases,
} from './coverage-policy.js'
import { DirectoryDestination } from './directory-destination.js'
import { codeOf } from './errors.js'
import { JobPool } from './job-pool.js'
import { mayHaveMultiMaster, multiMasterPointOf } from './multi-master-policy.js'
import type { RepositoryContents } from './object-name-format.js'
import { pruneRepository } from './pruning.js'
import { readAhead } from './read-ahead.js'
import { mergeWindow } from './record-merge.js'
import { RecoveryPointReader, type RestoreProgress, settingsAt } from './recovery-point-reader.js'
import { multiMasterPrefixes, Repository, type TargetOptions } from './repository.js'
import { restoreTo } from './restore-run.js'
import { clientOf, type Database } from './source.js'

/* Operations that need only the stored backup and no database: list, prune and verify. */

/** The recovery points in a backup target, as returned by `listBackup`. */
export interface BackupList {
  /** Time ranges within which any millisecond can be restored exactly, oldest first. */
  readonly spans: readonly { readonly from: Date; readonly to: Date }[]
  /**
   * Time ranges in which a restore of the current database may miss earlier writes, because a clock was wrong or writes
   * were lost. Restoring to such a time needs the `inexact` option.
   */
  readonly unsure: readonly { readonly from: Date; readonly to: Date }[]
  /** The earliest recovery point of each complete base (full) backup. */
  readonly bases: readonly Date[]
  /**
   * At the newest recovery point, the keys of multi-master buckets, if any, include all writes up to this time. It is
   * `undefined` if there is no base backup, or that recovery point cannot have such keys.
   */
  readonly multiMasterAt: Date | undefined
  /** Present if nodes were unreachable at `multiMasterAt`. Earlier writes that only those nodes had are missing. */
  readonly unreachableNodes?: number
  /** When `verifyBackup` last completed a test restore of this target, or `undefined` if it never has. */
  readonly provenAt: Date | undefined
}

/**
 * Lists the recovery points and base backups in `target`, which is `s3://BUCKET/PATH` or a directory. It reads no
 * encrypted object, so it needs no key.
 *
 * @throws `CASKADE_BAD_TARGET` if the target is invalid, has no backup, or rejects the credentials.
 * @throws `CASKADE_UNAVAILABLE` if the object store is unreachable.
 * @example
 * ```ts
 * import { listBackup } from '@caskade/backup'
 *
 * const { spans } = await listBackup('./backups')
 * for (const { from, to } of spans) console.log('restorable from', from, 'to', to)
 * ```
 */
export async function listBackup(target: string, options: TargetOptions = {}): Promise<BackupList> {
  using repository = await Repository.open(target, options)
  await repository.attach('names')
  const contents = await repository.contents()
  const provenAt = await repository.lastProof()
  const complete = completeBases(contents)
  const point = newestPoint(contents, complete)
  const steps = contents.clockSteps
  const datesOf = (spans: readonly TimeSpan[]) =>
    spans.map(({ from, to }) => ({ from: dateOf(steps, from), to: dateOf(steps, to) }))
  return {
    spans: restorableSpans(contents).flatMap((span) => datesOfSpan(steps, span)),
    bases: [...new Set(complete.map(({ base }) => base))].map(({ to }) => dateOf(steps, to)),
    unsure: datesOf(usableBases(contents).at(-1)?.chain.unsure ?? []),
    ...(point && mayHaveMultiMaster(contents, point.base)
      ? ageOf(steps, multiMasterPointOf(contents, point))
      : { multiMasterAt: undefined }),
    provenAt: provenAt === 0 ? undefined : new Date(provenAt),
  }
}

/**
 * Applies a retention period of `keepMs` milliseconds, counted back from the newest recovery point: deletes the objects
 * that only older recovery points need. Resolves to the number of deleted objects. It needs no key.
 *
 * @throws `CASKADE_BAD_TARGET` if the target is invalid, has no backup, or rejects the credentials.
 * @throws `CASKADE_UNAVAILABLE` if the object store is unreachable.
 * @throws `RangeError` if `keepMs` is missing or negative.
 * @example
 * ```ts
 * import { pruneBackup } from '@caskade/backup'
 *
 * const { objects } = await pruneBackup('./backups', { keepMs: 7 * 86_400_000 })
 * console.log(`deleted ${objects} objects`)
 * ```
 */
export async function pruneBackup(
  target: string,
  options: TargetOptions & { keepMs: number },
): Promise<{ objects: number }> {
  checkNonNegative('keepMs', options.keepMs ?? Number.NaN)
  using repository = await Repository.open(target, options)
  await repository.attach('names')
  const newest = restorableSpans(await repository.contents()).at(-1)?.to
  return {
    objects: newest === undefined ? 0 : await pruneRepository(repository, lastCompleteMs(newest) - options.keepMs),
  }
}

/** Options of `verifyBackup`. */
export interface VerifyOptions extends TargetOptions {
  /**
   * Whether to also test-restore the newest recovery point, check the result, and record the success in the target.
   * @default false
   */
  restore?: boolean | undefined
  /**
   * Directory for the test restore. It needs enough free space for all records.
   * @default os.tmpdir()
   */
  workDirectory?: string | undefined
  /**
   * Starts an empty node in `directory`, with `encryption` as its keys for encryption at rest. Resolves to a connection
   * from `open('caskade://…')` and a function that stops the node. The test restore needs a node for multi-master
   * buckets. Without this option it skips such buckets, and a backup that has any is not recorded as successfully
   * test-restored.
   */
  startNode?:
    | ((
        directory: string,
        encryption: EncryptionOptions | undefined,
      ) => Promise<{ database: Database; close(): Promise<void> }>)
    | undefined
  /** Called repeatedly while objects are read, and again during the test restore. */
  onProgress?: ((progress: RestoreProgress) => void) | undefined
}

/** The result of `verifyBackup`. */
export interface Verified {
  /** Number of objects that were checked. */
  readonly objects: number
  /** One message for each problem found, naming the affected object. Empty if the backup is intact. */
  readonly problems: readonly string[]
  /**
   * Result of the test restore. Present only if the `restore` option was set and no problem was found. It has
   * `multiMasterAt` only if multi-master buckets were restored.
   */
  readonly restored?: Partial<MultiMasterAge> & {
    /** The recovery point that was restored. */
    readonly at: Date
    /** Number of records restored. */
    readonly records: number
    /** Number of base backups, 1 or 2, from which the recovery point was reconstructed with identical results. */
    readonly bases: number
    /** Prefixes of the multi-master buckets that were skipped because `startNode` was not given. */
    readonly uncheckedBuckets?: readonly string[]
  }
}

/**
 * Reads and verifies every object that a restore may need, and optionally performs a test restore. Missing or corrupt
 * objects are reported in `problems` rather than thrown. An encrypted target needs the restore key.
 *
 * @throws `CASKADE_BAD_TARGET` if the target is invalid, has no backup, or rejects the credentials.
 * @throws `CASKADE_WRONG_KEY` if `key` is missing, is not the target's, or is a write key.
 * @throws `CASKADE_CORRUPTION` if the target's `repository.json` is corrupt.
 * @throws `CASKADE_UNAVAILABLE` if the object store is unreachable.
 * @example
 * ```ts
 * import { readFile } from 'node:fs/promises'
 * import { verifyBackup } from '@caskade/backup'
 *
 * const key = await readFile('restore.key', 'utf8')
 * const { problems } = await verifyBackup('./backups', { key, restore: true })
 * for (const problem of problems) console.error(problem)
 * ```
 */
export async function verifyBackup(target: string, options: VerifyOptions = {}): Promise<Verified> {
  using repository = await Repository.open(target, options)
  await repository.attach('contents')
  const contents = await repository.contents()
  const result = await readAll(repository, contents, options)
  if (result.problems.length > 0 && (await wasPruned(repository, contents))) return await verifyBackup(target, options)
  if (!options.restore || result.problems.length > 0) return result
  const workPath = await mkdtemp(join(options.workDirectory ?? tmpdir(), 'caskade-verify-'))
  try {
    const { problems, restored } = await prove(repository, contents, workPath, options)
    if (problems.length > 0) return { ...result, problems }
    if (restored.uncheckedBuckets !== undefined) return { ...result, restored }
    const earlier = await repository.target.list('proofs')
    const name = `proofs/${Date.now()}`
    await repository.write(name, Buffer.from(JSON.stringify(restored)))
    // Delete the records of older test restores on a best-effort basis: the credentials may not allow deletes, and only
    // the newest record matters.
    await repository.remove(earlier.filter((each) => each !== name)).catch(() => {})
    return { ...result, restored }
  } finally {
    await rm(workPath, { recursive: true, force: true })
  }
}

/**
 * Whether another process has pruned a base backup since `contents` was listed. If so, missing objects do not indicate
 * corruption.
 */
async function wasPruned({ target }: Repository, { bases }: RepositoryContents): Promise<boolean> {
  const present = await target.list('bases')
  return bases.some(({ name }) => !present.includes(name))
}

/** Describes, by the name of each piece that follows a gap, the changes in that gap. */
function gapsBefore(contents: RepositoryContents): Map<string, string> {
  const { bases, pieces, multiMasterPieces, clockSteps } = contents
  const gaps = new Map<string, string>()
  const chains = mergeSpans(pieces)
  const chainGaps = new Map(chains.slice(1).map(({ from }, i) => [from, gapAfter(contents, chains[i]!.to)]))
  for (const { name, from } of pieces) if (chainGaps.has(from)) gaps.set(name, chainGaps.get(from)!)
  // Multi-master pieces from before the oldest base may have been pruned.
  let end = bases[0]?.from ?? Number.POSITIVE_INFINITY
  for (const { name, from, to } of multiMasterPieces) {
    if (from > end)
      gaps.set(
        name,
        `the multi-master changes between ${isoTimeOf(clockSteps, end)} and ${isoTimeOf(clockSteps, from)}`,
      )
    end = Math.max(end, to)
  }
  return gaps
}

async function readAll(
  repository: Repository,
  contents: RepositoryContents,
  options: VerifyOptions,
): Promise<Verified> {
  const problems: string[] = []
  const recordProblem = (error: unknown): undefined => {
    if (codeOf(error) !== 'CASKADE_CORRUPTION') throw error
    problems.push((error as Error).message)
  }
  const usable = usableBases(contents).map(({ base }) => base)
  const pieces = [...contents.pieces, ...contents.multiMasterPieces]
  const objects = new Map<string, string | undefined>(pieces.map(({ name }) => [name, undefined]))
  for (const base of contents.bases) {
    if (!usable.includes(base))
      problems.push(`the base backup ${base.name} cannot be restored: ${gapAfter(contents, base.from)} are missing`)
    for (const { name, sha256 } of (await repository.summaryOf(base).catch(recordProblem))?.parts ?? [])
      objects.set(name, sha256)
  }
  const users = (await repository.usersObjects()).at(-1)
  if (users !== undefined) await repository.read(users.name).catch(recordProblem)
  if (contents.bases.length === 0) problems.push('no base backup is complete: the folder bases/ is empty')
  const gapBefore = gapsBefore(contents)
  let [done, records] = [0, 0]
  const read = async ([name, sha256]: [string, string | undefined]) => ({
    name,
    content: await repository.read(name, sha256).catch(recordProblem),
  })
  for await (const { name, content } of readAhead([...objects], 4, read)) {
    options.signal?.throwIfAborted()
    const isPiece = !name.startsWith('parts/')
    const gap = gapBefore.get(name)
    if (gap !== undefined && content?.[0] === pieceStart.followsAnother) problems.push(`${gap} are missing`)
    if (content !== undefined)
      for (const record of decodeRecords(content.subarray(Number(isPiece))))
        if (record.kind !== 'settings' && recordIs('counted', record)) records++
    options.onProgress?.({ done: ++done, total: objects.size, records })
  }
  return { objects: objects.size + contents.bases.length + Number(users !== undefined), problems }
}

/** A hash of the records that have not expired at `nowMs`, in any order. */
class Digest {
  sum = 0n
  readonly #nowMs: number

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add({ key, value, tag, expiresAt }: Pick<BackupRecord, 'key' | 'value' | 'tag' | 'expiresAt'>): void {
    if (expiresAt !== 0 && expiresAt <= this.#nowMs) return
    const record = encodeRecords([{ kind: 'put', key, value, tag, expiresAt, stamp: 0, time: 0 }])
    this.sum += BigInt(`0x${hash('sha256', record)}`)
  }
}

/** Returns the corruption that `caskade check` would report: bad checksums, unusable files and damaged collections. */
async function damageIn(store: Store): Promise<string[]> {
  const { errors, unusable } = await store.verify()
  if (errors.length + unusable.length > 0) return [...errors, ...unusable].map(({ message }) => message)
  return Array.from(
    damagedCollections(store),
    ({ key, message }) => `key ${JSON.stringify(Buffer.from(key).toString())}: ${message}`,
  )
}

interface Proof {
  readonly problems: readonly string[]
  readonly restored: NonNullable<Verified['restored']>
}

/**
 * Returns a random key for encrypting the test restore's files if the backup is encrypted, so that only this process
 * can read them.
 */
const throwawayKeys = ({ key }: VerifyOptions): EncryptionOptions | undefined =>
  key === undefined ? undefined : { keys: [newEncryptionKey()] }

/** Performs a test restore: multi-master keys go to a temporary node, and all other keys to a directory. */
async function prove(
  repository: Repository,
  contents: RepositoryContents,
  workPath: string,
  options: VerifyOptions,
): Promise<Proof> {
  const { problems, restored } = await proveStrong(repository, contents, workPath, options)
  const recoveryPoint = chooseRecoveryPoint(contents, undefined)
  const summary = await repository.summaryOf(recoveryPoint.base)
  const multiMaster = multiMasterPointOf(contents, recoveryPoint)
  const settings = await settingsAt(repository, recoveryPoint, summary, multiMaster)
  const prefixes = multiMasterPrefixes(settings)
  if (problems.length > 0 || prefixes.length === 0) return { problems, restored }
  const { startNode, key, signal, onProgress } = options
  if (startNode === undefined) return { problems, restored: { ...restored, uncheckedBuckets: prefixes } }
  const node = await startNode(join(workPath, 'node'), throwawayKeys(options))
  try {
    const client = clientOf(node.database)
    if (client === undefined)
      throw new TypeError("the option startNode must return a database that was opened with open('caskade://…')")
    await using pool = new JobPool(jobsOf())
    const { records, isEqual } = await proveBuckets(client, expiryOffsetMs(contents, Date.now()), {
      repository,
      recoveryPoint,
      summary,
      pool,
      directory: join(workPath, 'multi-master'),
      secret: key,
      multiMaster,
      settings,
      hasMultiMaster: true,
      signal,
      onProgress,
    })
    return {
      problems: isEqual
        ? []
        : [`the multi-master records of a test restore differ from those of ${recoveryPoint.base.name}`],
      restored: { ...restored, records: restored.records + records, ...ageOf(contents.clockSteps, multiMaster) },
    }
  } finally {
    await node.close()
  }
}

/**
 * Restores the newest recovery point to a directory and verifies the store. Then compares its records with those
 * reconstructed from the previous base backup, or from the same base if there is only one.
 */
async function proveStrong(
  repository: Repository,
  contents: RepositoryContents,
  workPath: string,
  options: VerifyOptions,
): Promise<Proof> {
  const { key, signal, onProgress } = options
  const encryption = throwawayKeys(options)
  const { base, chain, time } = chooseRecoveryPoint(contents, undefined)
  const directory = join(workPath, 'restored')
  await using destination = new DirectoryDestination(directory, signal, encryption)
  const { at, records } = await restoreTo(destination, repository, contents, {
    buckets: false,
    mayOmitAll: true,
    key,
    signal,
    onProgress,
  })
  await using store = await openStore(directory, { readOnly: true, encryption })
  const damage = await damageIn(store)
  const entries = store.scan()
  // Leave records that expire within the next minute out of both digests. The store's scan omits records that had
  // expired when it began, so the digests could otherwise differ.
  const nowMs = Math.max(lastCompleteMs(time), store.clock.now()) + 60_000
  const [actual, expected] = [new Digest(nowMs), new Digest(nowMs)]
  for await (const entry of entries) actual.add(entry)

  const other = basesInChain(contents, chain).findLast((each) => each.base !== base)?.base ?? base
  await using pool = new JobPool(jobsOf())
  const recoveryPoint = { base: other, chain, time }
  const summary = await repository.summaryOf(other)
  const multiMaster = multiMasterPointOf(contents, recoveryPoint)
  const readOptions = {
    repository,
    recoveryPoint,
    summary,
    multiMaster,
    settings: await settingsAt(repository, recoveryPoint, summary, multiMaster),
    hasMultiMaster: false,
    pool,
    directory: join(workPath, 'changes'),
    secret: key,
    signal,
    onProgress,
  }
  for await (const { window } of new RecoveryPointReader(readOptions).windows({ slices: 0 }))
    for (const record of decodeRecords(mergeWindow(window))) expected.add(record)
  const problems = damage.map((what) => `a restore from ${base.name} is damaged: ${what}`)
  if (actual.sum !== expected.sum)
    problems.push(`the records restored from ${base.name} differ from those restored from ${other.name}`)
  return { problems, restored: { at, records, bases: other === base ? 1 : 2 } }
}
