import { hostOf } from '../placement/quota-policy.js'
import { loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { holdersOf, holdsAllRecords, type Topology } from '../port/topology.js'
import type { DiskUse } from './recopy-format.js'

/** Returns the number of partitions that each member holds. */
export const partitionCountsOf = (topology: Topology): Map<MemberNumber, number> =>
  loadsOf(topology.target.map((_, partition) => holdersOf(topology, partition)))

/** Returns the number of partitions that each member has yet to receive. */
export const gainsOf = (topology: Topology): Map<MemberNumber, number> =>
  loadsOf(
    topology.target.map((wanted, partition) =>
      wanted.filter((replica) => !holdsAllRecords(topology, partition, replica)),
    ),
  )

/**
 * Returns the members whose disks would be fuller than the fraction `shareMax` after receiving the partitions in
 * `gains`. Assumes that all partitions have the average size, and skips members that have sent no report.
 */
export function membersWithoutSpace(
  topology: Topology,
  reports: ReadonlyMap<MemberNumber, { readonly disk: DiskUse }>,
  gains: ReadonlyMap<MemberNumber, number>,
  shareMax: number,
): MemberNumber[] {
  const nodes = topology.members.flatMap((member) => {
    const disk = reports.get(member.number)?.disk
    return disk === undefined ? [] : { ...member, ...disk, diskName: `${hostOf(member)} ${disk.device}` }
  })
  const partitionCounts = partitionCountsOf(topology)
  let [bytes, partitions] = [0, 0]
  for (const { number, state, dataBytes } of nodes) {
    if (state === 'out' || !partitionCounts.has(number)) continue
    bytes += dataBytes
    partitions += partitionCounts.get(number)!
  }
  const added = new Map<string, number>()
  for (const { number, state, dataBytes, diskName } of nodes) {
    if (!gains.has(number)) continue
    // A member that returns after a long outage (state `out`) still has its old data. Subtract that data, because the
    // member will either reuse it instead of receiving a copy, or delete it.
    const more = (gains.get(number)! * bytes) / Math.max(1, partitions) - (state === 'out' ? dataBytes : 0)
    added.set(diskName, (added.get(diskName) ?? 0) + more)
  }
  return nodes
    .filter(({ diskName, totalBytes }) => added.has(diskName) && totalBytes > 0)
    .filter(({ diskName, totalBytes, usedBytes }) => usedBytes + added.get(diskName)! > shareMax * totalBytes)
    .map(({ number }) => number)
}
