import type { MemberNumber } from './identity.js'

/** What the health verdicts mean for placement. Like `Liveness` it may be wrong, and no acknowledged write depends on it. */
export interface Fitness {
  /** Why the member is unfit, by its last report. Empty if it is fit, or has not reported. */
  reasonsOf(member: MemberNumber): readonly string[]
  /** Its disk is stalled, so it can neither vote nor acknowledge. */
  isStalled(member: MemberNumber): boolean
  /** It has started recently, and still loads its tables. That does not make it unfit. `undefined`: it has not reported. */
  isWarming(member: MemberNumber): boolean | undefined
  /** It has recently reported that it is fit, and shows no early sign of this node's trouble. */
  mayTakeOver(member: MemberNumber): boolean
  /** This node is unfit and still has the symptom. */
  readonly shouldYield: boolean
}

export const isFit = (fitness: Fitness | undefined, member: MemberNumber): boolean =>
  fitness === undefined || fitness.reasonsOf(member).length === 0
