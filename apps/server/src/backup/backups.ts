import { lstat, readdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { type AbortOptions, type EncryptionOptions, LockedError, type Store } from '@caskade/engine'
import { RequestError } from '../keyspace/request-error.js'
import { destroyBackup, unfinishedMarker, writeBackup } from './backup-directory.js'
import { type BucketBlocks, bucketBlocksIn } from './bucket-file.js'
import { TargetState } from './target-state.js'

/** Begins with a letter or a digit and has no slash, so it is never a path, a hidden file or a flag. */
const validNamePattern = /^[a-z0-9][a-z0-9._-]{0,99}$/i
/** The names that `datedName` makes. They sort by time. */
const datedNamePattern = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/
/** No colons: `scp` and `rsync` would take what is before one for a host. */
const datedName = (ms: number) => new Date(ms).toISOString().replace(/[:.]/g, '-')

/** When `signal` aborts, the backup rejects with its reason, and nothing of it is left. */
export interface BackupRequest extends AbortOptions {
  /** Default: the date. */
  name?: string | undefined
  /** Afterwards, remove the oldest backups with a dated name beyond so many. Default: they all stay. */
  keep?: number | undefined
}

export interface Backup {
  name: string
  path: string
  /** Names of old backups that were removed. */
  removed: string[]
}

export interface BackupsOptions {
  store: Store
  /** What makes the copy. Default: the store. */
  source?: Pick<Store, 'checkpoint'> | undefined
  target?: TargetState
  /** That of the store. */
  encryption?: EncryptionOptions | undefined
  /** Default: beside the data directory, with `-backups` after its name. */
  directory?: string | undefined
  /** Milliseconds since the epoch. */
  clock: () => number
  /** `undefined`: there are none. */
  listBuckets?: (options: AbortOptions) => BucketBlocks | undefined
  onMade?: (backup: Backup) => void
}

/** Makes backups of a store, one at a time. Each is a checkpoint: an engine directory below `directory`. */
export class Backups {
  readonly directory: string
  /** Of continuous backups, which a client makes. */
  readonly target: TargetState
  readonly #store: Store
  readonly #source: Pick<Store, 'checkpoint'>
  readonly #clock: () => number
  readonly #encryption: EncryptionOptions | undefined
  readonly #listBuckets: BackupsOptions['listBuckets']
  readonly #onMade: (backup: Backup) => void
  /** When the running backup began, in milliseconds since the epoch. */
  runningSince: number | undefined
  /** When the latest backup was complete; before the first one, when the store was opened, as in Redis. */
  completedAt: number
  /** The store's writes when the latest complete backup began. */
  #writesSaved: number
  /** How long the latest one took; -1: there was none. */
  lastDurationMs = -1
  latestFailed = false
  completed = 0

  constructor({
    store,
    source = store,
    target = new TargetState(),
    directory = `${store.directory}-backups`,
    clock,
    encryption,
    listBuckets,
    onMade = () => {},
  }: BackupsOptions) {
    this.directory = resolve(directory)
    this.#store = store
    this.#source = source
    this.target = target
    this.#clock = clock
    this.#encryption = encryption
    this.#onMade = onMade
    this.#listBuckets = listBuckets
    this.completedAt = clock()
    this.#writesSaved = this.#writes
  }

  get #writes(): number {
    const { writes, sequence } = this.#store.stats()
    return writes ?? sequence
  }

  /** Since the latest complete backup began. */
  get writesUnsaved(): number {
    return this.#writes - this.#writesSaved
  }

  /** Rejects with a `RequestError`, or with what the store threw; then nothing of the backup is left. */
  async make(request: BackupRequest = {}): Promise<Backup> {
    const startedAt = this.#clock()
    const { name = datedName(startedAt), keep = Number.POSITIVE_INFINITY } = request
    if (!validNamePattern.test(name))
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `a backup has a name, not a path: up to 100 letters, digits, ".", "_" and "-", not ${JSON.stringify(name)}`,
      )
    if (this.runningSince !== undefined)
      throw new RequestError(
        'CASKADE_BACKUP_RUNNING',
        `another backup has been running since ${new Date(this.runningSince).toISOString()}: try again when it is complete`,
      )
    this.runningSince = startedAt
    try {
      const path = join(this.directory, name)
      await this.#requireUnusedName(name, path)
      // What a killed process left may take the space that this backup needs. If it cannot be removed, the call below tells.
      await this.#removeOld(name, Number.POSITIVE_INFINITY).catch(() => {})
      await this.#checkpoint(path, startedAt, request)
      const removed = await this.#removeOld(name, keep).catch((error) => removalFailed(path, error))
      const backup = { name, path, removed }
      this.#onMade(backup)
      return backup
    } finally {
      this.runningSince = undefined
    }
  }

  async #checkpoint(path: string, startedAt: number, options: AbortOptions): Promise<void> {
    const writes = this.#writes
    try {
      // A restored directory has a file of them until a node has loaded it.
      const buckets = this.#listBuckets?.(options) ?? bucketBlocksIn(this.#store.directory, this.#encryption)
      await writeBackup(path, (to) => this.#source.checkpoint(to, options), buckets, this.#encryption)
    } catch (error) {
      this.latestFailed = true
      throw error
    }
    this.latestFailed = false
    this.completed++
    this.#writesSaved = writes
    this.completedAt = this.#clock()
    this.lastDurationMs = this.completedAt - startedAt
  }

  async #requireUnusedName(name: string, path: string): Promise<void> {
    const existing = await lstat(path).catch(ignoreMissing)
    // An unfinished one is made anew.
    if (existing === undefined || (existing.isDirectory() && (await readdir(path)).includes(unfinishedMarker))) return
    throw new RequestError(
      'CASKADE_BACKUP_EXISTS',
      `there is already a ${name} in ${this.directory}: choose another name, or none for one with the date`,
    )
  }

  /**
   * Removes dated backups that are not whole, and the oldest of the others beyond `keep`. Returns the names of the latter.
   * `currentName` stays, whatever the clock said when it was made.
   */
  async #removeOld(currentName: string, keep: number): Promise<string[]> {
    const entries = (await readdir(this.directory, { withFileTypes: true }).catch(ignoreMissing)) ?? []
    const names = entries
      .filter((entry) => entry.isDirectory() && datedNamePattern.test(entry.name) && entry.name !== currentName)
      .map(({ name }) => name)
    const removed: string[] = []
    let completeCount = datedNamePattern.test(currentName) ? 1 : 0
    for (const name of names.sort().reverse()) {
      const path = join(this.directory, name)
      const files = await readdir(path)
      // `destroyBackup` removes CURRENT first.
      const isComplete = files.includes('CURRENT') && !files.includes(unfinishedMarker)
      if (isComplete && ++completeCount <= keep) continue
      try {
        await destroyBackup(path)
        if (isComplete) removed.push(name)
      } catch (error) {
        // Somebody reads it, or another process is writing it. The next backup tries again.
        if (!(error instanceof LockedError)) throw error
      }
    }
    return removed
  }
}

function removalFailed(path: string, error: unknown): never {
  const reason = error instanceof Error ? error.message : String(error)
  throw new RequestError('CASKADE_IO', `the backup ${path} is complete, but an old one could not be removed: ${reason}`)
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}
