import { majority } from '../multi-master/replication/quorum.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Member, Topology } from '../port/topology.js'
import { type Ballot, compareBallots, noBallot } from './ballot.js'
import type { AcceptedMessage, PromiseMessage } from './coordination-format.js'
import { votersWithout } from './give-up-changes.js'
import type { Register, RegisterOperation, RegisterReply } from './register.js'
import { decodeTopology, encodeTopology, sameTopology } from './topology-format.js'
import { VoterReports } from './voter-reports.js'

export interface ProposerConfig {
  /** Interval at which a request is resent to the voters that have not responded. */
  readonly resendIntervalMs: number
  /** Timeout of one attempt. Without a majority by then, a new attempt starts with a higher ballot. */
  readonly attemptMs: number
  /**
   * Bounds for the random backoff after a Paxos round is preempted by a higher ballot. The longest possible backoff
   * starts at `backoffMinMs`, or at twice the round's duration if that is longer. It doubles with each further
   * preemption, up to `backoffMaxMs`, and is reset when another node's topology is chosen.
   */
  readonly backoffMinMs: number
  readonly backoffMaxMs: number
}

export const defaultProposerConfig: ProposerConfig = {
  resendIntervalMs: 300,
  attemptMs: 2000,
  backoffMinMs: 50,
  backoffMaxMs: 3000,
}

/**
 * Callbacks through which a proposer sends its requests and reports chosen topologies. They must not re-enter the
 * proposer.
 */
export interface ProposerSink {
  prepare(voter: Member, ballot: Ballot): void
  accept(voter: Member, ballot: Ballot, value: Uint8Array): void
  /** Called when all required majorities have accepted the topology, which makes it the chosen one for its epoch. */
  chosen(topology: Topology, now: Now): void
}

type VoterSet = readonly MemberNumber[]

interface Operation extends RegisterOperation {
  /**
   * Collects the epoch of the topology that each voter has last accepted, from the responses since this operation
   * began. Only reads have this field.
   */
  readonly reports?: VoterReports
}

interface Attempt {
  readonly ballot: Ballot
  readonly base: Topology
  /** Sets of voters. The Paxos prepare phase needs promises from a majority of each set. */
  prepareSets: VoterSet[]
  readonly promised: Set<MemberNumber>
  /**
   * The newest topology that any voter reported as accepted, if it is newer than `base`, the last one known to be
   * chosen.
   */
  newest: Topology | undefined
  newestAt: Ballot
  /**
   * The value proposed in the accept phase, which a majority of each of `acceptSets` must accept. `undefined` in the
   * prepare phase.
   */
  proposal: Topology | undefined
  bytes: Uint8Array
  acceptSets: VoterSet[]
  readonly accepted: Set<MemberNumber>
  readonly endsAtMs: number
}

/**
 * The CASPaxos proposer (Rystsov 2018): the `Register` whose value is stored by the cluster's voters. Each attempt
 * first learns the current value and then proposes the next one. `Coordination` feeds it operations and responses. A
 * node runs its operations one at a time, and backs off for a random time if another node preempts it.
 *
 * Each value names its own voters and the previous ones. A value that changes the voters must be accepted by a majority
 * of both sets, so that a proposer that knows either set finds it. A proposer that finds an accepted value which may
 * not be chosen yet completes that value before proposing its own.
 *
 * Accepted values are ordered by epoch first and ballot second. Ordering by ballot alone would be wrong, because a
 * voter that missed some epochs can hold an old value with a high ballot. The proof is in
 * docs/internals/cluster/topology.md.
 */
export class Proposer implements Register {
  /** Number of attempts that were preempted by a higher ballot. */
  preemptions = 0
  readonly failureReason = 'too few voters answered'
  readonly #self: { readonly member: MemberNumber; readonly boot: number }
  readonly #config: ProposerConfig
  readonly #random: () => number
  readonly #sink: ProposerSink
  /** The newest topology that is known to be chosen. */
  #base: Topology
  #counter = 0
  readonly #waiting: Operation[] = []
  #attempt: Attempt | undefined
  /** When the next attempt begins, if none is running. */
  #retryAtMs = 0
  #resendAtMs = 0
  #backoffExponent = 0
  #givenUp: readonly MemberNumber[] = []

