import { createTopology } from '../coordination/create-topology.js'
import { HybridClock } from '../multi-master/causality/hybrid-clock.js'
import { PartitionTrees } from '../multi-master/convergence/partition-trees.js'
import { HintStore } from '../multi-master/replication/hint-store.js'
import { LocalReplica } from '../multi-master/replication/local-replica.js'
import { Messenger } from '../multi-master/replication/messenger.js'
import { MintingEpoch } from '../multi-master/replication/minting-epoch.js'
import { alwaysConfirmed, type MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import { Peers } from '../multi-master/replication/peers.js'
import { RecordLoads } from '../multi-master/replication/record-loads.js'
import { RepairWatermarks } from '../multi-master/replication/repair-watermarks.js'
import { ReplicaIndexes } from '../multi-master/replication/replica-indexes.js'
import { replyStatus } from '../multi-master/replication/reply-status.js'
import { RoutingTable } from '../multi-master/replication/route.js'
import { clientKeyOf, keyPrefix, storedKey } from '../multi-master/replication/stored-key.js'
import { UnverifiedPartitions } from '../multi-master/replication/unverified-partitions.js'
import type { Verdict } from '../port/liveness.js'
import { defaultNodeConfig, type NodeConfig } from '../port/node-config.js'
import type { NodeSink } from '../port/node-sink.js'
import type { Now } from '../port/now.js'
import type { Result } from '../port/result.js'
import type { Bucket, Member, Topology } from '../port/topology.js'
import { ByteReader } from '../wire/byte-reader.js'
import { frameHeaderBytes } from '../wire/frame-format.js'
import { messageType } from '../wire/message-type.js'
import { Outbox } from '../wire/outbox.js'
import {
  type ClientWrite,
  type Reply,
  readClientWrite,
  readKeyMessage,
  readReplicatedRecord,
  readReply,
} from '../wire/replication-messages.js'
import { ModelReplicaStore } from './model-replica-store.js'
import { defaultBucket, idOf, siblingsBucket, text, valuesOf } from './small-cluster.js'
import { recordOf, recordText } from './test-records.js'

export type StatusName = keyof typeof replyStatus

export const statusName = (status: number): string =>
  Object.entries(replyStatus).find(([, value]) => value === status)![0]

export const keyOf = (name: string, { number }: Bucket = siblingsBucket): Uint8Array => storedKey(number, text(name))
export const nameOf = (key: Uint8Array): string => Buffer.from(clientKeyOf(key)).toString('latin1')

/** Returns key names in the order in which a store keeps them. */
export const sortedNames = (count: number, prefix = 'k'): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`).sort((a, b) => Buffer.compare(keyOf(a), keyOf(b)))

/** An unconditional put of `v` without a context. */
export const writeOf = (fields: Partial<ClientWrite> = {}): ClientWrite => ({
  endsAtMs: 2000,
  w: 0,
  sloppy: false,
  tombstone: false,
  expiresAt: 0,
  requestHigh: 0,
  requestLow: 0,
  ifVersion: -1,
  context: undefined,
  value: text(fields.tombstone ? '' : 'v'),
  ...fields,
})

const nodes = [1, 2, 3, 4, 5].map((member) => ({ id: idOf(member), host: `host${member}`, zone: '', address: '' }))
const created = createTopology({ nodes, partitions: 1, buckets: [defaultBucket, siblingsBucket] })

export interface RigOptions extends Partial<Topology> {
  readonly self?: number
  readonly config?: Partial<NodeConfig>
}

/**
 * The real state of one multi-master node, for exact tests of its state machines. The test plays the four other
 * members: it reads the messages from `sent`, and passes replies to the state machine itself.
 *
 * By default the node is member 1, the only partition has the replicas 1, 2 and 3, and both clocks show 1000. Records
 * use the notation of test-records.ts, in which the node's first write has the dot `A2`.
 */
export class ReplicaRig {
  readonly store = new ModelReplicaStore()
  readonly verdicts = new Map<number, Verdict>()
  readonly unreachable = new Set<number>()
  readonly events: string[] = []
  /** The answers to clients: the request's id, the status or error code, and any values. */
  readonly answers: string[] = []
  readonly deps: MultiMasterDeps
  readonly epoch: MintingEpoch
  readonly hints: HintStore
  readonly messenger: Messenger
  readonly trees: PartitionTrees
  nowMs = 1000
  wallMs = 1000
  /** The id of the latest request that `sent` has returned. */
  lastId = 0

  constructor({ self = 1, config: changed, ...fields }: RigOptions = {}) {
    const { store } = this
    const claim = fields.claim ?? [[1, 2, 3]]
    const routes = new RoutingTable({ ...created, partitions: claim.length, claim, target: claim, ...fields })
    const config = { ...defaultNodeConfig, ...changed }
    const sink: NodeSink = {
      send: () => {},
      reply: (id, result) => this.answers.push([id, outcomeOf(result), ...valuesOf(result)].join(' ')),
      event: (name, details) => this.events.push([name, ...Object.values(details)].join(' ')),
    }
    const peers = new Peers({
      of: (id) => this.verdicts.get(Number.parseInt(id, 16)) ?? 'alive',
      isUnreachable: (member) => this.unreachable.has(member),
    })
    peers.adopt(routes)
    const clock = new HybridClock(config.clockSkewMaxMs)
    this.epoch = new MintingEpoch(store, self, () => 0)
    const indexes = new ReplicaIndexes(store, sink, routes.topology)
    // The states of the key indexes are durable, as after the first turn of a node.
    store.sync()
    const local = new LocalReplica(store, this.epoch, clock, new RepairWatermarks(store, claim.length), indexes, sink)
    const header = { clusterLow: 0, clusterHigh: 0, member: self, incarnation: 1, epoch: 1 }
    const outbox = new Outbox(header, config.peerBytesMax)
    const loads = new RecordLoads(store)
    const merges = new Map()
    const unverified = new UnverifiedPartitions(store, claim.length)
    const handshake = { ...alwaysConfirmed }
    const random = () => 0
    this.deps = {
      self,
      config,
      store,
      local,
      unverified,
      loads,
      clock,
      outbox,
      peers,
      sink,
      merges,
      random,
      handshake,
      routes,
    }
    this.hints = new HintStore(this.deps)
    this.messenger = new Messenger(this.deps, this.epoch)
    this.trees = local.observer = new PartitionTrees(store, routes, config.pageRecordsMax)
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: this.wallMs }
  }

  /** Makes all partitions unverified, as a start after a power cut does. */
  losePower(): this {
    this.deps.unverified.addAll()
    return this
  }

  get watermarks(): RepairWatermarks {
    return this.deps.local.watermarks
  }

  /** Sets the monotonic clock. */
  at(nowMs: number): Now {
    this.nowMs = nowMs
    return this.now
  }

  /** Switches to the next epoch. */
  adopt(fields: Partial<Topology>): void {
    const { deps } = this
    deps.routes = new RoutingTable({ ...deps.routes.topology, epoch: deps.routes.epoch + 1, ...fields })
    deps.peers.adopt(deps.routes)
    deps.local.indexes.adopt(deps.routes.topology)
  }

  changeMember(member: number, fields: Partial<Member>): void {
    const { members } = this.deps.routes.topology
    this.adopt({ members: members.map((each) => (each.number === member ? { ...each, ...fields } : each)) })
  }

  /** Stores records by the names of their keys, as durable ones. */
  put(records: Record<string, string>, bucket: Bucket = siblingsBucket, partition = 0): this {
    for (const [name, record] of Object.entries(records))
      this.store.put(partition, keyOf(name, bucket), recordOf(record))
    this.store.sync()
    return this
  }

  stored({ number }: Bucket = siblingsBucket, partition = 0): Record<string, string | undefined> {
    const all = this.store.scan(partition, undefined, Number.POSITIVE_INFINITY, keyPrefix(number))
    return Object.fromEntries(all.map(({ key, record }) => [nameOf(key), recordText(record)]))
  }

  /** Each hint's target, key and record. */
  storedHints(): string[] {
    return [1, 2, 3, 4, 5]
      .flatMap((member) => this.hints.page(member, undefined, Number.POSITIVE_INFINITY))
      .map(({ target, key, record }) => `${target} ${nameOf(key)} ${recordText(record)}`)
  }

  /** Makes each record wait for a load. Returns a function that ends the loads and resumes the requests. */
  coolDown(): () => void {
    const ends: (() => void)[] = []
    this.store.loadLater = (end) => ends.push(end)
    return () => {
      for (const end of ends.splice(0)) end()
      this.deps.loads.onTimer(this.now)
    }
  }

  /** A reply to the latest request. */
  reply(status: StatusName, record?: string, more: Partial<Reply> = {}): Reply {
    const bytes = record === undefined ? undefined : recordOf(record)
    return { requester: 0, id: this.lastId, status: replyStatus[status], repairedMs: 0, record: bytes, ...more }
  }

  /** Ends a turn with a sync, and returns the messages that leave the node, sorted by their receivers. */
  sent(): string[] {
    const { store, deps } = this
    const messages: string[] = []
    store.sync()
    deps.outbox.mark(store.ticket)
    deps.outbox.flush(store.durableTicket, {
      send: (peer, frame) => {
        const reader = new ByteReader()
        for (reader.reset(frame, frameHeaderBytes); reader.remaining > 0;)
          messages.push(`${Number.parseInt(peer, 16)} ${this.#describe(reader)}`)
      },
    })
    return messages.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10))
  }

  #describe(reader: ByteReader): string {
    const type = reader.u8()
    const length = reader.u32()
    const body = new ByteReader()
    body.reset(reader.bytes(length))
    return this.#describeBody(type, body)
  }

  #describeBody(type: number, reader: ByteReader): string {
    if (type === messageType.ping) return 'ping'
    if (type === messageType.reply) {
      const { id, status, repairedMs, record } = readReply(reader)
      const parts = [`reply ${id}`, statusName(status), repairedMs > 0 && `repaired ${repairedMs}`, recordText(record)]
      return parts.filter(Boolean).join(' ')
    }
    const { id, key } = readKeyMessage(reader)
    this.lastId = id
    if (type === messageType.get) return `get ${nameOf(key)}`
    if (type === messageType.forward) {
      const remainingMs = reader.u32()
      return `forward ${nameOf(key)}=${Buffer.from(readClientWrite(reader).value)} within ${remainingMs}`
    }
    const { hintFor, record, isRewrite } = readReplicatedRecord(reader)
    if (isRewrite) return `rewrite ${nameOf(key)} ${recordText(record)}`
    return `${hintFor === 0 ? 'replicate' : `hint for ${hintFor}`} ${nameOf(key)} ${recordText(record)}`
  }
}

const outcomeOf = (result: Result): string => (result.status === 'error' ? result.code : result.status)
