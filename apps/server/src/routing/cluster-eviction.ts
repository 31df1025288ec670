import { type PartitionStore, protocolOf } from '@caskade/cluster'
import { byPartition, gates, sharedVersionOf } from '@caskade/cluster/internal'
import { CaskadeError, type EvictionSettings } from '@caskade/engine'
import {
  areSameSettings,
  type Census,
  type DatabaseEnv,
  deleteVictims,
  type EvictionTarget,
  evictorName,
  type TaskRound,
  type Victim,
  type WalkRequest,
  type WalkScope,
  walk,
  withoutReadTracking,
} from '@caskade/engine/internal'
import { decodeEvictionStep, encodeEvictionStep } from '../keyspace/eviction-step.js'
import { decodeVersions, encodeFailure, encodeVersions } from '../keyspace/forwarded-command-format.js'
import { loadKeys } from '../keyspace/key-loading.js'
import { RequestError } from '../keyspace/request-error.js'
import type { Partitions } from './partitions.js'
import { WriteSteps } from './write-steps.js'

export interface EvictingNode extends Pick<WalkScope, 'reads' | 'onGarbage'> {
  readonly settings: EvictionSettings
  /** Of the whole database, at the last count. */
  bytes: number | undefined
  onEvicted(key: Uint8Array): void
}

/** Asks how many bytes a store has taken since its start, and tells the last count. */
interface WritesRequest {
  readonly about: 'eviction-writes'
  readonly bytes: number | undefined
}

/** The first one with its id begins a walk, and ends the earlier walk for that asker. */
interface RemoteWalkRequest {
  readonly about: 'eviction-walk'
  readonly asker: number
  readonly id: string
  readonly order: WalkRequest
  readonly partitions: readonly number[]
}

/** Empty while the walk goes on. */
interface WalkResponse {
  census?: Census
  error?: string
}

const pollMsMax = 100
/** The evictor goes on without a leader that has not answered for so long. */
const silenceMsMax = 5000
const unavailable = (message: string) => new RequestError('CASKADE_UNAVAILABLE', message)

/** Eviction at one member. One of them runs the evictor, which has each leader walk its own keys. */
export class ClusterEviction implements EvictionTarget {
  readonly #env: DatabaseEnv
  readonly #partitions: Partitions
  readonly #node: EvictingNode
  readonly #steps: WriteSteps
  readonly #writtenByMember = new Map<number, number>()
  #writtenBytes = 0
  /** By asker. */
  readonly #walks = new Map<number, { id: string; response: WalkResponse; controller: AbortController }>()

