import { Buffer } from 'node:buffer'
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { compareBytes, valueTag } from '@caskade/engine'
import { recordIs } from '@caskade/engine/internal'
import { type BackupRecord, bytesOfRecord, decodeRecords } from './backup-record-format.js'
import { type Destination, type RestorePlan, restoreCatalog } from './destination.js'
import { BackupError } from './errors.js'
import { restoreKey } from './node-side.js'
import { Pace, pause } from './pace.js'
import type { BucketSettings, Settings } from './repository.js'
import { callWith, clientSource, type RawClient } from './source.js'

const restoreKeyBytes = Buffer.from(restoreKey)
const commandBytes = 512 << 10
const commandsMax = 4
/** Errors that end with a change of the leader, or when a node is back or less busy. */
const passingCodes: readonly unknown[] = ['CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_OVERLOADED']
/** So long one step is tried again. */
const patienceMs = 300_000
const pauseMsMax = 2000

export interface ServerOptions {
  readonly workDirectory: string
  readonly bytesPerSecond: number
  readonly signal: AbortSignal | undefined
}

/** Loads a node or a cluster. Each key is written with one value only, so a write that is repeated or late does no harm. */
export class ServerDestination implements Destination {
  readonly way = 'targetToServer'
  readonly batchBytes = 1
  readonly workDirectory: string
  readonly #client: RawClient
  readonly #pace: Pace
  readonly #signal: AbortSignal | undefined

  constructor(client: RawClient, { workDirectory, bytesPerSecond, signal }: ServerOptions) {
    this.#client = client
    this.workDirectory = join(workDirectory, `caskade-restore-${randomBytes(6).toString('hex')}`)
    this.#pace = new Pace(bytesPerSecond)
    this.#signal = signal
  }

  async unfinished(): Promise<RestorePlan | undefined> {
    // The client knows no null, which GET would answer.
    const plan = String(await this.#ask(['GETRANGE', restoreKey, 0, -1]))
    if (plan !== '') return JSON.parse(plan)
    const source = clientSource(this.#client, this.#signal)
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined; ) {
      const page = await source.dump(after)
      if (!decodeRecords(page.records).next().done)
        throw new BackupError(
          'CASKADE_BAD_DESTINATION',
          'the database has records, and a restore writes over nothing: restore to an empty one, or to a directory',
        )
      after = page.last
    }
    if ((await source.settings()).buckets.length > 0)
      throw new BackupError(
        'CASKADE_BAD_DESTINATION',
        'the database has buckets: delete them, since a restore brings its own',
      )
    return undefined
  }

  /** The expiry of a bucket comes last: it would be given to the records that have none. */
  async begin(plan: RestorePlan, { buckets }: Settings): Promise<void> {
    await this.note(plan)
    for (const bucket of buckets)
      if (bucket.kind === 'multi-master') await this.#putBucket({ ...bucket, ttlSeconds: 0 })
  }

  async write(records: Iterable<BackupRecord>): Promise<number> {
    const sent: Promise<unknown>[] = []
    let args: (number | Uint8Array)[] = []
    let [count, bytes] = [0, 0]
    let before: Uint8Array = restoreKeyBytes
    const send = async () => {
      sent.push(this.#ask(['CASKADE.LOAD', ...args]))
      sent.at(-1)!.catch(() => {})
      if (sent.length === commandsMax) await sent.shift()
      await this.#pace.after(bytes, this.#signal)
      args = []
      bytes = 0
    }
    try {
      for (const record of records) {
        const { kind, key, value, tag, expiresAt } = record
        if (compareBytes(key, restoreKeyBytes) === 0) continue
        const isSameKey = kind === 'sibling' && compareBytes(key, before) === 0
        if (bytes > 0 && bytes + bytesOfRecord(record) > commandBytes && !isSameKey) await send()
        args.push(key, value, tag, expiresAt)
        bytes += bytesOfRecord(record)
        if (!isSameKey && recordIs('counted', record)) count++
        before = key
      }
      if (bytes > 0) await send()
      await Promise.all(sent)
    } finally {
      await Promise.allSettled(sent)
    }
    return count
  }

  async note(plan: RestorePlan): Promise<void> {
    await this.#ask(['CASKADE.LOAD', restoreKey, JSON.stringify(plan), valueTag.json, 0])
  }

  async finish({ buckets, catalog }: Settings): Promise<void> {
    for (const bucket of buckets) await this.#putBucket(bucket)
    await this.#patiently(() =>
      restoreCatalog(this, this.#client.indexes(callWith(this.#signal)), catalog, this.#signal),
    )
    await this.#ask(['DEL', restoreKey])
  }

  #putBucket({ prefix, ...settings }: BucketSettings): Promise<unknown> {
    return this.#ask(['CASKADE.BACKUP', 'BUCKET', prefix, JSON.stringify(settings)])
  }

  async #ask(args: readonly (string | number | Uint8Array)[]): Promise<unknown> {
    return this.#patiently(() => this.#client.rawCommand(args, callWith(this.#signal)))
  }

  async #patiently<T>(step: () => Promise<T>): Promise<T> {
    let deadlineMs: number | undefined
    for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      try {
        return await step()
      } catch (error) {
        deadlineMs ??= performance.now() + patienceMs
        if (!passingCodes.includes((error as { code?: unknown })?.code) || performance.now() > deadlineMs) throw error
      }
      await pause(pauseMs, this.#signal)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}
