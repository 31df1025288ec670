import { changeTopology, type TopologyChange } from '../coordination/topology-change.js'
import { pairOf } from '../coordination/two-nodes.js'
import { hostOf } from '../placement/quota-policy.js'
import { bucketHolders, type DiskSpace, spaceNeededFor } from '../placement/space-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { heldBy, type Topology } from '../port/topology.js'

/*
 * Estimates whether the copies that topology changes need fit on the members' disks. All functions are pure. See
 * docs/internals/cluster/placement.md#disk-space.
 */

/** What a member has measured for a plan. A field is absent if the member cannot tell. */
export interface SpaceReport {
  readonly disk?: DiskSpace | undefined
  /** Bytes of the member's strong partitions on disk. */
  readonly strongBytes?: number
  /** Average bytes on disk of a partition that the member holds, by the number of the multi-master bucket. */
  readonly bucketBytes?: Readonly<Record<number, number>>
}

export type SpaceReports = ReadonlyMap<MemberNumber, SpaceReport>

/** A disk that cannot take its copies. */
export interface Shortage {
  /** The members on the disk that receive copies. */
  readonly nodes: readonly MemberNumber[]
  readonly copyBytes: number
  /** The free space that the copies and the headroom need. */
  readonly neededBytes: number
  readonly freeBytes: number
  /** False if the disk is no better off without the changes, or without those of them that may be refused. */
  readonly isRefused: boolean
}

export interface SpacePlan {
  /** Bytes on disk of all strong and of all multi-master copies that remain to be made after the changes. */
  readonly strongBytes: number
  readonly bucketBytes: number
  readonly shortages: readonly Shortage[]
  /** The members that need more space because of the changes, and whose disks are unknown. */
  readonly unchecked: readonly MemberNumber[]
}

/** The strong records, or those of one multi-master bucket. */
interface Dataset {
  readonly holders: (partition: number) => readonly MemberNumber[]
  readonly wanted: (topology: Topology, partition: number) => readonly MemberNumber[]
  /** Average bytes of a partition at each member that has measured it. */
  readonly averages: ReadonlyMap<MemberNumber, number>
}

const sum = (numbers: Iterable<number>): number => [...numbers].reduce((a, b) => a + b, 0)

/** Plans the disk space for changes that `planChanges` has accepted. `dead` lists the members that do not respond. */
export function planSpace(
  topology: Topology,
  changes: readonly TopologyChange[],
  reports: SpaceReports,
  dead: readonly MemberNumber[],
): SpacePlan {
  const datasets = [strongDataset(topology, reports), ...bucketDatasets(topology, reports)]
  const next = afterChanges(topology, changes)
  const unrefused = afterChanges(
    topology,
    changes.filter((change) => isNeverRefused(topology, change, dead)),
  )
  const [{ growth, copied }, baseline] = [estimate(datasets, next), estimate(datasets, unrefused).growth]
  // A member that returns after a long outage reuses or deletes its old records.
  const staleBytesOf = (number: MemberNumber): number =>
    topology.members.some((member) => member.number === number && member.state === 'out')
      ? Math.max(0, (reports.get(number)?.strongBytes ?? 0) - heldBytes(datasets[0]!, topology, number))
      : 0
  const bytesOf = (bytes: Map<MemberNumber, number>, number: MemberNumber): number =>
    Math.max(0, Math.round((bytes.get(number) ?? 0) - staleBytesOf(number)))
  const disks = new Map<string, MemberNumber[]>()
  const unchecked: MemberNumber[] = []
  for (const member of next.members) {
    const { number } = member
    if (bytesOf(growth, number) === 0) continue
    const disk = reports.get(number)?.disk
    const name = `${hostOf(member)} ${disk?.device}`
    if (disk !== undefined) disks.getOrInsert(name, []).push(number)
    else if (bytesOf(growth, number) > bytesOf(baseline, number)) unchecked.push(number)
  }
  const shortages = [...disks.values()].flatMap((nodes): Shortage[] => {
    const spaces = nodes.map((number) => reports.get(number)!.disk!)
    // What other members on the disk give away does not count, because they delete it only after the copies are made.
    const copyBytes = sum(nodes.map((number) => bytesOf(growth, number)))
    const neededBytes = spaceNeededFor(copyBytes, Math.max(...spaces.map(({ headroomBytes }) => headroomBytes)))
    const freeBytes = Math.min(...spaces.map(({ freeBytes }) => freeBytes))
    const isRefused = copyBytes > sum(nodes.map((number) => bytesOf(baseline, number)))
    return neededBytes > freeBytes ? [{ nodes, copyBytes, neededBytes, freeBytes, isRefused }] : []
  })
  return { strongBytes: Math.round(copied[0]!), bucketBytes: Math.round(sum(copied.slice(1))), shortages, unchecked }
}

