import type { ClusterOverview } from '@caskade/cluster'
import { mayMissWrites, responsesNeeded } from '@caskade/cluster/internal'
import { type Store, type StoreClock, slotOfKey } from '@caskade/engine'
import { bucketLabel, isMultiMaster, type MultiMasterBucket } from '../keyspace/bucket-table.js'
import { byClock } from '../keyspace/clock-times.js'
import { describeBucket, describeMove } from '../routing/buckets/settings-rules.js'
import { asSeenAt } from '../routing/member/advertised-addresses.js'
import type { LocalMember } from '../routing/member/local-member.js'
import { currentSlotMap } from '../routing/member/slot-map.js'
import type { BucketKeys } from '../routing/multi-master/bucket-keys.js'
import { type BucketEntry, entryOf } from '../routing/multi-master/multi-master.js'
import type { RequestClock } from '../routing/multi-master/request-clock.js'
import type { ClusterReport, Explanation, KeyReplicaStatus, NodeSelfReport, SlotsReport } from './cluster-schema.js'
import { clusterSummary, readSummary } from './cluster-summary.js'
import type { NodeSample } from './live/node-sampler.js'
import { effectiveRedundancy } from './scrub/damage-summary.js'

/** The JSON requests that `ClusterView` sends to peers to build its status reports. */
type ViewRequest = { about: 'node' } | { about: 'behind' } | { about: 'sample' } | { about: 'record'; key: string }

export interface ClusterViewOptions {
  store: Store
  /** The node's interface to its cluster, or `undefined` if the node cannot be part of one. */
  localMember: LocalMember | undefined
  /** Reads this node's multi-master records. Present with `localMember`. */
  bucketKeys?: Pick<BucketKeys, 'localRecords'> | undefined
  /** The clock by which those records expire. Present with `localMember`. */
  bucketClock?: Pick<RequestClock, 'now'> | undefined
  machine: string
  zone: string
  /** Returns the time in milliseconds since the epoch. */
  clock: () => number
  /** Whether this node runs at a cluster member's address without being that member. */
  isStranger?: () => boolean
}

const strangerMessage =
  'This node serves no clients, because its address belongs to a member of another cluster. ' +
  'Its log says what to do.'

/**
 * Builds the cluster reports for operators: cluster status, the slot map, and the replicas of a key. The HTTP cluster
 * routes, the admin page, `INFO` and the metrics call it.
 *
 * Reports show the cluster as this node sees it. The class queries peers for what only they know, and handles the same
 * queries from them. It never changes the cluster. A standalone node is reported as a cluster that consists of node 1.
 */
export class ClusterView {
  /** Returns this node's report about itself. Unset until the node's ports are open. */
  selfReport: (() => NodeSelfReport) | undefined
  /** Returns this node's latest statistics for the admin page. `LiveView` sets it. */
  sample: (() => NodeSample | undefined) | undefined
  readonly #options: ClusterViewOptions
  /** The last self-report received from each node, retained so that a dead node's version can still be shown. */
  readonly #lastSelfReports = new Map<number, NodeSelfReport>()

