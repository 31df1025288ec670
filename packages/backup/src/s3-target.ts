import { hash } from 'node:crypto'
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import { withoutCredentials } from '@caskade/engine/internal'
import { BackupError, TransientRefusal } from './errors.js'
import { newS3Client } from './s3-client.js'
import type { S3Options, Target } from './target.js'

/** Timeout for a request, including all retries. An 8 MiB object needs at least 28 KB/s to meet it. */
const requestMsMax = 300_000

interface S3Error extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number }
}

type Send<T> = (options: { abortSignal: AbortSignal }) => Promise<T>

const isCredentialsError = ({ name, $metadata }: S3Error): boolean =>
  [401, 403].includes($metadata?.httpStatusCode ?? 0) || /^(ExpiredToken|InvalidToken|TokenRefreshRequired)$/.test(name)

/**
 * A backup target in an S3 bucket. It maps SDK errors to `BackupError`s, and reloads rejected credentials once per
 * request.
 */
export class S3Target implements Target {
  readonly place: string
  readonly #options: S3Options
  #client: S3Client
  readonly #bucket: string
  /** Key prefix within the bucket. It is empty or ends with a slash. */
  readonly #prefix: string
  readonly #signal: AbortSignal | undefined

  constructor(bucket: string, path: string, options: S3Options, signal: AbortSignal | undefined) {
    const { endpoint = process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL } = options
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new BackupError(
        'CASKADE_BAD_TARGET',
        `the S3 endpoint must be a URL such as http://127.0.0.1:9000, got ${withoutCredentials(endpoint)}`,
      )
    this.#bucket = bucket
    this.#prefix = path.split('/').reduce((prefix, part) => (part === '' ? prefix : `${prefix}${part}/`), '')
    this.#signal = signal
    this.place = `s3://${bucket}${path}${endpoint === undefined ? '' : ` at ${new URL(endpoint).origin}`}`
    this.#options = { ...options, endpoint }
    this.#client = newS3Client(this.#options)
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const object = { ...this.#object(name), Body: bytes, ContentMD5: hash('md5', bytes, 'base64') }
    await this.#request(name, (options) => this.#client.send(new PutObjectCommand(object), options))
  }

  get(name: string): Promise<Buffer | undefined> {
    return this.#request(name, async (options) => {
      try {
        const { Body } = await this.#client.send(new GetObjectCommand(this.#object(name)), options)
        const bytes = await Body!.transformToByteArray()
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return undefined
        throw error
      }
    })
  }

  async list(folder: string, after?: string): Promise<string[]> {
    const names = new Set<string>()
    let token: string | undefined
    do {
      const request = {
        Bucket: this.#bucket,
        Prefix: `${this.#prefix}${folder}/`,
        ContinuationToken: token,
        StartAfter: token === undefined && after !== undefined ? this.#prefix + after : undefined,
      }
      const page = await this.#request(folder, (options) =>
        this.#client.send(new ListObjectsV2Command(request), options),
      )
      for (const { Key } of page.Contents ?? []) names.add(Key!.slice(this.#prefix.length))
      token = page.IsTruncated ? page.NextContinuationToken : undefined
      if (page.IsTruncated && token === undefined)
        throw new BackupError(
          'CASKADE_BAD_TARGET',
          `the object store truncated the listing of ${folder} without a continuation token`,
        )
    } while (token !== undefined)
    return [...names]
  }

  async delete(name: string): Promise<void> {
    await this.#request(name, (options) => this.#client.send(new DeleteObjectCommand(this.#object(name)), options))
  }

  close(): void {
    this.#client.destroy()
  }

  #object(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name }
  }

  async #request<T>(name: string, send: Send<T>, mayRenew = this.#options.credentials === undefined): Promise<T> {
    const signal = this.#signal
    signal?.throwIfAborted()
    const client = this.#client
    const stop = new AbortController()
    const abort = () => stop.abort()
    const timer = setTimeout(abort, requestMsMax)
    signal?.addEventListener('abort', abort)
    try {
      return await send({ abortSignal: stop.signal })
    } catch (error) {
      signal?.throwIfAborted()
      if (!mayRenew || !isCredentialsError(error as S3Error)) throw this.#toBackupError(error as S3Error, name)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
    // Retry with a new client, because the credentials file may have been updated.
    if (client === this.#client) {
      this.#client = newS3Client(this.#options)
      setTimeout(() => client.destroy(), requestMsMax).unref()
    }
    return this.#request(name, send, false)
  }

  #toBackupError(cause: S3Error, name: string): BackupError {
    const status = cause.$metadata?.httpStatusCode ?? 0
    const what = `s3://${this.#bucket}/${this.#prefix}${name}`
    const reason = `${cause.name}: ${cause.message || (cause as NodeJS.ErrnoException).code}`
    const refusal = (message: string) => new TransientRefusal(message, { cause })
    if (cause.name === 'NoSuchBucket') return refusal(`the S3 bucket ${this.#bucket} does not exist: create it first`)
    if (cause.name === 'CredentialsProviderError')
      return refusal(`there are no credentials for ${what}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`)
    if (cause.name === 'RequestTimeTooSkewed')
      return refusal(
        `the object store rejected the timestamp of the request for ${what}: correct the clock of this machine`,
      )
    if (isCredentialsError(cause))
      return refusal(
        `the object store rejected the credentials for ${what} (${reason}): check the keys and their permissions`,
      )
    const isTransient =
      status === 408 || status === 429 || /^(RequestTimeout|BadDigest|IncompleteBody)$/.test(cause.name)
    if (status >= 300 && status < 500 && !isTransient)
      return refusal(`the object store rejected the request for ${what} (${reason})`)
    return new BackupError('CASKADE_UNAVAILABLE', `the object store failed the request for ${what} (${reason})`, {
      cause,
    })
  }
}
