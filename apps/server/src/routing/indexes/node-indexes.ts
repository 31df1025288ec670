import { setTimeout as sleep } from 'node:timers/promises'
import {
  CaskadeError,
  IndexBuilder,
  type IndexCheck,
  type IndexDefinition,
  Indexes,
  type IndexPage,
  type IndexQuery,
  type IndexStatus,
  indexesOf,
  type Store,
  type StoreIndexes,
} from '@caskade/engine'
import { nameOf, prefixesOverlap } from '../../keyspace/bucket-table.js'
import { RequestError, type RequestErrorCode } from '../../keyspace/request-error.js'
import type { NodeHistory } from '../node-history.js'
import type { Partitions } from '../partitions.js'
import { ClusterIndexSource } from './cluster-index-source.js'

/** These are the client's matter, and no failure of the node. */
const requestCodes: ReadonlySet<string> = new Set<RequestErrorCode>([
  'CASKADE_BAD_CURSOR',
  'CASKADE_INDEX_EXISTS',
  'CASKADE_INDEX_NOT_READY',
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNKNOWN_INDEX',
  'CASKADE_WRONG_STORE',
])

function asRequestError(error: unknown): never {
  if (error instanceof CaskadeError && requestCodes.has(error.code))
    throw new RequestError(error.code as RequestErrorCode, error.message)
  const isOfArguments = error instanceof RangeError || error instanceof TypeError
  throw isOfArguments ? new RequestError('CASKADE_BAD_REQUEST', error.message) : error
}

/** So long a node waits until it, or the others, have the newest catalog. */
const spreadMs = 2000
/** Each note of progress is a new topology. */
const noteEveryMs = 5000

/** The indexes for all ports: those of the store while the node is alone, then those of the cluster. */
export class NodeIndexes implements StoreIndexes {
  readonly #store: Store
  readonly #partitions: Partitions | undefined
  readonly #ofCluster: StoreIndexes | undefined

  constructor(store: Store, partitions: Partitions | undefined, history: NodeHistory) {
    this.#store = store
    this.#partitions = partitions
    if (partitions === undefined) return
    const source = new ClusterIndexSource(partitions, history)
    const builder = new IndexBuilder(source, {
      // The leader of the first partition builds for all.
      isWanted: () =>
        !partitions.isClosed && partitions.node.topology?.rows[0]?.at(-1)?.leader === partitions.node.member,
      onError: ({ message }) => partitions.onEvent('index-not-built', { reason: message }),
      noteEveryMs,
    })
    this.#ofCluster = new Indexes(source, () => builder.problem)
    partitions.topics.set('catalog-revision', () => this.#revision)
    partitions.onAdopted = () => queueMicrotask(() => builder.wake())
    builder.wake()
  }

  get #isShared(): boolean {
    return this.#partitions?.areShared === true
  }

  get #revision(): number {
    return this.#partitions!.node.topology?.catalog?.revision ?? 0
  }

  /** A node that does not answer is not waited for. */
  #otherRevisions(): Promise<number[]> {
    return this.#partitions!.askOthers<number>({ about: 'catalog-revision' })
  }

  async #until(holds: () => boolean | Promise<boolean>): Promise<void> {
    for (const deadlineMs = performance.now() + spreadMs; !(await holds()) && performance.now() < deadlineMs; )
      await sleep(10)
  }

  /** The client may know of a change that another node has made a moment ago. */
  async #catchUp(): Promise<void> {
    if (!this.#isShared) return
    const others = await this.#otherRevisions()
    const newest = Math.max(0, ...others)
    await this.#until(() => this.#revision >= newest)
    const members = this.#partitions!.node.topology?.members.filter(({ state }) => state !== 'removed').length ?? 0
    if (this.#revision < newest || 2 * (others.length + 1) <= members)
      throw new RequestError('CASKADE_UNAVAILABLE', 'this node cannot tell which indexes there are now: try again')
  }

  /** Afterwards no node answers by an older catalog. */
  async #spread(): Promise<void> {
    if (!this.#isShared) return
    const revision = this.#revision
    await this.#until(async () => (await this.#otherRevisions()).every((other) => other >= revision))
  }

  async #call<T>(call: (indexes: StoreIndexes) => Promise<T>): Promise<T> {
    const wasShared = this.#isShared
    try {
      return await call(wasShared ? this.#ofCluster! : indexesOf(this.#store))
    } catch (error) {
      return this.#isShared && !wasShared ? this.#call(call) : asRequestError(error)
    }
  }

  /** For a call that needs an index that is ready. */
  async #read<T>(call: (indexes: StoreIndexes) => Promise<T>): Promise<T> {
    try {
      return await this.#call(call)
    } catch (error) {
      const { code } = error as RequestError
      if (!this.#isShared || (code !== 'CASKADE_UNKNOWN_INDEX' && code !== 'CASKADE_INDEX_NOT_READY')) throw error
      await this.#catchUp()
      return this.#call(call)
    }
  }

  async create(name: string, definition: IndexDefinition): Promise<boolean> {
    const bucket = this.#partitions?.buckets?.multiMaster.find(({ prefix }) =>
      prefixesOverlap(prefix, definition.prefix ?? ''),
    )
    if (bucket !== undefined)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        `an index needs strong buckets, and its prefix has keys of the multi-master ${nameOf(bucket)}`,
      )
    await this.#catchUp()
    const isNew = await this.#call((indexes) => indexes.create(name, definition))
    await this.#spread()
    return isNew
  }

  async drop(name: string): Promise<boolean> {
    await this.#catchUp()
    const wasThere = await this.#call((indexes) => indexes.drop(name))
    await this.#spread()
    return wasThere
  }

  async list(): Promise<IndexStatus[]> {
    await this.#catchUp()
    return this.#call((indexes) => indexes.list())
  }

  query(name: string, query?: IndexQuery): Promise<IndexPage> {
    return this.#read((indexes) => indexes.query(name, query))
  }

  check(name: string, cursor?: string): Promise<IndexCheck> {
    return this.#read((indexes) => indexes.check(name, cursor))
  }
}
