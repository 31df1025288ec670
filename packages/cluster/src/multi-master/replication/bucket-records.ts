import type { MemberNumber } from '../../port/identity.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket, Topology } from '../../port/topology.js'
import { newSkipBudget, type RecordVisitor, type ReplicaStore } from '../../store/replica-store.js'
import { hasVisibleSibling } from '../record/read-record.js'
import { resultOfRead } from './key-result.js'
import { RoutingTable } from './route.js'
import { clientKeyOf, keyBytesMax, keyPrefix, partitionOf, storedKey } from './stored-key.js'

/** A part of a listing. All keys are stored keys. */
export interface KeyPage {
  readonly keys: Uint8Array[]
  /** Up to this key nothing is missing. `undefined`: this was the end. */
  readonly last: Uint8Array | undefined
}

/** Maximum number of records that one page scans. */
const scannedMax = 4096
const scannedBytesMax = 16 << 20
const pageBytesMax = 1 << 20

/**
 * What one node has of a multi-master bucket, for listings and explanations. Keys are in the order of the store, partition
 * by partition.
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

  /** The owners that answer reads. */
  readers(partition: number): MemberNumber[] {
    const { members, readSets } = this.#routes.route(partition, this.#bucket.n)
    return members.filter((_, i) => (readSets[0]! >>> i) & 1)
  }

  /** What a read of only this node would answer. */
  read(key: Uint8Array, wallMs: number): KeyResult {
    const stored = storedKey(this.#bucket.number, key)
    const record = key.length > keyBytesMax ? undefined : this.#store.get(this.#partitionOf(stored), stored)
    return resultOfRead({ key: stored, bucket: this.#bucket }, record, new Map(), wallMs)
  }

  /** The keys with this prefix that follow `after`, and have a value here. */
  page(prefix: Uint8Array, after: Uint8Array | undefined, limit: number, wallMs: number): KeyPage {
    const keys: Uint8Array[] = []
    let scanned = 0
    let scannedBytes = 0
    let keyBytes = 0
    const visitor: RecordVisitor = (key, record) => {
      if (
        hasVisibleSibling(record, wallMs) &&
        Buffer.compare(clientKeyOf(key).subarray(0, prefix.length), prefix) === 0
      ) {
        keys.push(Uint8Array.from(key))
        keyBytes += key.length
      }
      scannedBytes += record.length
      return keys.length < limit && keyBytes < pageBytesMax && ++scanned < scannedMax && scannedBytes < scannedBytesMax
    }
    const skips = newSkipBudget()
    const first = after === undefined ? 0 : this.#partitionOf(after)
    for (let partition = first; partition < this.#partitions; partition++) {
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

  /** The pages of several nodes as one, up to where the first of them ends. */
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
