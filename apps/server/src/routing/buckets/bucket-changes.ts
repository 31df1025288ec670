import { type PrefixStep, type TopologyChange, WriteCursor } from '@caskade/cluster'
import { type Cancel, firstIn, inTurns, lazyImport } from '@caskade/engine/internal'
import {
  bucketChangingError,
  bucketLabel,
  isMultiMaster,
  type KeyBucket,
  type MultiMasterBucket,
  prefixesOverlap,
} from '../../keyspace/bucket-table.js'
import { encodeFence } from '../../keyspace/forwarded-command-format.js'
import { RequestError, type RequestErrorCode } from '../../keyspace/request-error.js'
import type { Partitions } from '../partitions.js'
import type { BucketSettings } from './bucket-schema.js'
import { changedSettings, replicationOf } from './bucket-settings.js'

const loadChanges = lazyImport(() => import('@caskade/cluster/changes'))

/**
 * Asks whether a node has applied the topology of `epoch` or a later one. With `bucket`, the topology must also be
 * durable on that node, and no write to that bucket may be in flight there.
 */
interface AdoptionRequest {
  readonly about: 'bucket-known'
  readonly epoch: number
  readonly bucket?: string
}

const retryMs = 20
/**
 * Time after which any node resumes an unfinished bucket change, because the node that began the change may have died.
 */
const abandonedMs = 2000

/**
 * Creates, alters and deletes buckets by changing the topology. `Partitions` owns it, and bucket administration
 * requests and restores call it.
 *
 * Strong and multi-master records live in different stores, so a prefix may change its kind only while it has no keys.
 * A change first blocks requests for the prefix, then checks that the prefix is empty, and finally commits or rolls
 * back. Any node can finish an abandoned change. See docs/cluster/multi-master.md#creating-and-deleting-a-bucket.
 */
export class BucketChanges {
  readonly #partitions: Partitions
  /**
   * The bucket creations and deletions that this node is currently completing, keyed by the topology epoch in which
   * each one began (`since`).
   */
  readonly #finishing = new Map<number, Promise<void>>()
  #cancelTimer: Cancel | undefined
  /**
   * The log sequence number (LSN) of the store that persists the topology, taken when the latest topology arrived. The
   * topology is durable once this LSN is.
   */
  #adoptedLsn = 0
  #isClosed = false

