import { createHash } from 'node:crypto'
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
import { checkNonNegative, jobsOf } from './backup-options.js'
import { type BackupRecord, decodeRecords, encodeRecords } from './backup-record-format.js'
import { proveBuckets } from './bucket-proof.js'
import {
  basesInChain,
  chooseRecoveryPoint,
  completeBases,
  gapAfter,
  lastCompleteMs,
  restorableSpans,
  usableBases,
} from './coverage-policy.js'
import { DirectoryDestination } from './directory-destination.js'
import { codeOf } from './errors.js'
import { JobPool } from './job-pool.js'
import type { RepositoryContents } from './object-name-format.js'
import { pieceStart } from './piece-writer.js'
import { pruneRepository } from './pruning.js'
import { readAhead } from './read-ahead.js'
import { mergeWindow } from './record-merge.js'
import { allBuckets, type RestoreProgress, recoveryPointWindows, settingsAt } from './recovery-point-reader.js'
import { multiMasterPrefixes, Repository, type TargetOptions } from './repository.js'
import { restoreTo } from './restore-run.js'
import { clientOf, type Database } from './source.js'

/* What can be done with a target alone: list, prune and verify. */

export interface BackupList {
  /** Every moment in these can be restored. */
  readonly spans: readonly { readonly from: Date; readonly to: Date }[]
  /** In the present past, the moments in these may lack earlier writes, because a clock was wrong or writes were lost. */
  readonly unsure: readonly { readonly from: Date; readonly to: Date }[]
  /** The first moment of each base. */
  readonly bases: readonly Date[]
  /** When the newest base began. Multi-master keys, if there are any, have the writes up to this time. */
  readonly multiMasterAt: Date | undefined
  /** When `verifyBackup` has last restored it. */
  readonly provenAt: Date | undefined
}

const dateOf = (time: number) => new Date(lastCompleteMs(time))
const datesOf = (spans: readonly TimeSpan[]) => spans.map(({ from, to }) => ({ from: dateOf(from), to: dateOf(to) }))

/** Needs no key. */
export async function listBackup(target: string, options: TargetOptions = {}): Promise<BackupList> {
  using repository = await Repository.open(target, options)
  await repository.attach('names')
  const contents = await repository.contents()
  const provenAt = await repository.lastProof()
  const newest = completeBases(contents).at(-1)?.base
  return {
    spans: datesOf(restorableSpans(contents)),
    bases: [...new Set(completeBases(contents).map(({ base }) => base))].map(({ to }) => dateOf(to)),
    unsure: datesOf(usableBases(contents).at(-1)?.chain.unsure ?? []),
    multiMasterAt: newest && dateOf(newest.from),
    provenAt: provenAt === 0 ? undefined : new Date(provenAt),
  }
}

/** Removes what only moments need that are more than `keepMs` older than the newest one. Needs no key. */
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

export interface VerifyOptions extends TargetOptions {
  /** Also restores the newest moment, and notes in the target that this has worked. */
  restore?: boolean | undefined
  /** Where that happens. Default: the directory for temporary files. */
  workDirectory?: string | undefined
  /**
   * Starts an empty node in this directory, with these keys for its files, and connects to it. Only a node can hold
   * multi-master buckets. Without this option they are not restored, and a target that has some is not noted as proven.
   */
  startNode?:
    | ((
        directory: string,
        encryption: EncryptionOptions | undefined,
      ) => Promise<{ database: Database; close(): Promise<void> }>)
    | undefined
  onProgress?: ((progress: RestoreProgress) => void) | undefined
}

export interface Verified {
  readonly objects: number
  /** Each names an object. */
  readonly problems: readonly string[]
  readonly restored?: {
    readonly at: Date
    readonly records: number
    /** From how many the moment was made, with the same result. */
    readonly bases: number
    /** As in the result of `restore`. */
    readonly multiMasterAt?: Date
    /** Prefixes of the multi-master buckets that were not restored, for lack of `startNode`. */
    readonly uncheckedBuckets?: readonly string[]
  }
}

/** Reads every object that a restore may need. */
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
    // Credentials may lack the right to delete, and only the newest proof counts.
    await repository.remove(earlier.filter((each) => each !== name)).catch(() => {})
    return { ...result, restored }
  } finally {
    await rm(workPath, { recursive: true, force: true })
  }
}

