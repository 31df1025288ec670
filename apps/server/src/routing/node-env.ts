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
  const isArgumentError = error instanceof RangeError || error instanceof TypeError
  throw isArgumentError ? new RequestError('CASKADE_BAD_REQUEST', error.message) : error
}

/** The ground of the store while the node is alone, then that of the cluster. It may switch between any two calls. */
export class NodeEnv implements DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  /** Absent: this node can have no others. */
  readonly cluster: ClusterEnv | undefined
  readonly #standalone: DatabaseEnv
  readonly #partitions: Partitions | undefined

  constructor(store: Store, partitions: Partitions | undefined, runtime: Runtime) {
    this.store = store
    this.runtime = runtime
    this.#partitions = partitions
    this.#standalone = envOf(store, runtime)
    this.tasks = this.#standalone.tasks
    this.cluster = partitions && new ClusterEnv(store, partitions, this.tasks)
  }

  get #current(): DatabaseEnv {
    return this.#partitions?.isClustered === true ? this.cluster! : this.#standalone
  }

  /** The first topology takes over the catalog of the store. */
  get catalog(): Catalog | undefined {
    return (this.#partitions?.node.topology === undefined ? this.#standalone : this.cluster!).catalog
  }

  get history(): StoreHistory {
    return this.#current === this.#standalone ? historyOf(this.store) : this.cluster!.history
  }

  readonly onChange: DatabaseEnv['onChange'] = (listener) => {
    // The store of a member has only a late copy of the catalog.
    this.#standalone.onChange((catalog) => this.#current === this.#standalone && listener(catalog))
    this.cluster?.onChange(listener)
  }

  readonly leads: DatabaseEnv['leads'] = (key) => this.#current.leads(key)
  readonly admit: DatabaseEnv['admit'] = () => this.#current.admit()
  readonly catchUp: DatabaseEnv['catchUp'] = () => this.#current.catchUp()
  readonly change: DatabaseEnv['change'] = (edit, isBare) => this.#current.change(edit, isBare)
  readonly announce: DatabaseEnv['announce'] = () => this.#current.announce()
  readonly spread: DatabaseEnv['spread'] = () => this.#current.spread()
  readonly has: DatabaseEnv['has'] = (key) => this.#current.has(key)
  readonly collect: DatabaseEnv['collect'] = (step) => this.#current.collect(step)
  readonly sync: DatabaseEnv['sync'] = () => this.#current.sync()
  readonly list: DatabaseEnv['list'] = (range) => this.#retryAfterSwitch((env) => env.list(range))
  readonly work: DatabaseEnv['work'] = (work) => this.#retryAfterSwitch((env) => env.work(work))
  readonly remove: DatabaseEnv['remove'] = (range, round) => this.#retryAfterSwitch((env) => env.remove(range, round))

  /** These take several turns, and the store refuses the rest when the cluster has taken it over. */
  async #retryAfterSwitch<T>(call: (env: DatabaseEnv) => Promise<T>): Promise<T> {
    const env = this.#current
    try {
      return await call(env)
    } catch (error) {
      if (env === this.#current) throw error
      return call(this.#current)
    }
  }
}