  constructor(options: ClusterViewOptions) {
    this.#options = options
    for (const about of ['node', 'behind', 'sample', 'record'])
      options.localMember?.peers.handlers.set(about, (request: ViewRequest) => this.#handleRequest(request))
  }

  /** Membership and replication status, or `undefined` if the node has not joined its cluster yet. */
  get overview(): ClusterOverview | undefined {
    const { localMember, machine: host, zone } = this.#options
    if (localMember?.isClustered === true) return localMember.node.overview
    const count = localMember?.partitionCount ?? 1
    const address = localMember === undefined ? '' : localMember.node.address
    const self = {
      number: 1,
      host,
      zone,
      address,
      state: 'up',
      deadForMs: undefined,
      leads: count,
      holds: count,
    } as const
    return {
      self: 1,
      members: [self],
      partitions: count,
      withoutLeader: 0,
      replicas: 1,
      voters: [1],
      copiesWanted: 1,
      withFewerCopies: 0,
      fewestCopies: 1,
      copyingTo: [],
      spareNodes: 0,
      spareMachines: 0,
      spareZones: 0,
    }
  }

  /**
   * Builds the cluster status, querying all live nodes. `localHost` is the address at which the client reached this
   * machine.
   */
  async report(localHost = '127.0.0.1'): Promise<ClusterReport> {
    const { overview } = this
    if (overview === undefined) return notJoined
    const { self, members, buckets, ...totals } = overview
    const { offsetMs } = this.#options.store.clock
    const now = this.#options.clock() - offsetMs
    const topology = this.#options.localMember?.node.topology
    const nodes = await Promise.all(
      members.map(async (each) => {
        const { number, host, zone, address, state, deadForMs, leads, holds, recopy, unfitReasons, isWarming } = each
        const isDead = deadForMs !== undefined
        const call = <Result>(request: ViewRequest) =>
          isDead ? undefined : this.#callNode<Result>(number, self, request)
        // A node that is still starting gives no self-report, but does report how many of its partitions are lagging.
        const [selfReport, partitionsBehind] = await Promise.all([
          call<NodeSelfReport>({ about: 'node' }),
          call<number>({ about: 'behind' }),
        ])
        if (selfReport !== undefined) this.#lastSelfReports.set(number, selfReport)
        const member = topology?.members.find((each) => each.number === number)
        const addresses = selfReport ?? member?.clientAddresses
        const maintenanceUntil = (member?.outages?.maintenanceUntilMs ?? 0) - offsetMs
        return {
          node: number,
          state: isDead ? ('dead' as const) : ('alive' as const),
          ...changeOf(state, holds),
          ...(isDead && { deadSince: Math.round(now - deadForMs) }),
          ...(unfitReasons && { unfitReasons: [...unfitReasons] }),
          ...(isWarming && { isWarming }),
          ...(!isDead && selfReport === undefined && partitionsBehind === undefined && { isSilent: true }),
          ...(recopy && { recopy }),
          ...(maintenanceUntil > now && { maintenanceUntil }),
          leads,
          ...(each.leaderless && { leaderless: each.leaderless }),
          holds,
          machine: host,
          zone,
          peers: address,
          ...this.#lastSelfReports.get(number),
          ...(partitionsBehind !== undefined && { partitionsBehind }),
          ...(addresses !== undefined && asSeenAt(localHost, addresses)),
        }
      }),
    )
    const move = this.#options.localMember?.buckets?.move
    const report = {
      node: self,
      ...totals,
      voters: [...totals.voters],
      copyingTo: [...totals.copyingTo],
      ...(buckets && { buckets: buckets.map(({ name, ...status }) => ({ prefix: name, ...status })) }),
      ...(move && { keyMove: { prefix: move.prefix, ...describeMove(move) } }),
      nodes,
    }
    const summary = this.#options.isStranger?.() === true ? [strangerMessage] : clusterSummary(report)
    return { summary, ...report, ...effectiveRedundancy(report) }
  }

  slots(localHost = '127.0.0.1'): SlotsReport {
    if (this.selfReport === undefined) return { epoch: 0, nodes: [] }
    const { epoch, nodes } = currentSlotMap(this.#options.localMember, this.selfReport())
    const living = nodes.filter(({ isAlive }) => isAlive)
    const members = epoch === 0 ? undefined : this.#options.localMember?.node.topology?.members
    return {
      epoch,
      nodes: living.map(({ number, addresses, slots }) => ({
        node: number,
        id: members?.find((each) => each.number === number)?.id,
        ...asSeenAt(localHost, addresses),
        slots,
      })),
    }
  }

  /** Collects statistics from all live nodes, keyed by node number. Nodes that do not respond are omitted. */
  async samples({ node: self, nodes }: ClusterReport): Promise<Map<number, NodeSample>> {
    const alive = nodes.filter(({ state }) => state === 'alive').map(({ node }) => node)
    const responses = await Promise.all(
      alive.map((node) => this.#callNode<NodeSample>(node, self, { about: 'sample' })),
    )
    return new Map(responses.flatMap((sample, i) => (sample === undefined ? [] : [[alive[i]!, sample]])))
  }

  async explain(key: Buffer): Promise<Explanation> {
    const { localMember } = this.#options
    const partition = localMember?.partitionOf(key, 0, key.length) ?? 0
    const { overview } = this
    const self = overview?.self ?? 0
    const bucket = localMember?.buckets?.of(key)
    const records = isMultiMaster(bucket) ? this.#options.bucketKeys!.localRecords(bucket) : undefined
    const partitionConfig = records
      ? { leader: records.mintersOf(key)[0]!, owners: records.readers(partition) }
      : localMember?.node.topology?.rows[partition]?.at(-1)
    const { leader, owners } = partitionConfig ?? { leader: self, owners: [self] }
    const dead = new Set(overview?.members.filter((each) => each.deadForMs !== undefined).map((each) => each.number))
    const copies = await Promise.all(
      owners.map(async (node) => {
        if (dead.has(node)) return { node, state: 'dead' as const }
        const status = await this.#callNode<KeyReplicaStatus>(node, self, {
          about: 'record',
          key: key.toString('base64'),
        })
        return status === undefined ? { node, state: 'silent' as const } : { node, state: 'alive' as const, ...status }
      }),
    )
    const placement = { partition, leader, copies }
    const summary = isMultiMaster(bucket) ? multiMasterSummary(bucket, copies) : readSummary(placement)
    return {
      summary,
      slot: slotOfKey(key, 0, key.length),
      ...placement,
      ...(bucket && { bucket: describeBucket(bucket) }),
    }
  }

  async #callNode<Result>(node: number, self: number, request: ViewRequest): Promise<Result | undefined> {
    if (node === self) return this.#handleRequest(request) as Result
    return this.#options.localMember!.peers.callNode(node, request)
  }

