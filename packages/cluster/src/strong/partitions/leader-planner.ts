import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import { isFit } from '../../port/fitness.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Topology } from '../../port/topology.js'
import { type ConfigPolicyView, canWait, isAlive, nextConfigSteps } from '../../rebalance/partition-config-policy.js'
import type { PlannedPace } from '../../rebalance/planned-pace.js'
import type { Propose } from '../../rebalance/rebalance.js'
import type { LeaderDrain } from './leader-drain.js'

/**
 * Non-urgent partition configuration changes are batched for this many milliseconds times the number of partitions. The
 * interval grows with the number of partitions, because so does the CPU time that each new topology costs every node.
 */
const planMsPerPartition = 0.25
/** Timeout of a proposal, after which it is retried. */
const proposalMs = 2000
/**
 * Time after which a member whose configuration changes have not reached the topology sends them to the next proposer.
 */
const proposerTimeoutMs = 2000

export interface PlannerDeps {
  readonly view: ConfigPolicyView
  readonly pace: PlannedPace
  readonly drain: LeaderDrain
  readonly propose: Propose
  /** Asks another member to propose these partition configuration changes. */
  readonly forward: (proposer: MemberNumber, steps: readonly ConfigStep[]) => void
}

/**
 * Plans partition configuration changes (steps) with `nextConfigSteps`, and gets them into the topology.
 * `TopologyReconciler` calls it.
 *
 * To avoid competing proposals, a member forwards its steps to one voter, which batches them with the steps of other
 * members. At most one proposal of this member is in flight, and at most one step per partition is pending.
 */
export class LeaderPlanner {
  /** The time at which non-urgent configuration changes are planned next. */
  plansAtMs = 0
  isProposing = false
  /** Maximum number of leadership transfers in progress while this node shuts down. See `nextConfigSteps`. */
  leaderTransfersMax = Number.POSITIVE_INFINITY
  readonly #deps: PlannerDeps
  /** The configuration changes that have not been proposed yet, by partition. */
  readonly #pending = new Map<number, ConfigStep>()
  /** The time since which this member has been waiting for its own configuration changes to produce a new topology. */
  #waitsSinceMs = Number.POSITIVE_INFINITY

  constructor(deps: PlannerDeps) {
    this.#deps = deps
  }

  onTopology(): void {
    this.#waitsSinceMs = Number.POSITIVE_INFINITY
  }

  onForwarded(step: ConfigStep): void {
    this.#pending.set(step.partition, step)
  }

  /**
   * Plans partition configuration changes, and proposes or forwards them. Returns whether there were any. Must not be
   * called while `isProposing` is true.
   */
  plan(topology: Topology, now: Now): boolean {
    const { view, pace, drain, forward } = this.#deps
    const plans = now.monotonicMs >= this.plansAtMs
    if (plans) {
      // Align the planning time with the wall clock, so that all leaders plan at about the same time and their
      // configuration changes go into a single topology update.
      const periodMs = planMsPerPartition * topology.rows.length * pace.intervalFactor
      this.plansAtMs = now.monotonicMs + periodMs - (now.wallMs % periodMs)
    }
    const isUrgent = (step: ConfigStep) => !pace.hasClients || !canWait(topology, view, step)
    const next = nextConfigSteps(topology, view, plans ? pace.steps : 0, this.leaderTransfersMax, pace.leaderTransfers)
    const own = drain.release(topology, plans ? next : next.filter(isUrgent), now.monotonicMs)
    if (own.length > 0) this.#waitsSinceMs = Math.min(this.#waitsSinceMs, now.monotonicMs)
    else if (plans) this.#waitsSinceMs = Number.POSITIVE_INFINITY
    const hasForwardedSteps = this.#pending.size > 0
    for (const step of own) this.#pending.set(step.partition, step)
    if (this.#pending.size === 0) return drain.isDraining
    const steps = [...this.#pending.values()]
    const proposer = hasForwardedSteps ? view.self : this.#proposer(topology, now)
    // If this member is the proposer, hold its own non-urgent changes until the next call of `plan`. They then share
    // one proposal with the changes that other members forward meanwhile.
    if (!hasForwardedSteps && proposer === view.self && !steps.some(isUrgent)) return true
    this.#pending.clear()
    if (proposer === view.self) this.#propose(steps, now)
    else forward(proposer, steps)
    return true
  }

  /**
   * Returns the member that should propose this member's configuration changes. It is the first live, healthy voter.
   * After each timeout the next such voter is tried, and finally this member itself. If all members proposed their own
   * changes concurrently, the proposals would keep preempting each other.
   */
  #proposer(topology: Topology, { monotonicMs }: Now): MemberNumber {
    const { view } = this.#deps
    const voters = topology.voters.filter((voter) => isAlive(view, voter) && isFit(view.fitness, voter))
    const turn = Math.floor((monotonicMs - this.#waitsSinceMs) / proposerTimeoutMs)
    return [...voters, view.self][turn % (voters.length + 1)]!
  }

  #propose(steps: readonly ConfigStep[], now: Now): void {
    this.isProposing = true
    const ended = () => {
      this.isProposing = false
    }
    this.#deps.propose({ type: 'rows', steps }, now.monotonicMs + proposalMs, ended, now)
  }
}