/** Whether a runner has removed a base since these contents were listed. Its objects were then rightly missing. */
async function wasPruned({ target }: Repository, { bases }: RepositoryContents): Promise<boolean> {
  const present = await target.list('bases')
  return bases.some(({ name }) => !present.includes(name))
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
  const objects = new Map<string, string | undefined>(contents.pieces.map(({ name }) => [name, undefined]))
  for (const base of contents.bases) {
    if (!usable.includes(base)) problems.push(`the base ${base.name} lacks ${gapAfter(contents, base.from)}`)
    for (const { name, sha256 } of (await repository.summaryOf(base).catch(recordProblem))?.parts ?? [])
      objects.set(name, sha256)
  }
  if (contents.bases.length === 0) problems.push('there is no object in bases/: no base is complete')
  const chains = mergeSpans(contents.pieces)
  const gapBefore = new Map(chains.slice(1).map(({ from }, i) => [from, gapAfter(contents, chains[i]!.to)]))
  let [done, records] = [0, 0]
  const read = async ([name, sha256]: [string, string | undefined]) => ({
    name,
    content: await repository.read(name, sha256).catch(recordProblem),
  })
  for await (const { name, content } of readAhead([...objects], 4, read)) {
    options.signal?.throwIfAborted()
    const isPiece = name.startsWith('changes/')
    const gap = isPiece ? gapBefore.get(Number(name.slice(8, 24))) : undefined
    if (gap !== undefined && content?.[0] === pieceStart.followsAnother) problems.push(`${gap} are missing`)
    if (content !== undefined)
      for (const record of decodeRecords(content.subarray(Number(isPiece))))
        if (record.kind !== 'settings' && recordIs('counted', record)) records++
    options.onProgress?.({ done: ++done, total: objects.size, records })
  }
  return { objects: objects.size + contents.bases.length, problems }
}

/** Of the records that have not expired at `nowMs`, in their order. */
class Digest {
  readonly #hash = createHash('sha256')
  readonly #nowMs: number

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  add({ key, value, tag, expiresAt }: Pick<BackupRecord, 'key' | 'value' | 'tag' | 'expiresAt'>): void {
    if (expiresAt !== 0 && expiresAt <= this.#nowMs) return
    this.#hash.update(encodeRecords([{ kind: 'put', key, value, tag, expiresAt, stamp: 0, time: 0 }]))
  }

  end(): string {
    return this.#hash.digest('hex')
  }
}

/** What `caskade check` finds. */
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

/** What is restored from an encrypted target gets a key that only this process has. */
const throwawayKeys = ({ key }: VerifyOptions): EncryptionOptions | undefined =>
  key === undefined ? undefined : { keys: [newEncryptionKey()] }

/** Restores the strong keys to a directory, and the multi-master keys to a node. */
async function prove(
  repository: Repository,
  contents: RepositoryContents,
  workPath: string,
  options: VerifyOptions,
): Promise<Proof> {
  const { problems, restored } = await proveStrong(repository, contents, workPath, options)
  const recoveryPoint = chooseRecoveryPoint(contents, undefined)
  const summary = await repository.summaryOf(recoveryPoint.base)
  const settings = (await settingsAt(repository, recoveryPoint)) ?? summary
  const prefixes = multiMasterPrefixes(settings)
  if (problems.length > 0 || prefixes.length === 0) return { problems, restored }
  const { startNode, signal, onProgress } = options
  if (startNode === undefined) return { problems, restored: { ...restored, uncheckedBuckets: prefixes } }
  const node = await startNode(join(workPath, 'node'), throwawayKeys(options))
  try {
    const client = clientOf(node.database)
    if (client === undefined) throw new TypeError("the database of startNode is what open('caskade://…') has returned")
    const { records, isEqual } = await proveBuckets(client, { repository, summary, settings, signal, onProgress })
    return {
      problems: isEqual ? [] : [`a restore has other multi-master records than ${recoveryPoint.base.name}`],
      restored: { ...restored, records: restored.records + records, multiMasterAt: dateOf(recoveryPoint.base.from) },
    }
  } finally {
    await node.close()
  }
}

/** Restores the newest moment, checks the store, and compares it with what the base before gives, or the same base if it is the only one. */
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
    key,
    signal,
    onProgress,
  })
  await using store = await openStore(directory, { readOnly: true, encryption })
  const damage = await damageIn(store)
  const entries = store.scan()
  // A minute ahead, since a scan hides the records that have expired when it begins.
  const nowMs = Math.max(at.getTime(), store.clock.now()) + 60_000
  const [actual, expected] = [new Digest(nowMs), new Digest(nowMs)]
  for await (const entry of entries) actual.add(entry)

  const other = basesInChain(contents, chain).findLast((each) => each.base !== base)?.base ?? base
  await using pool = new JobPool(jobsOf())
  const readOptions = {
    repository,
    recoveryPoint: { base: other, chain, time },
    summary: await repository.summaryOf(other),
    pool,
    directory: join(workPath, 'changes'),
    secret: key,
    omittedBuckets: allBuckets,
    signal,
    onProgress,
  }
  for await (const { window } of recoveryPointWindows(readOptions, { slices: 0 }))
    for (const record of decodeRecords(mergeWindow(window))) expected.add(record)
  const problems = damage.map((what) => `a restore from ${base.name} is damaged: ${what}`)
  if (actual.end() !== expected.end())
    problems.push(`a restore from ${base.name} has other records than ${other.name} gives`)
  return { problems, restored: { at, records, bases: other === base ? 1 : 2 } }
}
