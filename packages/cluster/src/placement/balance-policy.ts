import { type Claim, copysetKey } from '../port/claim.js'
import { type Candidate, ClaimBuilder } from './claim-builder.js'
import { PairCounts } from './pair-counts.js'
import { loadMax, loadMin } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/**
 * Moves one replica of a partition to the member `to`. If `from` is `undefined`, the transfer creates a missing
 * replica.
 */
interface Transfer {
  readonly partition: number
  readonly from: Candidate | undefined
  readonly to: Candidate
}

/**
 * Maximum number of valid replica transfers that one search for the cheapest transfer compares. The limit bounds the
 * search time in a placement with many copysets.
 */
const choicesMax = 256

const hasCapacity = ({ node }: Candidate): boolean => node.load < loadMax(node.share)
const canGive = ({ node }: Candidate): boolean => node.load > loadMin(node.share)
const isOver = ({ node }: Candidate): boolean => node.load > loadMax(node.share)
const isUnder = ({ node }: Candidate): boolean => node.load < loadMin(node.share)
const excess = ({ node }: Candidate): number => (node.load - node.share) / (node.share + node.load)

/**
 * Turns a draft placement into a valid one (a `Claim`: the table of each partition's replicas), moving one replica at a
 * time. Each partition gets `n` replicas within the per-host and per-zone limits, and each member's load ends within
 * its bounds. Members that already share partitions are preferred, which keeps the number of copysets small.
 */
export function balanceClaim(members: readonly PlacementMember[], n: number, draft: Claim): Claim {
  const builder = new ClaimBuilder(members, draft.length, n, draft)
  const { candidates } = builder
  const claim = builder.finish().slice()
  const pairs = new PairCounts(claim)
  /**
   * Returns the cost of moving one replica. The criteria, most important first:
   * - Each member's replica count stays within its bounds.
   * - The recipient already shares partitions with the partition's other replicas.
   * - The members' replica counts become more even.
   */
  const costOf = (partition: number, from: Candidate | undefined, to: Candidate): number => {
    let cost = (hasCapacity(to) ? 0 : 1000) - (isUnder(to) ? 100 : 0) + excess(to)
    if (from !== undefined) cost -= (isOver(from) ? 100 : 0) + excess(from)
    for (const replica of claim[partition]!) {
      if (replica === from?.member.number) continue
      cost += 4 / (1 + pairs.of(to.member.number, replica))
      if (from !== undefined) cost -= 4 / pairs.of(from.member.number, replica)
    }
    return cost
  }
  const keys: (string | undefined)[] = claim.map(() => undefined)
  /** Returns one sample partition for each copyset that contains the member. */
  const samplesOf = ({ partitions }: Candidate): Iterable<number> => {
    const samples = new Map<string, number>()
    for (const partition of partitions) {
      keys[partition] ??= copysetKey(claim[partition]!)
      samples.set(keys[partition], partition)
    }
    return samples.values()
  }
  const cheapest = (donors: readonly (Candidate | undefined)[], recipients: readonly Candidate[], gap = 0) => {
    let best: Transfer | undefined
    let minCost = Number.POSITIVE_INFINITY
    let choices = 0
    for (const from of donors)
      for (const partition of from === undefined ? [gap] : samplesOf(from))
        for (const to of recipients) {
          if (!builder.canAccept(partition, to, from)) continue
          const cost = costOf(partition, from, to)
          if (cost < minCost) [best, minCost] = [{ partition, from, to }, cost]
          if (from !== undefined && ++choices === choicesMax) return best
        }
    return best
  }
  const apply = ({ partition, from, to }: Transfer): void => {
    if (from === undefined) builder.add(partition, to)
    else builder.move(partition, from, to)
    pairs.add(claim[partition]!, -1)
    claim[partition] = [...claim[partition]!.filter((replica) => replica !== from?.member.number), to.member.number]
    pairs.add(claim[partition], 1)
    keys[partition] = undefined
  }
  /**
   * Makes the cheapest move of one replica from any donor to any recipient. Returns false if no move is possible.
   *
   * More partitions of the same copyset then move between the same two members. That stops once an overloaded donor or
   * an underloaded recipient is within its allowed replica count, or before either member would leave its allowed
   * range.
   */
  const shift = (donors: readonly Candidate[], recipients: readonly Candidate[]): boolean => {
    const best = cheapest(
      donors.toSorted((a, b) => excess(b) - excess(a)),
      recipients,
    )
    if (best?.from === undefined) return false
    const { from, to } = best
    const replicas = claim[best.partition]!
    const [mayGive, mayReceive] = [isOver(from) ? isOver : canGive, isUnder(to) ? isUnder : hasCapacity]
    for (const partition of from.partitions)
      if (mayGive(from) && mayReceive(to) && replicas.every((replica) => claim[partition]!.includes(replica)))
        apply({ partition, from, to })
    return true
  }
  for (const partition of claim.keys())
    while (builder.missing(partition) > 0) apply(cheapest([undefined], candidates, partition)!)
  /**
   * Moves load through other members, each of which gives up one replica and receives another. Used when the host and
   * zone limits allow no direct transfer. The search is breadth-first, because only a shortest chain keeps those limits
   * if two of its transfers concern the same partition.
   */
  const transferIndirectly = (donors: readonly Candidate[], recipients: readonly Candidate[]): boolean => {
    /** The transfers from each member that has been reached to a recipient, last one first. */
    const chains = new Map<Candidate, Transfer[]>(recipients.map((each) => [each, []]))
    for (let ends = recipients; ends.length > 0;) {
      const reached: Candidate[] = []
      for (const middle of candidates) {
        const outgoing = chains.has(middle) ? undefined : cheapest([middle], ends)
        if (outgoing === undefined) continue
        const chain = [...chains.get(outgoing.to)!, outgoing]
        const incoming = cheapest(donors, [middle])
        if (incoming !== undefined) {
          for (const each of [...chain, incoming]) apply(each)
          return true
        }
        chains.set(middle, chain)
        reached.push(middle)
      }
      ends = reached
    }
    return false
  }
  const transfer = (donors: readonly Candidate[], recipients: readonly Candidate[]): boolean =>
    shift(donors, recipients) || transferIndirectly(donors, recipients)
  for (const each of candidates) while (isUnder(each)) if (!transfer(candidates.filter(canGive), [each])) break
  for (const each of candidates) while (isOver(each)) if (!transfer([each], candidates.filter(hasCapacity))) break
  return claim
}
