import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import type { Fitness } from '../../port/fitness.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { isReplicaIn } from '../../port/partition-config.js'
import type { Topology } from '../../port/topology.js'
import type { CopyPause } from '../../rebalance/copy-pause.js'
import {
  type ConfigPolicyView,
  hasMissingReplicas,
  learnersOf,
  postponedBy,
} from '../../rebalance/partition-config-policy.js'
import { PlannedPace } from '../../rebalance/planned-pace.js'
import type { Propose } from '../../rebalance/rebalance.js'
import type { StrongConfig } from '../journal/strong-deps.js'
import type { StrongNode } from '../journal/strong-node.js'
import { LeaderDrain } from './leader-drain.js'
import { LeaderPlanner } from './leader-planner.js'
import type { MemberWatch } from './member-watch.js'

/** Interval of the reconciliation loop for `soonMs` after a change. Otherwise the interval is `reconcileIdleMs`. */
const reconcileEveryMs = 50
const reconcileIdleMs = 1000
const soonMs = 3000
/**
 * A node without clients deletes the partitions that have moved to other nodes once no new topology has arrived for
 * this long. The delay lets the deletions share one store scan.
 */
const deleteBatchIdleMs = 500
/**
 * Maximum number of partitions whose leadership a stopping node transfers at a time. Each partition in such a batch
 * pauses until the entire batch has its new leaders.
 */
const leaderTransfersAtOnce = 16
/**
 * A member that was considered dead is not made a leader for this long after it returns. For one lease period after a
 * restart it cannot take part in a leader change, and its code is still being JIT-compiled.
 */
const returnMs = 3000

export interface ReconcilerOptions {
  readonly self: MemberNumber
  readonly config: StrongConfig
  readonly topology: Topology
  readonly fitness?: Fitness | undefined
  /** The cluster clock. While the time is unknown, this node neither leads nor follows. */
  readonly clock?: { readonly isKnown: boolean } | undefined
  readonly propose: Propose
  /**
   * Returns the number of multi-master requests since startup. The adaptive rebalancing rate limit counts them as
   * client load.
   */
  readonly multiMasterRequests?: () => number
  /** Returns the bytes pulled for multi-master moves since startup. See `PullScheduler.filledBytes`. */
  readonly filledBytes?: () => number
  /** Whether the cluster is re-replicating the partitions of a member that has been down for too long. */
  readonly isRecopying?: () => boolean
  readonly copyPause?: Pick<CopyPause, 'admitsStrong' | 'isPaused'>
  readonly now: Now
}

type ReconciledNode = Pick<
  StrongNode,
  'adopt' | 'isMissingConfigs' | 'status' | 'hasAbandonedTerm' | 'isCaughtUp' | 'repair' | 'refusals' | PaceMembers
>
type PaceMembers = 'commands' | 'heartbeats' | 'scannedBytes' | 'isRepairing' | 'passShare' | 'batchRangeDeleters'

export interface ReconcilerDeps {
  readonly members: MemberWatch
  /**
   * Returns the `StrongNode`. The node is created after the reconciler, because it reports to the reconciler from its
   * start.
   */
  readonly node: () => ReconciledNode
  /** Asks another member to propose these partition configuration changes. */
  readonly forward: (proposer: MemberNumber, steps: readonly ConfigStep[]) => void
}

/**
 * The control loop for partition leaders and replicas, owned and ticked by `StrongPartitions`. It passes the topology's
 * partition configurations and learners to the `StrongNode`, sets the rebalancing pace, and runs `LeaderPlanner` on
 * this node's view of the cluster.
 *
 * New configurations are passed on immediately. Only new learners may be delayed, to limit concurrent snapshots.
 */
export class TopologyReconciler {
  readonly view: ConfigPolicyView
  readonly pace: PlannedPace
  readonly drain: LeaderDrain
  readonly #options: ReconcilerOptions
  readonly #members: MemberWatch
  readonly #node: () => ReconciledNode
  readonly #planner: LeaderPlanner
  readonly #formerLeaders: MemberNumber[] = []
  /** Per partition, the latest term in which this node, as leader, has committed the term's first entry. */
  readonly #settled = new Map<number, number>()
  /**
   * Per partition, a term in which this node has found itself unable to lead, and the replica that should lead instead.
   */
  readonly #unfit = new Map<number, { readonly term: number; readonly better: MemberNumber }>()
  /** Partitions that this node leads, and whose new learners have not been passed to the `StrongNode` yet. */
  readonly #deferredLearnerPartitions = new Set<number>()
  /**
   * Partitions whose learners are postponed during re-replication, so that partitions with fewer replicas go first. See
   * `postponedBy`.
   */
  #postponed: ReadonlySet<number> = new Set()
  #topology: Topology
  #now: Now
  #reconcilesAtMs = 0
  #changedAtMs = 0
  #adoptedAtMs = 0

