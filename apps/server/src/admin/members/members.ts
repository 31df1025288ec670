import type { TopologyChange } from '@caskade/cluster'
import {
  addressFrom,
  type DiskSpace,
  replicationFactorRefusal,
  spaceNeededFor,
  type Topology,
} from '@caskade/cluster/internal'
import type { Copying } from '@caskade/cluster/internal/changes'
import type { Store } from '@caskade/engine'
import { lazyImport, until } from '@caskade/engine/internal'
import { replicationFactorOf } from '../../config/replication-factor.js'
import { RequestError } from '../../keyspace/request-error.js'
import { type DeferrableRequest, retryUntilSorted } from '../../routing/member/deferrable-request.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import { requireTopology } from '../../routing/member/protocol-gate.js'
import type { SpaceCheck } from '../../routing/member/space-check.js'
import { shortageText, spaceRefusal } from '../../routing/member/space-check.js'
import { becomingMemberError } from '../../routing/request/partition-error.js'
import { pairMessages } from '../cluster-summary.js'
import { maintenanceMessage } from '../recopy-summary.js'
import { spaceMessages } from '../space-summary.js'
import type {
  JoinRequest,
  MaintenanceReport,
  MaintenanceRequest,
  MemberChange,
  MovesReport,
  Plan,
  ReplicasChange,
  ReplicasPlan,
  ReplicasReport,
} from './member-schema.js'
import {
  bucketMessages,
  copiesMessages,
  factorMessage,
  fewerNodesMessages,
  replicasAfterMessage,
  singleCopyMessages,
  standaloneMessage,
} from './replicas-summary.js'
import { Upgrade } from './upgrade.js'

const loadChanges = lazyImport(() => import('@caskade/cluster/internal/changes'))

const changeTimeoutMs = 15_000
const maintenanceMaxMs = 30 * 86_400_000
const sampledRecords = 200

interface SizeRequest extends DeferrableRequest {
  readonly about: 'size'
}

interface MembersDeps {
  readonly localMember: LocalMember
  readonly space: Pick<SpaceCheck, 'check'>
}

/**
 * Executes operators' membership requests: joining, draining and removing nodes, maintenance windows, and replication
 * factor changes. `memberRoutes` calls it.
 *
 * It plans and commits topology changes, and reports the rebalancing progress. It moves no data itself: partitions move
 * in the background after a change is committed.
 */
export class Members {
  readonly upgrade: Upgrade
  readonly #optionalMember: LocalMember | undefined
  readonly #space: MembersDeps['space'] | undefined
  readonly #location: { host: string; zone: string }
  readonly #configuredReplicas: number

  /**
   * `deps` is `undefined` if the node cannot be part of a cluster. `replicas` is the node's `--replicas` setting.
   */
  constructor(deps: MembersDeps | undefined, location: { host: string; zone: string }, replicas?: number) {
    const localMember = deps?.localMember
    this.#space = deps?.space
    this.#configuredReplicas = replicationFactorOf(replicas)
    this.#optionalMember = localMember
    this.#location = location
    this.upgrade = new Upgrade(localMember)
    localMember?.peers.handlers.set('copying', () => localMember.copying)
    localMember?.peers.handlers.set('size', (request: SizeRequest) => estimatedBytes(localMember.node.records, request))
  }

  get #localMember(): LocalMember {
    if (this.#optionalMember !== undefined) return this.#optionalMember
    throw refusal('this node cannot be in a cluster: it has no peer port, or its store is bitcask')
  }

