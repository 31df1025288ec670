import { mkdir, readdir, readFile, rm, rmdir } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { BackupError, codeOf } from './errors.js'
import { syncDirectory, unfinished, writeWhole } from './whole-file.js'

/** Where objects are kept. Names have `/` between their parts. */
export interface Target {
  /** Afterwards it is durable. Nobody sees a part of it. */
  put(name: string, bytes: Uint8Array): Promise<void>
  get(name: string): Promise<Buffer | undefined>
  /** The names below this folder, in any order. */
  list(folder: string): Promise<string[]>
  /** Also if there is none. */
  delete(name: string): Promise<void>
  close(): void
}

export interface S3Options {
  /** Of a store other than Amazon's, such as `http://127.0.0.1:9000`. */
  endpoint?: string | undefined
  /** Default: `AWS_REGION`, else us-east-1. A redirect to the region of the bucket is followed. */
  region?: string | undefined
  /** Default: as the AWS SDK finds them. */
  credentials?: { accessKeyId: string; secretAccessKey: string; sessionToken?: string } | undefined
}

export async function openTarget(place: string, s3: S3Options = {}, signal?: AbortSignal): Promise<Target> {
  const [, scheme, bucket = '', path = ''] = /^([a-z][a-z0-9+.-]+):\/\/([^/]*)(.*)$/is.exec(place) ?? []
  if (scheme === 'file') return new DirectoryTarget(fileURLToPath(place))
  if (scheme === undefined && place !== '') return new DirectoryTarget(resolve(place))
  if (scheme !== 's3' || bucket === '')
    throw new BackupError(
      'CASKADE_BAD_TARGET',
      `a target is s3://BUCKET/PATH or a directory, not ${JSON.stringify(place)}`,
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

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const path = join(this.#root, name)
    const first = await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    if (first !== undefined)
      for (let made = dirname(path); made.length >= first.length; made = dirname(made))
        await syncDirectory(dirname(made))
    await writeWhole(path, bytes)
  }

  get(name: string): Promise<Buffer | undefined> {
    return readFile(join(this.#root, name)).catch(ifMissing)
  }

  async list(folder: string): Promise<string[]> {
    const names: string[] = []
    for (const entry of (await readdir(join(this.#root, folder), { withFileTypes: true }).catch(ifMissing)) ?? []) {
      const name = `${folder}/${entry.name}`
      if (entry.isDirectory()) for (const below of await this.list(name)) names.push(below)
      else if (!unfinished.test(name)) names.push(name)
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
