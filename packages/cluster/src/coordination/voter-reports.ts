import type { MemberNumber } from '../port/identity.js'
import type { PromiseMessage } from './coordination-format.js'
import { decodeTopology } from './topology-format.js'

/**
 * Collects, for one read of the topology, the epoch of the value that each voter has last accepted. Voters report it in
 * every prepare response, even a rejection.
 *
 * Any chosen topology of epoch e + 1 was accepted by a majority of the voters of epoch e. If a majority of those voters
 * reports no epoch above e, none had been chosen when the read began, so the read can finish without winning a ballot.
 */
export class VoterReports {
  readonly #counterBefore: number
  readonly #epochs = new Map<MemberNumber, number>()

  /**
   * `counterBefore` is the proposer's ballot counter when the topology read began. It must be at least the counter of
   * every earlier ballot, because responses to those ballots may predate the read and must be ignored.
   */
  constructor(counterBefore: number) {
    this.#counterBefore = counterBefore
  }

  /**
   * Records the epoch of the topology that a voter reports as accepted in its prepare response. The caller must pass
   * only responses to this process's ballots.
   */
  record({ voter, ballot, value }: PromiseMessage): void {
    if (ballot.counter <= this.#counterBefore || this.#epochs.has(voter)) return
    this.#epochs.set(voter, value.length === 0 ? 0 : decodeTopology(value).epoch)
  }

  votersUpTo(epoch: number): Set<MemberNumber> {
    return new Set(this.#epochs.keys().filter((voter) => this.#epochs.get(voter)! <= epoch))
  }
}
