import type { Catalog } from '@caskade/engine'
import { checkSha256, type ObjectBinding, openObject, sealObject } from './backup-object-format.js'
import { BackupError, damaged } from './errors.js'
import type { JobPool } from './job-pool.js'
import type { SerializedBinding } from './jobs.js'
import { type BackupKey, parseKey } from './keys.js'
import { type Base, contentsOf, type RepositoryContents, timeText } from './object-name-format.js'
import { readAhead } from './read-ahead.js'
import { openTarget, type S3Options, type Target } from './target.js'

export interface TargetOptions {
  /** The text of a key file. */
  key?: string | undefined
  s3?: S3Options | undefined
  signal?: AbortSignal | undefined
}

/** As the HTTP API has it, without its state. */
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

/** What a database has besides its records. */
export interface DatabaseSettings {
  readonly catalog: Catalog | undefined
  readonly buckets: readonly BucketSettings[]
}

export interface BasePart {
  readonly name: string
  /** Of the object. */
  readonly sha256: string
  readonly records: number
  /** In base64: the last key of a strong bucket in this part or an earlier one. */
  readonly lastKey: string
}

export interface BaseSummary extends DatabaseSettings {
  readonly parts: readonly BasePart[]
}

const metadataName = 'repository.json'
/** 2: names may have timelines. */
const format = 2

interface RepositoryMetadata {
  readonly format: number
  readonly databaseId: string
  readonly keyFingerprint: string | null
}

/** The objects of one database in a target: docs/operations/backup-formats.md. */
export class Repository implements Disposable {
  readonly location: string
  readonly target: Target
  readonly #key: BackupKey | undefined
  readonly #keyText: string | undefined
  #databaseId = ''

  private constructor(target: Target, key: BackupKey | undefined, keyText: string | undefined) {
    this.#keyText = keyText
    this.location = target.place
    this.target = target
    this.#key = key
  }

  /** Call `claim` or `attach` next. */
  static async open(location: string, { key, s3, signal }: TargetOptions): Promise<Repository> {
    const parsed = key === undefined ? undefined : parseKey(key)
    return new Repository(await openTarget(location, s3, signal), parsed, key)
  }

  get databaseId(): string {
    return this.#databaseId
  }

  /** For a writer. An empty target becomes that of this database. */
  async claim(databaseId: string): Promise<void> {
    let metadata = await this.#readMetadata()
    if (metadata === undefined) {
      // A runner that has seen the description knows whose bases these are.
      if (this.#databaseId !== databaseId && (await this.target.list('bases')).length > 0)
        throw damaged(metadataName, 'is missing')
      const initial: RepositoryMetadata = { format: 1, databaseId, keyFingerprint: this.#key?.fingerprint ?? null }
      await this.#putMetadata(initial)
      metadata = (await this.#readMetadata()) ?? initial
    }
    this.#checkWriter(metadata, databaseId)
    this.#databaseId = databaseId
  }

  /** Before the first name with a timeline. Releases of format 1 would pass over such objects, and restore an old moment. */
  async raiseFormat(): Promise<void> {
    const metadata = await this.#readMetadata()
    if (metadata !== undefined && metadata.format < format) await this.#putMetadata({ ...metadata, format })
  }

  #putMetadata(metadata: RepositoryMetadata): Promise<void> {
    return this.target.put(metadataName, Buffer.from(`${JSON.stringify(metadata)}\n`))
  }

  /** `needs`: the names of the objects are not encrypted. */
  async attach(needs: 'names' | 'contents'): Promise<void> {
    const metadata = await this.#readMetadata()
    if (metadata === undefined)
      throw new BackupError('CASKADE_BAD_TARGET', `there is no backup in ${this.location}: it has no ${metadataName}`)
    this.#databaseId = metadata.databaseId
    if (needs === 'names') return
    this.#checkKey(metadata)
    if (this.#key !== undefined && this.#key.privateKey === undefined)
      throw new BackupError('CASKADE_WRONG_KEY', 'a write key cannot read backups: give the restore key')
  }

  /** Refuses a target or key that cannot work, before the database gets a history and with it an id. False: it has no description. */
  async probe(databaseId: () => Promise<string | undefined>): Promise<boolean> {
    const metadata = await this.#readMetadata()
    if (metadata !== undefined) this.#checkWriter(metadata, await databaseId())
    return metadata !== undefined
  }

  #checkWriter(metadata: RepositoryMetadata, databaseId: string | undefined): void {
    if (metadata.databaseId !== databaseId)
      throw new BackupError(
        'CASKADE_BAD_TARGET',
        `${this.location} has the backups of another database, or of this one before it was restored: name another path`,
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
    if ((metadata?.format === 1 || metadata?.format === format) && /^[0-9a-f]{32}$/.test(metadata.databaseId))
      return metadata
    if (Number(metadata?.format) > format)
      throw new BackupError('CASKADE_BAD_TARGET', `a later release has written ${this.location}: use that one`)
    throw damaged(metadataName, 'is damaged')
  }

  /** With `from`, only the bases, and the pieces and parts from this hybrid time on. */
  async contents(from?: number): Promise<RepositoryContents> {
    const { target } = this
    const newer = (folder: string) =>
      target.list(folder, from === undefined ? undefined : `${folder}/${timeText(from)}`)
    // In the reverse order of writing, so that nothing is listed without what it needs.
    const lists = [await target.list('bases'), await newer('parts'), await newer('changes')]
    if (from === undefined) lists.push(await target.list('unsure'), await target.list('takeovers'))
    return contentsOf(lists.flat())
  }

  /** When a restore has last proven the target, in milliseconds since 1970. 0: never. */
  async lastProof(): Promise<number> {
    const times = (await this.target.list('proofs')).map((name) => Number(/^proofs\/(\d+)$/.exec(name)?.[1] ?? 0))
    return times.reduce((a, b) => Math.max(a, b), 0)
  }

  #bindingOf(name: string): ObjectBinding {
    return { databaseId: this.#databaseId, name, key: this.#key, isForWriter: name.endsWith('.progress') }
  }

  /** For a job that seals or opens the object. */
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

  /** As `read`, in a job. */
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
