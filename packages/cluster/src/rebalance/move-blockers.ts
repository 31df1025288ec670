import { bucketsInUse, displayNameOf, needsGiveUp, usedReplicas } from '../coordination/bucket-replicas.js'
import { movesWanted } from '../coordination/move-changes.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import type { MemberNumber } from '../port/identity.js'
import { keepsMajority } from '../port/partition-config.js'
import type { Topology } from '../port/topology.js'
import { awaitsOutReplica, lostMembersOf } from './move-policy.js'
import { hasReplicas } from './partition-config-policy.js'

/** What keeps rebalancing from finishing. Members are in ascending order. */
export interface MoveBlockers {
  /** All dead members that a pending move or change waits for. */
  readonly awaited: readonly MemberNumber[]
  /**
   * Those of them that are departing, but may have the only copies of acknowledged writes. They must return, or be
   * given up.
   */
  readonly irreplaceable: readonly MemberNumber[]
  /** The multi-master buckets that have such writes, by the names that operators know. */
  readonly buckets: readonly string[]
}

const ascending = (members: Iterable<MemberNumber>): MemberNumber[] => [...new Set(members)].sort((a, b) => a - b)

/** Returns the dead members without which the partitions cannot reach their desired replicas. */
export function moveBlockers(topology: Topology, dead: readonly MemberNumber[]): MoveBlockers {
  if (dead.length === 0) return { awaited: [], irreplaceable: [], buckets: [] }
  const isDead = (member: MemberNumber): boolean => dead.includes(member)
  const lost = lostMembersOf(topology, (member) => !isDead(member))
  const [strong, multiMaster] = [strongBlockers(topology, dead, lost), multiMasterBlockers(topology, isDead, lost)]
  const irreplaceable = ascending([...strong.irreplaceable, ...multiMaster.irreplaceable])
  return {
    awaited: ascending([...strong.awaited, ...multiMaster.awaited, ...irreplaceable]),
    irreplaceable,
    buckets: multiMaster.buckets,
  }
}

function strongBlockers(
  topology: Topology,
  dead: readonly MemberNumber[],
  lost: ReadonlySet<MemberNumber>,
): Omit<MoveBlockers, 'buckets'> {
  const [awaited, irreplaceable]: [MemberNumber[], MemberNumber[]] = [[], []]
  const desired = desiredReplicas(topology)
  for (const [partition, configs] of topology.rows.entries()) {
    const [{ owners }, wanted] = [configs.at(-1)!, desired[partition]!]
    if (configs.every((config) => hasReplicas(config, wanted))) continue
    awaited.push(...wanted.filter((member) => !owners.includes(member) || !keepsMajority(wanted, dead)))
    // A partition recovers from the loss of exactly half of its replicas, by dropping one of them.
    const isMost = (members: readonly MemberNumber[]): boolean => 2 * members.length > owners.length
    if (isMost(owners.filter((member) => dead.includes(member)))) awaited.push(...owners)
    const departed = owners.filter((member) => lost.has(member))
    if (isMost(departed)) irreplaceable.push(...departed)
  }
  return { awaited: awaited.filter((member) => dead.includes(member)), irreplaceable }
}

function multiMasterBlockers(
  topology: Topology,
  isDead: (member: MemberNumber) => boolean,
  lost: ReadonlySet<MemberNumber>,
): MoveBlockers {
  const [awaited, irreplaceable]: [MemberNumber[], MemberNumber[]] = [[], []]
  const [buckets, blocked, seen] = [bucketsInUse(topology), new Set<string>(), new Set<string>()]
  const isLost = (member: MemberNumber): boolean => lost.has(member)
  for (const partition of [...topology.moves.map((move) => move.partition), ...movesWanted(topology)]) {
    const [replicas, target] = [topology.claim[partition]!, topology.target[partition]!]
    // Many partitions have the same replicas, so evaluate each distinct move only once.
    const move = `${replicas} to ${target}`
    if (seen.has(move)) continue
    seen.add(move)
    const skipsLost = !awaitsOutReplica(topology, partition, (member) => !isDead(member))
    const involved = [...usedReplicas(topology, replicas), ...usedReplicas(topology, target)]
    awaited.push(...involved.filter((member) => isDead(member) && !(skipsLost && isLost(member))))
    for (const bucket of replicas.some(isLost) ? buckets : []) {
      if (!needsGiveUp(topology, bucket, replicas, isLost)) continue
      irreplaceable.push(...replicas.slice(0, bucket.n).filter(isLost))
      blocked.add(displayNameOf(topology, bucket))
    }
  }
  return { awaited, irreplaceable, buckets: [...blocked].sort() }
}