  get #dead(): number[] {
    return this.#localMember.node.strong?.dead ?? []
  }

  /**
   * Plans the requested changes, and commits them unless `dryRun` is set. If the plan rejects any change, none is made.
   */
  async change(request: MemberChange): Promise<Plan> {
    const { joinsOf, loneTopology } = await loadChanges()
    const { dryRun = false, join = [], replaces } = request
    if (!dryRun && (join.length > 0 || replaces !== undefined))
      throw refusal(
        '"join" and "replaces" are allowed only with "dryRun", to plan a change. ' +
          'To add a node, send POST /api/v1/cluster/join to the new node',
      )
    const { node, partitionCount: count } = this.#localMember
    const topology = node.topology ?? loneTopology(this.#location, count, node.settings)
    const changes = changesOf(request, topology, this.#dead, node.strong?.self)
    const joins = joinsOf(
      join.map(({ machine, zone }) => ({ host: machine, zone })),
      replaces,
    )
    const { plan } = await this.#plan(
      topology,
      [...joins, ...changes],
      join.map(({ disk }) => disk),
    )
    if (!dryRun && !node.isAlone) for (const change of changes) await this.#commitChange(change)
    return plan
  }

  replicas(): ReplicasReport {
    const node = this.#optionalMember?.node
    if (node === undefined || node.isAlone) {
      const replicas = this.#configuredReplicas
      return { summary: [factorMessage(replicas), standaloneMessage], replicas, copies: 1 }
    }
    if (node.topology === undefined) throw becomingMemberError()
    const [{ replicas }, copies] = [node.settings, node.topology.target[0]!.length]
    const summary = [factorMessage(replicas), ...fewerNodesMessages(replicas, copies), ...bucketMessages(node.topology)]
    return { summary, replicas, copies }
  }

  async changeReplicas({
    replicas,
    dryRun = false,
    confirm = false,
    raiseBuckets = false,
  }: ReplicasChange): Promise<ReplicasPlan> {
    const problem = replicationFactorRefusal(replicas)
    if (problem !== undefined) throw refusal(problem)
    if (this.#optionalMember?.isClustered !== true)
      throw refusal(`this node is standalone: restart it with --replicas ${replicas} before other nodes join it`)
    const { node, runtime, partitionCount: count } = this.#optionalMember
    const before = this.replicas().replicas
    const change: TopologyChange = { type: 'setSettings', settings: { replicas }, raisesBuckets: raiseBuckets }
    const topology = requireTopology(this.#optionalMember)
    const { plan, next } = await this.#plan(topology, [change])
    if (replicas < before && !dryRun && !confirm)
      throw refusal(`lowering the replication factor from ${before} to ${replicas} deletes copies: add "confirm": true`)
    if (!dryRun) {
      const epoch = await this.#commitChange(change)
      // Wait until this node has the new settings, so that its next progress report includes the new moves.
      await until(runtime, { timeoutMs: changeTimeoutMs, everyMs: 20 }, () => node.topology!.epoch >= epoch)
    }
    const copies = sum(plan.nodes.map(({ after }) => after)) / count
    const summary = [
      factorMessage(replicas, before),
      ...plan.summary,
      ...fewerNodesMessages(replicas, copies),
      ...bucketMessages(topology, next),
    ]
    return { ...plan, summary, before, replicas }
  }

  async #plan(
    topology: Topology,
    changes: readonly TopologyChange[],
    newDisks?: (DiskSpace | undefined)[],
  ): Promise<{ plan: Plan; next: Topology }> {
    const { planChanges } = await loadChanges()
    const plan = planChanges(topology, changes, this.#dead)
    if (plan.status === 'refused') throw refusal(plan.message)
    const copies = sum(plan.members.map(({ gets }) => gets))
    const [space, bytesPerPartition] = await Promise.all([
      this.#space!.check(topology, changes, newDisks),
      this.#bytesPerPartition(),
    ])
    // The sampled records tell the size before compression, but may be smaller than the others.
    const sampledBytes = Math.round(copies * bytesPerPartition)
    const bytes = Math.max(sampledBytes, space.strongBytes) + space.bucketBytes
    const { bucketCopies, next } = plan
    const summary = [
      ...copiesMessages(copies, bytes, bucketCopies),
      replicasAfterMessage(plan.copies, plan.members.filter(({ after }) => after > 0).length),
      ...pairMessages(plan.pair),
      ...singleCopyMessages(next, this.#dead),
      ...spaceMessages(space),
    ]
    const nodes = plan.members.map(({ number, ...counts }) => ({ node: number, ...counts }))
    return { plan: { summary, copies, ...(bucketCopies > 0 && { bucketCopies }), bytes, nodes }, next }
  }

  async maintenance({ nodes, forMs }: MaintenanceRequest): Promise<MaintenanceReport> {
    if (this.#localMember.node.isAlone)
      throw refusal('maintenance postpones re-replication, so it has no effect on a standalone node')
    if (nodes.length === 0) throw refusal('at least one node must be given')
    if (forMs > maintenanceMaxMs)
      throw refusal('maintenance may last at most 30 days: for a longer absence, drain the node')
    const { offsetMs } = this.#localMember.node.records.clock
    const until = forMs === 0 ? 0 : Math.floor(this.#localMember.clock()) + forMs - offsetMs
    await this.#commitChange({ type: 'maintenance', members: nodes, untilMs: until && until + offsetMs })
    return { summary: [maintenanceMessage(nodes, until)], until }
  }

  /** Returns an epoch that has the change. */
  async #commitChange(change: TopologyChange): Promise<number> {
    const result = await this.#localMember.node.change(change, changeTimeoutMs)
    if (result.status === 'ok') return result.epoch
    const { code, message } = result
    const mayWorkLater = code === 'CASKADE_UNCERTAIN' || code === 'CASKADE_UNAVAILABLE' || code === 'CASKADE_OVERLOADED'
    throw mayWorkLater || code === 'CASKADE_UPGRADE_NEEDED' ? new RequestError(code, message) : refusal(message)
  }

  async #bytesPerPartition(): Promise<number> {
    const { node, partitionCount: count } = this.#localMember
    const bytes = await this.#bytesOfAllNodes()
    const living = node.overview?.members.filter(({ deadForMs }) => deadForMs === undefined) ?? []
    return bytes / (sum(living.map(({ holds }) => holds)) || count)
  }

  async #bytesOfAllNodes(): Promise<number> {
    const localMember = this.#localMember
    return retryUntilSorted(localMember.runtime, async (canWait) => {
      const request: SizeRequest = { about: 'size', canWait }
      const others = await localMember.peers.callOthers<number | null>(request)
      const all = [estimatedBytes(localMember.node.records, request), ...others]
      return all.every((bytes) => bytes !== null) ? sum(all) : null
    })
  }

  async moves(): Promise<MovesReport> {
    const localMember = this.#optionalMember
    if (localMember?.node.topology === undefined)
      return { done: localMember?.isClustered !== true, copiesLeft: 0, waitsFor: [], sentBytes: 0 }
    const { bucketMovesLeft, copiesLeft, hasWantedOwners, moveBlockers } = await loadChanges()
    const leaders = [localMember.copying, ...(await localMember.peers.callOthers<Copying>({ about: 'copying' }))]
    const { topology } = localMember.node
    const left = copiesLeft(topology, leaders)
    const pausedCopies = localMember.node.overview?.pausedCopies
    const surplusCopies = sum(
      topology.rows.map((configs) => Math.max(0, configs.at(-1)!.owners.length - topology.settings.replicas)),
    )
    const movesLeft = bucketMovesLeft(topology)
    const { awaited, irreplaceable, buckets } = moveBlockers(topology, this.#dead)
    return {
      done: left.size === 0 && hasWantedOwners(topology),
      copiesLeft: sum([...left.values()]),
      ...(surplusCopies > 0 && { surplusCopies }),
      ...(movesLeft > 0 && { bucketMovesLeft: movesLeft }),
      waitsFor: this.#dead.filter((node) => left.has(node) || awaited.includes(node)),
      ...(irreplaceable.length > 0 && { needsGiveUp: { nodes: [...irreplaceable], buckets: [...buckets] } }),
      ...(pausedCopies && { pausedCopies }),
      sentBytes: sum(leaders.map(({ sentBytes }) => sentBytes)),
    }
  }

  async join({ members, replaces, isPlanned = false }: JoinRequest): Promise<{ node: number }> {
    const { node } = this.#localMember
    const addresses = members.flatMap((text) => addressFrom(text) ?? [])
    if (addresses.length === 0 || addresses.length < members.length)
      throw refusal('"members" must be a list of HOST:PORT')
    const checkSpace = isPlanned ? undefined : (bytes: number) => requireSpace(node.diskSpace, bytes)
    await node.join(addresses, replaces, checkSpace).catch((error: unknown) => {
      throw error instanceof RangeError ? refusal(error.message) : error
    })
    this.#localMember.onJoining?.()
    const deadlineMs = this.#localMember.runtime.nowMs() + changeTimeoutMs
    while (node.strong === undefined) {
      if (node.joinRefusal !== undefined) throw refusal(`${node.joinRefusal}, and with --join`)
      if (this.#localMember.runtime.nowMs() > deadlineMs)
        throw new RequestError(
          'CASKADE_UNCERTAIN',
          `the new node has not joined yet, and keeps trying. Can the other nodes reach it at ${node.address}?`,
        )
      await this.#localMember.runtime.sleep(20)
    }
    return { node: node.strong.self }
  }
}

/**
 * Converts a request into ordered topology changes. Dead nodes leave first, so that the cluster never depends on them.
 * This node leaves last, because it commits the changes.
 */
function changesOf(
  { add = [], drain = [], remove = [] }: MemberChange,
  { members }: Topology,
  dead: number[],
  self = 0,
) {
  const isRemoved = (node: number) => members.some(({ number, state }) => number === node && state === 'removed')
  const rank = (node: number) => Number(node === self) - Number(dead.includes(node))
  const leaving = [
    ...drain.map((member) => ({ type: 'drain', member }) as const),
    ...remove.filter((member) => !isRemoved(member)).map((member) => ({ type: 'remove', member }) as const),
  ].sort((a, b) => rank(a.member) - rank(b.member))
  return [...add.map((member) => ({ type: 'refill', member }) as const), ...leaving]
}

/**
 * Estimates the total size of the store's keys and values by extrapolating from the first records. Returns `null` if
 * scanning now would block clients, in which case the caller retries.
 */
function estimatedBytes(store: Store, { canWait }: SizeRequest): number | null {
  if (canWait && !store.prepareScan()) return null
  const lengths: number[] = []
  for (const { keyStart, keyEnd, valueStart, valueEnd } of store.borrowRange({ limit: sampledRecords }))
    lengths.push(keyEnd - keyStart + valueEnd - valueStart)
  return sum(lengths) * (lengths.length < sampledRecords ? 1 : store.stats().keysEstimate / sampledRecords)
}

/** Throws if a new node's disk cannot take `copyBytes`. */
function requireSpace(disk: DiskSpace | undefined, copyBytes: number): void {
  if (disk === undefined) return
  const neededBytes = spaceNeededFor(copyBytes, disk.headroomBytes)
  if (neededBytes > disk.freeBytes)
    throw spaceRefusal([shortageText({ ...disk, copyBytes, neededBytes }, 'the new node')])
}

/** Creates a bad-request error. It rewrites "member N" to "node N", which is the term that operators know. */
const refusal = (message: string) =>
  new RequestError('CASKADE_BAD_REQUEST', message.replace(/\bmember (\d+)( in epoch \d+)?/, 'node $1'))

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
