import { CaskadeError, type Catalog, historyOf, type Store, type StoreHistory } from '@caskade/engine'
import { type DatabaseEnv, envOf, type Runtime, type Tasks } from '@caskade/engine/internal'
import { RequestError, type RequestErrorCode } from '../keyspace/request-error.js'
import { ClusterEnv } from './cluster-env.js'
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
export class NodeEnv implements DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  /** Absent: this node can have no others. */
  readonly cluster: ClusterEnv | undefined
  readonly #alone: DatabaseEnv
  readonly #partitions: Partitions | undefined

  constructor(store: Store, partitions: Partitions | undefined, runtime: Runtime) {
    this.store = store
    this.runtime = runtime
    this.#partitions = partitions
    this.#alone = envOf(store, runtime)
    this.tasks = this.#alone.tasks
    this.cluster = partitions && new ClusterEnv(store, partitions, this.tasks)
  }

  get #present(): DatabaseEnv {
    return this.#partitions?.areShared === true ? this.cluster! : this.#alone
  }

  /** The first topology takes over the catalog of the store. */
  get catalog(): Catalog | undefined {
    return (this.#partitions?.node.topology === undefined ? this.#alone : this.cluster!).catalog
  }

  get history(): StoreHistory {
    return this.#present === this.#alone ? historyOf(this.store) : this.cluster!.history
  }

  readonly onChange: DatabaseEnv['onChange'] = (listener) => {
    // The store of a member has only a late copy of the catalog.
    this.#alone.onChange((catalog) => this.#present === this.#alone && listener(catalog))
    this.cluster?.onChange(listener)
  }

  readonly leads: DatabaseEnv['leads'] = (key) => this.#present.leads(key)
  readonly admit: DatabaseEnv['admit'] = () => this.#present.admit()
  readonly catchUp: DatabaseEnv['catchUp'] = () => this.#present.catchUp()
  readonly change: DatabaseEnv['change'] = (edit, isBare) => this.#present.change(edit, isBare)
  readonly announce: DatabaseEnv['announce'] = () => this.#present.announce()
  readonly spread: DatabaseEnv['spread'] = () => this.#present.spread()
  readonly has: DatabaseEnv['has'] = (key) => this.#present.has(key)
  readonly collect: DatabaseEnv['collect'] = (step) => this.#present.collect(step)
  readonly sync: DatabaseEnv['sync'] = () => this.#present.sync()
  readonly list: DatabaseEnv['list'] = (range) => this.#repeatable((env) => env.list(range))
  readonly work: DatabaseEnv['work'] = (work) => this.#repeatable((env) => env.work(work))
  readonly remove: DatabaseEnv['remove'] = (range, round) => this.#repeatable((env) => env.remove(range, round))

  /** These take several turns, and the store refuses the rest when the cluster has taken it over. */
  async #repeatable<T>(call: (env: DatabaseEnv) => Promise<T>): Promise<T> {
    const env = this.#present
    try {
      return await call(env)
    } catch (error) {
      if (env === this.#present) throw error
      return call(this.#present)
    }
  }
}
