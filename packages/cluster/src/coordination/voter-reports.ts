import type { MemberNumber } from '../port/identity.js'
import type { PromiseMessage } from './coordination-format.js'
import { decodeTopology } from './topology-format.js'

/**
 * The epochs that voters have accepted, as they told since a read began. A refusal tells it as well as a promise.
 *
 * A majority of the voters of epoch e has accepted any chosen topology of epoch e + 1. So if a majority of them reports
 * no epoch above e, none was chosen when the read began, and the read can end without winning a race.
 */
export class VoterReports {
  readonly #counterBefore: number
  readonly #epochs = new Map<MemberNumber, number>()

  /** `counterBefore`: no ballot that the proposer has used so far has a higher counter. */
  constructor(counterBefore: number) {
    this.#counterBefore = counterBefore
  }

  /** The message answers a ballot of this process. */
  record({ voter, ballot, value }: PromiseMessage): void {
    if (ballot.counter <= this.#counterBefore || this.#epochs.has(voter)) return
    this.#epochs.set(voter, value.length === 0 ? 0 : decodeTopology(value).epoch)
  }

  votersUpTo(epoch: number): Set<MemberNumber> {
    return new Set([...this.#epochs.keys()].filter((voter) => this.#epochs.get(voter)! <= epoch))
  }
}