  constructor(partitions: Partitions) {
    this.#partitions = partitions
    partitions.requestHandlers.set('bucket-known', (request: AdoptionRequest) => this.#hasAdopted(request))
  }

  /** Creates the bucket, or alters it if it exists. */
  async put(prefix: string, settings: BucketSettings): Promise<KeyBucket> {
    const current = await this.#finishPendingChange(prefix)
    if (current !== undefined) await this.#alter(current, settings)
    else
      await this.#create(prefix, settings).catch(async (error: RequestError) => {
        // Another client may have created the same bucket concurrently. In that case, alter the bucket.
        const other = error.code === 'CASKADE_BUCKET_EXISTS' ? await this.#finishPendingChange(prefix) : undefined
        if (other === undefined) throw error
        await this.#alter(other, settings)
      })
    const bucket = this.#bucketWithPrefix(prefix)
    if (bucket?.state !== 'active') throw bucketChangingError({ prefix })
    await this.#awaitPropagation()
    return bucket
  }

  async delete(prefix: string): Promise<void> {
    const bucket = await this.#finishPendingChange(prefix)
    if (bucket === undefined) throw noSuchBucket(prefix)
    // Check that the bucket is empty before starting the deletion, which makes all requests to the bucket fail. The
    // usual mistake, deleting a non-empty bucket, then disturbs no client.
    if (isMultiMaster(bucket)) await this.#refuseMultiMasterKeys(bucket, true)
    await this.#step({ step: 'delete', prefix })
    if ((await this.#finishPendingChange(prefix)) !== undefined) throw bucketChangingError(bucket)
    await this.#awaitPropagation()
  }

  /** Called with each new topology. Starts a timer to finish bucket changes that may have been abandoned. */
  onTopology(): void {
    // `node` is still unset for the first topology, which is loaded from disk while the node opens.
    this.#adoptedLsn = this.#partitions.node?.replicaStore?.ticket ?? 0
    const pending = this.#partitions.buckets?.multiMaster.filter(({ state }) => state !== 'active') ?? []
    if (pending.length === 0 || this.#isClosed) return
    this.#cancelTimer ??= this.#partitions.runtime.after(abandonedMs, async () => {
      await Promise.allSettled(pending.map(({ prefix }) => this.#finishPendingChange(prefix)))
      this.#cancelTimer = undefined
      this.onTopology()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }

  #bucketWithPrefix(prefix: string): KeyBucket | undefined {
    return this.#partitions.buckets?.named(prefix)
  }

  async #create(prefix: string, settings: BucketSettings): Promise<void> {
    const options = replicationOf(settings, this.#partitions.node.settings.replicas)
    if (options !== undefined) {
      this.#refuseIndexed(prefix)
      await this.#refuseStrongKeys(prefix)
    }
    const { aloneReason } = this.#partitions.node
    if (aloneReason !== undefined)
      throw new RequestError('CASKADE_BAD_REQUEST', `a bucket makes this node a cluster, and ${aloneReason}`)
    await this.#partitions.node.beginCluster()
    await this.#step({ step: 'create', prefix, ttlMs: ttlMsOf(settings), options })
    await this.#finishPendingChange(prefix)
  }

  #refuseIndexed(prefix: string): void {
    const { topology, records } = this.#partitions.node
    const index = (topology ?? records).catalog?.value?.indexes?.find((each) => prefixesOverlap(each.prefix, prefix))
    if (index === undefined) return
    throw new RequestError(
      'CASKADE_WRONG_BUCKET_KIND',
      `the index ${index.name} is for keys of this prefix, and a multi-master bucket cannot have one: drop the index first`,
    )
  }

  async #alter(bucket: KeyBucket, requested: BucketSettings): Promise<void> {
    const settings = changedSettings(bucket, requested)
    const options = replicationOf(settings, this.#partitions.node.settings.replicas)
    const current = bucket.replication?.change ?? bucket.replication
    // During a change, even the values that were asked for last may be those that take it back.
    const isRequested = (name: 'n' | 'r' | 'w') =>
      options![name] !== current![name] || (bucket.replication!.change !== undefined && name in requested)
    if (options !== undefined && (['n', 'r', 'w'] as const).some(isRequested))
      await this.#changeQuorums({ type: 'alterBucket', name: bucket.multiMaster, options }, options.n > current!.n)
    const ttlMs = ttlMsOf(settings)
    if (ttlMs !== bucket.ttlMs) await this.#step({ step: 'expire', prefix: bucket.prefix, ttlMs })
  }

  /** Changes a bucket's `n`, `r` or `w`, unless dead nodes or full disks would keep the change from finishing. */
  async #changeQuorums(change: TopologyChange, raisesN: boolean): Promise<void> {
    const { planChanges } = await loadChanges()
    const { topology, strong } = this.#partitions.node
    const plan = planChanges(topology!, [change], strong?.dead ?? [])
    if (plan.status === 'refused') throw new RequestError('CASKADE_BAD_REQUEST', plan.message)
    // Taking back a lowering raises `n` too, but ends the change and copies nothing.
    if (raisesN && plan.next.moves.length > 0) await this.#partitions.space.check(topology!, [change])
    await this.#change(change)
  }

  /**
   * Finishes any pending creation or deletion of the bucket, then returns the bucket if it exists. Throws the reason if
   * the change was rolled back.
   */
  async #finishPendingChange(prefix: string): Promise<KeyBucket | undefined> {
    const bucket = this.#bucketWithPrefix(prefix)
    if (!isMultiMaster(bucket) || bucket.state === 'active') return bucket
    const { since } = bucket
    const finishing = this.#finishing.get(since) ?? this.#finish(bucket).finally(() => this.#finishing.delete(since))
    this.#finishing.set(since, finishing)
    await finishing
    return this.#bucketWithPrefix(prefix)
  }

  async #finish(bucket: MultiMasterBucket): Promise<void> {
    const { prefix, since } = bucket
    const isNew = bucket.state === 'creating'
    try {
      if (isNew) await this.fenceLeaders(since).then(() => this.#refuseStrongKeys(prefix))
      else await this.#fenceMembers(bucket).then(() => this.#refuseMultiMasterKeys(bucket, false))
    } catch (error) {
      await this.#step({ step: 'end', prefix, since, stays: !isNew })
      await this.#awaitPropagation()
      // Creating or deleting the bucket has failed on this node. Throw the error, unless another node has meanwhile
      // completed that same change.
      if ((this.#bucketWithPrefix(prefix) === undefined) === isNew) throw error
      return
    }
    await this.#step({ step: 'end', prefix, since, stays: isNew })
  }

  /**
   * Waits until every partition's leader has adopted the topology of `epoch`, and has committed all writes that it
   * accepted earlier.
   */
  fenceLeaders(epoch: number): Promise<void> {
    const partitions = this.#partitions
    const command = encodeFence(epoch)
    const missing = new Set(Array(partitions.count).keys())
    return this.#waitUntil('not all partitions have a leader', async () => {
      const fence = async (partition: number) => {
        if ((await partitions.execute(partition, command, true)).reply[0] === 1) missing.delete(partition)
      }
      await Promise.allSettled(Array.from(missing, fence))
      return missing.size === 0
    })
  }

  /**
   * Waits until all members have adopted the topology that marks the bucket as being deleted. After that, no member
   * acknowledges a write to the bucket.
   */
  #fenceMembers({ since: epoch, multiMaster: bucket }: MultiMasterBucket): Promise<void> {
    return this.#waitUntil('not all nodes answer', async () => {
      const others = this.#partitions.node.strong?.others
      return others !== undefined && this.#haveAllAdopted(others, { about: 'bucket-known', epoch, bucket })
    })
  }

  /**
   * Waits until all live nodes have the current topology, so that the client's next request may go to any node. A
   * timeout is ignored, because an unresponsive node gets the topology later.
   */
  async #awaitPropagation(): Promise<void> {
    const request: AdoptionRequest = { about: 'bucket-known', epoch: this.#partitions.node.topology!.epoch }
    await this.#waitUntil('', () => this.#haveAllAdopted(this.#partitions.livingOthers, request)).catch(() => {})
  }

  async #haveAllAdopted(others: readonly number[], request: AdoptionRequest): Promise<boolean> {
    const responses = await Promise.all(others.map((other) => this.#partitions.callNode<boolean>(other, request)))
    return this.#hasAdopted(request) && responses.every((response) => response === true)
  }

  #hasAdopted({ epoch, bucket }: AdoptionRequest): boolean {
    const { node } = this.#partitions
    if ((node.topology?.epoch ?? 0) < epoch) return false
    // When a bucket is being deleted, confirm only once the topology that forbids writes to it is durable on this node.
    // Otherwise a restart could bring back the earlier topology, which allows those writes.
    return (
      bucket === undefined || (!node.requests.isWriting(bucket) && node.replicaStore!.durableTicket >= this.#adoptedLsn)
    )
  }

  async #refuseStrongKeys(name: string): Promise<void> {
    const partitions = this.#partitions
    const range = { prefix: Buffer.from(name), limit: 1, keysOnly: true }
    const refuse = (key: Uint8Array) =>
      notEmpty(
        key,
        'a new multi-master bucket would hide it: choose another prefix, or export and delete such keys first',
      )
    if (!partitions.isClustered) {
      const found = await inTurns(partitions.runtime, firstIn(partitions.node.records, range))
      if (found !== undefined) throw refuse(found.key)
      return
    }
    for (let after: Uint8Array | undefined = new Uint8Array(); after !== undefined; ) {
      const page = await partitions.list({ ...range, after })
      const cursor = new WriteCursor().begin(page.records)
      if (cursor.next()) throw refuse(page.records.subarray(cursor.keyStart, cursor.keyEnd))
      after = page.last
    }
  }

  /**
   * Throws if any node has a value in the bucket. With `repairs`, each key is first read from all replicas, which
   * repairs replicas that missed its deletion.
   */
  async #refuseMultiMasterKeys(bucket: MultiMasterBucket, repairs: boolean): Promise<void> {
    const { bucketKeys, multiMaster, livingOthers, node } = this.#partitions
    const unreachable = node.strong?.others.find((other) => !livingOthers.includes(other))
    if (unreachable !== undefined)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `node ${unreachable} is away, and may have keys of the ${bucketLabel(bucket)}: start it or remove it first`,
      )
    let keys: Uint8Array[] = []
    do {
      keys = await bucketKeys.next(bucket, bucket.bytes, keys.at(-1), 100, bucket.replication.n)
      for (const key of keys)
        if (!repairs || (await multiMaster.read(bucket, key, { level: 'all' })).status === 'ok')
          throw notEmpty(key, 'it would be lost with its bucket: delete the keys first')
    } while (keys.length > 0)
  }

  #step(step: PrefixStep): Promise<void> {
    return this.#change({ type: 'prefix', ...step })
  }

  async #change(change: TopologyChange): Promise<void> {
    const { node, requestTimeoutMs } = this.#partitions
    const result = await node.change(change, requestTimeoutMs)
    if (result.status === 'ok')
      return this.#waitUntil('the topology has not arrived', () => node.topology!.epoch >= result.epoch)
    throw new RequestError(
      result.code === 'CASKADE_TOO_MANY' ? 'CASKADE_BAD_REQUEST' : (result.code as RequestErrorCode),
      result.message,
    )
  }

  async #waitUntil(problem: string, predicate: () => boolean | Promise<boolean>): Promise<void> {
    const { deadlineMs } = this.#partitions.multiMaster
    for (; !(await predicate()); await this.#partitions.runtime.sleep(retryMs))
      if (this.#isClosed || this.#partitions.runtime.nowMs() >= deadlineMs)
        throw new RequestError('CASKADE_UNAVAILABLE', `${problem}: try again`)
  }
}

const ttlMsOf = ({ ttlSeconds = 0 }: BucketSettings) =>
  ttlSeconds === 0 ? 0 : Math.max(1, Math.round(ttlSeconds * 1000))

export const noSuchBucket = (prefix: string): RequestError =>
  new RequestError('CASKADE_NO_SUCH_BUCKET', `there is no ${bucketLabel({ prefix })}`)

const notEmpty = (key: Uint8Array, consequence: string) =>
  new RequestError(
    'CASKADE_BUCKET_NOT_EMPTY',
    `there is a key ${JSON.stringify(Buffer.from(key.subarray(0, 300)).toString())}, and ${consequence}`,
  )
