import { mkdir, readdir, readFile, rm, rmdir } from 'node:fs/promises'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { lazyImport, withoutCredentials } from '@caskade/engine/internal'
import { syncDirectory, temporaryNamePattern, writeAtomically } from './atomic-file.js'
import { BackupError, codeOf } from './errors.js'

const loadS3Target = lazyImport(() => import('./s3-target.js'))

/** The object store that holds a backup: S3 or a directory. Object names use `/` as their separator. */
export interface Target {
  /** The target's URL or absolute path, for messages. */
  readonly place: string
  /** Stores an object atomically. It is durable when the promise resolves. */
  put(name: string, bytes: Uint8Array): Promise<void>
  get(name: string): Promise<Buffer | undefined>
  /** Lists the object names under a folder, in any order. Names up to `after` may be omitted. */
  list(folder: string, after?: string): Promise<string[]>
  /** Deletes an object. It also succeeds if the object does not exist. */
  delete(name: string): Promise<void>
  close(): void
}

/** Connection settings for an `s3://` backup target. */
export interface S3Options {
  /**
   * URL of an S3-compatible store other than Amazon's, such as `http://127.0.0.1:9000`.
   * @default the environment variable `AWS_ENDPOINT_URL_S3` or `AWS_ENDPOINT_URL`, else Amazon S3
   */
  endpoint?: string | undefined
  /**
   * Region of the bucket. A redirect to the bucket's actual region is followed.
   * @default `AWS_REGION`, `AWS_DEFAULT_REGION` or the AWS profile's region, else 'us-east-1'
   */
  region?: string | undefined
  /**
   * Static credentials for the object store.
   * @default the AWS SDK's credential chain: environment variables, shared files and roles
   */
  credentials?: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined
}

/**
 * Whether `location` looks like a remote address rather than a path. Near misses count too: `s3:bucket` and
 * `remote:bucket` from other tools, `s3:/bucket` as `path.join` leaves it, and `s3//bucket`. A single letter before the
 * colon (a Windows drive) or two digits after it (a time of day) indicates a path.
 */
export const isAddress = (location: string): boolean =>
  /^[\s"']*(s3(:|;?\/\/)|\w[\w+.@-]+:(?!\d\d(\D|$)))|[\\/]s3:[\\/]/i.test(location)

export async function openTarget(location: string, s3: S3Options = {}, signal?: AbortSignal): Promise<Target> {
  const [, scheme, bucket = '', path = ''] = /^(s3|file):\/\/([^/]*)(.*)$/s.exec(location) ?? []
  const refusal = (message: string) => new BackupError('CASKADE_BAD_TARGET', message)
  if (scheme === 'file' || (location !== '' && !isAddress(location))) {
    // Reject a relative path with an S3 endpoint, because the user probably meant BUCKET/PATH and forgot `s3://`.
    if (s3.endpoint !== undefined && scheme === undefined && !isAbsolute(location) && !location.startsWith('.'))
      throw refusal(
        `${JSON.stringify(location)} is a directory, but an S3 endpoint is given: write s3://BUCKET/PATH, or leave the endpoint out`,
      )
    return new DirectoryTarget(scheme === 'file' ? fileURLToPath(location) : resolve(location))
  }
  if (bucket === '')
    throw refusal(
      'the target must be s3://BUCKET/PATH or a directory, got ' +
        `${JSON.stringify(withoutCredentials(location))}. ` +
        'If it really is a directory, give it as a file:// URL',
    )
  if (bucket.includes('@') || (bucket.includes(':') && path.includes('@')))
    throw refusal('the target must not contain credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY')
  // Import lazily, because the AWS SDK is slow to load.
  const { S3Target } = await loadS3Target()
  return new S3Target(bucket, path, s3, signal)
}

export function ifMissing(error: unknown): undefined {
  if (codeOf(error) !== 'ENOENT') throw error
}

class DirectoryTarget implements Target {
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  get place(): string {
    return this.#root
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.#root, name)
    const first = await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    if (first !== undefined)
      for (let created = dirname(path); created.length >= first.length; created = dirname(created))
        await syncDirectory(dirname(created))
    await writeAtomically(path, bytes)
  }

  get(name: string): Promise<Buffer | undefined> {
    return readFile(join(this.#root, name)).catch(ifMissing)
  }

  async list(folder: string): Promise<string[]> {
    const names: string[] = []
    for (const entry of (await readdir(join(this.#root, folder), { withFileTypes: true }).catch(ifMissing)) ?? []) {
      const name = `${folder}/${entry.name}`
      if (entry.isDirectory()) for (const below of await this.list(name)) names.push(below)
      else if (!temporaryNamePattern.test(name)) names.push(name)
    }
    return names
  }

  async delete(name: string): Promise<void> {
    const path = join(this.#root, name)
    await rm(path, { force: true })
    // Remove the directory of a base backup's data objects once it is empty.
    if (name.split('/').length > 2) await rmdir(dirname(path)).catch(() => {})
  }

  close(): void {}
}
