import { isDeleted } from '../coordination/prefix-changes.js'
import type { TopologyChange } from '../coordination/topology-change.js'
import type { ChangeResult } from '../coordination/topology-change-request.js'
import type { PullFrom, Pulls } from '../multi-master/convergence/pulls.js'
import type { SharedParts } from '../multi-master/replication/shared-parts.js'
import { isAlive } from '../multi-master/replication/shared-parts.js'
import type { ColdReceiver, SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { Move } from '../port/topology.js'
import { decodeReady, encodeReady, moveType, type ReadyMove } from './move-format.js'
import { awaitsOutOwner, driverOf, hasMoves, lostMembersOf, nextMoveStep } from './move-policy.js'

/** How often members report what they are ready for, and the driver looks for the next step. */
const lookEveryMs = 200
/** Deadline of a proposal. Afterwards the step is proposed again. */
const proposalMs = 5000
/**
 * Longest pause between two proposals, during which others can use the register. Half of it is random, so that two
 * drivers do not collide again and again.
 */
const pauseMaxMs = 600

/** Proposes a change of the topology. Its effect arrives as a new topology. */
export type Propose = (
  change: TopologyChange,
  deadlineMs: number,
  ended: (result: ChangeResult, now: Now) => void,
  now: Now,
) => void

/** This node's part in the present step of a move. It is complete once this ticket is durable. */
interface Progress {
  readonly since: number
  ticket: number
}

/**
 * This node's part in moving partitions (docs/cluster/placement.md#moves). A new owner fetches all records from the old
 * owners. Every owner reports when it is ready for the next step. The driver proposes a step when all owners are ready
 * for it.
 *
 * Only the topology records the progress of a move. After any crash, the nodes find out again what is left to do.
 */
export class Rebalance implements ColdReceiver {
  wakeAtMs = 0
  /** If absent, this node does not propose steps. */
  propose: Propose | undefined
  /** See `PlannedPace`. */
  stretch = (): number => 1
  /** Moves treat such a member as dead, because it would never be ready. */
  cannotStore = (_member: MemberNumber): boolean => false
  readonly #parts: SharedParts
  readonly #pulls: Pulls
  readonly #send: SendCold
  readonly #progress = new Map<number, Progress>()
  /** On the driver: the members that have reported to be ready, by partition. */
  readonly #told = new Map<number, { since: number; members: Set<MemberNumber> }>()
  /** Moves are under way or wanted. */
  #hasMoves: boolean
  #proposing = false
  #proposesAtMs = 0

  constructor(parts: SharedParts, pulls: Pulls, send: SendCold) {
    this.#parts = parts
    this.#pulls = pulls
    this.#send = send
    this.#hasMoves = hasMoves(this.#topology)
  }

  adopt(): void {
    const moving = new Set(this.#topology.moves.map(({ partition }) => partition))
    for (const map of [this.#progress, this.#told])
      for (const partition of map.keys()) if (!moving.has(partition)) map.delete(partition)
    this.#hasMoves = hasMoves(this.#topology)
    this.wakeAtMs = 0
  }

  onTimer(now: Now): void {
    if (now.monotonicMs < this.wakeAtMs) return
    const { self } = this.#parts
    const driver = driverOf(this.#topology, this.#isAlive)
    const ready: ReadyMove[] = []
    for (const move of this.#topology.moves) {
      const since = this.#parts.routes.sinceOf(move.partition)
      if (this.#work(move, since)) ready.push({ partition: move.partition, since })
    }
    if (driver === self) {
      this.#note(self, ready)
      this.#drive(now)
    } else if (driver !== undefined && ready.length > 0) this.#tell(driver, ready)
    // Every member keeps checking, because it may become the driver.
    this.wakeAtMs = this.#hasMoves ? now.monotonicMs + lookEveryMs : Number.POSITIVE_INFINITY
  }

  receive(from: NodeId, type: number, body: Uint8Array, _now: Now): void {
    if (type !== moveType.ready) return
    const message = decodeReady(body)
    const { self, routes } = this.#parts
    if (message.to === self && routes.member(message.from)?.id === from) this.#note(message.from, message.moves)
  }

  get #topology() {
    return this.#parts.routes.topology
  }

  /** Does this node's part in the present step. Returns whether it is complete and durable. */
  #work(move: Move, since: number): boolean {
    const { self, store } = this.#parts
    const { partition, to, phase } = move
    const progress = this.#progress.get(partition)
    if (progress?.since === since) return progress.ticket <= store.durableTicket
    if (phase === 'readNew') {
      // In this phase the node only needs to know the topology, durably. It is among the writes up to now.
      this.#progress.set(partition, { since, ticket: store.ticket })
      return store.ticket <= store.durableTicket
    }
    if (!to.includes(self)) return false
    const from = this.#sourcesOf(move)
    if (from === undefined || !from.every(({ member }) => isAlive(this.#parts, member))) return false
    const begun: Progress = { since, ticket: Number.POSITIVE_INFINITY }
    this.#progress.set(partition, begun)
    this.#pulls.pull(partition, from, 'fill', (isComplete) => {
      if (this.#progress.get(partition) !== begun) return
      // After an incomplete pass the next timer starts another one.
      if (isComplete) begun.ticket = store.ticket
      else this.#progress.delete(partition)
    })
    return false
  }

  /**
   * The old owners to fetch from. Normally all of them, because a write at level `one` may be on only one. Owners that
   * are leaving and dead are left out if the others must have every write of a
   * quorum. Returns `undefined` if too few are left.
   */
  #sourcesOf({ partition, to }: Move): PullFrom[] | undefined {
    const { routes, self } = this.#parts
    if (awaitsOutOwner(this.#topology, partition, this.#isAlive)) return undefined
    const lost = lostMembersOf(this.#topology, this.#isAlive)
    const from: PullFrom[] = []
    for (const bucket of routes.topology.buckets) {
      const { n, w, change } = bucket
      const copiesMin = change?.copiesMin ?? w
      const old = routes.topology.claim[partition]!.slice(0, n)
      const asked = old.filter((member) => !lost.has(member))
      const missing = old.length - asked.length
      // The only owner has come back with an empty disk. To wait would stop the moves of all buckets for ever.
      if (old.length === 1 && this.#parts.peers.of(old[0]!) === undefined) continue
      if (asked.length === 0 && isDeleted(routes.topology, bucket)) continue
      // Only writes that were acknowledged by a single owner may be lost with it.
      if (asked.length === 0 || (copiesMin > 1 && missing >= copiesMin)) return undefined
      if (!to.slice(0, n).includes(self)) continue
      for (const member of asked)
        if (member !== self && !from.some((each) => each.n === n && each.member === member)) from.push({ n, member })
    }
    return from
  }

  readonly #isAlive = (member: MemberNumber): boolean => isAlive(this.#parts, member) && !this.cannotStore(member)

  #tell(driver: MemberNumber, moves: readonly ReadyMove[]): void {
    const { self, peers } = this.#parts
    const id = peers.of(driver)?.queue.id
    if (id !== undefined) this.#send(id, moveType.ready, encodeReady({ from: self, to: driver, moves }))
  }

  #note(member: MemberNumber, moves: readonly ReadyMove[]): void {
    for (const { partition, since } of moves) {
      const told = this.#told.get(partition)
      if (told === undefined || told.since < since) this.#told.set(partition, { since, members: new Set([member]) })
      else if (told.since === since) told.members.add(member)
    }
  }

  #drive(now: Now): void {
    if (this.propose === undefined || this.#proposing || !this.#parts.config.drivesMoves) return
    if (now.monotonicMs < this.#proposesAtMs) return
    const topology = this.#topology
    const change = nextMoveStep(
      topology,
      {
        isAlive: this.#isAlive,
        ready: (partition) => {
          const told = this.#told.get(partition)
          return told?.since === this.#parts.routes.sinceOf(partition) ? told.members : new Set()
        },
      },
      this.stretch(),
    )
    if (change === undefined) return
    this.#proposing = true
    this.propose(
      change,
      now.monotonicMs + proposalMs,
      (_result, at) => {
        this.#proposing = false
        this.#proposesAtMs = at.monotonicMs + (pauseMaxMs / 2) * (1 + this.#parts.random())
      },
      now,
    )
  }
}
