import type { Actor, MemberNumber } from '../../port/identity.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { actorOf } from '../causality/actor.js'
import { counterMax, readU32, readU48, writeU32, writeU48 } from '../causality/vector-bytes.js'

const metaName = 'minting-epoch'
/** Number of dot counters that one metadata write reserves. */
const reservedCounters = 1 << 20

/**
 * Guarantees that this node never reuses a dot (a write id: actor and counter). It persists the node's minting epoch,
 * which is part of its actor id, and a counter floor (docs/cluster/multi-master.md). `LocalReplica` raises the floor
 * with every write to any key, so a key whose tombstone was purged never gets an old dot again.
 *
 * A new dot implies that its record has seen all earlier dots of this actor for the key. A node that loses records that
 * may still exist elsewhere must therefore become a new actor by raising its epoch. The store makes writes durable in
 * order, so a crash that loses the new epoch also restores the discarded records.
 */
export class MintingEpoch {
  /** LSN of the write that raised the epoch. The epoch's dots may be sent only once this LSN is durable. */
  ticket = 0
  actor: Actor
  /** Floor for dot counters, which rises with every reserved dot. The next dot gets a greater counter. */
  counterFloor: number
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  #epoch: number
  /**
   * The persisted upper bound of `counterFloor`. Writes need not wait for its fsync, because a crash raises the epoch.
   */
  #reservedFloor: number
  /** Whether the epoch must be raised before the next dot is minted. */
  #isStale: boolean
  /** A time by which all earlier epochs had ended. The first `mayFold` call of an epoch sets it. */
  #earlierEpochsEndMs: number | undefined

  /** @throws CASKADE_CORRUPTION or CASKADE_IO if the epoch is unreadable. The node must then join as a new member. */
  constructor(store: ReplicaStore, member: MemberNumber) {
    this.#store = store
    this.#member = member
    // Pad with zeros, because earlier releases stored only the epoch, without a floor.
    const stored = new Uint8Array(10)
    stored.set(store.getMeta(metaName) ?? [])
    this.#epoch = readU32(stored, 0)
    this.#reservedFloor = this.counterFloor = readU48(stored, 4)
    this.actor = actorOf(member, this.#epoch)
    this.#isStale = this.#epoch === 0 || store.lostUnsynced
    // Raise the epoch immediately: after a clean shutdown, the next start would not know of the loss. Errors are
    // ignored, because a full disk cannot record a clean shutdown either.
    if (store.lostUnsynced) storeErrorOf(() => this.raise())
  }

  /**
   * Reserves counters for this number of dots. Call it before minting them.
   *
   * @throws the store's errors, in which case nothing may be minted
   */
  reserve(dots = 1): void {
    if (this.#isStale || this.counterFloor > counterMax / 2) this.raise()
    this.counterFloor += dots
    if (this.counterFloor >= this.#reservedFloor) this.#persist(this.#epoch, this.counterFloor + reservedCounters)
  }

  /**
   * Starts a new epoch, which makes this node a new actor.
   *
   * @throws the store's errors, in which case no records may be discarded
   */
  raise(): void {
    this.#persist(this.#epoch + 1, reservedCounters)
    this.#isStale = false
    this.#earlierEpochsEndMs = undefined
    this.counterFloor = 0
    this.ticket = this.#store.ticket
    this.actor = actorOf(this.#member, this.#epoch)
  }

  /**
   * Whether the version vector entries of earlier epochs may be collapsed, because all replicas have seen all their
   * dots. `repairedMs` is the partition's repaired watermark.
   */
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
