import { type Claim, copysetKey } from '../port/claim.js'
import { type Candidate, ClaimBuilder } from './claim-builder.js'
import { PairCounts } from './pair-counts.js'
import { loadMax, loadMin } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/** One replica changes its owner. Without `from`, it was missing. */
interface Transfer {
  readonly partition: number
  readonly from: Candidate | undefined
  readonly to: Candidate
}

/** The search for one transfer ends after so many valid choices, which bounds its time in a scattered claim. */
const choicesMax = 256

const hasRoom = ({ own }: Candidate): boolean => own.load < loadMax(own.share)
const canGive = ({ own }: Candidate): boolean => own.load > loadMin(own.share)
const isOver = ({ own }: Candidate): boolean => own.load > loadMax(own.share)
const isUnder = ({ own }: Candidate): boolean => own.load < loadMin(own.share)
const excess = ({ own }: Candidate): number => (own.load - own.share) / (own.share + own.load)

/**
 * Makes any draft a valid claim, one replica at a time: `n` owners within the limits per host and zone, and loads
 * within their bounds. It prefers owners that already have partitions in common.
 */
export function balanced(members: readonly PlacementMember[], n: number, draft: Claim): Claim {
  const builder = new ClaimBuilder(members, draft.length, n, draft)
  const { candidates } = builder
  const claim = builder.finish().slice()
  const pairs = new PairCounts(claim)
  /** In falling importance: the load bounds, new pairs of owners, and even loads. */
  const costOf = (partition: number, from: Candidate | undefined, to: Candidate): number => {
    let cost = (hasRoom(to) ? 0 : 1000) - (isUnder(to) ? 100 : 0) + excess(to)
    if (from !== undefined) cost -= (isOver(from) ? 100 : 0) + excess(from)
    for (const owner of claim[partition]!) {
      if (owner === from?.member.number) continue
      cost += 4 / (1 + pairs.of(to.member.number, owner))
      if (from !== undefined) cost -= 4 / pairs.of(from.member.number, owner)
    }
    return cost
  }
  const keys: (string | undefined)[] = claim.map(() => undefined)
  /** One partition of each copyset of the member. */
  const samplesOf = ({ partitions }: Candidate): Iterable<number> => {
    const samples = new Map<string, number>()
    for (const partition of partitions) {
      keys[partition] ??= copysetKey(claim[partition]!)
      samples.set(keys[partition], partition)
    }
    return samples.values()
  }
  const cheapest = (givers: readonly (Candidate | undefined)[], takers: readonly Candidate[], gap = 0) => {
    let best: Transfer | undefined
    let least = Number.POSITIVE_INFINITY
    let choices = 0
    for (const from of givers)
      for (const partition of from === undefined ? [gap] : samplesOf(from))
        for (const to of takers) {
          if (!builder.mayTake(partition, to, from)) continue
          const cost = costOf(partition, from, to)
          if (cost < least) [best, least] = [{ partition, from, to }, cost]
          if (from !== undefined && ++choices === choicesMax) return best
        }
    return best
  }
  const apply = ({ partition, from, to }: Transfer): void => {
    if (from === undefined) builder.add(partition, to)
    else builder.move(partition, from, to)
    pairs.add(claim[partition]!, -1)
    claim[partition] = [...claim[partition]!.filter((owner) => owner !== from?.member.number), to.member.number]
    pairs.add(claim[partition], 1)
    keys[partition] = undefined
  }
  /** Makes the cheapest transfer, and repeats it in the same copyset while the reasons for it last. */
  const shift = (givers: readonly Candidate[], takers: readonly Candidate[]): boolean => {
    const best = cheapest(
      givers.toSorted((a, b) => excess(b) - excess(a)),
      takers,
    )
    if (best?.from === undefined) return false
    const { from, to } = best
    const owners = claim[best.partition]!
    const [mayGive, mayTake] = [isOver(from) ? isOver : canGive, isUnder(to) ? isUnder : hasRoom]
    for (const partition of from.partitions)
      if (mayGive(from) && mayTake(to) && owners.every((owner) => claim[partition]!.includes(owner)))
        apply({ partition, from, to })
    return true
  }
  for (const partition of claim.keys())
    while (builder.missing(partition) > 0) apply(cheapest([undefined], candidates, partition)!)
  /** Where hosts and zones allow no direct transfer, a third member gives one replica and takes another. */
  const relay = (givers: readonly Candidate[], takers: readonly Candidate[]): boolean =>
    candidates.some((middle) => {
      const given = cheapest([middle], takers)
      const taken = given && cheapest(givers, [middle])
      if (given === undefined || taken === undefined) return false
      apply(given)
      apply(taken)
      return true
    })
  const transfer = (givers: readonly Candidate[], takers: readonly Candidate[]): boolean =>
    shift(givers, takers) || relay(givers, takers)
  for (const each of candidates) while (isUnder(each)) if (!transfer(candidates.filter(canGive), [each])) break
  for (const each of candidates) while (isOver(each)) if (!transfer([each], candidates.filter(hasRoom))) break
  return claim
}
