import type { Now } from '../../port/now.js'
import { newSkipBudget } from '../../store/replica-store.js'
import { storeErrorCode, storeErrorOf } from '../../store/store-error.js'
import { entriesOf } from '../replication/index-entry-format.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { coversKey } from '../replication/replica-indexes.js'
import { keyPrefix, leafCount, leafOfKey } from '../replication/stored-key.js'
import { ExpirySweep } from './expiry-sweep.js'
import { IndexBuild } from './index-build.js'
import type { CheckRequest, CheckResponse, EntriesRequest, EntriesResponse } from './index-messages.js'
import { IndexQuorum } from './index-quorum.js'
import { checkReplica } from './replica-check.js'
import { nextEntries } from './replica-entries.js'

/** The sample that estimates the number of entries has so many partitions, and of each so many records in a bucket. */
const sampledMax = 16
const sampledBytesMax = 256 << 10

/**
 * A node's entry point for the indexes of multi-master buckets. It starts quorums, serves the requests of all nodes,
 * and owns the node's build and sweep. The caller transports the requests and responses.
 */
export class MultiMasterIndexes {
  readonly build: IndexBuild
  readonly sweep: ExpirySweep
  /** Whether this node's disk may still turn out to be an old copy. */
  isCheckingDisk = (_now: Now): boolean => false
  readonly #deps: MultiMasterDeps
  #entriesPerRecord = 0

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
    this.build = new IndexBuild(deps)
    this.sweep = new ExpirySweep(deps)
  }

  quorum(bucket: number, isFirstBuild: boolean, partitions?: readonly number[]): IndexQuorum {
    return new IndexQuorum(this.#deps, this.#deps.routes.bucketByNumber(bucket)!, isFirstBuild, partitions)
  }

  /** Whether this node has built the bucket's key index. */
  hasKeyIndex(bucket: number): boolean {
    return this.#deps.local.indexes.builtKeyIndex(bucket) !== undefined
  }

  /** Returns `undefined` if this node has another topology, has removed entries that the request needs, or cannot read its store. */
  handleRequest(request: EntriesRequest | CheckRequest, now: Now): EntriesResponse | CheckResponse | undefined {
    const deps = this.#deps
    const index = deps.local.indexes.all.find(
      ({ number, bucket }) => number === request.number && bucket === (request.bucket ?? bucket),
    )
    if (index === undefined || request.epoch !== deps.routes.epoch || this.isCheckingDisk(now)) return undefined
    try {
      if (request.about === 'index-check') return checkReplica(deps, index, request)
      if (request.limit > 0 && !this.sweep.covers(index, request.wallMs)) return undefined
      const response = nextEntries(deps, index, request, this.sweep)
      if (request.limit > 0) return response
      const error = this.build.errors.get(index.shape.entryPrefix)
      const code = index.unbuilt.size > 0 ? storeErrorCode(error) : undefined
      return { ...response, scanned: index.scanned, problem: code && { code, message: error!.message } }
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return undefined
    }
  }

  /** Estimates how many entries the store has for each of its records. While a scan would block, it is the last result. */
  get entriesPerRecord(): number {
    const { store, local, routes, self } = this.#deps
    if (local.indexes.all.length === 0) return 0
    if (store.prepareScan?.() === false) return this.#entriesPerRecord
    const held = routes.topology.claim.flatMap((members, partition) => (members.includes(self) ? partition : []))
    // A build goes through the partitions in order, so the sample is spread over them.
    const sampled = held.filter((_, i) => i % Math.ceil(held.length / sampledMax) === 0)
    let [records, entries, bytes] = [0, 0, 0]
    for (const partition of sampled) {
      if (bytes >= sampledBytesMax) break
      const built = local.indexes.all.filter(({ unbuilt }) => !unbuilt.has(partition))
      for (const { number } of routes.topology.buckets) {
        let [count, found] = [0, 0]
        const visitor = (key: Uint8Array, record: Uint8Array): boolean => {
          for (const index of built) if (coversKey(index, key)) found += entriesOf(index.shape, key, record).size
          bytes += record.length
          return ++count < sampledMax && bytes < sampledBytesMax
        }
        storeErrorOf(() => {
          // Keys are spread evenly over the leaves, so the last one shows which share of them the sample is.
          const last = store.visit(partition, undefined, keyPrefix(number), visitor, newSkipBudget())
          const weight = last === undefined ? 1 : leafCount / (leafOfKey(last) + 1)
          records += weight * count
          entries += weight * found
        })
      }
    }
    this.#entriesPerRecord = records === 0 ? 0 : entries / records
    return this.#entriesPerRecord
  }
}
