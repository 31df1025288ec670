import { mkdir, readdir, readFile, rm, rmdir } from 'node:fs/promises'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { syncDirectory, temporaryNamePattern, writeAtomically } from './atomic-file.js'
import { BackupError, codeOf } from './errors.js'

/** Where objects are kept. Names have `/` between their parts. */
export interface Target {
  /** A URL or an absolute path, for people. */
  readonly place: string
  /** Afterwards it is durable. Nobody sees a part of it. */
  put(name: string, bytes: Uint8Array): Promise<void>
  get(name: string): Promise<Buffer | undefined>
  /** The names below this folder, in any order. Those up to `after` may be left out. */
  list(folder: string, after?: string): Promise<string[]>
  /** Also if there is none. */
  delete(name: string): Promise<void>
  close(): void
}

export interface S3Options {
  /** Of a store other than Amazon's, such as `http://127.0.0.1:9000`. */
  endpoint?: string | undefined
  /** Default: `AWS_REGION`, else that of the AWS profile, else us-east-1. A redirect to the region of the bucket is followed. */
  region?: string | undefined
  /** Default: as the AWS SDK finds them. */
  credentials?: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined
}

/**
 * Whether this is meant as an address, and not as a path. So are near misses: `s3:bucket` and `remote:bucket` of other tools,
 * `s3:/bucket` as `path.join` leaves it, and `s3//bucket`. One letter before a colon is a drive of Windows,
 * and two digits after it are the minutes of a time.
 */
export const isAddress = (location: string): boolean =>
  /^[\s"']*(s3(:|;?\/\/)|\w[\w+.@-]+:(?!\d\d(\D|$)))|[\\/]s3:[\\/]/i.test(location)

export async function openTarget(location: string, s3: S3Options = {}, signal?: AbortSignal): Promise<Target> {
  const [, scheme, bucket = '', path = ''] = /^(s3|file):\/\/([^/]*)(.*)$/s.exec(location) ?? []
  const refusal = (message: string) => new BackupError('CASKADE_BAD_TARGET', message)
  if (scheme === 'file' || (location !== '' && !isAddress(location))) {
    // A relative path looks like BUCKET/PATH.
    if (s3.endpoint !== undefined && scheme === undefined && !isAbsolute(location) && !location.startsWith('.'))
      throw refusal(
        `${JSON.stringify(location)} is a directory, but an S3 endpoint is given: write s3://BUCKET/PATH, or leave the endpoint out`,
      )
    return new DirectoryTarget(scheme === 'file' ? fileURLToPath(location) : resolve(location))
  }
  if (bucket === '')
    throw refusal(
      `a target is s3://BUCKET/PATH or a directory, not ${JSON.stringify(location)}. For a directory of such a name, give a file:// URL`,
    )
  // The SDK takes long to load.
  const { S3Target } = await import('./s3-target.js')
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
    // That of a base, once it is empty.
    if (name.split('/').length > 2) await rmdir(dirname(path)).catch(() => {})
  }

  close(): void {}
}
