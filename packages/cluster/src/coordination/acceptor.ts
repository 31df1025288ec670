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
 * One voter of the register: it promises to ignore lower ballots, and accepts values. After the acceptor of CASPaxos
 * (Rystsov, 2018).
 *
 * Durability: an answer reports what was just written. It may be sent only when the store's `ticket`, read after the
 * call, is durable.
 *
 * Crash window: if the voter crashes before an answer is sent, nobody relies on that promise. If the promise is durable
 * all the same, the voter only refuses more than it must.
 */
export class Acceptor {
  readonly #store: ReplicaStore
  readonly #self: MemberNumber
  #promised: Ballot
  #acceptedAt: Ballot
  #value: Uint8Array

  /**
   * @throws CASKADE_CORRUPTION, CASKADE_IO, MalformedFrameError: a voter that cannot read its promises must not vote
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

  /** The value accepted last; empty if none. It is not necessarily chosen. */
  get accepted(): Uint8Array {
    return this.#value
  }

  /** @throws what the store throws; then no answer may be sent */
  prepare({ ballot }: PrepareMessage): PromiseMessage {
    if (compareBallots(ballot, this.#promised) > 0) {
      this.#store.putMeta(promisedName, encodePromised(ballot))
      this.#promised = ballot
    }
    return { ...this.#response(ballot), acceptedAt: this.#acceptedAt, value: this.#value }
  }

  /** @throws what the store throws; then no answer may be sent */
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
