import type { MemberNumber } from '../port/identity.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { type Ballot, compareBallots } from './ballot.js'
import {
  type AcceptedMessage,
  type AcceptMessage,
  decodeAcceptance,
  decodePromised,
  encodeAcceptance,
  encodePromised,
  type PrepareMessage,
  type PromiseMessage,
} from './coordination-format.js'

const promisedName = 'acceptor-promised'
const acceptedName = 'acceptor-accepted'

/**
 * The CASPaxos acceptor (Rystsov, 2018) of one voter: promises to ignore lower ballots, accepts values, and stores
 * both. `Coordination` passes it each prepare and accept request.
 *
 * A response reports what was just written, so it may be sent only once the store's LSN (`ticket`), read after the
 * call, is durable. If the voter crashes before responding, no proposer relies on that promise. A promise that is
 * durable anyway only makes the voter reject more than necessary.
 */
export class Acceptor {
  readonly #store: ReplicaStore
  readonly #self: MemberNumber
  #promised: Ballot
  #acceptedAt: Ballot
  #value: Uint8Array

  /**
   * Loads the voter's promised ballot and accepted value from the store.
   *
   * @throws CASKADE_CORRUPTION, CASKADE_IO or MalformedFrameError if the stored state is unreadable. The node must then
   * not vote.
   */
  constructor(store: ReplicaStore, self: MemberNumber) {
    this.#store = store
    this.#self = self
    const { ballot, value } = decodeAcceptance(store.getMeta(acceptedName))
    const promised = decodePromised(store.getMeta(promisedName))
    this.#acceptedAt = ballot
    this.#value = value
    // Accepting a ballot includes the promise to ignore lower ones.
    this.#promised = compareBallots(ballot, promised) > 0 ? ballot : promised
  }

  /** The most recently accepted value, or empty if there is none. It is not necessarily chosen. */
  get accepted(): Uint8Array {
    return this.#value
  }

  /**
   * Handles a Paxos prepare request, and returns the response.
   *
   * @throws if the store rejects the write. No response may be sent in that case.
   */
  prepare({ ballot }: PrepareMessage): PromiseMessage {
    if (compareBallots(ballot, this.#promised) > 0) {
      this.#store.putMeta(promisedName, encodePromised(ballot))
      this.#promised = ballot
    }
    return { ...this.#response(ballot), acceptedAt: this.#acceptedAt, value: this.#value }
  }

  /**
   * Handles a Paxos accept request, and returns the response.
   *
   * @throws if the store rejects the write. No response may be sent in that case.
   */
  accept({ ballot, value }: AcceptMessage): AcceptedMessage {
    if (compareBallots(ballot, this.#promised) >= 0 && compareBallots(ballot, this.#acceptedAt) !== 0) {
      const copy = new Uint8Array(value)
      this.#store.putMeta(acceptedName, encodeAcceptance(ballot, copy))
      this.#promised = ballot
      this.#acceptedAt = ballot
      this.#value = copy
    }
    return this.#response(ballot)
  }

  #response(ballot: Ballot): AcceptedMessage {
    return { voter: this.#self, ballot, promised: this.#promised }
  }
}