  #handleRequest(request: ViewRequest): unknown {
    if (request.about === 'node') return this.selfReport?.()
    if (request.about === 'behind') return this.#options.localMember?.node.partitionsBehind ?? 0
    if (request.about === 'sample') return this.sample?.()
    return this.#localReplicaStatus(Buffer.from(request.key, 'base64'))
  }

  #localReplicaStatus(key: Buffer): KeyReplicaStatus {
    const { localMember, store } = this.#options
    if (localMember?.isClustered !== true)
      return { leads: true, complete: true, ...recordMetadata(store.clock, store.getEntry(key)) }
    const bucket = localMember.buckets?.multiMasterOf(key)
    if (bucket !== undefined) {
      const record = this.#options.bucketKeys!.localRecords(bucket).read(key, this.#options.bucketClock!.now())
      return { leads: false, complete: true, ...recordMetadata(store.clock, entryOf(key, record)) }
    }
    const partition = localMember.partitionOf(key, 0, key.length)
    const { strong } = localMember.node
    const records = strong?.readHere(partition, 0, localMember.node.now)
    const metadata = records && localMember.unlessDamaged(() => recordMetadata(store.clock, records.getEntry(key)))
    return { leads: strong?.status(partition)?.leads === true, complete: metadata !== undefined, ...metadata }
  }
}

function changeOf(
  state: ClusterOverview['members'][number]['state'],
  holds: number,
): Pick<ClusterReport['nodes'][number], 'change'> {
  if (state === 'up' || state === 'out' || state === 'removed') return {}
  return { change: state === 'drained' && holds > 0 ? 'draining' : state }
}

const notJoined: ClusterReport = {
  node: 0,
  summary: ['This node has not joined its cluster yet.'],
  partitions: 0,
  withoutLeader: 0,
  copiesWanted: 0,
  withFewerCopies: 0,
  fewestCopies: 0,
  copyingTo: [],
  spareNodes: 0,
  nodes: [],
}

function recordMetadata({ steps }: StoreClock, entry: BucketEntry | undefined): Pick<KeyReplicaStatus, 'record'> {
  if (entry === undefined) return {}
  const { version, writtenAt, expiresAt, value } = byClock(steps, entry)
  return {
    record: {
      version,
      ...(writtenAt !== 0 && { timestamp: writtenAt }),
      ...(expiresAt !== 0 && { expiresAt }),
      valueBytes: value.length,
      ...(entry.siblings && { siblings: entry.siblings.length }),
    },
  }
}

/** Explains the result of reading a key in a multi-master bucket, in human-readable sentences. */
function multiMasterSummary(bucket: MultiMasterBucket, replicas: Explanation['copies']): string[] {
  const responders = replicas.filter(({ state }) => state === 'alive')
  const { replication } = bucket
  const needed = [responsesNeeded(replication, replication.r, replicas.length), replication.w]
  const [r, w] = needed.map((each) => Math.min(each, replicas.length))
  const messages = [
    `The key is in the multi-master ${bucketLabel(bucket)}, with ${replicas.length} replicas: ` +
      `a read needs ${r} of them, and a write needs ${w}.`,
  ]
  if (mayMissWrites(replication) && r! + w! <= replicas.length)
    messages.push('A read may therefore miss an acknowledged write.')
  const record = responders[0]?.record
  if (responders.length < replicas.length) messages.push(`Only ${responders.length} of the replicas can be reached.`)
  if (responders.some((replica) => replica.record?.version !== record?.version))
    messages.push('The records of these replicas differ. A read merges the records that it receives.')
  else if (record?.siblings !== undefined)
    messages.push(`These replicas have the same ${record.siblings} siblings, which stay until a client merges them.`)
  else if (responders.length > 0)
    messages.push(
      record ? 'These replicas have the same record.' : 'None of these replicas has a record with this key.',
    )
  return messages
}
