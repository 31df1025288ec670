import { protocolOf } from '@caskade/cluster'
import { gates } from '@caskade/cluster/internal'
import { type Catalog, type EvictionSettings, hybridTimeOf } from '@caskade/engine'
import {
  areSameSettings,
  type DatabaseEnv,
  Evictor,
  evictorName,
  evicts,
  noEviction,
  policyWarning,
  RecentReads,
  ranksByUse,
  storeEvictionTarget,
  type TaskHandle,
} from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import { ClusterEviction, type EvictingNode } from './cluster-eviction.js'
import { asRequestError } from './node-env.js'
import { becomingMemberError } from './partition-error.js'
import type { Partitions } from './partitions.js'
import type { KeyObserver } from './route.js'

export interface EvictionStats extends EvictionSettings {
  /** Of live keys and values in the whole database, at the last count. */
  readonly bytes?: number | undefined
}

type StoredSettings = NonNullable<Catalog['eviction']>

export interface EvictionHooks {
  observer(): KeyObserver
  onGarbage(): void
  onError(error: Error): void
  onPolicyWarning(message: string): void
}

/** The settings of eviction in the catalog, and the work that they switch on. */
export class NodeEviction implements EvictingNode {
  settings: EvictionSettings = noEviction
  bytes: number | undefined
  /** By this node, since its start or the latest CONFIG RESETSTAT. */
  evictedKeys = 0
  readonly reads: RecentReads
  readonly onGarbage: () => void
  readonly #env: DatabaseEnv
  readonly #partitions: Partitions | undefined
  readonly #hooks: EvictionHooks
  readonly #cluster: ClusterEviction | undefined
  #evictors: Evictor[] = []
  /** While flags wait to be stored. */
  #storingFlags: TaskHandle | undefined

  constructor(env: DatabaseEnv, partitions: Partitions | undefined, hooks: EvictionHooks) {
    const { store } = env
    this.#env = env
    this.#partitions = partitions
    this.#hooks = hooks
    this.onGarbage = hooks.onGarbage
    // A read comes after all writes of its millisecond.
    this.reads = new RecentReads(store, () =>
      this.#isClustered ? hybridTimeOf(partitions!.clock() + 1) : store.logged!.sequence,
    )
    this.#cluster = partitions && new ClusterEviction(env, partitions, this)
    env.onChange((catalog) => this.#adopt(catalog))
    this.#adopt(env.catalog)
  }

  get #isClustered(): boolean {
    return this.#partitions?.isClustered === true
  }

  /** `undefined`: there is no limit. */
  get stats(): EvictionStats | undefined {
    return this.settings.maxmemory === 0 ? undefined : { ...this.settings, bytes: this.bytes }
  }

  readonly onEvicted = (key: Uint8Array): void => {
    this.evictedKeys++
    this.#hooks.observer().evicted?.(key, !this.#isClustered)
  }

  /** Resolves when the result is on disk, and in force at all living nodes. */
  set(change: Partial<EvictionSettings>): Promise<void> {
    this.#cancelStoringFlags()
    return this.#change((stored) => ({ ...stored, ...change })).catch(asRequestError)
  }

  /**
   * Stores the flags of this node if they are new or switch eviction off. So a restart never undoes a CONFIG SET that has switched
   * it off. A member must start also without the others, so it stores them in the background.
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
      // At a start, the other members may not be there yet.
      if ((error as RequestError).code !== 'CASKADE_UNAVAILABLE') this.#hooks.onError(error)
    }
    this.#storingFlags = this.#env.tasks.add({ name: evictorName, run, onError })
    // If it fails, the task tries again and reports the error.
    if (!this.#isClustered) await run().catch(() => {})
    this.#storingFlags?.wake()
  }

  #cancelStoringFlags(): void {
    this.#storingFlags?.stop()
    this.#storingFlags = undefined
  }

  stop(): void {
    for (const evictor of this.#evictors.splice(0)) evictor.stop()
    this.#cluster?.stopWalks()
  }

  async #change(edit: (stored: StoredSettings) => StoredSettings): Promise<void> {
    const env = this.#env
    const topology = this.#partitions?.node.topology
    const needsUpgrade = topology !== undefined && protocolOf(topology) < gates.eviction.protocol
    if (!needsUpgrade) await env.catchUp()
    const stored = env.catalog?.eviction ?? noEviction
    // Programs set the defaults to be sure, and that is no reason for a first catalog.
    if (JSON.stringify(edit(stored)) !== JSON.stringify(stored)) {
      if (needsUpgrade)
        throw new RequestError(
          'CASKADE_UPGRADE_NEEDED',
          `eviction needs protocol ${gates.eviction.protocol}: run all nodes with this release, then run "caskade upgrade finish"`,
        )
      await env.change((catalog) => ({ ...catalog, eviction: edit(catalog.eviction ?? noEviction) }), true)
    }
    await env.spread()
  }

  #adopt(catalog: Catalog | undefined): void {
    const { maxmemory, policy } = catalog?.eviction ?? noEviction
    const settings = { maxmemory, policy }
    if (areSameSettings(settings, this.settings)) return
    const warning = policy === this.settings.policy ? undefined : policyWarning(policy)
    if (warning !== undefined) this.#hooks.onPolicyWarning(warning)
    this.stop()
    this.settings = settings
    this.bytes = undefined
    if (!evicts(settings)) return void this.reads.stop()
    if (ranksByUse(policy)) this.reads.start(maxmemory)
    else this.reads.stop()
    const { tasks } = this.#env
    const { reads, onGarbage, onEvicted } = this
    const admit = () => {
      if (this.#isClustered) throw becomingMemberError()
    }
    const options = { onError: this.#hooks.onError, onCounted: (bytes: number) => (this.bytes = bytes) }
    // The times of a directory and of a cluster cannot be compared, so each has its own evictor.
    const standalone = storeEvictionTarget(this.#env, { reads, onGarbage, onEvicted, admit })
    const cluster = this.#cluster
    this.#evictors = [new Evictor(tasks, settings, standalone, { ...options, isWanted: () => !this.#isClustered })]
    if (cluster === undefined) return
    // The flags may raise the limit.
    const isWanted = () => this.#isClustered && this.#storingFlags === undefined && cluster.runsEvictor
    this.#evictors.push(new Evictor(tasks, settings, cluster, { ...options, isWanted }))
  }
}
