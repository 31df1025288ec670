import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { collectableAtMs } from '../record/collectable.js'
import type { LeafSource, RecordObserver } from '../replication/local-replica.js'
import type { RoutingTable } from '../replication/route.js'
import { bucketOfKey, leafOfKey } from '../replication/stored-key.js'
import { CollectableTimes } from './collectable-times.js'
import { HashTree, LeafTable } from './hash-tree.js'

const pageSizeMax = 128

/**
 * The hash trees of one partition, one per replication factor, because buckets with different `n` have different
 * replicas.
 */
export class PartitionTree {
  /** The hash trees are built by a scan of the partition. This is the last key that the scan has read. */
  cursor: Uint8Array = new Uint8Array(0)
  isReady = false
  readonly collectable = new CollectableTimes()
  readonly #trees: HashTree[] = []
  readonly #create: (n: number) => HashTree

  constructor(create: (n: number) => HashTree) {
    this.#create = create
  }

  of(n: number): HashTree {
    this.#trees[n] ??= this.#create(n)
    return this.#trees[n]
  }
}

/**
 * Owns the in-memory hash trees of all partitions, which anti-entropy compares. `LocalReplica` reports every record
 * change to it, and `Repair` drives the scans.
 *
 * A partition's tree is built by an incremental scan on first use, and then updated with every change. During the scan,
 * only changes to keys up to the cursor are applied, because the scan will read the others.
 */
export class PartitionTrees implements RecordObserver, LeafSource {
  /** Partitions in which a read or scan has failed. These partitions have no hash tree. */
  readonly unreadable = new Set<number>()
  readonly #store: ReplicaStore
  readonly #pageSize: number
  #routes: RoutingTable
  readonly #trees: (PartitionTree | undefined)[] = []
  /** The leaves of all trees, by `n`. */
  readonly #tables: (LeafTable | undefined)[] = []
  /** `isReady` of each partition's tree. Finding it in `#trees` would take a cache miss. */
  readonly #isReady: Uint8Array
  readonly #building = new Set<number>()
  #isSorting = false
  /** A partition without a tree, for which a request could have used one. */
  #wanted: number | undefined

  constructor(store: ReplicaStore, routes: RoutingTable, pageRecordsMax = pageSizeMax) {
    this.#pageSize = Math.min(pageSizeMax, pageRecordsMax)
    this.#store = store
    this.#routes = routes
    this.#isReady = new Uint8Array(routes.topology.partitions)
  }

  get isBuilding(): boolean {
    return this.#building.size > 0 || this.#isSorting || this.#wanted !== undefined
  }

  /**
   * Returns whether the store can be scanned without blocking the event loop for long. Before a scan, the store must
   * sort its newest writes, which it does incrementally. If this returns false, later calls of `build` continue the
   * sorting.
   */
  prepareScan(): boolean {
    this.#isSorting = this.#store.prepareScan?.() === false
    return !this.#isSorting
  }

  /**
   * Returns the partition's trees, or `undefined` while they are being built or the partition is unreadable. The first
   * call starts the build.
   */
  of(partition: number): PartitionTree | undefined {
    if (this.#trees[partition] === undefined && !this.unreadable.has(partition)) {
      this.#trees[partition] = new PartitionTree((n) => new HashTree(this.#tableOf(n), partition))
      for (const table of this.#tables) table?.clear(partition)
      this.#building.add(partition)
      if (this.prepareScan()) this.#scan(partition)
    }
    return this.#trees[partition]?.isReady ? this.#trees[partition] : undefined
  }

  isReady(partition: number): boolean {
    return this.#isReady[partition] === 1
  }

  isCurrent(partition: number, tree: PartitionTree): boolean {
    return this.#trees[partition] === tree
  }

  #tableOf(n: number): LeafTable {
    this.#tables[n] ??= new LeafTable(this.#isReady.length)
    return this.#tables[n]
  }

  changed(partition: number, key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    if (!this.isReady(partition)) {
      const tree = this.#trees[partition]
      if (tree === undefined || Buffer.compare(key, tree.cursor) > 0) return
    }
    if (before !== undefined) this.#toggleRecord(partition, key, before, -1)
    if (after !== undefined) this.#toggleRecord(partition, key, after, 1)
  }

  /** Returns the leaves for buckets with `n` replicas, if the partition's are ready. Missing trees are built one at a time. */
  leavesOf(partition: number, n: number): LeafTable | undefined {
    const isReady = this.#isReady[partition]
    if (isReady === 1) return this.#tableOf(n)
    if (isReady === 0 && this.#trees[partition] === undefined && !this.unreadable.has(partition))
      this.#wanted = partition
    return undefined
  }

  added(partition: number, leaf: number, record: Uint8Array): void {
    const atMs = collectableAtMs(record)
    if (atMs !== Number.POSITIVE_INFINITY) this.#trees[partition]?.collectable.addAt(leaf, atMs)
  }

  damaged(partition: number): void {
    this.discard(partition)
    this.unreadable.add(partition)
  }

  /** Rebuilds the partition's tree, which reads all its records. */
  rebuild(partition: number): void {
    if (this.unreadable.has(partition)) return
    this.discard(partition)
    this.of(partition)
  }

  /** Drops the partition's tree, which is rebuilt on its next use. */
  discard(partition: number): void {
    this.#trees[partition] = undefined
    this.#isReady[partition] = 0
    this.#building.delete(partition)
    this.unreadable.delete(partition)
  }

  /** Switches to a new topology. Drops all trees if a bucket is new or its `n` has changed. */
  adopt(routes: RoutingTable): void {
    const changed = routes.topology.buckets.some(({ number, n }) => this.#routes.bucketByNumber(number)?.n !== n)
    this.#routes = routes
    if (!changed) return
    this.#trees.length = this.#tables.length = 0
    this.#isReady.fill(0)
    this.#building.clear()
  }

  /** Scans the next batch of records for each hash tree under construction. */
  build(): void {
    const wanted = this.#wanted
    this.#wanted = undefined
    if (wanted !== undefined && this.#building.size === 0) this.of(wanted)
    if (this.prepareScan()) for (const partition of this.#building) this.#scan(partition)
  }

  #scan(partition: number): void {
    const tree = this.#trees[partition]!
    const error = storeErrorOf(() => {
      const page = this.#store.scan(partition, tree.cursor, this.#pageSize)
      for (const { key, record } of page) this.#toggleRecord(partition, key, record, 1)
      tree.isReady = page.length < this.#pageSize
      this.#isReady[partition] = Number(tree.isReady)
      if (tree.isReady) this.#building.delete(partition)
      else tree.cursor = page.at(-1)!.key
    })
    if (error !== undefined) this.damaged(partition)
  }

  #toggleRecord(partition: number, key: Uint8Array, record: Uint8Array, sign: 1 | -1): void {
    const bucket = this.#routes.bucketByNumber(bucketOfKey(key))
    if (bucket === undefined) return
    if (sign === 1) this.added(partition, leafOfKey(key), record)
    this.#tableOf(bucket.n).toggle(partition, key, record)
  }
}
