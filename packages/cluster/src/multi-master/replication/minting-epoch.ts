import type { Actor, MemberNumber } from '../../port/identity.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { actorOf } from '../causality/actor.js'
import { counterMax, readU32, writeU32 } from '../causality/vector-bytes.js'

const metaName = 'minting-epoch'
/** The wall clock suggests epochs as seconds since 2020. A clock beyond 2088 is ignored, so that it cannot use them up. */
const [clockOriginMs, clockSecondsMax] = [Date.UTC(2020, 0), 2 ** 31]
const randomStepMax = 4096

/**
 * Returns the first epoch of a process, which must differ from all that its member has used. `highest` is the highest
 * one that its disk or its peers know of. An old copy of a disk whose peers are down knows too little, so the clock
 * chooses the epoch if it is higher, and a random number in [0, 1) otherwise.
 */
export function firstEpochAfter(highest: number, wallMs: number, random: () => number): number {
  const seconds = Math.floor((wallMs - clockOriginMs) / 1000)
  return seconds > highest && seconds < clockSecondsMax ? seconds : highest + 1 + Math.floor(random() * randomStepMax)
}

/**
 * Guarantees that this node never reuses a dot (a write id: actor and counter), with two numbers
 * (docs/internals/cluster/multi-master.md):
 * - The counter floor. `LocalReplica` raises it with every write to any key, so a key whose tombstone was purged never
 *   gets an old dot again.
 * - The epoch, which is part of the node's actor id. A new dot claims that its record has seen all earlier dots of this
 *   actor for the key. A node cannot claim that after it has discarded records, or after a start, because its disk may
 *   be an old copy. It then first takes a new epoch.
 *
 * The store makes writes durable in order, so a crash that loses the new epoch also brings back the discarded records.
 */
export class MintingEpoch {
  /**
   * LSN of the metadata write that started the current epoch. Records with dots from this epoch may be sent to other
   * nodes only once this LSN is durable.
   */
  ticket = 0
  actor: Actor
  /**
   * A node-wide lower bound for the counters of new dots (write ids), across all keys. `reserve` raises it by one for
   * each dot.
   */
  counterFloor = 0
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  readonly #random: () => number
  #epoch: number
  /** The highest epoch of this member that a peer has seen. */
  #seenByPeers = 0
  /** Whether `firstEpochAfter` must choose an epoch before the next write is assigned a dot. */
  #isStale = true
  #hasBegun = false
  /**
   * A timestamp after which this node has made no write under any of its earlier actor ids (epochs). The first
   * `mayFold` call under the current actor id sets it.
   */
  #earlierEpochsEndMs: number | undefined

  /** @throws CASKADE_CORRUPTION or CASKADE_IO if the epoch is unreadable. The node must then join as a new member. */
  constructor(store: ReplicaStore, member: MemberNumber, random: () => number) {
    this.#store = store
    this.#member = member
    this.#random = random
    this.#epoch = readU32(store.getMeta(metaName) ?? new Uint8Array(4), 0)
    this.actor = actorOf(member, this.#epoch)
  }

  get epoch(): number {
    return this.#epoch
  }

  /**
   * Reserves counters for this number of dots. Call it before assigning the dots to writes.
   *
   * @throws the store's errors, in which case no dot may be assigned
   */
  reserve(dots: number, wallMs: number): void {
    if (this.#isStale || this.counterFloor > counterMax / 2) {
      this.#begin(firstEpochAfter(Math.max(this.#epoch, this.#seenByPeers), wallMs, this.#random))
      this.#isStale = false
    }
    this.counterFloor += dots
  }

  /**
   * Starts a new epoch, so that this node's later writes appear under a new actor id in version vectors. Call it before
   * discarding records.
   *
   * @throws the store's errors, in which case the caller must not discard any records
   */
  raise(): void {
    // An epoch without dots can stay. That keeps the epochs from running ahead of the clock.
    if (this.counterFloor > 0 || !this.#hasBegun) this.#begin(this.#epoch + 1)
  }

  /**
   * Makes later writes use an epoch above one that a peer has seen, unless that is the current one. Returns true if
   * dots of a lower epoch were just assigned, which a record that has folded that epoch takes for overwritten.
   */
  onSeenByPeer(epoch: number): boolean {
    const hasMintedBelow = epoch > this.#epoch && !this.#isStale
    this.#seenByPeers = Math.max(this.#seenByPeers, epoch)
    this.#isStale ||= epoch > this.#epoch
    return hasMintedBelow
  }

  /**
   * Whether the version vector entries of this node's earlier actor ids (epochs) may be collapsed into one entry. That
   * is safe once all replicas have every write made under those ids. `repairedMs` is the timestamp up to which all
   * replicas of the partition have every write.
   */
  mayFold(repairedMs: number, clockMs: number): boolean {
    this.#earlierEpochsEndMs ??= clockMs
    return repairedMs > this.#earlierEpochsEndMs
  }

  #begin(epoch: number): void {
    const bytes = new Uint8Array(4)
    writeU32(bytes, 0, epoch)
    this.#store.putMeta(metaName, bytes)
    this.#epoch = epoch
    this.#hasBegun = true
    this.#earlierEpochsEndMs = undefined
    this.counterFloor = 0
    this.ticket = this.#store.ticket
    this.actor = actorOf(this.#member, epoch)
  }
}
