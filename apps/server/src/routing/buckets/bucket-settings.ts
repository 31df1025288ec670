import type { TopologyChange } from '@caskade/cluster'
import { type BucketOptions, type PrefixStep, prefixesOverlap } from '@caskade/cluster/internal'
import { type Cancel, lazyImport } from '@caskade/engine/internal'
import {
  bucketChangingError,
  bucketLabel,
  isMultiMaster,
  type KeyBucket,
  storeLayoutOf,
} from '../../keyspace/bucket-table.js'
import { encodeFence } from '../../keyspace/forwarded-command-format.js'
import { RequestError, type RequestErrorCode } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { SpaceCheck } from '../member/space-check.js'
import type { Partitions } from '../strong/partitions.js'
import type { BucketSettings } from './bucket-schema.js'
import { changedSettings, replicationOf } from './settings-rules.js'
import { StoreChange, type StoreChangeDeps } from './store-change.js'

const loadChanges = lazyImport(() => import('@caskade/cluster/internal/changes'))

/**
 * Asks whether a node has applied the topology of `epoch` or a later one. With `bucket`, the topology must also be
 * durable on that node, and no write to that bucket's keys with `prefix` may be in flight or unpublished there.
 */
interface AdoptionRequest {
  readonly about: 'bucket-known'
  readonly epoch: number
  readonly bucket?: string
  readonly prefix?: string
}

/** Asks whether a node is completing the creation or deletion that began in epoch `since`. */
interface FinishingRequest {
  readonly about: 'bucket-finishing'
  readonly since: number
}

const retryMs = 20
/** Time after which any node resumes an unfinished bucket change, unless another node is working on it. */
const abandonedMs = 2000

interface BucketSettingsWriterDeps extends StoreChangeDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'runtime' | 'partitionCount' | 'buckets' | 'isClustered' | 'livingOthers' | 'peers' | 'timeouts'
  >
  readonly partitions: Pick<Partitions, 'execute'>
  readonly space: Pick<SpaceCheck, 'check'>
}

/**
 * Creates, alters and deletes buckets by changing the topology, without moving a key. `BucketMoves` and restores call it.
 *
 * Each multi-master bucket has a store of its own, so a prefix enters or leaves one here only if it has no keys. Such
 * a change first blocks requests for the prefix, then checks that the prefix is empty, and finally commits or rolls
 * back. Any node can finish an abandoned change. See
 * docs/internals/cluster/multi-master.md#creating-and-deleting-a-bucket.
 */
export class BucketSettingsWriter {
  /** How often a new topology has assigned keys to another store. */
  storeChangeCount = 0
  #storeLayout = storeLayoutOf(undefined)
  readonly #deps: BucketSettingsWriterDeps
  readonly #localMember: BucketSettingsWriterDeps['localMember']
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

