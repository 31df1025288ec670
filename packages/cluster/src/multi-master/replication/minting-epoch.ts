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
  /**
   * LSN of the metadata write that started the current epoch. Records with dots from this epoch may be sent to other
   * nodes only once this LSN is durable.
   */
  ticket = 0
  actor: Actor
  /** Floor for dot counters, which rises with every reserved dot. The next dot gets a greater counter. */
  counterFloor: number
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  #epoch: number
  /**
   * The persisted upper bound of `counterFloor`. Writes need not wait for its fsync, because a node that loses unsynced
   * writes starts a new epoch, whose dots cannot collide with earlier ones.
   */
  #reservedFloor: number
  /** Whether a new epoch must be started before the next write is assigned a dot. */
  #isStale: boolean
  /** A timestamp by which all of this node's earlier epochs had ended. The first `mayFold` call of an epoch sets it. */
  #earlierEpochsEndMs: number | undefined

  /** @throws CASKADE_CORRUPTION or CASKADE_IO if the epoch is unreadable. The node must then join as a new member. */
  constructor(store: ReplicaStore, member: MemberNumber) {
    this.#store = store
    this.#member = member
    // Pad with zeros, because earlier releases stored only the epoch, without the counter floor that follows it.
    const stored = new Uint8Array(10)
    stored.set(store.getMeta(metaName) ?? [])
    this.#epoch = readU32(stored, 0)
    this.#reservedFloor = this.counterFloor = readU48(stored, 4)
    this.actor = actorOf(member, this.#epoch)
    this.#isStale = this.#epoch === 0 || store.lostUnsynced
    // Start a new epoch immediately, because after a clean shutdown the next start would not know that unsynced writes
    // were lost. Errors are ignored, because a full disk cannot record a clean shutdown either.
    if (store.lostUnsynced) storeErrorOf(() => this.raise())
  }

  /**
   * Reserves counters for this number of dots. Call it before assigning the dots to writes.
   *
   * @throws the store's errors, in which case no dot may be assigned
   */
  reserve(dots = 1): void {
    if (this.#isStale || this.counterFloor > counterMax / 2) this.raise()
    this.counterFloor += dots
    if (this.counterFloor >= this.#reservedFloor) this.#persist(this.#epoch, this.counterFloor + reservedCounters)
  }

  /**
   * Starts a new epoch, so that this node's later writes appear under a new actor id in version vectors.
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
   * Whether the version vector entries of this node's earlier epochs may be collapsed into one, because all replicas
   * have all writes from those epochs. `repairedMs` is the timestamp up to which all replicas of the partition have
   * every write.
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
