import { join } from 'node:path'
import { valueTag } from '@caskade/engine'
import { decodeRecords } from './backup-record-format.js'
import { isSameBucket } from './bucket-layout.js'
import { type Destination, type RestorePlan, restoreCatalog } from './destination.js'
import { BackupError } from './errors.js'
import type { RestoreBatch } from './load-commands.js'
import { restoreKey } from './node-side.js'
import { Pace, pause } from './pace.js'
import { type BucketSettings, type DatabaseSettings, multiMasterPrefixes } from './repository.js'
import { callOptionsWith, clientSource, type RawClient } from './source.js'

/** Maximum number of commands of one batch in flight to each leader. */
const commandsMax = 2
/**
 * Codes of transient errors, which are retried. Such errors stop once a new leader is elected, or a node recovers or is
 * less busy.
 */
const transientCodes: readonly unknown[] = ['CASKADE_UNCERTAIN', 'CASKADE_UNAVAILABLE', 'CASKADE_OVERLOADED']
/** Maximum time for which one request of a restore to a server is retried. */
const retryTimeoutMs = 300_000
const pauseMsMax = 2000

export interface ServerOptions {
  readonly workDirectory: string
  readonly bytesPerSecond: number
  readonly signal: AbortSignal | undefined
}

/**
 * Restores to a running node or cluster. Each key is only ever written with one value, so a repeated or delayed write
 * is harmless.
 */
export class ServerDestination implements Destination {
  readonly copyMethod = 'targetToServer'
  readonly batchBytes = 0
  /** Two writes overlap, so that leaders that have finished one batch can start on the next. */
  readonly writesMax = 2
  readonly #workDirectory: string
  readonly #client: RawClient
  readonly #pace: Pace
  readonly #signal: AbortSignal | undefined
  /** The buckets that the database had before this restore, such as the default bucket of a new cluster. */
  #ownBuckets: DatabaseSettings['buckets'] = []

  constructor(client: RawClient, { workDirectory, bytesPerSecond, signal }: ServerOptions) {
    this.#client = client
    this.#workDirectory = workDirectory
    this.#pace = new Pace(bytesPerSecond)
    this.#signal = signal
  }

  workDirectoryOf({ id }: RestorePlan): string {
    return join(this.#workDirectory, `caskade-restore-${id}`)
  }

  leaders(): number[] {
    const leaders = this.#client.rawLeaders()
    return leaders.length > 0 ? leaders : [0]
  }

  async unfinishedPlan(): Promise<RestorePlan | undefined> {
    // Use `GETRANGE`, because the client cannot parse the null reply that `GET` gives for a missing key.
    const plan = String(await this.#request(['GETRANGE', restoreKey, 0, -1]))
    if (plan !== '') return JSON.parse(plan)
    const source = clientSource(this.#client, this.#signal)
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
      const page = await source.dump(after)
      if (!decodeRecords(page.records).next().done)
        throw new BackupError(
          'CASKADE_BAD_DESTINATION',
          'the database is not empty, and a restore never overwrites records: ' +
            'restore to an empty database, or to a directory',
        )
      after = page.last
    }
    this.#ownBuckets = await this.buckets()
    return undefined
  }

  async begin(plan: RestorePlan, settings: DatabaseSettings): Promise<void> {
    const foreign = this.#ownBuckets.filter((own) => !settings.buckets.some((each) => isSameBucket(own, each)))
    if (foreign.length > 0)
      throw new BackupError(
        'CASKADE_BAD_DESTINATION',
        'the database has buckets that are not in the backup, or that have different settings (kind, rule or ' +
          `siblingsMax): ${foreign.map(({ prefix }) => prefix || '(default)').join(', ')}. ` +
          'Delete them first: the restore creates the buckets of the backup',
      )
    await this.savePlan(plan)
    await this.createBuckets(settings)
  }

  /**
   * Creates the buckets without their TTL, which `finish` sets. Otherwise restored records without an expiry would get
   * one. If all are strong and new, they wait for `finish`, because a bucket turns a standalone node into a slower
   * cluster.
   */
  async createBuckets(settings: DatabaseSettings): Promise<void> {
    if (multiMasterPrefixes(settings).length + this.#ownBuckets.length === 0) return
    for (const bucket of settings.buckets) await this.#putBucket({ ...bucket, ttlSeconds: 0 })
  }

  async write(batches: readonly RestoreBatch[]): Promise<void> {
    const errors: unknown[] = []
    const send = async (bytes: Uint8Array, queue: RestoreBatch['commands'][number][number][]): Promise<void> => {
      while (queue.length > 0 && errors.length === 0) {
        const { slot, start, end } = queue.shift()!
        await this.#request(bytes.subarray(start, end), slot)
        await this.#pace.throttle(end - start, this.#signal)
      }
    }
    const senders = batches.flatMap(({ bytes, commands }) =>
      commands.flatMap(([...queue]) => Array.from({ length: commandsMax }, () => send(bytes, queue))),
    )
    await Promise.all(senders.map((sender) => sender.catch((error: unknown) => errors.push(error))))
    if (errors.length > 0) throw errors[0]
  }

  async savePlan(plan: RestorePlan): Promise<void> {
    await this.#request(['CASKADE.LOAD', restoreKey, JSON.stringify(plan), valueTag.json, 0])
  }

  async finish({ buckets, catalog }: DatabaseSettings): Promise<void> {
    for (const bucket of buckets) await this.#putBucket(bucket)
    await this.#withRetries(() =>
      restoreCatalog(this, this.#client.indexes(callOptionsWith(this.#signal)), catalog, this.#signal),
    )
    await this.#request(['DEL', restoreKey])
  }

  async buckets(): Promise<DatabaseSettings['buckets']> {
    return (await this.#withRetries(() => clientSource(this.#client, this.#signal).settings())).buckets
  }

  #putBucket({ prefix, ...settings }: BucketSettings): Promise<unknown> {
    return this.#request(['CASKADE.BACKUP', 'BUCKET', prefix, JSON.stringify(settings)])
  }

  async #request(args: readonly (string | number | Uint8Array)[] | Uint8Array, slot?: number): Promise<unknown> {
    return this.#withRetries(() => this.#client.rawCommand(args, callOptionsWith(this.#signal), slot))
  }

  async #withRetries<T>(step: () => Promise<T>): Promise<T> {
    let deadlineMs: number | undefined
    for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      try {
        return await step()
      } catch (error) {
        deadlineMs ??= performance.now() + retryTimeoutMs
        if (!transientCodes.includes((error as { code?: unknown })?.code) || performance.now() > deadlineMs) throw error
      }
      await pause(pauseMs, this.#signal)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {}
}
