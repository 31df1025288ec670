import { isDeepStrictEqual } from 'node:util'
import { type Catalog, type EvictionSettings, hybridTimeOf } from '@caskade/engine'
import {
  type DatabaseEnv,
  type EvictionLimit,
  Evictor,
  evictorName,
  evicts,
  noEviction,
  policyWarning,
  prefixLimits,
  RecentReads,
  storeEvictionTarget,
  type TaskHandle,
  trackReads,
} from '@caskade/engine/internal'
import { strongBucketAdvice } from '../../keyspace/bucket-table.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { KeyObserver } from '../request/key-observer.js'
import { becomingMemberError } from '../request/partition-error.js'
import { type ActiveLimit, ClusterEviction, type ClusterEvictionDeps, type EvictingNode } from './cluster-eviction.js'
import { asRequestError } from './node-env.js'

export interface EvictionStats extends EvictionSettings {
  /** Total size of the database's live keys and values when the evictor last measured it. */
  readonly bytes?: number | undefined
  /** The prefixes of the multi-master buckets, whose keys are neither counted nor evicted. Absent if there are none. */
  readonly sparedBuckets?: readonly string[] | undefined
}

export interface BucketLimitStats {
  readonly prefix: string
  readonly maxBytes: number
  /** Size of the bucket's live keys and values when its evictor last measured it. */
  readonly bytes?: number | undefined
  /** Set if the keys are multi-master, for example after a restore, so that the limit has no effect. */
  readonly isMultiMaster?: true | undefined
}

type StoredSettings = NonNullable<Catalog['eviction']>

type EvictionDeps = ClusterEvictionDeps & {
  readonly localMember: Pick<LocalMember, 'clock' | 'isClustered' | 'buckets'>
}

export interface EvictionHooks {
  observer(): KeyObserver
  onGarbage(): void
  onError(error: Error): void
  onPolicyWarning(message: string): void
}

/**
 * Owns a node's eviction settings, which are stored with the other database-wide settings (the catalog). It starts or
 * stops the evictors and read tracking when they change. `Router` owns it. `CONFIG SET` calls `set`, and startup calls
 * `applyFlags`.
 *
 * Each limit has one evictor for standalone mode and one for cluster mode, and at most one of them is active.
 */
export class NodeEviction implements EvictingNode {
  settings: EvictionSettings = noEviction
  readonly limits: Map<string | undefined, ActiveLimit & { readonly evictors: Evictor[] }> = new Map()
  /** Number of keys that this node has evicted since startup or the latest CONFIG RESETSTAT. */
  evictedKeys = 0
  readonly reads: RecentReads
  readonly onGarbage: () => void
  readonly #env: DatabaseEnv
  readonly #localMember: EvictionDeps['localMember'] | undefined
  readonly #hooks: EvictionHooks
  readonly #cluster: ClusterEviction | undefined
  /** The settings of all limits, as JSON. */
  #adopted = ''
  /**
   * The background task that persists the command-line eviction flags as database-wide settings. `undefined` unless
   * flags are waiting to be stored.
   */
  #storingFlags: TaskHandle | undefined

  constructor(env: DatabaseEnv, deps: EvictionDeps | undefined, hooks: EvictionHooks) {
    const { store } = env
    this.#env = env
    this.#localMember = deps?.localMember
    this.#hooks = hooks
    this.onGarbage = hooks.onGarbage
    // This callback timestamps reads for LRU. In a cluster it uses the next millisecond, so that a read ranks as more
    // recent than every write in the current millisecond.
    this.reads = new RecentReads(store, () =>
      this.#isClustered ? hybridTimeOf(deps!.localMember.clock() + 1) : store.logged!.sequence,
    )
    this.#cluster = deps && new ClusterEviction(env, deps, this)
    env.onChange((catalog) => this.#adopt(catalog))
    this.#adopt(env.catalog)
  }

  get #isClustered(): boolean {
    return this.#localMember?.isClustered === true
  }

  /** The size of the whole database when its evictor last measured it. */
  get bytes(): number | undefined {
    return this.limits.get(undefined)?.bytes
  }

