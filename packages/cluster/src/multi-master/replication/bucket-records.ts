import type { MemberNumber } from '../../port/identity.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket, Topology } from '../../port/topology.js'
import { newSkipBudget, type RecordVisitor, type ReplicaStore } from '../../store/replica-store.js'
import { hasVisibleSibling, recordExpiresAt } from '../record/read-record.js'
import { resultOfRead } from './key-result.js'
import { RoutingTable } from './route.js'
import { clientKeyHasPrefix, keyBytesMax, keyPrefix, partitionOf, storedKey } from './stored-key.js'

/** One page of results of a key scan. All keys are as stored, prefixed with the bucket number and hash tree leaf. */
export interface KeyPage {
  readonly keys: Uint8Array[]
  /** The key up to which the page is complete, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

/** Maximum number of records that are scanned for one page of results. */
const scannedMax = 4096
const scannedBytesMax = 16 << 20
const pageBytesMax = 1 << 20

/**
 * Reads one node's local records of a multi-master bucket, without a quorum, for key listings and diagnostics. Keys are
 * in store order, partition by partition.
 */
export class BucketRecords {
  readonly #store: ReplicaStore
  readonly #routes: RoutingTable
  readonly #partitions: number
  readonly #bucket: Bucket

  constructor(store: ReplicaStore, topology: Topology, bucket: Bucket) {
    this.#store = store
    this.#routes = new RoutingTable(topology)
    this.#partitions = topology.partitions
    this.#bucket = bucket
  }

  /** Returns the replicas that serve reads of the partition. */
  readers(partition: number): MemberNumber[] {
    const { members, readSets } = this.#routes.route(partition, this.#bucket.n)
    return members.filter((_, i) => (readSets[0]! >>> i) & 1)
  }

  /** Returns the replicas that have the key's whole partition, beginning with its leader if that is one of them. */
  mintersOf(key: Uint8Array): MemberNumber[] {
    const partition = this.#partitionOf(storedKey(this.#bucket.number, key))
    const { members, minters } = this.#routes.route(partition, this.#bucket.n)
    return minters.map((i) => members[i]!)
  }

  /** Returns the time at which the key's local record expires, or 0. */
  expiresAt(key: Uint8Array): number {
    const stored = storedKey(this.#bucket.number, key)
    const record = this.#store.borrow(this.#partitionOf(stored), stored)
    return record === undefined ? 0 : recordExpiresAt(record)
  }

  /** Returns the result of reading a key from this node only. */
  read(key: Uint8Array, wallMs: number): KeyResult {
    const stored = storedKey(this.#bucket.number, key)
    const record = key.length > keyBytesMax ? undefined : this.#store.get(this.#partitionOf(stored), stored)
    return resultOfRead({ key: stored, bucket: this.#bucket }, record, new Map(), wallMs)
  }

  /** Returns the next page of keys after `after` that have this prefix and a local value, in all partitions or `only` one. */
  page(prefix: Uint8Array, after: Uint8Array | undefined, limit: number, wallMs: number, only?: number): KeyPage {
    const accepts: RecordVisitor = (key, record) => clientKeyHasPrefix(key, prefix) && hasVisibleSibling(record, wallMs)
    return this.#page(accepts, after, limit, only)
  }

  /** Returns the next page of keys after `after` whose local record expires later than `wallMs`. */
  expiringPage(after: Uint8Array | undefined, limit: number, wallMs: number): KeyPage {
    return this.#page((_, record) => recordExpiresAt(record) > wallMs, after, limit)
  }

  #page(accepts: RecordVisitor, after: Uint8Array | undefined, limit: number, only?: number): KeyPage {
    const keys: Uint8Array[] = []
    let scanned = 0
    let scannedBytes = 0
    let keyBytes = 0
    const visitor: RecordVisitor = (key, record) => {
      if (accepts(key, record)) {
        keys.push(Uint8Array.from(key))
        keyBytes += key.length
      }
      scannedBytes += record.length
      return keys.length < limit && keyBytes < pageBytesMax && ++scanned < scannedMax && scannedBytes < scannedBytesMax
    }
    const skips = newSkipBudget()
    const first = only ?? (after === undefined ? 0 : this.#partitionOf(after))
    for (let partition = first; partition <= (only ?? this.#partitions - 1); partition++) {
      const last = this.#store.visit(
        partition,
        partition === first ? after : undefined,
        keyPrefix(this.#bucket.number),
        visitor,
        skips,
      )
      if (last !== undefined) return { keys, last }
    }
    return { keys, last: undefined }
  }

  /**
   * Merges several nodes' pages of keys into one sorted page without duplicates. The result ends at the lowest `last`
   * key of the inputs.
   */
  merge(pages: readonly KeyPage[]): KeyPage {
    const compare = (a: Uint8Array, b: Uint8Array) =>
      this.#partitionOf(a) - this.#partitionOf(b) || Buffer.compare(a, b)
    const [last] = pages.flatMap((page) => (page.last === undefined ? [] : [page.last])).sort(compare)
    const all = pages.flatMap(({ keys }) => keys).filter((key) => last === undefined || compare(key, last) <= 0)
    return { keys: all.sort(compare).filter((key, i) => i === 0 || Buffer.compare(key, all[i - 1]!) !== 0), last }
  }

  #partitionOf(stored: Uint8Array): number {
    return partitionOf(stored, this.#partitions)
  }
}
