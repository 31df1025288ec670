import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { type CatalogLoading, valueTag } from '@caskade/engine'
import { restoreKey } from '@caskade/engine/internal'
import { decodeRecords } from './backup-record-format.js'
import { isSameBucket } from './bucket-layout.js'
import { type Destination, type RestorePlan, restoreIndexes } from './destination.js'
import { BackupError, codeOf } from './errors.js'
import type { RestoreBatch } from './load-commands.js'
import { type LoadingStatus, loadingStatusIn, type Protections } from './loading-protocol.js'
import { Pace, pause } from './pace.js'
import { type BucketSettings, type DatabaseSettings, multiMasterPrefixes } from './repository.js'
import { callOptionsWith, clientSource, type Database, type RawClient } from './source.js'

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

const badDestination = (message: string): BackupError => new BackupError('CASKADE_BAD_DESTINATION', message)

export interface ServerOptions {
  readonly workDirectory: string
  readonly bytesPerSecond: number
  readonly signal: AbortSignal | undefined
}

/**
 * Restores to a running node or cluster. Each key is only ever written with one value, so a repeated or delayed write
 * is harmless. The database is closed meanwhile, except to the connections of this run: see
 * docs/internals/backup-formats.md#closing-the-destination.
 */
export class ServerDestination implements Destination {
  readonly copyMethod = 'targetToServer'
  readonly batchBytes = 0
  /** Two writes overlap, so that leaders that have finished one batch can start on the next. */
  readonly writesMax = 2
  readonly #workDirectory: string
  /** Set by `unfinishedPlan`, which a restore calls first. A proof on a scratch node closes nothing. */
  own!: LoadingStatus
  /** The caller's client, until `begin` replaces it with `#joined`. */
  #client: RawClient
  #joined: (RawClient & Database) | undefined
  readonly #runId = randomBytes(6).toString('hex')
  /** Whether the database has been closed for this run. */
  #hasClosed = false
  /** Whether the database has the records of a restore that did not close it. */
  #hasUnmarkedPlan = false
  #nextSaveMs = 0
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
    const status = this.#client.rawConnect && (await this.#withRetries(() => this.#status()))
    if (status === undefined)
      throw badDestination(
        'nodes and clients of release 0.6.0 cannot keep other clients out during a restore: upgrade them and run ' +
          '"caskade upgrade finish", or restore to a directory',
      )
    this.own = status
    const { loading, reason } = status
    if (loading?.kind === 'restore' && loading.plan !== undefined) return this.#planOf(loading)
    if (reason !== undefined)
      throw badDestination(
        loading?.kind === 'restore'
          ? 'an unfinished restore is being discarded: to complete that, run "caskade restore --discard --url ADDRESS"'
          : `a restore needs an empty database, but ${reason}`,
      )
    this.#ownBuckets = await this.buckets()
    const plan = await this.#withRetries(() => this.#savedPlan(this.#client))
    this.#hasUnmarkedPlan = plan !== undefined
    if (plan !== undefined) return plan
    const source = clientSource(this.#client, this.#signal)
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined;) {
      const from: Uint8Array = after
      const page = await this.#withRetries(() => source.dump(from))
      if (!decodeRecords(page.records).next().done)
        throw badDestination(
          'the database is not empty, and a restore never overwrites records: ' +
            'restore to an empty database, or to a directory',
        )
      after = page.last
    }
    return undefined
  }

  #status(): Promise<LoadingStatus | undefined> {
    return loadingStatusIn(this.#client.rawCommand(['CASKADE.LOADING', 'STATUS'], callOptionsWith(this.#signal)))
  }

  #join(id: string): Promise<RawClient & Database> {
    return this.#client.rawConnect!(['CASKADE.LOADING', 'JOIN', id], callOptionsWith(this.#signal))
  }

  async #savedPlan(client: RawClient): Promise<RestorePlan | undefined> {
    // Use `GETRANGE`, because the client cannot parse the null reply that `GET` gives for a missing key.
    const plan = String(await client.rawCommand(['GETRANGE', restoreKey, 0, -1], callOptionsWith(this.#signal)))
    return plan === '' ? undefined : JSON.parse(plan)
  }

  /** Reads the progress of the run that has closed the database, which goes on undisturbed if it is alive. */
  async #planOf({ id, plan }: CatalogLoading): Promise<RestorePlan> {
    const client = await this.#join(id)
    try {
      this.#ownBuckets = (await this.#withRetries(() => clientSource(client, this.#signal).settings())).buckets
      return (await this.#withRetries(() => this.#savedPlan(client))) ?? JSON.parse(plan!)
    } finally {
      await client.close()
    }
  }

  async begin(plan: RestorePlan, settings: DatabaseSettings, protections: Protections): Promise<void> {
    const foreign = this.#ownBuckets.filter((own) => !settings.buckets.some((each) => isSameBucket(own, each)))
    if (foreign.length > 0)
      throw badDestination(
        'the database has buckets that are not in the backup, or that have different settings (kind, rule or ' +
          `siblingsMax): ${foreign.map(({ prefix }) => prefix || '(default)').join(', ')}. ` +
          'Delete them first: the restore creates the buckets of the backup',
      )
    this.#checkTakesUsers(settings, protections)
    await this.#close(plan)
    await this.#storePlan(plan)
    await this.createBuckets(settings)
  }

  #checkTakesUsers({ buckets }: DatabaseSettings, { users }: Protections): void {
    const { own } = this
    // A bucket turns a standalone node into a cluster.
    if (users !== undefined && !own.hasOwnSecret && (own.isCluster || buckets.length > 0))
      throw badDestination(
        'the backup has users, and a cluster with users needs a secret that its clients do not know: ' +
          'start all nodes with --cluster-secret-file, and without --peer-tls optional',
      )
  }

  async #close(plan: RestorePlan): Promise<void> {
    this.#client = this.#joined = await this.#join(this.#runId)
    const mark: CatalogLoading = {
      kind: 'restore',
      id: this.#runId,
      isChecked: this.#hasUnmarkedPlan,
      plan: JSON.stringify(plan),
    }
    await this.#step(['BEGIN', JSON.stringify(mark), this.own.loading?.id ?? ''])
    this.#hasClosed = true
  }

  /** Opens or closes the database. The node itself checks which run owns it. */
  async #step(args: readonly string[]): Promise<void> {
    const send = () => this.#client.rawCommand(['CASKADE.LOADING', ...args], callOptionsWith(this.#signal))
    await this.#withRetries(send, false).catch((error: Error) => {
      throw codeOf(error) === 'CASKADE_BAD_REQUEST' ? badDestination(error.message) : error
    })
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

  /** A cluster syncs all nodes before it stores the progress, so that is limited to a tenth of the time. */
  async savePlan(plan: RestorePlan): Promise<void> {
    const startMs = performance.now()
    if (startMs < this.#nextSaveMs) return
    await this.#storePlan(plan)
    if (this.#client.rawLeaders().length > 0) this.#nextSaveMs = startMs + 10 * (performance.now() - startMs)
  }

  async #storePlan(plan: RestorePlan): Promise<void> {
    await this.#request(['CASKADE.LOAD', restoreKey, JSON.stringify(plan), valueTag.json, 0])
  }

  async finish({ buckets, catalog }: DatabaseSettings, protections: Protections): Promise<void> {
    for (const bucket of buckets) await this.#putBucket(bucket)
    await this.#withRetries(() =>
      restoreIndexes(this.#client.indexes(callOptionsWith(this.#signal)), catalog, this.#signal),
    )
    await this.#request(['DEL', restoreKey])
    if (!this.#hasClosed) return
    await this.#step(['END', this.#runId, JSON.stringify(protections)]).catch((error: unknown) => {
      // The restored users reject the repetition of a request whose reply was lost.
      const isLockedOut = codeOf(error) === 'CASKADE_UNAUTHORIZED' || codeOf(error) === 'CASKADE_FORBIDDEN'
      if (!isLockedOut || protections.users === undefined) throw error
    })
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

  async #withRetries<T>(step: () => Promise<T>, checksOwner = true): Promise<T> {
    let deadlineMs: number | undefined
    for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      try {
        return await step()
      } catch (error) {
        deadlineMs ??= performance.now() + retryTimeoutMs
        if (!transientCodes.includes((error as { code?: unknown })?.code) || performance.now() > deadlineMs) throw error
        if (checksOwner && this.own !== undefined) await this.#checkOwner()
      }
      await pause(pauseMs, this.#signal)
    }
  }

  /** Throws if a node's refusal is final. It is not if that node has only been late to learn about this run. */
  async #checkOwner(): Promise<void> {
    const status = await this.#status().catch(() => undefined)
    if (status !== undefined && status.loading?.id !== (this.#hasClosed ? this.#runId : this.own.loading?.id))
      throw badDestination('another restore or import has taken over the database, or has discarded this restore')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#joined?.close()
  }
}
