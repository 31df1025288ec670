import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import type { LeafHashes } from '../../wire/block-messages.js'
import type { LeafSource, RecordObserver } from '../replication/local-replica.js'
import type { RoutingTable } from '../replication/route.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { CollectableTimes } from './collectable-times.js'
import { HashTree } from './hash-tree.js'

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

  of(n: number): HashTree {
    this.#trees[n] ??= new HashTree()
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
  /** The leaves of ready trees, by `n` and partition. Finding them in `#trees` would take several cache misses. */
  readonly #leaves: ((Int32Array | undefined)[] | undefined)[] = []
  readonly #building = new Set<number>()
  #isSorting = false
  /** A partition without a tree, for which a request could have used one. */
  #wanted: number | undefined

  constructor(store: ReplicaStore, routes: RoutingTable, pageRecordsMax = pageSizeMax) {
    this.#pageSize = Math.min(pageSizeMax, pageRecordsMax)
    this.#store = store
    this.#routes = routes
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
      this.#trees[partition] = new PartitionTree()
      this.#building.add(partition)
      if (this.prepareScan()) this.#scan(partition)
    }
    return this.#trees[partition]?.isReady ? this.#trees[partition] : undefined
  }

  changed(partition: number, key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    const tree = this.#trees[partition]
    if (tree === undefined || (!tree.isReady && Buffer.compare(key, tree.cursor) > 0)) return
    if (before !== undefined) this.#toggleRecord(tree, key, before, -1)
    if (after !== undefined) this.#toggleRecord(tree, key, after, 1)
  }

  /** Returns the leaves of the tree that holds the key's record, if it is ready. Missing trees are built one at a time. */
  leavesOf(partition: number, key: Uint8Array): Int32Array | undefined {
    const n = this.#routes.bucketByNumber(bucketOfKey(key))?.n
    return n === undefined ? undefined : (this.#leaves[n]?.[partition] ?? this.#findLeaves(partition, n))
  }

  #findLeaves(partition: number, n: number): Int32Array | undefined {
    const { partitions } = this.#routes.topology
    const tree = this.#trees[partition]
    if (tree === undefined && partition < partitions && !this.unreadable.has(partition)) this.#wanted = partition
    if (tree?.isReady !== true) return undefined
    this.#leaves[n] ??= new Array(partitions).fill(undefined)
    this.#leaves[n][partition] = tree.of(n).leaves
    return this.#leaves[n][partition]
  }

  /** Like `changed`, for a caller that has not read the old record, but knows how the leaf changes. */
  changedBlindly(partition: number, key: Uint8Array, after: Uint8Array, leaf: LeafHashes): void {
    const tree = this.#trees[partition]!
    tree.collectable.add(key, after)
    tree
      .of(this.#routes.bucketByNumber(bucketOfKey(key))!.n)
      .xor(key, leaf.high ^ leaf.nextHigh, leaf.low ^ leaf.nextLow)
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
    for (const leaves of this.#leaves) if (leaves !== undefined) leaves[partition] = undefined
    this.#building.delete(partition)
    this.unreadable.delete(partition)
  }

  /** Switches to a new topology. Drops all trees if a bucket is new or its `n` has changed. */
  adopt(routes: RoutingTable): void {
    const changed = routes.topology.buckets.some(({ number, n }) => this.#routes.bucketByNumber(number)?.n !== n)
    this.#routes = routes
    if (!changed) return
    this.#trees.length = this.#leaves.length = 0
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
      for (const { key, record } of page) this.#toggleRecord(tree, key, record, 1)
      tree.isReady = page.length < this.#pageSize
      if (tree.isReady) this.#building.delete(partition)
      else tree.cursor = page.at(-1)!.key
    })
    if (error !== undefined) this.damaged(partition)
  }

  #toggleRecord(tree: PartitionTree, key: Uint8Array, record: Uint8Array, sign: 1 | -1): void {
    const bucket = this.#routes.bucketByNumber(bucketOfKey(key))
    if (bucket === undefined) return
    if (sign === 1) tree.collectable.add(key, record)
    tree.of(bucket.n).toggle(key, record)
  }
}
