import { needsGiveUp } from '../coordination/bucket-replicas.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { PullScheduler, PullSource } from '../multi-master/convergence/pull-scheduler.js'
import type { MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import { isAlive } from '../multi-master/replication/multi-master-deps.js'
import { gainsAnyBucket } from '../placement/space-policy.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { isDeleted, type Move } from '../port/topology.js'
import { decodeReady, encodeReady, moveType, type ReadyMove } from './move-format.js'
import {
  awaitsOutReplica,
  bucketsLosingMajority,
  driverOf,
  hasMoves,
  lostMembersOf,
  nextMoveStep,
} from './move-policy.js'

/**
 * Interval at which replicas report that they are ready for the next phase of a replica move. The member that
 * coordinates the moves checks these reports at the same interval.
 */
const checkEveryMs = 200
/**
 * Timeout for proposing the topology change that takes replica moves to their next phase. After a timeout, the change
 * is proposed again.
 */
const proposalTimeoutMs = 5000
/**
 * Maximum time that this node waits between two of its topology proposals. The wait lets other members get their own
 * changes through consensus. Half of it is random, so that the proposals of two members that both coordinate replica
 * moves do not collide repeatedly.
 */
const pauseMaxMs = 600

/** Proposes a change of the topology. Its effect arrives as a new topology. */
export type Propose = (
  change: TopologyChange,
  deadlineMs: number,
  onDone: (result: ChangeResult, now: Now) => void,
  now: Now,
) => void

/**
 * This node's progress in the current phase of a partition's replica move. The node has finished the phase once its
 * store is durable up to `lsn`. `lsn` is Infinity while the node is still fetching the partition's records.
 */
interface MoveProgress {
  readonly replicaEpoch: number
  lsn: number
}

/**
 * Runs this node's side of moving multi-master partitions to new replicas (docs/internals/cluster/placement.md). A new
 * replica fetches all records from the old replicas. One member, the driver, coordinates the moves. Every replica
 * reports to the driver when it has finished a phase of a move. Once all have, the driver proposes the topology change
 * that begins the next phase.
 *
 * `MultiMasterNode` owns it. Only the topology records the progress of a move, so after any crash the nodes derive the
 * remaining work from the topology.
 */
export class Rebalance implements ColdReceiver {
  wakeAtMs = 0
  /** Submits a topology change. If `undefined`, this node never proposes to start or advance a replica move. */
  propose: Propose | undefined
  /**
   * Returns the factor by which throttling divides the limit on concurrent replica moves. See
   * `PlannedPace.intervalFactor`.
   */
  intervalFactor = (): number => 1
  /** Whether the member cannot store writes. Moves treat such a member as dead, because it would never become ready. */
  cannotStore = (_member: MemberNumber): boolean => false
  /** Whether the member has paused the copies to its disk. See `CopyPause`. */
  isPaused = (_member: MemberNumber): boolean => false
  readonly #deps: MultiMasterDeps
  readonly #pulls: PullScheduler
  readonly #send: SendCold
  readonly #progress = new Map<number, MoveProgress>()
  /**
   * For each moving partition, the members that have reported being ready for the move's next phase. Used only while
   * this node coordinates the replica moves.
   */
  readonly #readyReports = new Map<number, { replicaEpoch: number; members: Set<MemberNumber> }>()
  /** Whether any move is in flight or has yet to start. */
  #hasMoves: boolean
  #proposing = false
  #proposesAtMs = 0

  constructor(deps: MultiMasterDeps, pulls: PullScheduler, send: SendCold) {
    this.#deps = deps
    this.#pulls = pulls
    this.#send = send
    this.#hasMoves = hasMoves(this.#topology)
  }

  adopt(): void {
    const moving = new Set(this.#topology.moves.map(({ partition }) => partition))
    for (const map of [this.#progress, this.#readyReports])
      for (const partition of map.keys()) if (!moving.has(partition)) map.delete(partition)
    this.#hasMoves = hasMoves(this.#topology)
    this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const { self } = this.#deps
    const driver = driverOf(this.#topology, this.#isAlive)
    const ready: ReadyMove[] = []
    for (const move of this.#topology.moves) {
      const replicaEpoch = this.#deps.routes.replicaEpochOf(move.partition)
      if (this.#doLocalStep(move, replicaEpoch)) ready.push({ partition: move.partition, replicaEpoch })
    }
    if (driver === self) {
      this.#recordReady(self, ready)
      this.#drive(now)
    } else if (driver !== undefined && ready.length > 0) this.#sendReady(driver, ready)
    // Every member keeps this timer running while any replica is moving, because any member may have to take over as
    // the coordinator of the moves.
    this.wakeAtMs = this.#hasMoves ? now.monotonicMs + checkEveryMs : Number.POSITIVE_INFINITY
  }

  receive(from: NodeId, type: number, body: Uint8Array, _now: Now): void {
    if (type !== moveType.ready) return
    const message = decodeReady(body)
    const { self, routes } = this.#deps
    if (message.to === self && routes.member(message.from)?.id === from) this.#recordReady(message.from, message.moves)
  }

  get #topology() {
    return this.#deps.routes.topology
  }

  /**
   * Performs this node's work for the current phase of a replica move, such as fetching the partition's records.
   * Returns whether the work is complete and durable.
   */
  #doLocalStep(move: Move, replicaEpoch: number): boolean {
    const { self, store } = this.#deps
    const { partition, to, phase } = move
    const progress = this.#progress.get(partition)
    if (progress?.replicaEpoch === replicaEpoch) return progress.lsn <= store.durableTicket
    if (phase === 'readNew') {
      // The current topology already directs reads to the new replicas. This node only has to wait until its stored
      // copy of the topology is durable, which it is once the store is durable up to its current LSN.
      this.#progress.set(partition, { replicaEpoch, lsn: store.ticket })
      return store.ticket <= store.durableTicket
    }
    if (!to.includes(self) || this.#pausesCopy(partition, self) || this.#isUnverified(partition)) return false
    const from = this.#sourcesOf(move)
    if (from === undefined || !from.every(({ member }) => isAlive(this.#deps, member))) return false
    this.#deps.local.marks?.reset(bucketsLosingMajority(this.#topology, partition, this.#isAlive))
    const begun: MoveProgress = { replicaEpoch, lsn: Number.POSITIVE_INFINITY }
    this.#progress.set(partition, begun)
    this.#pulls.pull(partition, from, 'fill', (isComplete) => {
      if (this.#progress.get(partition) !== begun) return
      // If fetching the partition's records did not complete, forget the progress, so that the next timer starts
      // another fetch.
      if (isComplete) begun.lsn = store.ticket
      else this.#progress.delete(partition)
    })
    return false
  }

  /**
   * Returns the old replicas from which a new replica fetches the partition's records. These are normally all of them,
   * because a write at consistency level `one` may exist on only one. Dead replicas that are leaving are skipped,
   * provided that they are too few to form a write quorum. Returns `undefined` if too few replicas remain.
   */
  #sourcesOf({ partition, to }: Move): PullSource[] | undefined {
    const { routes, self } = this.#deps
    if (awaitsOutReplica(this.#topology, partition, this.#isAlive)) return undefined
    const lost = lostMembersOf(this.#topology, this.#isAlive)
    const isLost = (member: MemberNumber): boolean => lost.has(member)
    const from: PullSource[] = []
    for (const bucket of routes.topology.buckets) {
      const { n } = bucket
      const old = routes.topology.claim[partition]!
      if (!isDeleted(routes.topology, bucket) && needsGiveUp(routes.topology, bucket, old, isLost)) return undefined
      if (!to.slice(0, n).includes(self)) continue
      for (const member of old.slice(0, n).filter((each) => each !== self && !isLost(each)))
        if (!from.some((each) => each.n === n && each.member === member)) from.push({ n, member })
    }
    return from
  }

  /** Whether this node is an old replica that may have forgotten a write. The move could drop its only other copy. */
  #isUnverified(partition: number): boolean {
    const { unverified, self } = this.#deps
    const { buckets, claim } = this.#topology
    return buckets.some(
      (bucket) => unverified.has(partition, bucket) && claim[partition]!.slice(0, bucket.n).includes(self),
    )
  }

  readonly #isAlive = (member: MemberNumber): boolean => isAlive(this.#deps, member) && !this.cannotStore(member)

  #pausesCopy(partition: number, member: MemberNumber): boolean {
    return this.isPaused(member) && gainsAnyBucket(this.#topology, partition, member)
  }

  #sendReady(driver: MemberNumber, moves: readonly ReadyMove[]): void {
    const { self, peers } = this.#deps
    const id = peers.of(driver)?.queue.id
    if (id !== undefined) this.#send(id, moveType.ready, encodeReady({ from: self, to: driver, moves }))
  }

  #recordReady(member: MemberNumber, moves: readonly ReadyMove[]): void {
    for (const { partition, replicaEpoch } of moves) {
      const report = this.#readyReports.get(partition)
      if (report === undefined || report.replicaEpoch < replicaEpoch)
        this.#readyReports.set(partition, { replicaEpoch, members: new Set([member]) })
      else if (report.replicaEpoch === replicaEpoch) report.members.add(member)
    }
  }

  #drive(now: Now): void {
    if (this.propose === undefined || this.#proposing || !this.#deps.config.drivesMoves) return
    if (now.monotonicMs < this.#proposesAtMs) return
    const topology = this.#topology
    const change = nextMoveStep(
      topology,
      {
        isAlive: this.#isAlive,
        isPaused: (partition) => topology.target[partition]!.some((member) => this.#pausesCopy(partition, member)),
        ready: (partition) => {
          const report = this.#readyReports.get(partition)
          return report?.replicaEpoch === this.#deps.routes.replicaEpochOf(partition) ? report.members : new Set()
        },
      },
      this.intervalFactor(),
    )
    if (change === undefined) return
    this.#proposing = true
    this.propose(
      change,
      now.monotonicMs + proposalTimeoutMs,
      (_result, at) => {
        this.#proposing = false
        this.#proposesAtMs = at.monotonicMs + (pauseMaxMs / 2) * (1 + this.#deps.random())
      },
      now,
    )
  }
}