  constructor(deps: BucketSettingsWriterDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    deps.localMember.peers.handlers.set('bucket-known', (request: AdoptionRequest) => this.#hasAdopted(request))
    deps.localMember.peers.handlers.set('bucket-finishing', ({ since }: FinishingRequest) => this.#finishing.has(since))
  }

  /** Creates the bucket, or alters it if it exists. */
  async put(prefix: string, settings: BucketSettings): Promise<KeyBucket> {
    const current = (await this.#finishPendingChange(prefix)) ?? (await this.#finishChangesAround(prefix))
    if (current !== undefined) await this.#alter(current, settings)
    else
      await this.#create(prefix, settings).catch(async (error: RequestError) => {
        // Another client may have created the same bucket concurrently. In that case, alter the bucket.
        const exists = error.code === 'CASKADE_BUCKET_EXISTS' || this.#bucketWithPrefix(prefix)?.state === 'active'
        const other = exists ? await this.#finishPendingChange(prefix) : undefined
        if (other === undefined) throw error
        await this.#alter(other, settings)
      })
    const bucket = this.#bucketWithPrefix(prefix)
    if (bucket?.state !== 'active') throw bucketChangingError({ prefix })
    await this.awaitPropagation()
    return bucket
  }

  async delete(prefix: string): Promise<void> {
    const bucket = await this.#finishChangesAround(prefix)
    if (bucket === undefined) throw noSuchBucket(prefix)
    // Check that the bucket is empty before starting the deletion, which makes all requests to the bucket fail. The
    // usual mistake, deleting a non-empty bucket, then disturbs no client.
    await this.#storeChange(bucket, 'deleting').check(true)
    await this.#step({ step: 'delete', prefix })
    if ((await this.#finishPendingChange(prefix)) !== undefined) throw bucketChangingError(bucket)
    await this.awaitPropagation()
  }

  /** Called with each new topology. Starts a timer to finish bucket changes that may have been abandoned. */
  onTopology(): void {
    // `node` is still unset for the first topology, which is loaded from disk while the node opens.
    this.#adoptedLsn = this.#localMember.node?.replicaStore?.ticket ?? 0
    const { buckets } = this.#localMember
    const layout = storeLayoutOf(buckets)
    if (layout !== this.#storeLayout) this.storeChangeCount++
    this.#storeLayout = layout
    const pending = buckets?.all.filter(({ state }) => state !== 'active') ?? []
    if (pending.length === 0 || this.#isClosed) return
    this.#cancelTimer ??= this.#localMember.runtime.after(abandonedMs, async () => {
      await Promise.allSettled(pending.map((bucket) => this.#resume(bucket)))
      this.#cancelTimer = undefined
      this.onTopology()
    })
  }

  /** Searching a large bucket takes minutes, and would take longer if every node did it. */
  async #resume({ prefix, since }: KeyBucket): Promise<void> {
    const request: FinishingRequest = { about: 'bucket-finishing', since }
    if (!(await this.#localMember.peers.callOthers<boolean>(request)).includes(true))
      await this.#finishPendingChange(prefix)
  }

  close(): void {
    this.#isClosed = true
    this.#cancelTimer?.()
  }

  #bucketWithPrefix(prefix: string): KeyBucket | undefined {
    return this.#localMember.buckets?.named(prefix)
  }

  async #create(prefix: string, settings: BucketSettings): Promise<void> {
    const options = this.#replicationOf(settings)
    await new StoreChange(this.#deps, { prefix, state: 'creating', isMultiMaster: options !== undefined }).check(true)
    await this.becomeCluster()
    await this.#step({ step: 'create', prefix, ttlMs: ttlMsOf(settings), options })
    await this.#finishPendingChange(prefix)
  }

  async becomeCluster(): Promise<void> {
    const { aloneReason } = this.#localMember.node
    if (aloneReason !== undefined)
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        `buckets need this node to run as a one-node cluster, but ${aloneReason}`,
      )
    await this.#localMember.node.beginCluster()
  }

  #replicationOf(settings: BucketSettings): BucketOptions | undefined {
    return replicationOf(settings, this.#localMember.node.settings.replicas)
  }

  #storeChange(bucket: KeyBucket, state: 'creating' | 'deleting'): StoreChange {
    return new StoreChange(this.#deps, { prefix: bucket.prefix, state, isMultiMaster: isMultiMaster(bucket) })
  }

  async #alter(bucket: KeyBucket, requested: BucketSettings): Promise<void> {
    const settings = changedSettings(bucket, requested)
    const options = this.#replicationOf(settings)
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
    const { topology, strong } = this.#localMember.node
    const plan = planChanges(topology!, [change], strong?.dead ?? [])
    if (plan.status === 'refused') throw new RequestError('CASKADE_BAD_REQUEST', plan.message)
    // Taking back a lowering raises `n` too, but ends the change and copies nothing.
    if (raisesN && plan.next.moves.length > 0) await this.#deps.space.check(topology!, [change])
    await this.changeTopology(change)
  }

  /** Like `#finishPendingChange`, but first finishes those of enclosing and nested buckets, which block this one. */
  async #finishChangesAround(prefix: string): Promise<KeyBucket | undefined> {
    for (const other of this.#localMember.buckets?.all ?? [])
      if (other.prefix !== prefix && prefixesOverlap(other.prefix, prefix))
        await this.#finishPendingChange(other.prefix).catch(() => {})
    return this.#finishPendingChange(prefix)
  }

  /**
   * Finishes any pending creation or deletion of the bucket, then returns the bucket if it exists. Throws the reason if
   * the change was rolled back.
   */
  async #finishPendingChange(prefix: string): Promise<KeyBucket | undefined> {
    const bucket = this.#bucketWithPrefix(prefix)
    if (bucket === undefined || bucket.state === 'active') return bucket
    const { since } = bucket
    const finishing = this.#finishing.getOrInsertComputed(since, () =>
      this.#finish(bucket).finally(() => this.#finishing.delete(since)),
    )
    await finishing
    return this.#bucketWithPrefix(prefix)
  }

  async #finish(bucket: KeyBucket): Promise<void> {
    const { prefix, since } = bucket
    const isNew = bucket.state === 'creating'
    const change = this.#storeChange(bucket, isNew ? 'creating' : 'deleting')
    try {
      await (change.source === undefined ? this.fenceLeaders(since) : this.#fenceMembers(bucket, change.source))
      await change.check(false)
    } catch (error) {
      await this.#step({ step: 'end', prefix, since, stays: !isNew })
      await this.awaitPropagation()
      // Creating or deleting the bucket has failed on this node. Throw the error, unless another node has meanwhile
      // completed that same change.
      if ((this.#bucketWithPrefix(prefix) === undefined) === isNew) throw error
      return
    }
    await this.#step({ step: 'end', prefix, since, stays: isNew })
  }

  /**
   * Waits until every partition's leader has adopted the topology of `epoch`, and has committed all writes that it
   * accepted earlier. Resolves to a hybrid time after those writes.
   */
  async fenceLeaders(epoch: number): Promise<number> {
    const localMember = this.#localMember
    const command = encodeFence(epoch)
    const missing = new Set(Array(localMember.partitionCount).keys())
    const latest = { time: 0 }
    await this.#waitUntil('not all partitions have a leader', async () => {
      const fence = async (partition: number) => {
        const { reply, version } = await this.#deps.partitions.execute(partition, command, true)
        if (reply[0] === 1) missing.delete(partition)
        latest.time = Math.max(latest.time, version)
      }
      await Promise.allSettled(Array.from(missing, fence))
      return missing.size === 0
    })
    return latest.time
  }

  /**
   * Waits until all members have adopted the topology that marks the bucket as being created or deleted. After that, no
   * member acknowledges a write of its keys to `source`.
   */
  #fenceMembers({ since: epoch, prefix }: KeyBucket, { multiMaster: bucket }: KeyBucket): Promise<void> {
    return this.#waitUntil('not all nodes are responding', async () => {
      const others = this.#localMember.node.strong?.others
      return others !== undefined && this.#haveAllAdopted(others, { about: 'bucket-known', epoch, bucket, prefix })
    })
  }

  /**
   * Waits until all live nodes have the current topology, so that the client's next request may go to any node. A
   * timeout is ignored, because an unresponsive node gets the topology later.
   */
  async awaitPropagation(): Promise<void> {
    const request: AdoptionRequest = { about: 'bucket-known', epoch: this.#localMember.node.topology!.epoch }
    await this.#waitUntil('', () => this.#haveAllAdopted(this.#localMember.livingOthers, request)).catch(() => {})
  }

  async #haveAllAdopted(others: readonly number[], request: AdoptionRequest): Promise<boolean> {
    const responses = await Promise.all(
      others.map((other) => this.#localMember.peers.callNode<boolean>(other, request)),
    )
    return this.#hasAdopted(request) && responses.every((response) => response === true)
  }

  #hasAdopted({ epoch, bucket, prefix = '' }: AdoptionRequest): boolean {
    const { node } = this.#localMember
    if ((node.topology?.epoch ?? 0) < epoch) return false
    // Confirm a fence only once the topology that forbids the writes is durable on this node.
    // Otherwise a restart could bring back the earlier topology, which allows those writes.
    if (bucket === undefined) return true
    const bytes = Buffer.from(prefix)
    const hasPrefix = (key: Uint8Array): boolean => bytes.equals(key.subarray(0, bytes.length))
    const isBusy = node.requests.isWriting(bucket, hasPrefix) || node.changeFeed?.hasMarks(bucket, hasPrefix) === true
    return !isBusy && this.isTopologyDurable
  }

  get isTopologyDurable(): boolean {
    return this.#localMember.node.replicaStore!.durableTicket >= this.#adoptedLsn
  }

  async #step(step: PrefixStep): Promise<void> {
    await this.changeTopology({ type: 'prefix', ...step })
  }

  /** Resolves once this node has the changed topology. */
  async changeTopology(change: TopologyChange): Promise<void> {
    const { node } = this.#localMember
    const { requestTimeoutMs } = this.#localMember.timeouts
    const result = await node.change(change, requestTimeoutMs)
    if (result.status !== 'ok')
      throw new RequestError(requestErrorCodes[result.code] ?? (result.code as RequestErrorCode), result.message)
    await this.#waitUntil('this node has not received the topology yet', () => node.topology!.epoch >= result.epoch)
  }

  async #waitUntil(problem: string, predicate: () => boolean | Promise<boolean>): Promise<void> {
    const deadlineMs = this.#localMember.timeouts.deadline().atMs
    for (; !(await predicate()); await this.#localMember.runtime.sleep(retryMs))
      if (this.#isClosed || this.#localMember.runtime.nowMs() >= deadlineMs)
        throw new RequestError('CASKADE_UNAVAILABLE', `${problem}: try again`)
  }
}

/** The codes of refused topology changes that clients know under another name. */
const requestErrorCodes: Partial<Record<string, RequestErrorCode>> = {
  CASKADE_TOO_MANY: 'CASKADE_BAD_REQUEST',
  CASKADE_MOVE_CONFLICT: 'CASKADE_UNAVAILABLE',
}

export const ttlMsOf = ({ ttlSeconds = 0 }: BucketSettings): number =>
  ttlSeconds === 0 ? 0 : Math.max(1, Math.round(ttlSeconds * 1000))

export const noSuchBucket = (prefix: string): RequestError =>
  new RequestError('CASKADE_NO_SUCH_BUCKET', `there is no ${bucketLabel({ prefix })}`)