  constructor(env: DatabaseEnv, partitions: Partitions, node: EvictingNode) {
    this.#env = env
    this.#partitions = partitions
    this.#node = node
    this.#steps = new WriteSteps(env.runtime)
    partitions.runEvictionStep = (store, command) => this.#runStep(store, command)
    partitions.requestHandlers
      .set('eviction-walk', (request: RemoteWalkRequest) => this.#handleWalkRequest(request))
      .set('eviction-writes', ({ bytes }: WritesRequest) => {
        node.bytes = bytes
        return env.store.logged!.bytesWritten
      })
  }

  /** It leads the first partition that works. In a cut network two may run it: a cutoff evicts the same keys however often it is used. */
  get runsEvictor(): boolean {
    const { count, node } = this.#partitions
    for (let partition = 0; partition < count; partition++)
      if (node.strong?.works(partition) === true) return this.#leads(partition)
    return false
  }

  // For the evictor

  get hasOnlyLru(): boolean {
    return protocolOf(this.#partitions.node.topology!) < gates.evictionRankings.protocol
  }

  async writtenBytes(): Promise<number> {
    const { node, livingOthers } = this.#partitions
    const replicaCount = node.topology!.rows[0]!.at(-1)!.owners.length
    const add = async (member: number) => {
      const request: WritesRequest = { about: 'eviction-writes', bytes: this.#node.bytes }
      const total = await this.#partitions.callMember<number>(member, request)
      if (total === undefined) return
      // A member that starts again counts from 0, and what it took before that is not known.
      const added = total - (this.#writtenByMember.get(member) ?? 0)
      this.#writtenBytes += added < 0 ? this.#node.settings.maxmemory : added / replicaCount
      this.#writtenByMember.set(member, total)
    }
    await Promise.all([node.member, ...livingOthers].map(add))
    return this.#writtenBytes
  }

  async walk(order: WalkRequest, round: TaskRound): Promise<(Census | Error)[]> {
    const { node, runtime } = this.#partitions
    const { rows } = node.topology!
    const id = runtime.uniqueName()
    const beganMs = runtime.nowMs()
    const walkAt = async ([leader, partitions]: [number, number[]]): Promise<(Census | Error)[]> => {
      const request: RemoteWalkRequest = { about: 'eviction-walk', asker: node.member, id, order, partitions }
      const isAlive = () => leader === node.member || this.#partitions.livingOthers.includes(leader)
      for (let respondedAtMs = beganMs; isAlive() && runtime.nowMs() < respondedAtMs + silenceMsMax; ) {
        const response = await this.#partitions.callMember<WalkResponse>(leader, request)
        if (response !== undefined) respondedAtMs = runtime.nowMs()
        const { census, error } = response ?? {}
        const results = [census ?? [], error === undefined ? [] : unavailable(`node ${leader}: ${error}`)].flat()
        if (results.length > 0) return results
        await runtime.sleep(Math.min(2 + (runtime.nowMs() - beganMs) / 8, pollMsMax))
        await round.pause(0)
      }
      return [unavailable('the leader of some partitions does not answer')]
    }
    const byLeader = byPartition(rows.keys(), (partition) => rows[partition]!.at(-1)!.leader ?? 0)
    const results = await Promise.all(Array.from(byLeader, walkAt))
    round.done = this.#env.tasks.status(evictorName).done
    return results.flat()
  }

  // At each leader

  stopWalks(): void {
    for (const { controller } of this.#walks.values()) controller.abort()
  }

  /** `undefined`: the two nodes have different settings. One of them will get the newer ones. */
  #handleWalkRequest(request: RemoteWalkRequest): WalkResponse | undefined {
    const earlier = this.#walks.get(request.asker)
    if (earlier?.id === request.id) return earlier.response
    earlier?.controller.abort()
    if (!areSameSettings(request.order.settings, this.#node.settings)) return undefined
    // Until an upgrade is finished, every policy runs as LRU.
    if (request.order.ranking === undefined) this.#node.reads.start(this.#node.settings.maxmemory)
    const response: WalkResponse = {}
    const controller = new AbortController()
    this.#walks.set(request.asker, { id: request.id, response, controller })
    const run = async (round: TaskRound) => void Object.assign(response, await this.#walkLocally(request, round))
    this.#env.tasks
      .runOnce(evictorName, 'shared', run, controller.signal)
      .catch(({ message }: Error) => (response.error = message))
    return response
  }

  async #walkLocally({ order, partitions: requested }: RemoteWalkRequest, round: TaskRound): Promise<WalkResponse> {
    const partitions = this.#partitions
    // The walk must not submit commands while the node handles a message.
    await round.pause(0)
    // The copy of a follower may be behind, and have keys that are gone.
    const ledPartitions = new Set(requested.filter((partition) => this.#leads(partition)))
    let error = ledPartitions.size < requested.length ? 'some partitions are changing their leader' : undefined
    const partitionOf = (key: Uint8Array) => partitions.of(key, 0, key.length)
    const evictIn = async (partition: number, victims: readonly Victim[]) => {
      if (!ledPartitions.has(partition)) return
      try {
        decodeVersions((await partitions.execute(partition, encodeEvictionStep({ ...order, victims }), true)).reply)
      } catch (failure) {
        if ((failure as RequestError).code === 'CASKADE_TOO_LARGE') throw failure
        // The other partitions go on.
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
      evict: (victims) => this.#steps.run(victims, evictBatch),
    }
    return { census: await walk(this.#env, scope, order, round), ...(error !== undefined && { error }) }
  }

  #runStep(store: PartitionStore, command: Uint8Array): Uint8Array {
    const { settings, victims } = decodeEvictionStep(command)
    const done = encodeVersions([])
    if (!areSameSettings(settings, this.#node.settings)) return done
    // The step runs again when its keys have come from the disk.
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
    return this.#partitions.node.strong?.status(partition)?.leads === true
  }
}
