import type { ConfigStep } from '../../coordination/partition-config-changes.js'
import { isFit } from '../../port/fitness.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Topology } from '../../port/topology.js'
import { type ConfigPolicyView, canWait, isAlive, nextConfigSteps } from '../../rebalance/partition-config-policy.js'
import type { PlannedPace } from '../../rebalance/planned-pace.js'
import type { Propose } from '../../rebalance/rebalance.js'

/** Changes that are not urgent are gathered for so long: with more partitions, a new topology costs every node more time. */
const planMsPerPartition = 0.25
/** Deadline of a proposal. Afterwards it is made again. */
const proposalMs = 2000
/** If a member's steps have had no effect for so long, it sends them to another proposer. */
const proposerTimeoutMs = 2000

export interface PlannerDeps {
  readonly view: ConfigPolicyView
  readonly pace: PlannedPace
  readonly propose: Propose
  /** Asks another member to propose the steps. */
  readonly forward: (proposer: MemberNumber, steps: readonly ConfigStep[]) => void
}

/** Runs `nextConfigSteps`, batches its steps with those of other members, and gets them into the topology. */
export class LeaderPlanner {
  /** When steps that are not urgent are planned next. */
  plansAtMs = 0
  isProposing = false
  /** See `nextConfigSteps`. */
  leaderTransfersMax = Number.POSITIVE_INFINITY
  readonly #deps: PlannerDeps
  /** By partition: steps that are not proposed yet. */
  readonly #pending = new Map<number, ConfigStep>()
  /** Since when this member's own steps have had no effect. */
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

  /** Returns whether there were any steps. Do not call it while `isProposing`. */
  plan(topology: Topology, now: Now): boolean {
    const { view, pace, forward } = this.#deps
    const plans = now.monotonicMs >= this.plansAtMs
    if (plans) {
      // All leaders plan at about the same time, so that their changes share a topology.
      const periodMs = planMsPerPartition * topology.rows.length * pace.intervalFactor
      this.plansAtMs = now.monotonicMs + periodMs - (now.wallMs % periodMs)
    }
    const isUrgent = (step: ConfigStep) => !pace.hasClients || !canWait(topology, view, step)
    const next = nextConfigSteps(topology, view, plans ? pace.steps : 0, this.leaderTransfersMax, pace.leaderTransfers)
    const own = plans ? next : next.filter(isUrgent)
    if (own.length > 0) this.#waitsSinceMs = Math.min(this.#waitsSinceMs, now.monotonicMs)
    else if (plans) this.#waitsSinceMs = Number.POSITIVE_INFINITY
    const hasForwardedSteps = this.#pending.size > 0
    for (const step of own) this.#pending.set(step.partition, step)
    if (this.#pending.size === 0) return false
    const steps = [...this.#pending.values()]
    const proposer = hasForwardedSteps ? view.self : this.#proposer(topology, now)
    // The steps of the others will be here at the next call.
    if (!hasForwardedSteps && proposer === view.self && !steps.some(isUrgent)) return true
    this.#pending.clear()
    if (proposer === view.self) this.#propose(steps, now)
    else forward(proposer, steps)
    return true
  }

  /**
   * The living, fit voters, one after the other, then this member. If all members proposed their own changes at the same
   * time, they would hold each other up.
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
