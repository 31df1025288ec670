import type { Catalog } from '@caskade/engine'
import { checkSha256, type ObjectBinding, openObject, sealObject } from './backup-object-format.js'
import { hasEnclosingBucket } from './bucket-layout.js'
import { BackupError, damaged } from './errors.js'
import type { JobPool } from './job-pool.js'
import type { SerializedBinding } from './jobs.js'
import { type BackupKey, parseKey } from './keys.js'
import { type Base, contentsOf, type RepositoryContents, timeText } from './object-name-format.js'
import { readAhead } from './read-ahead.js'
import { openTarget, type S3Options, type Target } from './target.js'
import { type Logins, type UsersObject, usersFolder, usersObjectsOf } from './users-format.js'

/** Options that all backup functions accept. */
export interface TargetOptions {
  /**
   * Contents of a key file, as `newKeys` returns them. `backup` accepts the write key or the restore key, while
   * `restore` and `verifyBackup` need the restore key. Omit it for an unencrypted target.
   */
  key?: string | undefined
  /** Connection settings for an `s3://` target. */
  s3?: S3Options | undefined
  /** Cancels the operation, which then rejects with the signal's reason. A continuous `backup` resolves instead. */
  signal?: AbortSignal | undefined
}

/**
 * The settings of a bucket (a key prefix with its own replication settings) as the HTTP API gives them, without the
 * bucket's state.
 */
export interface BucketSettings {
  readonly prefix: string
  readonly kind: 'strong' | 'multi-master'
  readonly n?: number
  readonly rule?: string
  readonly siblingsMax?: number
  readonly ttlSeconds?: number
}

export const multiMasterPrefixes = ({ buckets }: DatabaseSettings): string[] =>
  buckets.filter(({ kind }) => kind === 'multi-master').map(({ prefix }) => prefix)

export const isMoving = ({ moves = [] }: Pick<DatabaseSettings, 'moves'>): boolean =>
  moves.some(({ endTime }) => endTime === undefined)

/** Returns the moves that had not ended by the hybrid time. */
export const movesAfter = ({ moves = [] }: Pick<DatabaseSettings, 'moves'>, time: number): Move[] =>
  moves.filter(({ endTime = Number.POSITIVE_INFINITY }) => endTime > time)

/** Whether the history may have changes of multi-master keys after the hybrid time. */
export const hasMultiMasterAfter = (settings: DatabaseSettings, time: number): boolean =>
  multiMasterPrefixes(settings).length + movesAfter(settings, time).length > 0

/**
 * A database's metadata: its catalog (id, index definitions, history and eviction settings) and its bucket settings.
 */
export interface DatabaseSettings {
  /** The node adds `logins`, so that a runner of any release stores it. Release 0.6.0 and earlier ones do not. */
  readonly catalog: (Catalog & { readonly logins?: Logins }) | undefined
  /** While keys move, these give them the one of their two buckets that can hold them all. */
  readonly buckets: readonly BucketSettings[]
  /** The running move and the latest past ones. Absent if there have been none. */
  readonly moves?: readonly Move[] | undefined
}

/** A move of keys to another store: docs/internals/backup-formats.md#keys-that-move. */
export interface Move {
  /** A prefix of all its keys. */
  readonly prefix: string
  /** A hybrid time after all its changes. Absent while it runs. */
  readonly endTime?: number
}

export interface BasePart {
  readonly name: string
  /** SHA-256 of the stored object, in hexadecimal. */
  readonly sha256: string
  readonly records: number
  /** The last key outside multi-master buckets in this data object or an earlier one, in base64. */
  readonly lastKey: string
}

export interface BaseSummary extends DatabaseSettings {
  readonly parts: readonly BasePart[]
}

const metadataName = 'repository.json'
/**
 * Format versions of a backup. With `timelines`, object names may contain timeline ids, which identify the periods
 * between database restarts. With `nestedBuckets`, the settings may satisfy `hasEnclosingBucket`. With
 * `redoRecords`, collections may have those. With `moves`, keys may have changed their store.
 */
export const formats = { first: 1, timelines: 2, nestedBuckets: 3, redoRecords: 4, moves: 4 } as const

interface RepositoryMetadata {
  readonly format: number
  readonly databaseId: string
  readonly keyFingerprint: string | null
}

