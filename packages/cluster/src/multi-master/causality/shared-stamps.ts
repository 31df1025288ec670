import type { Stamp } from '../../port/client-request.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Topology } from '../../port/topology.js'
import { compareStamps, logicalMax } from './hybrid-clock.js'

/**
 * Issues the timestamps that the writes of one request to several keys share
 * (docs/internals/cluster/multi-master.md#several-keys). No two members issue the same one, because a tie would be broken
 * by the dots, which differ from key to key.
 */
export class SharedStamps {
  /** The latest timestamp that has followed the clock. */
  #latest: Stamp = { stampMs: 0, stampLogical: 0 }

  /** Returns a timestamp of this member that is above `after`, and not before `clockMs`. */
  next(self: MemberNumber, { members }: Pick<Topology, 'members'>, clockMs: number, after: Stamp): Stamp {
    // The counters are divided among the members by their positions.
    const position = members.findIndex(({ number }) => number === self)
    const ownAbove = ({ stampMs, stampLogical }: Stamp): Stamp => {
      const rounds = Math.floor((stampLogical - position) / members.length) + 1
      const next = rounds * members.length + position
      return next > logicalMax ? { stampMs: stampMs + 1, stampLogical: position } : { stampMs, stampLogical: next }
    }
    this.#latest =
      clockMs > this.#latest.stampMs ? { stampMs: clockMs, stampLogical: position } : ownAbove(this.#latest)
    const { stampMs, stampLogical } = this.#latest
    // A key in the future does not advance the timestamps of other requests.
    return compareStamps(stampMs, stampLogical, after.stampMs, after.stampLogical) > 0 ? this.#latest : ownAbove(after)
  }
}
