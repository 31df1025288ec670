import { CaskadeError, type Catalog, historyOf, type Store, type StoreHistory } from '@caskade/engine'
import { type DatabaseEnv, envOf, type Runtime, type Tasks } from '@caskade/engine/internal'
import { RequestError, type RequestErrorCode } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { Deadline } from '../request/request-timeouts.js'
import { ClusterEnv, type ClusterEnvDeps } from './cluster-env.js'

/**
 * Engine error codes that are passed to the client as request errors, because they do not indicate a failure of the
 * node.
 */
const requestCodes: ReadonlySet<string> = new Set<RequestErrorCode>([
  'CASKADE_BAD_CURSOR',
  'CASKADE_HISTORY_OFF',
  'CASKADE_INDEX_EXISTS',
  'CASKADE_INDEX_NOT_READY',
  'CASKADE_TOO_LARGE',
  'CASKADE_TOO_OLD',
  'CASKADE_UNAVAILABLE',
  'CASKADE_UNCERTAIN',
  'CASKADE_UNKNOWN_INDEX',
  'CASKADE_UPGRADE_NEEDED',
  'CASKADE_WRONG_STORE',
])

/**
 * Rethrows an error from an engine feature such as indexes or history, converted to a `RequestError` where one applies.
 */
export function asRequestError(error: unknown): never {
  if (error instanceof CaskadeError && error.code === 'CASKADE_CLOSED')
    throw new RequestError('CASKADE_UNAVAILABLE', 'this node is shutting down: send the request to another node')
  if (error instanceof CaskadeError && requestCodes.has(error.code))
    throw new RequestError(error.code as RequestErrorCode, error.message)
  const isArgumentError = error instanceof RangeError || error instanceof TypeError
  throw isArgumentError ? new RequestError('CASKADE_BAD_REQUEST', error.message) : error
}

/**
 * The `DatabaseEnv` of a server node, on which indexes, history, eviction and the collection garbage collector run.
 * `Router` owns it.
 *
 * It delegates to the local store's environment while the node is standalone, and to `ClusterEnv` afterwards. The
 * switch can happen between any two calls, so callers must not assume either mode.
 */
export class NodeEnv implements DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  readonly store: Store
  /** The cluster environment, or `undefined` if this node cannot be part of a cluster. */
  readonly cluster: ClusterEnv | undefined
  readonly #standalone: DatabaseEnv
  readonly #localMember: Pick<LocalMember, 'isClustered' | 'node'> | undefined

  constructor(store: Store, deps: ClusterEnvDeps | undefined, runtime: Runtime) {
    this.store = store
    this.runtime = runtime
    this.#localMember = deps?.localMember
    this.#standalone = envOf(store, runtime)
    this.tasks = this.#standalone.tasks
    this.cluster = deps && new ClusterEnv(store, deps, this.tasks)
  }

  get #current(): DatabaseEnv {
    return this.#localMember?.isClustered === true ? this.cluster! : this.#standalone
  }

  /**
   * The database-wide settings, such as indexes and users. A node without a cluster topology reads them from its local
   * store. When the node becomes a cluster, they are copied into the topology, and are read from there.
   */
  get catalog(): Catalog | undefined {
    return (this.#localMember?.node.topology === undefined ? this.#standalone : this.cluster!).catalog
  }

  get history(): StoreHistory {
    return this.#current === this.#standalone ? historyOf(this.store) : this.cluster!.history
  }

  readonly onChange: DatabaseEnv['onChange'] = (listener) => {
    // Ignore the local store's catalog (database-wide settings) once the node is clustered, because it is then only a
    // lagging copy of the one in the topology.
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
  readonly leaderless: NonNullable<DatabaseEnv['leaderless']> = (index) => this.cluster?.leaderless(index)
  readonly readerOf: NonNullable<DatabaseEnv['readerOf']> = (index) => this.cluster?.readerOf(index, this)
  readonly hasOldNodes = (): boolean => this.cluster?.hasOldNodes() === true
  readonly collect: DatabaseEnv['collect'] = (step) => this.#current.collect(step)
  readonly sync: DatabaseEnv['sync'] = () => this.#current.sync()
  readonly list: DatabaseEnv['list'] = (range) => this.#retryAfterSwitch((env) => env.list(range))
  readonly work: DatabaseEnv['work'] = (work) => this.#retryAfterSwitch((env) => env.work(work))
  readonly remove: DatabaseEnv['remove'] = (range, round) => this.#retryAfterSwitch((env) => env.remove(range, round))

  /** Returns the environment for one request in a cluster, whose listings get the timeout of `deadline`. */
  within(deadline: Deadline): DatabaseEnv {
    const env = this
    const list: DatabaseEnv['list'] = (range) => env.cluster!.list(range, deadline)
    return {
      ...env,
      get catalog(): Catalog | undefined {
        return env.catalog
      },
      get history(): StoreHistory {
        return env.history
      },
      list,
      readerOf: (index) => env.cluster!.readerOf(index, { list }, deadline),
      leaderless: (index) => env.cluster!.leaderless(index, deadline),
    }
  }

  /**
   * Runs an asynchronous `call` in the current environment. If a standalone node becomes a cluster member during the
   * call, the local store rejects the remaining work. The call is then repeated in the cluster environment.
   */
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