  /** The limits of buckets, or `undefined` if there are none. */
  get bucketStats(): BucketLimitStats[] | undefined {
    return this.#env.catalog?.bucketLimits?.map(({ prefix, maxBytes }) => ({
      prefix,
      maxBytes,
      bytes: this.limits.get(prefix)?.bytes,
      isMultiMaster: this.#localMember?.buckets?.multiMasterOf(Buffer.from(prefix)) && true,
    }))
  }

  /** The eviction settings and database size, or `undefined` if `maxmemory` is not set. */
  get stats(): EvictionStats | undefined {
    if (this.settings.maxmemory === 0) return undefined
    const spared = this.#localMember?.buckets?.multiMaster.map(({ prefix }) => prefix)
    return { ...this.settings, bytes: this.bytes, sparedBuckets: spared?.length ? spared : undefined }
  }

  readonly onEvicted = (key: Uint8Array): void => {
    this.evictedKeys++
    this.#hooks.observer().evicted?.(key, !this.#isClustered)
  }

  /**
   * Changes the eviction settings. Resolves once the change is durable and in effect on all live nodes. `database` is
   * the one that a client has selected.
   */
  set(change: Partial<EvictionSettings>, database?: number): Promise<void> {
    const refusal = database === 0 ? this.#refusalOf({ ...this.settings, ...change }) : undefined
    if (refusal !== undefined) return Promise.reject(refusal)
    this.#cancelStoringFlags()
    return this.#change((stored) => ({ ...stored, ...change })).catch(asRequestError)
  }

  /** Refuses to begin an eviction that would cover no key of database 0. A running one can be resized or ended. */
  #refusalOf(next: EvictionSettings): RequestError | undefined {
    const { settings } = this
    const isNew = next.policy !== settings.policy || (evicts(next) && !evicts(settings))
    if (!isNew || next.policy === 'noeviction') return undefined
    if (this.#localMember?.buckets?.hasStrongKeysIn(rangeUnder(new Uint8Array())) !== false) return undefined
    return new RequestError(
      'CASKADE_WRONG_BUCKET_KIND',
      `eviction covers only strong keys, but all keys of database 0 are multi-master: first ${strongBucketAdvice}. ` +
        'For a cache in one of the databases 1 to 15, SELECT it before this command',
    )
  }

  /**
   * Persists this node's command-line eviction flags as database-wide settings. Flags that switch eviction off are
   * always stored. Other flags are ignored if they are the same as the flags that were stored last. Restarting with
   * unchanged flags therefore never undoes a CONFIG SET that switched eviction off.
   *
   * A cluster member stores the flags in the background, because it must be able to start while its peers are down.
   */
  async applyFlags(change: Partial<EvictionSettings>): Promise<void> {
    const flags = JSON.stringify(change)
    if (flags === '{}') return
    const edit = (stored: StoredSettings): StoredSettings => {
      const next = { maxmemory: stored.maxmemory, policy: stored.policy, ...change }
      if (change.maxmemory === 0 || change.policy === 'noeviction') return next
      return stored.flags === flags ? stored : { ...next, flags }
    }
    const run = () => this.#change(edit).then(() => this.#cancelStoringFlags())
    const onError = (error: Error) => {
      // Do not report unavailability, which is normal while the other members are still starting.
      if ((error as RequestError).code !== 'CASKADE_UNAVAILABLE') this.#hooks.onError(error)
    }
    this.#storingFlags = this.#env.tasks.add({ name: evictorName, run, onError })
    // Ignore a failure here: the background task retries and reports the error.
    if (!this.#isClustered) await run().catch(() => {})
    this.#storingFlags?.wake()
  }

  #cancelStoringFlags(): void {
    this.#storingFlags?.stop()
    this.#storingFlags = undefined
  }

  stop(): void {
    for (const prefix of this.limits.keys()) this.#end(prefix)
  }

  #end(prefix: string | undefined): void {
    const limit = this.limits.get(prefix)!
    for (const evictor of limit.evictors) evictor.stop()
    this.#cluster?.stopWalks(limit)
    this.limits.delete(prefix)
  }

  async #change(edit: (stored: StoredSettings) => StoredSettings): Promise<void> {
    const env = this.#env
    await env.catchUp()
    const stored = env.catalog?.eviction ?? noEviction
    // Skip changes that have no effect. Applications often set the defaults explicitly, which should not create a
    // catalog (the persisted database-wide settings) where none exists yet.
    if (JSON.stringify(edit(stored)) !== JSON.stringify(stored)) {
      await env.change((catalog) => ({ ...catalog, eviction: edit(catalog.eviction ?? noEviction) }), true)
    }
    await env.spread()
  }

  #adopt(catalog: Catalog | undefined): void {
    const { maxmemory, policy } = catalog?.eviction ?? noEviction
    const wanted = [{ maxmemory, policy }, ...prefixLimits(catalog?.bucketLimits ?? [])]
    const text = JSON.stringify(wanted)
    if (text === this.#adopted) return
    this.#adopted = text
    const warning = policy === this.settings.policy ? undefined : policyWarning(policy)
    if (warning !== undefined) this.#hooks.onPolicyWarning(warning)
    this.settings = wanted[0]!
    const active: EvictionLimit[] = wanted.filter(evicts)
    for (const [prefix, { settings }] of this.limits)
      if (!active.some((each) => isDeepStrictEqual(each, settings))) this.#end(prefix)
    trackReads(this.reads, active)
    for (const settings of active) if (!this.limits.has(settings.prefix)) this.#start(settings)
  }

  #start(settings: EvictionLimit): void {
    const limit = { settings, bytes: undefined as number | undefined, evictors: [] as Evictor[] }
    this.limits.set(settings.prefix, limit)
    const { tasks } = this.#env
    const { reads, onGarbage, onEvicted } = this
    const admit = () => {
      if (this.#isClustered) throw becomingMemberError()
    }
    const options = { onError: this.#hooks.onError, onCounted: (bytes: number) => (limit.bytes = bytes) }
    // Eviction ranks records by sequence number on a standalone node, and by hybrid logical clock time in a cluster, so
    // each mode needs its own evictor.
    const standalone = storeEvictionTarget(this.#env, { reads, onGarbage, onEvicted, admit })
    const cluster = this.#cluster
    // A restore or import writes a large collection in parts, and would continue one that has been evicted.
    const isOpen = (): boolean => this.#env.catalog?.loading === undefined
    const isAlone = (): boolean => isOpen() && !this.#isClustered
    limit.evictors.push(new Evictor(tasks, settings, standalone, { ...options, isWanted: isAlone }))
    if (cluster === undefined) return
    // Do not evict until this node's command-line eviction flags have been stored as the cluster's settings. The flags
    // may raise `maxmemory`, and the old limit would then evict too many keys.
    const isWanted = () => isOpen() && this.#isClustered && this.#storingFlags === undefined && cluster.runsEvictor
    limit.evictors.push(new Evictor(tasks, settings, cluster.targetFor(limit), { ...options, isWanted }))
  }
}
