import { actorOf } from '../causality/actor.js'
import { readU32, writeU32 } from '../causality/vector-bytes.js'
import type { Actor, MemberNumber } from '../port/identity.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { storeErrorCode } from '../store/store-error.js'

const metaName = 'minting-epoch'

/**
 * The minting epoch, which is the second half of this node's actor. The counter of a new dot is one more than the
 * highest that the record knows of this actor. A node that forgets records could therefore give the same dot to two
 * different writes. To prevent that, the epoch is raised before the node forgets anything (drops a partition, removes a
 * hint or a tombstone, overwrites a damaged record), and at each start that may have lost writes.
 *
 * Crash safety: the store makes writes durable in order, so a crash that loses the new epoch also undoes the
 * forgetting. Messages with dots of the new epoch are sent only after `ticket` is durable.
 */
export class MintingEpoch {
  /** The store's ticket of the write that raised the epoch. 0 if it was not raised since the start. */
  ticket = 0
  #epoch: number
  readonly #store: ReplicaStore
  readonly #member: MemberNumber
  /** The actor of new dots. Valid after `ensure` has returned. */
  actor: Actor
  /** The epoch must be raised before the next dot is minted. */
  #stale: boolean

  /**
   * @throws CASKADE_CORRUPTION or CASKADE_IO if the epoch is unreadable. The node must then join as a new incarnation.
   */
  constructor(store: ReplicaStore, member: MemberNumber) {
    this.#store = store
    this.#member = member
    const stored = store.getMeta(metaName)
    this.#epoch = stored === undefined ? 0 : readU32(stored, 0)
    this.actor = actorOf(member, this.#epoch)
    const mayHaveLost = store.lostUnsynced
    this.#stale = stored === undefined || mayHaveLost
    if (mayHaveLost) this.#raiseIfPossible()
  }

  /**
   * The epoch is raised at the start and not when the first dot is minted. Otherwise the node could stop cleanly before
   * that, and the next start would not know of the loss. If the disk is full, `ensure` does it later; a node with a
   * full disk cannot record a clean stop either.
   */
  #raiseIfPossible(): void {
    try {
      this.raise()
    } catch (error) {
      if (storeErrorCode(error) === undefined) throw error
    }
  }

  /**
   * Call this before minting a dot.
   *
   * @throws the store's errors: then nothing may be minted
   */
  ensure(): void {
    if (this.#stale) this.raise()
  }

  /** @throws the store's errors: then nothing may be forgotten */
  raise(): void {
    const bytes = new Uint8Array(4)
    writeU32(bytes, 0, this.#epoch + 1)
    this.#store.putMeta(metaName, bytes)
    this.#epoch++
    this.#stale = false
    this.ticket = this.#store.ticket
    this.actor = actorOf(this.#member, this.#epoch)
  }
}
