import {
  IndexBuilder,
  type IndexCheck,
  type IndexDefinition,
  Indexes,
  type IndexPage,
  type IndexQuery,
  type IndexStatus,
  indexesOf,
  type StoreIndexes,
} from '@caskade/engine'
import { buildProblem } from '@caskade/engine/internal'
import { bucketChangingError, bucketLabel, isMultiMaster, strongBucketAdvice } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../strong/partitions.js'
import { asRequestError, type NodeEnv } from './node-env.js'

/**
 * Interval at which an index build persists its progress. The interval is long because the progress is stored in the
 * cluster's topology, so each update is a topology change.
 */
const saveProgressEveryMs = 5000

/**
 * Gives the Redis and HTTP ports access to secondary indexes, in standalone or cluster mode, and runs the cluster's
 * index builder. It converts errors to `RequestError`, and rejects indexes over multi-master buckets.
 */
export class NodeIndexes implements StoreIndexes {
  readonly #partitions: Partitions | undefined
  readonly #indexes: StoreIndexes

  constructor(env: NodeEnv, partitions: Partitions | undefined, onError: (error: Error) => void) {
    this.#partitions = partitions
    this.#indexes = partitions ? new Indexes(env, () => buildProblem(env.tasks)) : indexesOf(env.store)
    if (partitions === undefined) return
    // On a standalone node, the store builds its own indexes. In a cluster, the leader of partition 0 coordinates the
    // build across all leaders.
    const isWanted = () => partitions.node.topology?.rows[0]?.at(-1)?.leader === partitions.node.member
    const builder = new IndexBuilder(env.cluster!, { isWanted, onError, noteEveryMs: saveProgressEveryMs })
    env.onChange(() => queueMicrotask(() => builder.wake()))
    builder.wake()
  }

  async create(name: string, definition: IndexDefinition): Promise<boolean> {
    for (const { bucket } of this.#partitions?.buckets?.spansIn(rangeUnder(Buffer.from(definition.prefix ?? ''))) ??
      []) {
      if (bucket !== undefined && bucket.state !== 'active') throw bucketChangingError(bucket)
      if (isMultiMaster(bucket))
        throw new RequestError(
          'CASKADE_WRONG_BUCKET_KIND',
          'multi-master buckets cannot be indexed, but the prefix of the index covers keys of the ' +
            `multi-master ${bucketLabel(bucket)}: ${strongBucketAdvice}`,
        )
    }
    return this.#indexes.create(name, definition).catch(asRequestError)
  }

  drop(name: string): Promise<boolean> {
    return this.#indexes.drop(name).catch(asRequestError)
  }

  list(): Promise<IndexStatus[]> {
    return this.#indexes.list().catch(asRequestError)
  }

  query(name: string, query?: IndexQuery): Promise<IndexPage> {
    return this.#indexes.query(name, query).catch(asRequestError)
  }

  check(name: string, cursor?: string): Promise<IndexCheck> {
    return this.#indexes.check(name, cursor).catch(asRequestError)
  }
}
