import type { MemberNumber } from './identity.js'

/**
 * Member health, as leader placement sees it. Like `Liveness`, it may be wrong, and no acknowledged write depends on
 * it.
 */
export interface Fitness {
  /**
   * Returns why the member is too unhealthy to lead, according to its last health report. Empty if the member is
   * healthy or has not reported.
   */
  reasonsOf(member: MemberNumber): readonly string[]
  /** Whether the member's disk is stalled, so that it can neither vote nor acknowledge writes. */
  isStalled(member: MemberNumber): boolean
  /**
   * Whether the member started recently and is still preloading its SSTables, which does not count as unhealthy.
   * Returns `undefined` if the member has not reported.
   */
  isWarming(member: MemberNumber): boolean | undefined
  /**
   * Whether leadership may move to the member: it recently reported itself fit, and shows no early sign of a disk stall
   * or CPU starvation that would make the move pointless.
   */
  mayTakeOver(member: MemberNumber): boolean
  /** Whether this node should give up leadership, because it has failed its health check and the symptom persists. */
  readonly shouldYield: boolean
}

export const isFit = (fitness: Fitness | undefined, member: MemberNumber): boolean =>
  fitness === undefined || fitness.reasonsOf(member).length === 0