/** Whether the change takes a dead member's partitions away, or takes back a drain that has not finished. */
function isNeverRefused(topology: Topology, change: TopologyChange, dead: readonly MemberNumber[]): boolean {
  if (change.type === 'refill') return heldBy(topology, change.member).length > 0
  return (
    ['leave', 'remove', 'drain', 'replace'].includes(change.type) && 'member' in change && dead.includes(change.member)
  )
}

const afterChanges = (topology: Topology, changes: readonly TopologyChange[]): Topology =>
  changes.reduce((before, change, i) => {
    const outcome = changeTopology(before, change, (i + 1).toString(16).padStart(16, '0'))
    return outcome.status === 'changed' ? outcome.topology : before
  }, topology)

function strongDataset(topology: Topology, reports: SpaceReports): Dataset {
  const pair = pairOf(topology)
  const ownersOf = (partition: number): readonly MemberNumber[] => topology.rows[partition]?.at(-1)?.owners ?? []
  const averages = new Map<MemberNumber, number>()
  for (const [member, { strongBytes }] of reports) {
    const count = topology.rows.filter((_, partition) => ownersOf(partition).includes(member)).length
    if (strongBytes !== undefined && count > 0) averages.set(member, strongBytes / count)
  }
  return {
    // The second node of two is a learner with all records.
    holders: (partition) => [...new Set([...ownersOf(partition), ...(pair === undefined ? [] : [pair.copy])])],
    wanted: ({ target }, partition) => target[partition]!,
    averages,
  }
}

const bucketDatasets = (topology: Topology, reports: SpaceReports): Dataset[] =>
  topology.buckets.map((bucket, index) => ({
    holders: (partition) => bucketHolders(topology, bucket, partition),
    wanted({ buckets, target }, partition) {
      const { n, change } = buckets[index]!
      return target[partition]!.slice(0, change?.n ?? n)
    },
    averages: new Map(
      [...reports].flatMap(([member, { bucketBytes }]) => {
        const bytes = bucketBytes?.[bucket.number]
        return bytes === undefined ? [] : [[member, bytes] as const]
      }),
    ),
  }))

/** Estimates a partition's size as the average at its holders, or at all members if no holder has measured it. */
function sizeOf({ averages }: Dataset, holders: readonly MemberNumber[]): number {
  const own = holders.flatMap((member) => averages.get(member) ?? [])
  return own.length > 0 ? sum(own) / own.length : sum(averages.values()) / Math.max(1, averages.size)
}

const heldBytes = (dataset: Dataset, { target }: Topology, member: MemberNumber): number =>
  sum(
    target
      .map((_, partition) => dataset.holders(partition))
      .map((all) => (all.includes(member) ? sizeOf(dataset, all) : 0)),
  )

/** Returns by how many bytes each member grows on the way to `next`, and the bytes that each dataset copies. */
function estimate(
  datasets: readonly Dataset[],
  next: Topology,
): { growth: Map<MemberNumber, number>; copied: number[] } {
  const growth = new Map<MemberNumber, number>()
  const copied = datasets.map((dataset) => {
    let copiedBytes = 0
    for (let partition = 0; partition < next.partitions; partition++) {
      const [holders, wanted] = [dataset.holders(partition), dataset.wanted(next, partition)]
      const gaining = wanted.filter((member) => !holders.includes(member))
      const losing = holders.filter((member) => !wanted.includes(member))
      if (gaining.length + losing.length === 0) continue
      const bytes = sizeOf(dataset, holders)
      for (const member of gaining) growth.set(member, (growth.get(member) ?? 0) + bytes)
      for (const member of losing) growth.set(member, (growth.get(member) ?? 0) - bytes)
      copiedBytes += gaining.length * bytes
    }
    return copiedBytes
  })
  return { growth, copied }
}
