import { CaskadeError, type Catalog, historyOf, type Store, type StoreHistory } from '@caskade/engine'
import { type Ground, groundOf, type Runtime, type Tasks } from '@caskade/engine/internal'
import { RequestError, type RequestErrorCode } from '../keyspace/request-error.js'
import { ClusterGround } from './cluster-ground.js'
import type { Partitions } from './partitions.js'

/** These are the client's matter, and no failure of the node. */
const requestCodes: ReadonlySet<string> = new Set<RequestErrorCode>([
  'CASKADE_BAD_CURSOR',
  'CASKADE_HISTORY_OFF',
  'CASKADE_INDEX_EXISTS',
  'CASKADE_INDEX_NOT_READY',
  'CASKADE_TOO_OLD',
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNCERTAIN',
  'CASKADE_UNKNOWN_INDEX',
  'CASKADE_UPGRADE_NEEDED',
  'CASKADE_WRONG_STORE',
])

/** Throws an error of a feature as the ports need it. */
export function asRequestError(error: unknown): never {
  if (error instanceof CaskadeError && error.code === 'CASKADE_CLOSED')
    throw new RequestError('CASKADE_UNAVAILABLE', 'this node is stopping: ask another one')
  if (error instanceof CaskadeError && requestCodes.has(error.code))
    throw new RequestError(error.code as RequestErrorCode, error.message)
  const isOfArguments = error instanceof RangeError || error instanceof TypeError
  throw isOfArguments ? new RequestError('CASKADE_BAD_REQUEST', error.message) : error
}

/** The ground of the store while the node is alone, then that of the cluster. It may switch between any two calls. */
export class NodeGround implements Ground {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  /** Absent: this node can have no others. */
  readonly cluster: ClusterGround | undefined
  readonly #alone: Ground
  readonly #partitions: Partitions | undefined

  constructor(store: Store, partitions: Partitions | undefined, runtime: Runtime) {
    this.store = store
    this.runtime = runtime
    this.#partitions = partitions
    this.#alone = groundOf(store, runtime)
    this.tasks = this.#alone.tasks
    this.cluster = partitions && new ClusterGround(store, partitions, this.tasks)
  }

  get #present(): Ground {
    return this.#partitions?.areShared === true ? this.cluster! : this.#alone
  }

  /** The first topology takes over the catalog of the store. */
  get catalog(): Catalog | undefined {
    return (this.#partitions?.node.topology === undefined ? this.#alone : this.cluster!).catalog
  }

  get history(): StoreHistory {
    return this.#present === this.#alone ? historyOf(this.store) : this.cluster!.history
  }

  readonly onChange: Ground['onChange'] = (listener) => {
    // The store of a member has only a late copy of the catalog.
    this.#alone.onChange((catalog) => this.#present === this.#alone && listener(catalog))
    this.cluster?.onChange(listener)
  }

  readonly leads: Ground['leads'] = (key) => this.#present.leads(key)
  readonly admit: Ground['admit'] = () => this.#present.admit()
  readonly catchUp: Ground['catchUp'] = () => this.#present.catchUp()
  readonly change: Ground['change'] = (edit, isBare) => this.#present.change(edit, isBare)
  readonly announce: Ground['announce'] = () => this.#present.announce()
  readonly spread: Ground['spread'] = () => this.#present.spread()
  readonly has: Ground['has'] = (key) => this.#present.has(key)
  readonly collect: Ground['collect'] = (step) => this.#present.collect(step)
  readonly sync: Ground['sync'] = () => this.#present.sync()
  readonly list: Ground['list'] = (range) => this.#repeatable((ground) => ground.list(range))
  readonly work: Ground['work'] = (work) => this.#repeatable((ground) => ground.work(work))
  readonly remove: Ground['remove'] = (range, round) => this.#repeatable((ground) => ground.remove(range, round))

  /** These take several turns, and the store refuses the rest when the cluster has taken it over. */
  async #repeatable<T>(call: (ground: Ground) => Promise<T>): Promise<T> {
    const ground = this.#present
    try {
      return await call(ground)
    } catch (error) {
      if (ground === this.#present) throw error
      return call(this.#present)
    }
  }
}