/**
 * One database's backup in S3 or a directory (the "target"): see docs/internals/backup-formats.md. It owns the
 * connection to the target and the encryption key, maintains `repository.json`, and encrypts and decrypts objects.
 *
 * Backups, restores, verification and pruning all access the target through it. Objects are authenticated together with
 * the database id, so `claim` or `attach` must be called before any object is read or written.
 */
export class Repository implements Disposable {
  readonly location: string
  readonly target: Target
  readonly #key: BackupKey | undefined
  readonly #keyText: string | undefined
  #databaseId = ''
  /** The latest call of `raiseFormat`. Calls take turns, or a lower version could overwrite a higher one. */
  #raising: Promise<unknown> = Promise.resolve()

  private constructor(target: Target, key: BackupKey | undefined, keyText: string | undefined) {
    this.#keyText = keyText
    this.location = target.place
    this.target = target
    this.#key = key
  }

  /** Parses the key and opens the target. Call `claim` (to write) or `attach` (to read) next. */
  static async open(location: string, { key, s3, signal }: TargetOptions): Promise<Repository> {
    const parsed = key === undefined ? undefined : parseKey(key)
    return new Repository(await openTarget(location, s3, signal), parsed, key)
  }

  get databaseId(): string {
    return this.#databaseId
  }

  /**
   * Checks before writing that the backup location belongs to this database and encryption key. An empty location is
   * initialised for them.
   */
  async claim(databaseId: string): Promise<void> {
    let metadata = await this.#readMetadata()
    if (metadata === undefined) {
      // If the location has base backups but no `repository.json`, they could belong to any database. Recreate the file
      // only if this process has already confirmed that the location belongs to this database.
      if (this.#databaseId !== databaseId && (await this.target.list('bases')).length > 0)
        throw damaged(metadataName, 'is missing')
      const initial: RepositoryMetadata = {
        format: formats.first,
        databaseId,
        keyFingerprint: this.#key?.fingerprint ?? null,
      }
      await this.#putMetadata(initial)
      metadata = (await this.#readMetadata()) ?? initial
    }
    this.#checkWriter(metadata, databaseId)
    this.#databaseId = databaseId
  }

  /**
   * Raises the backup's format version. Call it before writing the first object that needs that version: earlier
   * releases would ignore or misread such objects, and silently restore other records.
   */
  raiseFormat(format: number): Promise<void> {
    const raised = this.#raising.then(async () => {
      const metadata = await this.#readMetadata()
      if (metadata !== undefined && metadata.format < format) await this.#putMetadata({ ...metadata, format })
    })
    this.#raising = raised.catch(() => {})
    return raised
  }

  /** Call it before writing an object with these settings. */
  async raiseFormatFor({ buckets, moves }: DatabaseSettings): Promise<void> {
    if (moves !== undefined) await this.raiseFormat(formats.moves)
    else if (hasEnclosingBucket(buckets)) await this.raiseFormat(formats.nestedBuckets)
  }

