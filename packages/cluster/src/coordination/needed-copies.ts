import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { completeReplicasOf, type Topology } from '../port/topology.js'
import { bucketsInUse } from './bucket-replicas.js'
import { pairOf } from './two-nodes.js'

/**
 * Returns the members that have each partition now, whatever an unfinished change wants: its strong replicas, or in a
 * cluster without strong partitions its multi-master replicas. They are in the order of the `claim`, as far as it has
 * them.
 */
export function heldReplicas(topology: Topology): Claim {
  const pair = pairOf(topology)
  return topology.claim.map((claimed, partition) => {
    const owners = topology.rows[partition]?.at(-1)?.owners ?? claimed
    // The second node of a pair has a copy as a learner.
    const held = pair !== undefined && owners.length === 1 ? [...owners, pair.copy] : owners
    return [...new Set([...claimed.filter((member) => held.includes(member)), ...held])]
  })
}

/** The copies that must be made to reach a placement. Both lists have the receiving members of each partition. */
export interface NeededCopies {
  /** Members that get a whole partition. */
  readonly partitions: Claim
  /** Members that have the partition, but get the records of a multi-master bucket in it. */
  readonly buckets: Claim
}

/** Returns the copies that lead from the `held` replicas to the desired replicas of the partitions and buckets. */
export function neededCopies(topology: Topology, held: Claim): NeededCopies {
  const sizes = new Map(
    bucketsInUse(topology).map((bucket) => {
      const [complete, wanted] = [completeReplicasOf(bucket), bucket.n]
      return [`${complete} ${wanted}`, { complete, wanted }]
    }),
  )
  const moving = new Set(topology.moves.map(({ partition }) => partition))
  const lacksBucket = (partition: number, member: MemberNumber, position: number): boolean =>
    [...sizes.values()].some(
      ({ complete, wanted }) =>
        position < wanted &&
        !topology.claim[partition]!.slice(0, moving.has(partition) ? complete : wanted).includes(member),
    )
  return {
    partitions: topology.target.map((replicas, i) => replicas.filter((member) => !held[i]!.includes(member))),
    buckets: topology.target.map((replicas, i) =>
      replicas.filter((member, position) => held[i]!.includes(member) && lacksBucket(i, member, position)),
    ),
  }
}
