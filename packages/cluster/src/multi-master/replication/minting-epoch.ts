import type { Actor, MemberNumber } from '../../port/identity.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { actorOf } from '../causality/actor.js'
import { counterMax, readU32, readU48, writeU32, writeU48 } from '../causality/vector-bytes.js'

const metaName = 'minting-epoch'
/** Number of dot counters that one metadata write reserves. */
const reservedCounters = 1 << 20

/**
 * Guarantees that this node never reuses a dot (a write id: actor and counter). It persists two numbers
 * (docs/cluster/multi-master.md):
 * - The counter floor. `LocalReplica` raises it with every write to any key, so a key whose tombstone was purged never
 *   gets an old dot again.
 * - The epoch, which is part of the node's actor id. A new dot claims that its record has seen all earlier dots of this
 *   actor for the key. A node that discards records that may still exist elsewhere cannot claim that, so it must first
 *   raise its epoch.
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
  counterFloor: number
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  #epoch: number
  /**
   * The limit up to which `counterFloor` may rise before a new limit must be written to the store. Client writes need
   * not wait for the fsync of this limit: a node that loses unsynced writes takes a new actor id, so its new dots
   * cannot collide with earlier ones.
   */
  #reservedFloor: number
  /** Whether a new epoch must be started before the next write is assigned a dot. */
  #isStale: boolean
  /**
   * A timestamp after which this node has made no write under any of its earlier actor ids (epochs). The first
   * `mayFold` call under the current actor id sets it.
   */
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
    // If unsynced writes were lost, persist a new epoch now rather than at the first write. Otherwise, after a clean
    // shutdown, the next start would no longer know of the loss. A failure can be ignored: a full disk cannot record a
    // clean shutdown either, so the next start sees the loss again.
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
   * Starts a new epoch, so that this node's later writes appear under a new actor id in version vectors. Call it before
   * discarding records.
   *
   * @throws the store's errors, in which case the caller must not discard any records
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
   * Whether the version vector entries of this node's earlier actor ids (epochs) may be collapsed into one entry. That
   * is safe once all replicas have every write made under those ids. `repairedMs` is the timestamp up to which all
   * replicas of the partition have every write.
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
