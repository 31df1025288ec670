import { byPartition, type PartitionStore, sharedVersionOf } from '@caskade/cluster/internal'
import { CaskadeError } from '@caskade/engine'
import {
  areSameSettings,
  type Census,
  type DatabaseEnv,
  deleteVictims,
  type EvictionLimit,
  type EvictionTarget,
  evictorName,
  LimitedKeys,
  type TaskRound,
  type Victim,
  type WalkRequest,
  type WalkScope,
  walk,
  withoutReadTracking,
} from '@caskade/engine/internal'
import { isMultiMaster } from '../../keyspace/bucket-table.js'
import { decodeEvictionStep, encodeEvictionStep } from '../../keyspace/eviction-step.js'
import { commandKind, decodeVersions, encodeFailure, encodeVersions } from '../../keyspace/forwarded-command-format.js'
import { loadKeys } from '../../keyspace/key-loading.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../member/local-member.js'
import type { LeaderExecutor } from '../strong/leader-executor.js'
import type { Partitions } from '../strong/partitions.js'
import { WriteSteps } from './write-steps.js'

/** A limit that is in force. */
export interface ActiveLimit {
  readonly settings: EvictionLimit
  /** The size of its keys when the evictor last measured it, or `undefined` before the first measurement. */
  bytes: number | undefined
}

export interface EvictingNode extends Pick<WalkScope, 'reads' | 'onGarbage'> {
  /** By the prefix of their bucket. That of the whole database has none. */
  readonly limits: ReadonlyMap<string | undefined, ActiveLimit>
  onEvicted(key: Uint8Array): void
}

/**
 * Asks a member how many bytes its store has written since startup. The request also informs the member of the size
 * (`bytes`) that the evictor of `prefix` measured last.
 */
interface WritesRequest {
  readonly about: 'eviction-writes'
  readonly prefix?: string | undefined
  readonly bytes: number | undefined
}

/**
 * Starts or polls an eviction walk, a leader's scan of its keys for eviction. The first request with a new `id` starts
 * the scan, and aborts the earlier one of the same requesting node (`asker`) and prefix.
 */
interface RemoteWalkRequest {
  readonly about: 'eviction-walk'
  readonly asker: number
  readonly id: string
  readonly order: WalkRequest
  readonly partitions: readonly number[]
}

/** The result of a leader's eviction scan. Both fields are absent while the scan is running. */
interface WalkResponse {
  census?: Census
  error?: string
}

interface Walk {
  readonly id: string
  readonly response: WalkResponse
  readonly controller: AbortController
}

const pollMsMax = 100
/** Time after which the evictor gives up on an unresponsive leader. */
const unresponsiveMsMax = 5000
const unavailable = (message: string) => new RequestError('CASKADE_UNAVAILABLE', message)

export interface ClusterEvictionDeps {
  readonly localMember: Pick<
    LocalMember,
    'node' | 'runtime' | 'partitionCount' | 'partitionOf' | 'livingOthers' | 'peers' | 'buckets'
  >
  readonly partitions: Pick<Partitions, 'execute'>
  readonly leader: Pick<LeaderExecutor, 'commandHandlers'>
}

/**
 * Implements eviction across a cluster. `NodeEviction` creates one instance per member, but only one member
 * runs the evictors. Each asks each leader to scan its own keys for eviction (a "walk"), and polls for the
 * results.
 *
 * Leaders delete the evicted keys through the replicated log, so all replicas evict the same keys. A leader evicts
 * nothing if its eviction settings differ from those in the request.
 */
export class ClusterEviction {
  readonly #env: DatabaseEnv
  readonly #deps: ClusterEvictionDeps
  readonly #localMember: ClusterEvictionDeps['localMember']
  readonly #node: EvictingNode
  readonly #steps: WriteSteps
  /** The latest eviction walk (key scan) that each member has requested from this node, by limit. */
  readonly #walks = new WeakMap<ActiveLimit, Map<number, Walk>>()

