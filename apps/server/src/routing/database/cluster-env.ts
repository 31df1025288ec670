import { type ClusterHistory, gates, protocolOf, sortedByPartition, WriteCursor } from '@caskade/cluster/internal'
import type { Catalog, CatalogIndex, Entry, IndexWork, Store } from '@caskade/engine'
import type {
  CatalogEdit,
  DatabaseEnv,
  GarbageStep,
  IndexReader,
  LeaderlessIndex,
  Page,
  PageRange,
  Runtime,
  TaskRound,
  Tasks,
} from '@caskade/engine/internal'
import { decodeVersions, encodeStoredVersionsRequest, entryAt } from '../../keyspace/forwarded-command-format.js'
import { encodeGarbageStep } from '../../keyspace/garbage-step.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { BucketSettingsWriter } from '../buckets/bucket-settings.js'
import type { LocalMember } from '../member/local-member.js'
import type { BucketIndexes } from '../multi-master/indexes/bucket-indexes.js'
import { selectedRanges } from '../request/key-selection.js'
import { becomingMemberError } from '../request/partition-error.js'
import type { Deadline } from '../request/request-timeouts.js'
import { ReplicationTracker, registerReplicationHandlers } from '../strong/replication-tracker.js'
import { workOnIndexIn } from './ranges/partition-writes.js'
import { RangeJobs, type RangeJobsDeps, type RangeProgress } from './ranges/range-jobs.js'

/** Default number of keys that a background task lists in one batch, across all partitions. */
const keysPerStep = 4000
const syncMs = 30_000

export interface ClusterEnvDeps extends RangeJobsDeps {
  readonly localMember: LocalMember
  readonly bucketSettings: Pick<BucketSettingsWriter, 'fenceLeaders'>
  readonly bucketIndexes: Pick<BucketIndexes, 'of' | 'readerOf'>
}

/**
 * Implements `DatabaseEnv` for a cluster member, so that engine features such as indexes, the change history and the
 * collection garbage collector work across the cluster. `NodeEnv` delegates to it once the node is clustered.
 *
 * Reads become cluster-wide scans, writes become commands at partition leaders, and bulk work runs as scatter-gather
 * jobs (`RangeJobs`). The catalog (database-wide settings such as indexes and users) is stored in the topology.
 */