  constructor(options: ReconcilerOptions, { members, node, forward }: ReconcilerDeps) {
    const { self, fitness, propose } = options
    this.#options = options
    this.#members = members
    this.#node = node
    this.#topology = options.topology
    this.#now = options.now
    this.pace = new PlannedPace(options.config)
    this.drain = new LeaderDrain(self)
    this.view = {
      self,
      fitness,
      deadForMs: (member) => members.deadForMs(member, this.#now),
      isSettled: (partition, term) => this.#settled.get(partition) === term,
      betterLeader: (partition, term) => {
        const unfit = this.#unfit.get(partition)
        return unfit?.term === term ? unfit.better : undefined
      },
      formerLeaders: this.#formerLeaders,
      isRepairing: (partition, member) => node().repair.isRepairing(partition, member),
      // A sole replica needs no peer to lead in a new term, and would count TTLs from the lower bound of the time.
      hasRestarted: (partition, term) => options.clock?.isKnown !== false && node().hasAbandonedTerm(partition, term),
      isCaughtUp: (partition, member) =>
        node().isCaughtUp(partition, member) && !this.#hasJustReturned(member) && !fitness?.isStalled(member),
      refuses: (member) => node().refusals.refuses(member),
    }
    this.#planner = new LeaderPlanner({ view: this.view, pace: this.pace, drain: this.drain, propose, forward })
  }

  /** Adopts a new topology. `MemberWatch` must have adopted it first. */
  adopt(topology: Topology, now: Now): void {
    const before = this.#topology
    this.#topology = topology
    this.#adoptedAtMs = now.monotonicMs
    this.#planner.onTopology()
    this.changed(now)
    // Normally, only the changed partitions are passed to the `StrongNode`. Pass all of them if a member has died or
    // returned, or if this is the first call. In the first call, `topology` is the one that the constructor has already
    // stored.
    const isAllNew = this.#members.update(now) || before === topology
    this.#adoptConfigs(now, isAllNew ? undefined : before)
    for (const [partition, configs] of before.rows.entries()) {
      const { leader } = configs.at(-1)!
      if (leader !== topology.rows[partition]!.at(-1)!.leader) this.#formerLeaders[partition] = leader
    }
  }

  /** Records that this node, as leader, has committed the first entry of `term`. See `ConfigPolicyView.isSettled`. */
  settled(partition: number, term: number): void {
    this.#settled.set(partition, term)
  }

  /** Records that this node cannot lead in `term`, but `better` can. See `ConfigPolicyView.betterLeader`. */
  unfit(partition: number, term: number, better: MemberNumber): void {
    this.#unfit.set(partition, { term, better })
  }

  /** Queues the partition configuration changes that another member has asked this member to propose. */
  onForwarded(steps: readonly ConfigStep[], now: Now): void {
    for (const step of steps) this.#planner.onForwarded(step)
    this.changed(now)
  }

  /**
   * Sets the limit on concurrent leadership transfers for a shutdown, and schedules planning. See
   * `StrongPartitions.handOver`.
   */
  transferLeadership(now: Now, hasTime: boolean): void {
    this.#planner.leaderTransfersMax =
      hasTime && this.pace.hasClients ? leaderTransfersAtOnce : Number.POSITIVE_INFINITY
    this.changed(now)
  }

  /**
   * Runs the reconciliation loop at its short interval for a while, because something that affects leader placement has
   * changed.
   */
  changed({ monotonicMs }: Now): void {
    this.#changedAtMs = monotonicMs
    this.#reconcilesAtMs = Math.min(this.#reconcilesAtMs, monotonicMs + reconcileEveryMs)
  }

  /** Makes the reconciliation loop run in the next tick. */
  reconcileNow(): void {
    this.#reconcilesAtMs = 0
  }

  tick(now: Now): void {
    this.#now = now
    if (this.#members.checkSilence(now) || now.monotonicMs >= this.#reconcilesAtMs) this.#reconcile(now)
  }

  get wakeAtMs(): number {
    return this.#reconcilesAtMs
  }

  #reconcile(now: Now): void {
    if (this.#members.update(now)) {
      this.#adoptConfigs(now)
      this.changed(now)
    }
    this.#postpone(now)
    for (const partition of [...this.#deferredLearnerPartitions].slice(0, this.pace.learners))
      this.#adoptPartition(partition, now)
    const isSoon = now.monotonicMs - this.#changedAtMs < soonMs || this.#deferredLearnerPartitions.size > 0
    this.#reconcilesAtMs = now.monotonicMs + (isSoon ? reconcileEveryMs : reconcileIdleMs)
    this.#setPace(now)
    if (this.#planner.isProposing) return
    if (this.#planner.plan(this.#topology, now)) this.changed(now)
    if (isSoon)
      this.#reconcilesAtMs = Math.min(
        this.#reconcilesAtMs,
        Math.max(this.#planner.plansAtMs, now.monotonicMs + reconcileEveryMs / 2),
      )
  }

  #setPace({ monotonicMs }: Now): void {
    const node = this.#node()
    const commands = node.commands + (this.#options.multiMasterRequests?.() ?? 0)
    const { roundTrips, roundTripsMs } = node.heartbeats
    const movedBytes = node.scannedBytes + (this.#options.filledBytes?.() ?? 0)
    const activity = { commands, roundTrips, roundTripsMs, movedBytes, epoch: this.#topology.epoch }
    const isUnderReplicated = node.isRepairing || hasMissingReplicas(this.#topology, this.view)
    this.pace.update(activity, this.#isRecopying ? 'recopy' : isUnderReplicated ? 'lacking' : 'planned', monotonicMs)
    node.passShare = this.pace.share
    node.batchRangeDeleters(monotonicMs - this.#adoptedAtMs < (this.pace.hasClients ? soonMs : deleteBatchIdleMs))
  }

  /**
   * Passes the partition configurations to the `StrongNode`, skipping those that are unchanged since `before`. A
   * partition in which only the learners are new may be deferred: see `PlannedPace.learners`.
   */
  #adoptConfigs(now: Now, before?: Topology): void {
    const { rows, target } = this.#topology
    for (let partition = 0; partition < rows.length; partition++)
      if (before?.rows[partition] !== rows[partition] || this.#node().isMissingConfigs(partition))
        this.#adoptPartition(partition, now)
      else if (before!.target[partition] === target[partition]) continue
      else if (this.pace.hasClients && rows[partition]!.at(-1)!.leader === this.#options.self)
        this.#deferredLearnerPartitions.add(partition)
      else this.#adoptPartition(partition, now)
  }

  #adoptPartition(partition: number, now: Now): void {
    const { self } = this.#options
    const configs = this.#topology.rows[partition]!
    this.#deferredLearnerPartitions.delete(partition)
    const learners = this.#postponed.has(partition) ? [] : learnersOf(this.#topology, partition, this.view)
    if (isReplicaIn(configs, self) || learners.includes(self) || this.#node().status(partition) !== undefined)
      this.#node().adopt(partition, configs, learners, now)
  }

  get #isRecopying(): boolean {
    return this.#options.isRecopying?.() === true
  }

  #postpone(now: Now): void {
    const before = this.#postponed
    if (!this.#isRecopying && before.size === 0) return
    // No partition waits for a learner that has paused its copies.
    const refuses = (member: MemberNumber) =>
      this.view.refuses(member) || this.#options.copyPause?.isPaused(member) === true
    this.#postponed = this.#isRecopying ? postponedBy(this.#topology, { ...this.view, refuses }) : new Set()
    for (const partition of before) if (!this.#postponed.has(partition)) this.#deferredLearnerPartitions.add(partition)
    for (const partition of this.#postponed) if (!before.has(partition)) this.#adoptPartition(partition, now)
  }

  #hasJustReturned(member: MemberNumber): boolean {
    return this.pace.hasClients && this.#members.hasReturnedAfter(member, this.#now.monotonicMs - returnMs)
  }
}