  constructor(env: DatabaseEnv, deps: ClusterEvictionDeps, node: EvictingNode) {
    this.#env = env
    this.#deps = deps
    this.#localMember = deps.localMember
    this.#node = node
    this.#steps = new WriteSteps(env.runtime)
    deps.leader.commandHandlers.set(commandKind.evictionStep, (store, command) => this.#runStep(store, command))
    deps.localMember.peers.handlers
      .set('eviction-walk', (request: RemoteWalkRequest) => this.#handleWalkRequest(request))
      .set('eviction-writes', ({ prefix, bytes }: WritesRequest) => {
        const limit = node.limits.get(prefix)
        if (limit !== undefined) limit.bytes = bytes
        return env.store.logged!.bytesWritten
      })
  }

  /**
   * Whether this node runs the cluster's evictor. That is the job of the leader of the lowest-numbered available
   * partition. During a network partition, two nodes may run an evictor. That is harmless, because evicting all keys
   * that rank below the same cut-off twice removes the same keys.
   */
  get runsEvictor(): boolean {
    const { partitionCount: count, node } = this.#localMember
    for (let partition = 0; partition < count; partition++)
      if (node.strong?.works(partition) === true) return this.#leads(partition)
    return false
  }

  // Methods for the node that runs the evictor (`EvictionTarget`): measuring how much all members have written, and
  // asking the leaders to scan their keys

  targetFor(limit: ActiveLimit): EvictionTarget {
    const written = { byMember: new Map<number, number>(), bytes: 0 }
    return { writtenBytes: () => this.#writtenBytes(limit, written), walk: (order, round) => this.#walk(order, round) }
  }

  async #writtenBytes(limit: ActiveLimit, written: { byMember: Map<number, number>; bytes: number }): Promise<number> {
    const { node, livingOthers } = this.#localMember
    const replicaCount = node.topology!.rows[0]!.at(-1)!.owners.length
    const add = async (member: number) => {
      const request: WritesRequest = { about: 'eviction-writes', prefix: limit.settings.prefix, bytes: limit.bytes }
      const total = await this.#localMember.peers.callMember<number>(member, request)
      if (total === undefined) return
      // `total` counts the bytes that the member has written since its startup, so a decrease means that it has
      // restarted. How much it wrote between the previous poll and the restart is unknown, so conservatively count
      // `maxmemory` bytes.
      const added = total - (written.byMember.get(member) ?? 0)
      written.bytes += added < 0 ? limit.settings.maxmemory : added / replicaCount
      written.byMember.set(member, total)
    }
    await Promise.all([node.member, ...livingOthers].map(add))
    return written.bytes
  }

  async #walk(order: WalkRequest, round: TaskRound): Promise<(Census | Error)[]> {
    const { node, runtime } = this.#localMember
    const { rows } = node.topology!
    const id = runtime.uniqueName()
    const beganMs = runtime.nowMs()
    const walkAt = async ([leader, partitions]: [number, number[]]): Promise<(Census | Error)[]> => {
      const request: RemoteWalkRequest = { about: 'eviction-walk', asker: node.member, id, order, partitions }
      const isAlive = () => leader === node.member || this.#localMember.livingOthers.includes(leader)
      for (let respondedAtMs = beganMs; isAlive() && runtime.nowMs() < respondedAtMs + unresponsiveMsMax;) {
        const response = await this.#localMember.peers.callMember<WalkResponse>(leader, request)
        if (response !== undefined) respondedAtMs = runtime.nowMs()
        const { census, error } = response ?? {}
        const results = [census ?? [], error === undefined ? [] : unavailable(`node ${leader}: ${error}`)].flat()
        if (results.length > 0) return results
        await runtime.sleep(Math.min(2 + (runtime.nowMs() - beganMs) / 8, pollMsMax))
        await round.pause(0)
      }
      return [unavailable('the leader of at least one partition did not respond')]
    }
    const byLeader = byPartition(rows.keys(), (partition) => rows[partition]!.at(-1)!.leader ?? 0)
    const results = await Promise.all(Array.from(byLeader, walkAt))
    round.done = this.#env.tasks.status(evictorName).done
    return results.flat()
  }

  // Leader side: scanning the local keys and deleting the victims

  stopWalks(limit: ActiveLimit): void {
    for (const { controller } of this.#walks.get(limit)?.values() ?? []) controller.abort()
  }

  /** Returns this node's own limit for a request, unless it differs. */
  #limitFor(settings: EvictionLimit): ActiveLimit | undefined {
    const limit = this.#node.limits.get(settings.prefix)
    return limit !== undefined && areSameSettings(settings, limit.settings) ? limit : undefined
  }

  /** Whether the topology gives a key to another store, is moving it, or has it in a bucket inside the limited one. */
  #spares({ prefix }: EvictionLimit, key: Uint8Array): boolean {
    const bucket = this.#localMember.buckets?.of(key)
    if (bucket === undefined) return false
    return isMultiMaster(bucket) || bucket.state !== 'active' || bucket.prefix.length > (prefix?.length ?? Infinity)
  }

