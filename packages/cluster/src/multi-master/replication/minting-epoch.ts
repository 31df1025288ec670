import type { Actor, MemberNumber } from '../../port/identity.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { actorOf } from '../causality/actor.js'
import { counterMax, readU32, readU48, writeU32, writeU48 } from '../causality/vector-bytes.js'

const metaName = 'minting-epoch'
/** So many counters are reserved with one write. */
const reservedCounters = 1 << 20

/**
 * The actor of this node, and the floor of its counters (docs/cluster/multi-master.md). The floor rises with each write to
 * any key, so a key whose tombstone was collected never gets an old dot again.
 *
 * A new dot says that its record has seen all earlier dots of this actor for the key. So a node that loses records which
 * may still exist elsewhere must become another actor, by raising its minting epoch. The store makes writes durable in
 * order: a crash that loses the new epoch also brings these records back.
 */
export class MintingEpoch {
  /** The write that raised the epoch. Dots of the epoch may be sent only when it is durable. */
  ticket = 0
  actor: Actor
  /** The counter of the next dot is greater. */
  counterFloor: number
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  #epoch: number
  /** The stored floor. Nothing waits for it to be durable, because a crash raises the epoch. */
  #reservedFloor: number
  /** The epoch must be raised before the next dot is minted. */
  #isStale: boolean
  /** Earlier epochs ended before this time. */
  #earlierEpochsEndMs: number | undefined

  /** @throws CASKADE_CORRUPTION or CASKADE_IO if the epoch is unreadable. The node must then join as a new member. */
  constructor(store: ReplicaStore, member: MemberNumber) {
    this.#store = store
    this.#member = member
    // Earlier releases stored no floor.
    const stored = new Uint8Array(10)
    stored.set(store.getMeta(metaName) ?? [])
    this.#epoch = readU32(stored, 0)
    this.#reservedFloor = this.counterFloor = readU48(stored, 4)
    this.actor = actorOf(member, this.#epoch)
    this.#isStale = this.#epoch === 0 || store.lostUnsynced
    // Now, because after a clean stop the next start would not know of the loss. A full disk cannot record one either.
    if (store.lostUnsynced) storeErrorOf(() => this.raise())
  }

  /** Call this before minting so many dots. @throws the store's errors: then nothing may be minted */
  reserve(dots = 1): void {
    if (this.#isStale || this.counterFloor > counterMax / 2) this.raise()
    this.counterFloor += dots
    if (this.counterFloor >= this.#reservedFloor) this.#persist(this.#epoch, this.counterFloor + reservedCounters)
  }

  /** @throws the store's errors: then no records may be given up */
  raise(): void {
    this.#persist(this.#epoch + 1, reservedCounters)
    this.#isStale = false
    this.#earlierEpochsEndMs = undefined
    this.counterFloor = 0
    this.ticket = this.#store.ticket
    this.actor = actorOf(this.#member, this.#epoch)
  }

  /** Whether all owners have seen all dots of the earlier epochs, in a partition that is repaired up to this time. */
  mayFold(repairedMs: number, clockMs: number): boolean {
    this.#earlierEpochsEndMs ??= clockMs
    return repairedMs > this.#earlierEpochsEndMs
  }

  #persist(epoch: number, reserved: number): void {
    const bytes = new Uint8Array(10)
    writeU32(bytes, 0, epoch)
    writeU48(bytes, 4, reserved)
    this.#store.putMeta(metaName, bytes)
    this.#epoch = epoch
    this.#reservedFloor = reserved
  }
}