export class ClusterEnv implements DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  readonly jobs: RangeJobs
  readonly #deps: ClusterEnvDeps
  readonly #localMember: ClusterEnvDeps['localMember']

  constructor(store: Store, deps: ClusterEnvDeps, tasks: Tasks) {
    this.store = store
    this.#deps = deps
    this.#localMember = deps.localMember
    this.runtime = deps.localMember.runtime
    this.tasks = tasks
    this.jobs = new RangeJobs(deps, tasks)
    registerReplicationHandlers(deps.localMember)
  }

  get history(): ClusterHistory {
    this.admit()
    return this.#localMember.node.history!
  }

  leads(key: Uint8Array): boolean {
    return this.#localMember.node.strong?.status(this.#partitionOf(key))?.leads === true
  }

  admit(): void {
    if (this.#localMember.node.strong === undefined) throw becomingMemberError()
  }

  get catalog(): Catalog | undefined {
    return this.#localMember.node.topology?.catalog?.value
  }

  async change(edit: CatalogEdit): Promise<void> {
    await this.history.sharedCatalog.change(edit)
  }

  /**
   * Registers a listener for the catalog (database-wide settings). It is called with each new topology, even if the
   * catalog has not changed.
   */
  onChange(listener: (catalog: Catalog | undefined) => void): void {
    this.#localMember.catalogListeners.push(listener)
  }

  async announce(): Promise<void> {
    await this.#deps.bucketSettings.fenceLeaders(this.#localMember.node.topology!.epoch)
  }

  /**
   * Propagates the catalog (database-wide settings) to the other nodes. Does nothing while this node has no topology,
   * because nodes that join later get the catalog then.
   */
  async spread(): Promise<void> {
    await this.#localMember.node.history?.sharedCatalog.spread()
  }

  async catchUp(): Promise<void> {
    await this.history.sharedCatalog.catchUp()
  }

  async list(
    { gte, lt, after, reverse = false, limit = keysPerStep, withRecords, withValues, isInOneSlot }: PageRange,
    deadline?: Deadline,
  ): Promise<Page> {
    const range = {
      ...(gte.length > 0 && { gte }),
      lt,
      ...(after && { after }),
      ...(isInOneSlot && { partitions: new Set([this.#partitionOf(gte)]) }),
      reverse,
      limit,
      keysOnly: withRecords !== true && withValues !== true,
    }
    const { records, last } = await this.#deps.scans.list(range, deadline)
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(records); cursor.next();) entries.push(entryAt(cursor))
    return { entries, last }
  }

  async has(key: Uint8Array): Promise<boolean> {
    const { reply } = await this.#deps.partitions.execute(
      this.#partitionOf(key),
      encodeStoredVersionsRequest([key]),
      false,
    )
    return decodeVersions(reply)[0] !== 0
  }

  leaderless(index: CatalogIndex, deadline?: Deadline): LeaderlessIndex | undefined {
    return this.#deps.bucketIndexes.of(index, deadline)
  }

  /** `strong` lists the strong partitions, or the store of a node that is still alone. */
  readerOf(index: CatalogIndex, strong: IndexReader = this, deadline?: Deadline): IndexReader {
    return this.#deps.bucketIndexes.readerOf(index, strong, deadline)
  }

  hasOldNodes(): boolean {
    const { topology } = this.#localMember.node
    return topology !== undefined && protocolOf(topology) < gates.exactIndexes.protocol
  }

  async work(work: IndexWork): Promise<Uint8Array[]> {
    const keysByPartition = sortedByPartition(work.keys, (key) => this.#partitionOf(key))
    const found = keysByPartition.map(([partition, keys]) =>
      workOnIndexIn(this.#deps.partitions, partition, { ...work, keys }),
    )
    return (await Promise.all(found)).flat()
  }

  build({ number }: CatalogIndex, { gte, lt, after }: PageRange): AsyncIterable<RangeProgress> {
    return this.jobs.run({ action: { name: 'index', number }, ranges: selectedRanges({ database: 0, gte, lt }), after })
  }

  async collect(step: GarbageStep): Promise<number> {
    const { reply } = await this.#deps.partitions.execute(
      this.#partitionOf(step.ownerKey),
      encodeGarbageStep(step),
      true,
    )
    return decodeVersions(reply)[0]!
  }

  /**
   * Deletes a range of index entries through the partitions' replicated logs, so that all replicas of a partition keep
   * the same records.
   */
  async remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }, round?: TaskRound): Promise<void> {
    for await (const _ of this.jobs.run({ action: { name: 'unindex' }, ranges: [range] })) await round?.pause(0)
  }

  /**
   * Waits until committed writes are fsynced on a majority of each partition's replicas. Call it before recording in
   * the topology that some work is done. The topology is always fsynced, so after a power loss it could otherwise claim
   * work whose writes were lost.
   */
  async sync(): Promise<void> {
    const localMember = this.#localMember
    const tracker = new ReplicationTracker(localMember, Array(localMember.partitionCount).keys(), true)
    const cancelTimer = this.runtime.after(syncMs, () => (tracker.isEnded = true))
    try {
      for (; !tracker.isEnded && !localMember.isClosed; await this.runtime.sleep(20)) {
        await tracker.update()
        const [leaders, others] = tracker.counts
        if (leaders === 1 && others >= localMember.guaranteedFollowers) return
      }
    } finally {
      cancelTimer()
    }
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      'the replicas of a partition did not fsync their journals in time: try again',
    )
  }

  #partitionOf(key: Uint8Array): number {
    return this.#localMember.partitionOf(key, 0, key.length)
  }
}