  /**
   * Starts or polls an eviction scan of this leader's keys. Returns `undefined` if the requester's eviction settings
   * differ, which lasts until both nodes have the newer settings.
   */
  #handleWalkRequest(request: RemoteWalkRequest): WalkResponse | undefined {
    const limit = this.#limitFor(request.order.settings)
    if (limit === undefined) return undefined
    const walks = this.#walks.getOrInsertComputed(limit, () => new Map())
    const earlier = walks.get(request.asker)
    if (earlier?.id === request.id) return earlier.response
    earlier?.controller.abort()
    const response: WalkResponse = {}
    const controller = new AbortController()
    walks.set(request.asker, { id: request.id, response, controller })
    const run = async (round: TaskRound) => void Object.assign(response, await this.#walkLocally(request, round))
    this.#env.tasks
      .runOnce(evictorName, 'shared', run, controller.signal)
      .catch(({ message }: Error) => (response.error = message))
    return response
  }

  async #walkLocally({ order, partitions: requested }: RemoteWalkRequest, round: TaskRound): Promise<WalkResponse> {
    const localMember = this.#localMember
    // Yield first, because commands must not be submitted while the node is handling a peer message.
    await round.pause(0)
    // Scan only the partitions that this node leads. A follower's replica may lag, and still have deleted keys.
    const ledPartitions = new Set(requested.filter((partition) => this.#leads(partition)))
    let error = ledPartitions.size < requested.length ? 'some partitions are changing their leader' : undefined
    const partitionOf = (key: Uint8Array) => localMember.partitionOf(key, 0, key.length)
    const evictIn = async (partition: number, victims: readonly Victim[]) => {
      if (!ledPartitions.has(partition)) return
      try {
        decodeVersions(
          (await this.#deps.partitions.execute(partition, encodeEvictionStep({ ...order, victims }), true)).reply,
        )
      } catch (failure) {
        if ((failure as RequestError).code === 'CASKADE_TOO_LARGE') throw failure
        // Skip this partition from now on, and continue with the others.
        ledPartitions.delete(partition)
        error = (failure as Error).message
      }
    }
    const evictBatch = (victims: readonly Victim[]) => {
      const indexesByPartition = byPartition(victims.keys(), (i) => partitionOf(victims[i]!.key))
      return Promise.all(
        Array.from(indexesByPartition, ([partition, indexes]) =>
          evictIn(
            partition,
            indexes.map((i) => victims[i]!),
          ),
        ),
      )
    }
    const scope: WalkScope = {
      reads: this.#node.reads,
      onGarbage: this.#node.onGarbage,
      timeOf: sharedVersionOf,
      victimsPerStep: order.isUrgent ? 8192 : 512,
      has: (key) => ledPartitions.has(partitionOf(key)),
      spares: (key) => this.#spares(order.settings, key),
      evict: (victims) => this.#steps.run(victims, evictBatch),
    }
    return { census: await walk(this.#env, scope, order, round), ...(error !== undefined && { error }) }
  }

  #runStep(store: PartitionStore, command: Uint8Array): Uint8Array {
    const step = decodeEvictionStep(command)
    const done = encodeVersions([])
    const settings = this.#limitFor(step.settings)?.settings
    if (settings === undefined) return done
    // The buckets may have changed since the scan.
    const keys = settings.prefix === undefined ? undefined : new LimitedKeys(settings.prefix, settings.nested)
    const victims = step.victims.filter(({ key }) => keys?.has(key) !== false && !this.#spares(settings, key))
    // If keys must be loaded from disk, this eviction command is postponed and runs again later.
    if (
      store.loader &&
      loadKeys(
        store.loader,
        victims.map(({ key }) => key),
      )
    )
      return done
    const deleted: Uint8Array[] = []
    const run = () => deleteVictims(store, victims, sharedVersionOf, (key) => deleted.push(Buffer.from(key)))
    try {
      withoutReadTracking(this.#env.store, () => store.atomic(run))
    } catch (error) {
      if (error instanceof CaskadeError) return encodeFailure(error)
      throw error
    }
    if (deleted.length > 0) store.afterCommit(() => deleted.forEach(this.#node.onEvicted))
    return done
  }

  #leads(partition: number): boolean {
    return this.#localMember.node.strong?.status(partition)?.leads === true
  }
}
