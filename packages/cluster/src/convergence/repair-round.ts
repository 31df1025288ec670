import type { SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { HintStore } from '../replication/hint-store.js'
import { epochStatus } from '../replication/replica.js'
import { type ReplyStatus, replyStatus } from '../replication/reply-status.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { storeErrorCode } from '../store/store-error.js'
import type { AntiEntropy } from './anti-entropy.js'
import type { PartitionTrees } from './partition-trees.js'
import { decodeRoundMessage, encodeRoundMessage, type RoundMessage, repairType } from './repair-format.js'
import type { RepairStamps } from './repair-stamps.js'

/** The most rounds that this node leads at the same time. */
const roundsMax = 8
const resendMs = 500
/**
 * A round ends without a result if not all members are fenced after this time, because one is unreachable or its clock
 * is wrong.
 */
const fencingMs = 10_000
/** How often the result is sent. An owner that misses it learns the result of the next round. */
const announcementsMax = 3
/**
 * Rounds are a little more frequent than the comparisons of `AntiEntropy`. A round includes a comparison, so the latter
 * are rarely needed.
 */
const roundsPerInterval = 4 / 3

interface Round {
  readonly partition: number
  readonly since: number
  readonly throughMs: number
  phase: 'fencing' | 'pulling' | 'announcing'
  /** Members that have not answered yet. */
  waiting: Set<MemberNumber>
  resendAtMs: number
  endsAtMs: number
  announced: number
}

/** This node's part in the round of a leader. */
interface Participation {
  readonly throughMs: number
  isPulled: boolean
}

/**
 * Proves that all owners of a partition have everything stamped up to a time T, and stores this result
 * (docs/cluster/anti-entropy.md):
 *
 * 1. fence: *all members* promise to mint nothing with a stamp up to T, and to accept no late write with such a stamp.
 *    They also confirm that they have no hints for the partition and, unless they are owners, no records of it. From
 *    then on everything stamped up to T is in the stores of the owners, or nowhere.
 * 2. pull: each owner pulls from each other owner. So it gets what the others had at their fences.
 * 3. repaired: each owner stores T. It may then collect what was deleted up to T.
 *
 * The first owner that is alive leads the round. Two leaders do no harm, because each round is a complete proof. A
 * round ends if the owners change, and none begins while the partition moves.
 */
export class RepairRound {
  /** Rounds that this node has led successfully. */
  completed = 0
  wakeAtMs = 0
  /** Called when records of the partition up to its `repairedMs` may be collected. */
  onRepaired: (partition: number) => void = () => {}
  readonly #parts: SharedParts
  readonly #trees: PartitionTrees
  readonly #stamps: RepairStamps
  readonly #hints: HintStore
  readonly #pulls: AntiEntropy
  readonly #send: SendCold
  readonly #rounds = new Map<number, Round>()
  readonly #own = new Map<number, Participation>()
  /** Messages to this node itself, delivered when their ticket is durable. */
  readonly #toSelf: { ticket: number; type: number; message: RoundMessage }[] = []
  readonly #dueAtMs: Float64Array

  constructor(
    parts: SharedParts,
    trees: PartitionTrees,
    stamps: RepairStamps,
    hints: HintStore,
    pulls: AntiEntropy,
    send: SendCold,
  ) {
    this.#parts = parts
    this.#trees = trees
    this.#stamps = stamps
    this.#hints = hints
    this.#pulls = pulls
    this.#send = send
    this.#dueAtMs = new Float64Array(parts.routes.topology.partitions).fill(Number.NaN)
  }

  onTimer(now: Now): void {
    this.#deliver(now)
    if (now.monotonicMs < this.wakeAtMs) return
    this.#look(now)
    for (const round of [...this.#rounds.values()]) this.#go(round, now)
    this.wakeAtMs = now.monotonicMs + resendMs / 5
    if (this.#interval === Number.POSITIVE_INFINITY && this.#rounds.size === 0) this.wakeAtMs = Number.POSITIVE_INFINITY
  }

  get #interval(): number {
    return this.#parts.config.repairIntervalMs / roundsPerInterval
  }

  // --- As the leader

  #look(now: Now): void {
    const { routes, config, random } = this.#parts
    if (this.#interval === Number.POSITIVE_INFINITY) return
    const { topology } = routes
    for (let partition = 0; partition < topology.partitions && this.#rounds.size < roundsMax; partition++) {
      if (Number.isNaN(this.#dueAtMs[partition])) this.#dueAtMs[partition] = now.monotonicMs + random() * this.#interval
      if (now.monotonicMs < this.#dueAtMs[partition]! || !this.#leads(partition)) continue
      this.#dueAtMs[partition] = now.monotonicMs + this.#interval
      const throughMs = Math.max(this.#parts.clock.ms, now.wallMs) - config.tombstoneGraceMs
      if (throughMs > this.#stamps.repairedMs[partition]! && this.#allAreAlive() && !this.#moves(partition))
        this.#begin(partition, throughMs, now)
    }
  }

  #begin(partition: number, throughMs: number, now: Now): void {
    this.#rounds.set(partition, {
      partition,
      since: this.#sinceOf(partition),
      throughMs,
      phase: 'fencing',
      waiting: this.#members(),
      resendAtMs: now.monotonicMs,
      endsAtMs: now.monotonicMs + fencingMs,
      announced: 0,
    })
  }

  #go(round: Round, now: Now): void {
    const { partition } = round
    if (now.monotonicMs >= round.endsAtMs || round.since !== this.#sinceOf(partition)) {
      this.#rounds.delete(partition)
      return
    }
    if (now.monotonicMs < round.resendAtMs) return
    round.resendAtMs = now.monotonicMs + resendMs
    const type = { fencing: repairType.fence, pulling: repairType.pull, announcing: repairType.repaired }[round.phase]
    for (const member of [...round.waiting]) this.#tell(member, type, round, replyStatus.ok, false, now)
    if (round.phase === 'announcing' && ++round.announced >= announcementsMax) this.#rounds.delete(partition)
  }

  #answered(type: number, message: RoundMessage, now: Now): void {
    const round = this.#rounds.get(message.partition)
    const phase = type === repairType.fenced ? 'fencing' : 'pulling'
    if (round === undefined || round.phase !== phase || round.throughMs !== message.throughMs) return
    if (round.since !== message.since || message.status !== replyStatus.ok) return
    round.waiting.delete(message.from)
    if (round.waiting.size > 0) return
    round.waiting = this.#owners(round.partition)
    round.resendAtMs = now.monotonicMs
    round.endsAtMs = Math.max(round.endsAtMs, now.monotonicMs + Math.max(fencingMs, this.#interval))
    if (phase === 'fencing') round.phase = 'pulling'
    else {
      round.phase = 'announcing'
      this.completed++
    }
    this.#go(round, now)
  }

  // --- As a participant

  #fence(message: RoundMessage, now: Now): void {
    this.#tell(message.from, repairType.fenced, message, this.#fenced(message, now), true, now)
  }

  #fenced({ partition, throughMs, since }: RoundMessage, now: Now): ReplyStatus {
    const { clock, store, self } = this.#parts
    const agreed = this.#agrees(partition, since)
    if (agreed !== replyStatus.ok) return agreed
    if (this.#hints.partitions.has(partition) || this.#moves(partition)) return replyStatus.overloaded
    try {
      if (this.#owners(partition).has(self)) {
        const tree = this.#trees.of(partition)
        if (!tree.isReady || this.#hasLeftovers(partition)) return replyStatus.overloaded
      } else if (store.scan(partition, undefined, 1).length > 0) return replyStatus.overloaded
      // If the clock would have to jump too far ahead, this node cannot promise.
      if (clock.ms <= throughMs && !clock.observe(throughMs + 1, 0, now.wallMs)) return replyStatus.overloaded
      this.#stamps.fence(partition, throughMs)
      return replyStatus.ok
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return replyStatus.damaged
    }
  }

  /**
   * Whether there are keys of buckets for which this node is no longer an owner, because their `n` was lowered. No
   * owner compares these keys.
   */
  #hasLeftovers(partition: number): boolean {
    const { routes, self } = this.#parts
    const tree = this.#trees.of(partition)
    return tree.classes.some((_, n) => tree.holdsAny(n) && !routes.route(partition, n).members.includes(self))
  }

  #pull(message: RoundMessage, now: Now): void {
    const { partition, throughMs } = message
    if (this.#agrees(partition, message.since) !== replyStatus.ok) return
    if (this.#stamps.fencedMs[partition]! < throughMs) return
    const known = this.#own.get(partition)
    if (known !== undefined && known.throughMs >= throughMs) {
      if (known.isPulled && known.throughMs === throughMs)
        this.#tell(message.from, repairType.pulled, message, replyStatus.ok, true, now)
      return
    }
    const part: Participation = { throughMs, isPulled: false }
    this.#own.set(partition, part)
    this.#pulls.pull(partition, this.#pulls.othersOf(partition), (isComplete, at) => {
      if (this.#own.get(partition) !== part) return
      if (!isComplete) {
        this.#own.delete(partition)
        return
      }
      part.isPulled = true
      this.#tell(message.from, repairType.pulled, message, replyStatus.ok, true, at)
    })
  }

  #repaired({ partition, throughMs, since }: RoundMessage): void {
    if (this.#agrees(partition, since) !== replyStatus.ok || !this.#owners(partition).has(this.#parts.self)) return
    if (this.#stamps.fencedMs[partition]! < throughMs || this.#stamps.repairedMs[partition]! >= throughMs) return
    try {
      this.#stamps.repaired(partition, throughMs, since)
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
      return
    }
    this.onRepaired(partition)
  }

  // --- Messages

  receive(from: NodeId, type: number, body: Uint8Array, now: Now): void {
    const message = decodeRoundMessage(body)
    if (message.to !== this.#parts.self || this.#parts.routes.member(message.from)?.id !== from) return
    this.#take(type, message, now)
  }

  #take(type: number, message: RoundMessage, now: Now): void {
    if (message.partition >= this.#parts.routes.topology.partitions) return
    if (type === repairType.fence) this.#fence(message, now)
    else if (type === repairType.pull) this.#pull(message, now)
    else if (type === repairType.repaired) this.#repaired(message)
    else this.#answered(type, message, now)
  }

  /**
   * Sends a message, possibly to this node itself. With `afterSync`, only after everything written so far is durable.
   */
  #tell(
    to: MemberNumber,
    type: number,
    about: { partition: number; since: number; throughMs: number },
    status: ReplyStatus,
    afterSync: boolean,
    now: Now,
  ): void {
    const { self, store, peers } = this.#parts
    const { partition, since, throughMs } = about
    const message: RoundMessage = { from: self, to, partition, since, throughMs, status }
    const id = peers.of(to)?.queue.id
    if (to !== self) {
      if (id !== undefined) this.#send(id, type, encodeRoundMessage(message), afterSync)
      return
    }
    this.#toSelf.push({ ticket: afterSync ? store.ticket : 0, type, message })
    this.#deliver(now)
  }

  #deliver(now: Now): void {
    const { durableTicket } = this.#parts.store
    while (this.#toSelf.length > 0 && this.#toSelf[0]!.ticket <= durableTicket) {
      const { type, message } = this.#toSelf.shift()!
      this.#take(type, message, now)
    }
  }

  // --- The topology

  adopt(): void {
    this.#own.clear()
    this.wakeAtMs = 0
  }

  #leads(partition: number): boolean {
    const { routes, self } = this.#parts
    return routes.topology.claim[partition]!.find((member) => this.#isAlive(member)) === self
  }

  #allAreAlive(): boolean {
    for (const member of this.#members()) if (!this.#isAlive(member)) return false
    return true
  }

  #isAlive(member: MemberNumber): boolean {
    const { peers, self, routes } = this.#parts
    if (member === self) return true
    const peer = peers.of(member)
    if (peer === undefined || peers.verdict(peer) === 'dead') return false
    return routes.memberOf(peer.queue.id)?.number === member
  }

  #members(): Set<MemberNumber> {
    const { members } = this.#parts.routes.topology
    return new Set(members.filter(({ state }) => state !== 'removed').map(({ number }) => number))
  }

  #owners(partition: number): Set<MemberNumber> {
    return new Set(this.#parts.routes.topology.claim[partition])
  }

  #moves(partition: number): boolean {
    return this.#parts.routes.topology.moves.some((move) => move.partition === partition)
  }

  #agrees(partition: number, since: number): ReplyStatus {
    return epochStatus(this.#parts.routes.route(partition, 1), since)
  }

  #sinceOf(partition: number): number {
    return this.#parts.routes.route(partition, 1).since
  }
}