  #putMetadata(metadata: RepositoryMetadata): Promise<void> {
    return this.target.put(metadataName, Buffer.from(`${JSON.stringify(metadata)}\n`))
  }

  /**
   * Checks that the target holds a backup, before reading. The restore key is required only if `needs` is `'contents'`,
   * because object names are not encrypted.
   */
  async attach(needs: 'names' | 'contents'): Promise<void> {
    const metadata = await this.#readMetadata()
    if (metadata === undefined)
      throw new BackupError('CASKADE_BAD_TARGET', `there is no backup in ${this.location}: it has no ${metadataName}`)
    this.#databaseId = metadata.databaseId
    if (needs === 'names') return
    this.#checkKey(metadata)
    if (this.#key !== undefined && this.#key.privateKey === undefined)
      throw new BackupError('CASKADE_WRONG_KEY', 'backups cannot be read with write.key: use restore.key')
  }

  /**
   * Throws if the backup location belongs to another database or encryption key. Resolves to whether `repository.json`
   * exists. A backup calls this before it enables the database's change history, so the database may not have an id
   * yet.
   */
  async probe(databaseId: () => Promise<string | undefined>): Promise<boolean> {
    const metadata = await this.#readMetadata()
    if (metadata !== undefined) this.#checkWriter(metadata, await databaseId())
    return metadata !== undefined
  }

  #checkWriter(metadata: RepositoryMetadata, databaseId: string | undefined): void {
    if (metadata.databaseId !== databaseId)
      throw new BackupError(
        'CASKADE_BAD_TARGET',
        `${this.location} contains the backups of another database, or of this one before it was restored: ` +
          'choose another path',
      )
    this.#checkKey(metadata)
  }

  #checkKey({ keyFingerprint }: RepositoryMetadata): void {
    const given = this.#key?.fingerprint ?? null
    if (given === keyFingerprint) return
    const has = keyFingerprint === null ? 'is not encrypted' : `is encrypted with the key ${keyFingerprint}`
    const got = given === null ? 'no key was given' : `the given key is ${given}`
    throw new BackupError('CASKADE_WRONG_KEY', `${this.location} ${has}, but ${got}`)
  }

  async #readMetadata(): Promise<RepositoryMetadata | undefined> {
    const bytes = await this.target.get(metadataName)
    if (bytes === undefined) return undefined
    let metadata: RepositoryMetadata | undefined
    try {
      metadata = JSON.parse(bytes.toString())
    } catch {}
    const known: number[] = Object.values(formats)
    if (metadata && known.includes(metadata.format) && /^[0-9a-f]{32}$/.test(metadata.databaseId)) return metadata
    if (Number(metadata?.format) > Math.max(...known))
      throw new BackupError(
        'CASKADE_BAD_TARGET',
        `${this.location} was written by a later release: upgrade Caskade to read it`,
      )
    throw damaged(metadataName, 'is damaged')
  }

  /**
   * Lists the backup's objects. If the hybrid timestamp `from` is given, the listing is partial: it has all base
   * backups, but may omit data objects from before `from`, and omits the marker objects in `unsure/`, `takeovers/` and `clock/`.
   */
  async contents(from?: number): Promise<RepositoryContents> {
    const { target } = this
    const newer = (folder: string) =>
      target.list(folder, from === undefined ? undefined : `${folder}/${timeText(from)}`)
    // List in the reverse order of writing, so that no object is listed without the objects that it depends on.
    const lists = [
      await target.list('bases'),
      await newer('parts'),
      await newer('changes'),
      await newer('multi-master'),
    ]
    if (from === undefined)
      lists.push(await target.list('unsure'), await target.list('takeovers'), await target.list('clock'))
    return contentsOf(lists.flat())
  }

  async usersObjects(): Promise<UsersObject[]> {
    return usersObjectsOf(await this.target.list(usersFolder))
  }

  /** Returns the time of the last successful test restore, in milliseconds since the epoch, or 0 if there was none. */
  async lastProof(): Promise<number> {
    const times = (await this.target.list('proofs')).map((name) => Number(/^proofs\/(\d+)$/.exec(name)?.[1] ?? 0))
    return times.reduce((a, b) => Math.max(a, b), 0)
  }

  #bindingOf(name: string): ObjectBinding {
    return { databaseId: this.#databaseId, name, key: this.#key, isForWriter: name.endsWith('.progress') }
  }

  /**
   * Returns the database id, name and key with which an object is encrypted, in a form that can be sent to a worker
   * thread.
   */
  serializedBindingOf(name: string): SerializedBinding {
    return { ...this.#bindingOf(name), key: this.#keyText }
  }

  async write(name: string, content: Uint8Array): Promise<void> {
    await this.target.put(name, await sealObject(content, this.#bindingOf(name)))
  }

  async #get(name: string): Promise<Buffer> {
    const object = await this.target.get(name)
    if (object === undefined) throw damaged(name, 'is missing')
    return object
  }

  async read(name: string, sha256?: string): Promise<Buffer> {
    const object = await this.#get(name)
    checkSha256(object, name, sha256)
    return openObject(object, this.#bindingOf(name))
  }

  /** Reads an object like `read`, but verifies, decrypts and decompresses it in the job pool. */
  async readInJob(pool: JobPool, name: string, sha256?: string): Promise<Uint8Array> {
    const bytes = await this.#get(name)
    return (await pool.run('open', { bytes, sha256, binding: this.serializedBindingOf(name) }, bytes.length)).bytes
  }

  async summaryOf({ name }: Base): Promise<BaseSummary> {
    return JSON.parse((await this.read(name)).toString())
  }

  async remove(names: readonly string[]): Promise<void> {
    for await (const _ of readAhead(names, 8, (name) => this.target.delete(name)));
  }

  [Symbol.dispose](): void {
    this.target.close()
  }
}