  /** `boot` distinguishes this process from earlier ones of the same member: see `Ballot`. */
  constructor(
    self: { readonly member: MemberNumber; readonly boot: number },
    base: Topology,
    config: ProposerConfig,
    random: () => number,
    sink: ProposerSink,
  ) {
    this.#self = self
    this.#base = base
    this.#config = config
    this.#random = random
    this.#sink = sink
  }

  get wakeAtMs(): number {
    if (this.#waiting.length === 0) return Number.POSITIVE_INFINITY
    const deadlineMs = this.#waiting.reduce((first, each) => Math.min(first, each.deadlineMs), Number.POSITIVE_INFINITY)
    if (this.#attempt === undefined) return Math.min(deadlineMs, this.#retryAtMs)
    return Math.min(deadlineMs, this.#resendAtMs, this.#attempt.endsAtMs)
  }

  read(deadlineMs: number, reply: RegisterReply, now: Now): void {
    const reports = new VoterReports(this.#counter)
    this.#enqueue({ value: undefined, deadlineMs, reply, proposed: false, reports }, now)
  }

  compareAndSet(value: Topology, deadlineMs: number, reply: RegisterReply, now: Now): void {
    this.#enqueue({ value, deadlineMs, reply, proposed: false }, now)
  }

  /**
   * Records a chosen topology that arrived from another node. An attempt in its prepare phase restarts, because it may
   * be waiting for voters that have been replaced.
   */
  learn(topology: Topology, now: Now): void {
    if (topology.epoch <= this.#base.epoch) return
    // Reset the backoff, because a topology has been chosen for the epoch that the proposers competed for. If this node
    // kept a long backoff, the proposer that won would also win the next epoch.
    this.#backoffExponent = 0
    this.#base = topology
    if (this.#attempt !== undefined && this.#attempt.proposal === undefined) this.#startAttempt(now)
    this.#endReportedReads(now)
  }

  /**
   * Stops waiting for members that an operator has declared lost. Before the call, all remaining members must already
   * reject messages from the lost ones, and none may have a newer topology than this node (see `GiveUp`).
   */
  continueWithout(members: readonly MemberNumber[], now: Now): void {
    this.#givenUp = [...this.#givenUp, ...members]
    if (this.#attempt !== undefined) this.#startAttempt(now)
  }

  #quorumSets(sets: VoterSet[]): VoterSet[] {
    return this.#givenUp.length === 0 ? sets : sets.flatMap((set) => votersWithout(this.#base, set, this.#givenUp))
  }

  onPromise(message: PromiseMessage, now: Now): void {
    const { member, boot } = message.ballot
    if (member !== this.#self.member || boot !== this.#self.boot) return
    for (const { reports } of this.#waiting) reports?.record(message)
    this.#countPromise(message, now)
    this.#endReportedReads(now)
  }

  /**
   * Completes queued reads without a Paxos round of their own, if a majority of the voters has reported that it
   * accepted nothing newer than the last chosen topology (see `VoterReports`). A read whose round is already running is
   * not cut short, because that round may be needed to get an accepted topology chosen.
   */
  #endReportedReads(now: Now): void {
    const base = this.#base
    const sets = this.#quorumSets([base.voters])
    const ended = this.#waiting.slice(this.#attempt === undefined ? 0 : 1).filter(({ reports }) => {
      const voters = reports?.votersUpTo(base.epoch)
      return voters !== undefined && voters.size > 0 && sets.every((set) => hasMajority(set, voters))
    })
    for (const read of ended) this.#waiting.splice(this.#waiting.indexOf(read), 1)
    if (ended.length > 0 && this.#waiting.length === 0) this.#resetBackoff()
    for (const { reply } of ended) reply.done(base, now)
  }

  #countPromise(message: PromiseMessage, now: Now): void {
    const attempt = this.#attempt
    if (attempt === undefined || attempt.proposal !== undefined) return
    if (compareBallots(message.ballot, attempt.ballot) !== 0) return
    if (compareBallots(message.promised, attempt.ballot) > 0) {
      this.#onPreempted(message.promised, now)
      return
    }
    if (message.value.length > 0) this.#considerAccepted(attempt, decodeTopology(message.value), message.acceptedAt)
    attempt.promised.add(message.voter)
    if (attempt.prepareSets.every((set) => hasMajority(set, attempt.promised))) this.#propose(attempt, now)
  }

  onAccepted(message: AcceptedMessage, now: Now): void {
    const attempt = this.#attempt
    if (attempt?.proposal === undefined || compareBallots(message.ballot, attempt.ballot) !== 0) return
    if (compareBallots(message.promised, attempt.ballot) > 0) {
      this.#onPreempted(message.promised, now)
      this.#endReportedReads(now)
      return
    }
    attempt.accepted.add(message.voter)
    if (attempt.acceptSets.every((set) => hasMajority(set, attempt.accepted))) this.#choose(attempt.proposal, now)
  }

  onTimer(now: Now): void {
    for (const expired of this.#waiting.filter(({ deadlineMs }) => deadlineMs <= now.monotonicMs)) {
      if (expired === this.#waiting[0]) this.#attempt = undefined
      this.#waiting.splice(this.#waiting.indexOf(expired), 1)
      expired.reply.failed(expired.proposed, now)
    }
    if (this.#waiting.length === 0) {
      this.#resetBackoff()
      return
    }
    const attempt = this.#attempt
    if (attempt === undefined) {
      if (now.monotonicMs >= this.#retryAtMs) this.#startAttempt(now)
    } else if (now.monotonicMs >= attempt.endsAtMs) this.#startAttempt(now)
    else if (now.monotonicMs >= this.#resendAtMs) this.#sendRequests(attempt, now)
  }

  #enqueue(operation: Operation, now: Now): void {
    this.#waiting.push(operation)
    if (this.#waiting.length === 1 && now.monotonicMs >= this.#retryAtMs) this.#startAttempt(now)
  }

  #startAttempt(now: Now): void {
    const { value } = this.#waiting[0]!
    if (value !== undefined && value.epoch <= this.#base.epoch) {
      // Some topology has already been chosen for the epoch that this operation wants to set. Reply without starting a
      // Paxos round, which could preempt other proposers.
      this.#attempt = undefined
      this.#completeOperation(this.#base, now)
      return
    }
    // Require promises from the proposed topology's voters too, to make sure that a majority of them is alive. Once a
    // topology has been accepted, Paxos must get it chosen before any other. If its voters were dead, that would be
    // impossible, and all later changes would be blocked.
    const nextVoters = value?.epoch === this.#base.epoch + 1 ? [value.voters] : []
    const attempt: Attempt = {
      ballot: { counter: ++this.#counter, ...this.#self },
      base: this.#base,
      prepareSets: this.#quorumSets([this.#base.voters, ...nextVoters]),
      promised: new Set(),
      newest: undefined,
      newestAt: noBallot,
      proposal: undefined,
      bytes: new Uint8Array(0),
      acceptSets: [],
      accepted: new Set(),
      endsAtMs: now.monotonicMs + this.#config.attemptMs,
    }
    this.#attempt = attempt
    this.#sendRequests(attempt, now)
  }

  /** Sends the current phase's request to all voters that have not responded. */
  #sendRequests(attempt: Attempt, now: Now): void {
    this.#resendAtMs = now.monotonicMs + this.#config.resendIntervalMs
    const { ballot, proposal, bytes } = attempt
    if (proposal === undefined)
      for (const voter of votersOf(attempt, attempt.prepareSets, attempt.promised)) this.#sink.prepare(voter, ballot)
    else
      for (const voter of votersOf(attempt, attempt.acceptSets, attempt.accepted))
        this.#sink.accept(voter, ballot, bytes)
  }

  /**
   * Handles a topology (`value`) that a voter reports as accepted in the Paxos prepare phase. If it is the newest
   * reported so far, the prepare phase also needs promises from a majority of `value.voters` and from a majority of
   * `value.previousVoters`.
   */
  #considerAccepted(attempt: Attempt, value: Topology, at: Ballot): void {
    if (value.epoch <= attempt.base.epoch) return
    const { newest } = attempt
    const newer =
      newest === undefined ||
      value.epoch > newest.epoch ||
      (value.epoch === newest.epoch && compareBallots(at, attempt.newestAt) > 0)
    if (!newer) return
    attempt.newest = value
    attempt.newestAt = at
    const requested = new Set(attempt.prepareSets.flat())
    attempt.prepareSets = this.#quorumSets([attempt.base.voters, value.previousVoters, value.voters])
    for (const voter of votersOf(attempt, attempt.prepareSets, requested)) this.#sink.prepare(voter, attempt.ballot)
  }

  #propose(attempt: Attempt, now: Now): void {
    const { value } = this.#waiting[0]!
    const { base, newest } = attempt
    if (newest !== undefined) {
      // Propose the already accepted value first. It may not be chosen yet, and the next epoch may build only on a
      // chosen value.
      attempt.proposal = newest
      attempt.acceptSets = [newest.previousVoters, newest.voters]
    } else if (value !== undefined && value.epoch === base.epoch + 1) {
      attempt.proposal = value
      attempt.acceptSets = [base.voters, value.voters]
      this.#waiting[0]!.proposed = true
    } else {
      attempt.proposal = base
      attempt.acceptSets = [base.voters]
    }
    attempt.acceptSets = this.#quorumSets(attempt.acceptSets)
    attempt.bytes = encodeTopology(attempt.proposal)
    this.#sendRequests(attempt, now)
  }

  #choose(topology: Topology, now: Now): void {
    const { value } = this.#waiting[0]!
    this.#attempt = undefined
    this.#backoffExponent = 0
    if (topology.epoch > this.#base.epoch) this.#base = topology
    this.#sink.chosen(topology, now)
    if (value !== undefined && topology.epoch < value.epoch) {
      this.#startAttempt(now)
      return
    }
    this.#completeOperation(topology, now)
  }

  /** Replies to the first queued operation, and starts the next one. */
  #completeOperation(topology: Topology, now: Now): void {
    const { value, reply } = this.#waiting.shift()!
    if (value === undefined || sameTopology(topology, value)) reply.done(topology, now)
    else reply.conflict(topology, now)
    if (this.#waiting.length > 0 && this.#attempt === undefined) this.#startAttempt(now)
  }

  /** Clears the backoff once the queue is empty, so that the next operation starts immediately. */
  #resetBackoff(): void {
    this.#backoffExponent = 0
    this.#retryAtMs = 0
  }

  #onPreempted(higher: Ballot, now: Now): void {
    this.preemptions++
    this.#counter = Math.max(this.#counter, higher.counter)
    const { backoffMinMs, backoffMaxMs, attemptMs } = this.#config
    const elapsedMs = now.monotonicMs - (this.#attempt!.endsAtMs - attemptMs)
    this.#attempt = undefined
    const firstMs = Math.max(backoffMinMs, 2 * elapsedMs)
    const pauseMaxMs = Math.min(backoffMaxMs, firstMs * 2 ** Math.min(this.#backoffExponent++, 16))
    this.#retryAtMs = now.monotonicMs + this.#random() * pauseMaxMs
  }
}

/** Returns the voters that belong to any of `sets` and are not in `responded`. */
function votersOf(
  { base, newest }: Attempt,
  sets: readonly VoterSet[],
  responded: ReadonlySet<MemberNumber>,
): Member[] {
  const pending = new Set(sets.flat().filter((voter) => !responded.has(voter)))
  return (newest ?? base).members.filter(({ number }) => pending.has(number))
}

function hasMajority(set: VoterSet, responded: ReadonlySet<MemberNumber>): boolean {
  let count = 0
  for (const voter of set) if (responded.has(voter)) count++
  return count >= majority(set.length)
}
