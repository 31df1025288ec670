import { lstat, readdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { bucketBlocksIn } from '@caskade/backup/internal'
import { type AbortOptions, type Catalog, type EncryptionOptions, LockedError, type Store } from '@caskade/engine'
import { refuseUnfinishedRestore } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import { destroyBackup, unfinishedMarker, writeBackup } from './backup-directory.js'
import type { ListedBuckets } from './bucket-backup.js'
import type { ClusterCheckpoint } from './cluster-checkpoint.js'
import { TargetState } from './target-state.js'

/** A backup name begins with a letter or digit and has no slash, so it is never a path, a hidden file or a flag. */
const validNamePattern = /^[a-z0-9][a-z0-9._-]{0,99}$/i
/** Matches the names that `datedName` generates. Such names sort chronologically. */
const datedNamePattern = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d-\d{3}Z$/
/**
 * Returns the default backup name, a timestamp. It has no colons, which `scp` and `rsync` would read as the end of a
 * host name.
 */
const datedName = (ms: number) => new Date(ms).toISOString().replace(/[:.]/g, '-')

/**
 * Options for one backup. If `signal` aborts, the backup rejects with the signal's reason and its files are removed.
 */
export interface BackupRequest extends AbortOptions {
  /** Name of the backup's directory. Defaults to a timestamp. */
  name?: string | undefined
  /**
   * Number of timestamp-named backups to retain. Older ones are removed after this backup. By default all are retained.
   */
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
  /** The object that writes the checkpoint. Defaults to `store`. */
  source?: Pick<ClusterCheckpoint, 'checkpoint'> | undefined
  target?: TargetState
  /** The store's encryption options. */
  encryption?: EncryptionOptions | undefined
  /** Parent directory of the backups. Defaults to the data directory's path followed by `-backups`. */
  directory?: string | undefined
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  clock: () => number
  /** Returns the database's current catalog. Defaults to that of `store`. */
  catalog?: () => Catalog | undefined
  /** Returns the bucket settings and multi-master records to back up. */
  listBuckets?: (options: AbortOptions) => ListedBuckets
  onMade?: (backup: Backup) => void
}

/**
 * Creates a node's backups and removes old ones. `BGSAVE`, `SAVE`, the HTTP checkpoint route and `caskade backup` call
 * `make`.
 *
 * Each backup is a checkpoint in its own subdirectory of `directory`. Only one backup runs at a time, and a failed one
 * leaves no files. Retention never removes a backup with a custom name, or one that another process has open.
 */
export class Backups {
  readonly directory: string
  /** The reported state of the continuous backup, which a separate client process runs. */
  readonly target: TargetState
  readonly #store: Store
  readonly #source: Pick<ClusterCheckpoint, 'checkpoint'>
  readonly #clock: () => number
  readonly #encryption: EncryptionOptions | undefined
  readonly #catalog: () => Catalog | undefined
  readonly #listBuckets: BackupsOptions['listBuckets']
  readonly #onMade: (backup: Backup) => void
  /** Start time of the running backup, in milliseconds since the Unix epoch, or `undefined` if none is running. */
  runningSince: number | undefined
  /** Completion time of the latest backup. As in Redis, it is the startup time until the first backup. */
  completedAt: number
  /** The store's write count at the start of the latest successful backup. */
  #writesSaved: number
  /** Duration of the latest successful backup, or -1 if there has been none. */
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
    catalog = () => store.bareCatalog?.value,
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
    this.#catalog = catalog
    this.#listBuckets = listBuckets
    this.completedAt = clock()
    this.#writesSaved = this.#writes
  }

  get #writes(): number {
    const { writes, sequence } = this.#store.stats()
    return writes ?? sequence
  }

  /** Number of writes since the latest successful backup began. */
  get writesUnsaved(): number {
    return this.#writes - this.#writesSaved
  }

  /**
   * Creates a backup, then removes old ones beyond `request.keep`. Rejects with a `RequestError` or the store's error.
   * A failed backup leaves no files, but the new backup stays if only the removal of old ones fails.
   */
  async make(request: BackupRequest = {}): Promise<Backup> {
    const startedAt = this.#clock()
    const { name = datedName(startedAt), keep = Number.POSITIVE_INFINITY } = request
    if (!validNamePattern.test(name))
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        'a backup name must have at most 100 characters, and only letters, digits, ".", "_" or "-", got ' +
          `${JSON.stringify(name)}`,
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
      // Remove unfinished backups of crashed processes first, to free disk space. Errors are ignored here, because the
      // second `#removeOld` call reports them.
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
    const checkWhole = () => refuseUnfinishedRestore(this.#store.directory, this.#catalog())
    try {
      checkWhole()
      await this.#write(path, options, checkWhole)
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

  async #write(path: string, options: AbortOptions, checkWhole: () => void): Promise<void> {
    const { blocks, checkUnchanged, hasMoved, omits, sweep } = this.#listBuckets?.(options) ?? {}
    // Fall back to the data directory's `BUCKETS` file. After a restore, the bucket settings and multi-master records
    // exist only in that file until a node has loaded it.
    const buckets = blocks ?? bucketBlocksIn(this.#store.directory, this.#encryption)
    const checkpoint = async (to: string): Promise<void> => {
      await this.#source.checkpoint(to, { ...options, omits })
      try {
        checkUnchanged?.()
        checkWhole()
      } catch (error) {
        await destroyBackup(to)
        throw error
      }
    }
    try {
      await writeBackup(path, checkpoint, buckets, this.#encryption, sweep)
    } catch (error) {
      // A move changes the recorded buckets only near its beginning and its end.
      if (!hasMoved?.() || options.signal?.aborted) throw error
      await this.#write(path, options, checkWhole)
    }
  }

  async #requireUnusedName(name: string, path: string): Promise<void> {
    const existing = await lstat(path).catch(ignoreMissing)
    // The name of an unfinished backup may be reused.
    if (existing === undefined || (existing.isDirectory() && (await readdir(path)).includes(unfinishedMarker))) return
    throw new RequestError(
      'CASKADE_BACKUP_EXISTS',
      `${name} already exists in ${this.directory}: choose another name, or omit the name to use the current date`,
    )
  }

  /**
   * Removes incomplete timestamp-named backups, and the oldest complete ones beyond `keep`. Returns the names of the
   * complete backups removed. `currentName` is never removed, even if a wrong clock makes it look old.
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
      // `destroyBackup` removes CURRENT first, so a partly removed backup counts as incomplete.
      const isComplete = files.includes('CURRENT') && !files.includes(unfinishedMarker)
      if (isComplete && ++completeCount <= keep) continue
      try {
        await destroyBackup(path)
        if (isComplete) removed.push(name)
      } catch (error) {
        // Skip a backup that another process is reading or writing. The next backup retries the removal.
        if (!(error instanceof LockedError)) throw error
      }
    }
    return removed
  }
}

function removalFailed(path: string, error: unknown): never {
  const reason = Error.isError(error) ? error.message : String(error)
  throw new RequestError('CASKADE_IO', `the backup ${path} is complete, but an old one could not be removed: ${reason}`)
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error
}
