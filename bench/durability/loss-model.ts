import type { Random } from '@caskade/loadgen/random'

/** For each partition, the machines that have a copy of it. Machines are numbered from 0. */
export type Placement = readonly (readonly number[])[]

export interface Failures {
  readonly machines: number
  /** How often a machine loses its data for good. */
  readonly perYear: number
  /** Until the copies of a lost machine are made again. */
  readonly repairYears: number
}

/** The different sets of `size` machines that have a partition in common. */
export function setsOf(placement: Placement, size: 2 | 3): number[][] {
  const sets = placement.flatMap((replicas) => {
    const sorted = [...replicas].sort((a, b) => a - b)
    return size === 3 ? [sorted] : sorted.map((left) => sorted.filter((replica) => replica !== left))
  })
  return [...new Map(sets.map((set) => [set.join(), set])).values()]
}

/** How often a year all machines of some set are lost: one of them fails while all others wait for their repair. */
export function lossesPerYear(sets: Placement, { perYear, repairYears }: Failures): number {
  const size = sets[0]!.length
  return sets.length * size * perYear * (perYear * repairYears) ** (size - 1)
}

/** The same, counted in a history of `count` independent failures. */
export function simulatedLossesPerYear(sets: Placement, failures: Failures, count: number, random: Random): number {
  const { machines, perYear, repairYears } = failures
  const setsWith = Array.from({ length: machines }, (_, machine) => sets.filter((set) => set.includes(machine)))
  const repairedAt = new Float64Array(machines)
  let [years, losses] = [0, 0]
  for (let i = 0; i < count; i++) {
    const gap = -Math.log(1 - random.nextFloat()) / (machines * perYear)
    years += gap
    const machine = random.below(machines)
    repairedAt[machine] = years + repairYears
    if (gap < repairYears && setsWith[machine]!.some((set) => set.every((each) => repairedAt[each]! > years))) losses++
  }
  return losses / years
}

/** `lost` random machines fail at once. Returns how likely records are lost, and which share of them on average then. */
export function simulatedBurst(placement: Placement, machines: number, lost: number, count: number, random: Random) {
  let [losses, partitions] = [0, 0]
  for (let i = 0; i < count; i++) {
    const dead = new Set<number>()
    while (dead.size < lost) dead.add(random.below(machines))
    const gone = placement.filter((replicas) => replicas.every((replica) => dead.has(replica))).length
    if (gone > 0) losses++
    partitions += gone
  }
  return { chance: losses / count, share: losses === 0 ? 0 : partitions / losses / placement.length }
}
