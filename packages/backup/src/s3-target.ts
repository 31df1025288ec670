import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3'
import { BackupError } from './errors.js'
import type { S3Options, Target } from './target.js'

const attemptsMax = 8
/** For one attempt with its body. An object of 8 MiB needs 70 KB a second. */
const attemptMsMax = 120_000

interface S3Error extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number }
}

export class S3Target implements Target {
  readonly #client: S3Client
  readonly #bucket: string
  /** Empty, or it ends with a slash. */
  readonly #prefix: string
  readonly #signal: AbortSignal | undefined

  constructor(bucket: string, path: string, options: S3Options, signal: AbortSignal | undefined) {
    const { endpoint = process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL, credentials } = options
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new BackupError('CASKADE_BAD_TARGET', `an endpoint is a URL such as http://127.0.0.1:9000, not ${endpoint}`)
    this.#bucket = bucket
    this.#prefix = path.split('/').reduce((prefix, part) => (part === '' ? prefix : `${prefix}${part}/`), '')
    this.#signal = signal
    this.#client = new S3Client({
      region: options.region ?? process.env.AWS_REGION ?? process.env.AWS_DEFAULT_REGION ?? 'us-east-1',
      followRegionRedirects: true,
      ...(endpoint !== undefined && { endpoint, forcePathStyle: true }),
      ...(credentials !== undefined && { credentials }),
      // Other stores refuse the SDK's own checksums.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // The SDK would not repeat a request whose answer breaks off.
      maxAttempts: 1,
      requestHandler: { connectionTimeout: 10_000 },
    })
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const object = { ...this.#place(name), Body: bytes, ContentMD5: createHash('md5').update(bytes).digest('base64') }
    await this.#repeating(name, (options) => this.#client.send(new PutObjectCommand(object), options))
  }

  get(name: string): Promise<Buffer | undefined> {
    return this.#repeating(name, async (options) => {
      try {
        const { Body } = await this.#client.send(new GetObjectCommand(this.#place(name)), options)
        const bytes = await Body!.transformToByteArray()
        return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
      } catch (error) {
        if ((error as Error).name === 'NoSuchKey') return undefined
        throw error
      }
    })
  }

  async list(folder: string): Promise<string[]> {
    const names = new Set<string>()
    let token: string | undefined
    do {
      const request = { Bucket: this.#bucket, Prefix: `${this.#prefix}${folder}/`, ContinuationToken: token }
      const page = await this.#repeating(folder, (options) =>
        this.#client.send(new ListObjectsV2Command(request), options),
      )
      for (const { Key } of page.Contents ?? []) names.add(Key!.slice(this.#prefix.length))
      token = page.IsTruncated ? page.NextContinuationToken : undefined
      if (page.IsTruncated && token === undefined)
        throw new BackupError(
          'CASKADE_BAD_TARGET',
          `the store cuts the list of ${folder} short, and tells no way to go on`,
        )
    } while (token !== undefined)
    return [...names]
  }

  async delete(name: string): Promise<void> {
    await this.#repeating(name, (options) => this.#client.send(new DeleteObjectCommand(this.#place(name)), options))
  }

  close(): void {
    this.#client.destroy()
  }

  #place(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name }
  }

  async #repeating<T>(name: string, send: (options: { abortSignal: AbortSignal }) => Promise<T>): Promise<T> {
    const signal = this.#signal
    for (let attempt = 1; ; attempt++) {
      signal?.throwIfAborted()
      const stop = new AbortController()
      const abort = () => stop.abort()
      const timer = setTimeout(abort, attemptMsMax)
      signal?.addEventListener('abort', abort)
      try {
        return await send({ abortSignal: stop.signal })
      } catch (error) {
        signal?.throwIfAborted()
        const failure = this.#explain(error as S3Error, name)
        if (failure.code !== 'CASKADE_UNAVAILABLE' || attempt === attemptsMax) throw failure
      } finally {
        clearTimeout(timer)
        signal?.removeEventListener('abort', abort)
      }
      await sleep(Math.random() * 50 * 2 ** attempt)
    }
  }

  #explain(cause: S3Error, name: string): BackupError {
    const status = cause.$metadata?.httpStatusCode ?? 0
    const what = `s3://${this.#bucket}/${this.#prefix}${name}`
    const reason = `${cause.name}: ${cause.message || (cause as NodeJS.ErrnoException).code}`
    const refusal = (message: string) => new BackupError('CASKADE_BAD_TARGET', message, { cause })
    if (cause.name === 'NoSuchBucket') return refusal(`there is no bucket ${this.#bucket}: create it first`)
    if (cause.name === 'CredentialsProviderError')
      return refusal(`there are no credentials for ${what}: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`)
    if (status === 401 || status === 403)
      return refusal(`the store refuses these credentials for ${what} (${reason}): check the keys and their rights`)
    const isPassing = status === 408 || status === 429 || /^(RequestTimeout|BadDigest|IncompleteBody)$/.test(cause.name)
    if (status >= 300 && status < 500 && !isPassing)
      return refusal(`the store refuses the request for ${what} (${reason})`)
    return new BackupError('CASKADE_UNAVAILABLE', `the store does not serve ${what} (${reason})`, { cause })
  }
}
