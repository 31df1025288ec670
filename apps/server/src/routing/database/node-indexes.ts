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
import type { LocalMember } from '../member/local-member.js'
import type { BucketIndexes } from '../multi-master/indexes/bucket-indexes.js'
import type { Deadline } from '../request/request-timeouts.js'
import { asRequestError, type NodeEnv } from './node-env.js'

/**
 * Interval at which an index build persists its progress. The interval is long because the progress is stored in the
 * cluster's topology, so each update is a topology change.
 */
const saveProgressEveryMs = 5000

interface NodeIndexesDeps {
  readonly localMember: LocalMember
  readonly bucketIndexes: Pick<BucketIndexes, 'start' | 'checkPrefix'>
}

/**
 * Gives the Redis and HTTP ports access to secondary indexes, in standalone or cluster mode, and runs the cluster's
 * index builders. It converts errors to `RequestError`.
 */
export class NodeIndexes implements StoreIndexes {
  readonly #deps: NodeIndexesDeps | undefined
  readonly #env: NodeEnv
  readonly #indexes: StoreIndexes

  constructor(env: NodeEnv, deps: NodeIndexesDeps | undefined, onError: (error: Error) => void) {
    this.#deps = deps
    this.#env = env
    this.#indexes = deps ? new Indexes(env, () => buildProblem(env.tasks)) : indexesOf(env.store)
    if (deps === undefined) return
    const { localMember, bucketIndexes } = deps
    bucketIndexes.start(env.cluster!, onError)
    // On a standalone node, the store builds its own indexes. In a cluster, the leader of partition 0 coordinates the
    // build across all leaders.
    const isWanted = () => localMember.node.topology?.rows[0]?.at(-1)?.leader === localMember.node.member
    const builder = new IndexBuilder(env.cluster!, { isWanted, onError, noteEveryMs: saveProgressEveryMs })
    env.onChange(() => queueMicrotask(() => builder.wake()))
    builder.wake()
  }

  async create(name: string, definition: IndexDefinition): Promise<boolean> {
    this.#deps?.bucketIndexes.checkPrefix(definition.prefix ?? '')
    return this.#indexes.create(name, definition).catch(asRequestError)
  }

  drop(name: string): Promise<boolean> {
    return this.#indexes.drop(name).catch(asRequestError)
  }

  list(): Promise<IndexStatus[]> {
    return this.#indexes.list().catch(asRequestError)
  }

  query(name: string, query?: IndexQuery, deadline?: Deadline): Promise<IndexPage> {
    return this.#within(deadline).query(name, query).catch(asRequestError)
  }

  explain(name: string, query?: IndexQuery): Promise<string | undefined> {
    return this.#indexes.explain(name, query).catch(asRequestError)
  }

  check(name: string, cursor?: string, deadline?: Deadline): Promise<IndexCheck> {
    return this.#within(deadline).check(name, cursor).catch(asRequestError)
  }

  #within(deadline: Deadline | undefined): StoreIndexes {
    const env = this.#env
    return deadline === undefined ? this.#indexes : new Indexes(env.within(deadline), () => buildProblem(env.tasks))
  }
}
