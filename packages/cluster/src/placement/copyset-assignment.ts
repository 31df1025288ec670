import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import type { Copyset } from './copyset-ring-layout.js'
import { outsideBounds } from './quota-policy.js'

type Shares = ReadonlyMap<MemberNumber, number>

/** A copyset and the partitions assigned to it. */
interface Bin {
  readonly replicas: readonly MemberNumber[]
  /** Ideal number of partitions for this copyset, as a fraction. `size` is the rounded number. */
  readonly exact: number
  size: number
  /** Number of partitions that already have this copyset. */
  present: number
  readonly items: Set<Item>
  price: number
}

/** A partition to be assigned to a copyset (`Bin`). */
interface Item {
  /**
   * For each copyset (`Bin`), the number of this partition's replicas that need not move if the partition is assigned
   * to it.
   */
  readonly kept: ReadonlyMap<Bin, number>
  bin: Bin | undefined
  price: number
}

/**
 * Divides the partitions among the copysets in proportion to their weights, keeping as many replicas as possible where
 * `previous` has them.
 */
export function assignPartitions(copysets: readonly Copyset[], shares: Shares, previous: Claim): Claim {
  const replicaCount = copysets[0]!.replicas.length
  const bins = copysets.map(
    ({ replicas, weight }): Bin => ({
      replicas,
      exact: weight * previous.length,
      size: 0,
      present: 0,
      items: new Set(),
      price: 0,
    }),
  )
  const binsOf = new Map(shares.keys().map((member): [MemberNumber, Bin[]] => [member, []]))
  for (const bin of bins) for (const replica of bin.replicas) binsOf.get(replica)!.push(bin)
  const items = previous.map((replicas): Item => {
    const kept = new Map<Bin, number>()
    for (const replica of replicas) for (const bin of binsOf.get(replica) ?? []) kept.set(bin, (kept.get(bin) ?? 0) + 1)
    for (const [bin, count] of kept) if (count === replicaCount) bin.present++
    return { kept, bin: undefined, price: replicaCount }
  })
  roundSizes(bins, shares, previous.length)
  match(items, replicaCount)
  // Assign the remaining partitions to copysets round-robin, so that a range of hash slots is spread over the cluster.
  let turn = 0
  return items.map((item) => {
    while (item.bin === undefined) {
      const bin = bins[turn++ % bins.length]!
      if (bin.items.size < bin.size) put(item, bin)
    }
    return item.bin.replicas
  })
}

/**
 * Rounds each copyset's ideal number of partitions up or down. A copyset keeps its current number where possible,
 * because changing it moves a partition. The number changes if a member would otherwise have too many or too few
 * replicas.
 */
function roundSizes(bins: readonly Bin[], shares: Shares, partitions: number): void {
  const loads = new Map<MemberNumber, number>()
  const outside = (replica: MemberNumber): number => outsideBounds(loads.get(replica) ?? 0, shares.get(replica)!)
  /**
   * Returns the penalty for a member's number of replicas. Outside the allowed range, the penalty exceeds the cost of
   * moving partitions to correct the number. Within the range, a small penalty for deviating from the member's fair
   * number only breaks ties.
   */
  const penalty = (replica: MemberNumber): number => {
    const deviation = (loads.get(replica) ?? 0) - shares.get(replica)!
    return 3 * outside(replica) + (deviation * deviation) / 256
  }
  /**
   * Changes the copyset's number of partitions by `by`, and returns the resulting change in the placement's cost. That
   * cost is the number of partitions that must move, plus a penalty for members with uneven replica counts.
   */
  const resize = (bin: Bin, by: number): number => {
    // If the copyset now has more partitions than even its ideal number rounded up, some must move away whichever way
    // that number is rounded. Its current partitions are then left out of the cost.
    const present = bin.present < bin.exact + 1 ? bin.present : 0
    let cost = Math.min(bin.size, present) - Math.min(bin.size + by, present)
    bin.size += by
    for (const replica of bin.replicas) {
      cost -= penalty(replica)
      loads.set(replica, (loads.get(replica) ?? 0) + by)
      cost += penalty(replica)
    }
    return cost
  }
  const cheapest = (by: 1 | -1): Bin | undefined => {
    let best: Bin | undefined
    let minCost = Number.POSITIVE_INFINITY
    for (const bin of bins) {
      if (Math.abs(bin.size + by - bin.exact) > 1 - 1e-6) continue
      const cost = resize(bin, by)
      resize(bin, -by)
      if (cost < minCost) [best, minCost] = [bin, cost]
    }
    return best
  }
  const isNew = bins.every(({ present }) => present === 0)
  let exact = 1e-6
  let total = 0
  for (const bin of bins) {
    exact += bin.exact
    const nearest = bin.present === Math.ceil(bin.exact - 1e-6) ? bin.present : Math.floor(bin.exact + 1e-6)
    resize(bin, isNew ? Math.floor(exact) - total : nearest)
    total += bin.size
  }
  for (; total < partitions; total++) resize(cheapest(1)!, 1)
  for (; total > partitions; total--) resize(cheapest(-1)!, -1)
  for (const bin of [...bins, ...bins]) {
    if (Math.abs(bin.size - bin.exact) < 1e-6 || bin.replicas.every((replica) => outside(replica) === 0)) continue
    const [by, back] = bin.size < bin.exact ? ([1, -1] as const) : ([-1, 1] as const)
    const cost = resize(bin, by)
    const other = cheapest(back) ?? bin
    if (cost + resize(other, back) < -1e-6) continue
    resize(other, by)
    resize(bin, back)
  }
}

function put(item: Item, bin: Bin): true {
  item.bin?.items.delete(item)
  item.bin = bin
  bin.items.add(item)
  return true
}

/**
 * Assigns partitions (items) to copysets (bins) so that as many replicas as possible stay in place. Partitions that
 * would keep no replica remain unassigned.
 *
 * This is maximum-weight matching by the Hungarian method, where a pairing's weight is the number of replicas that it
 * keeps. `price` is the dual variable: an item may enter a bin if their prices add up to that weight. Weights are
 * integers up to `replicaCount`, so `replicaCount` phases suffice.
 */
function match(items: readonly Item[], replicaCount: number): void {
  const visited = new Set<Bin>()
  const augment = (item: Item): boolean => {
    for (const [bin, kept] of item.kept)
      if (item.price + bin.price === kept && bin.items.size < bin.size) return put(item, bin)
    for (const [bin, kept] of item.kept) {
      if (item.price + bin.price !== kept || visited.has(bin)) continue
      visited.add(bin)
      let left = bin.items.size
      for (const other of bin.items) {
        if (augment(other)) {
          visited.delete(bin)
          return put(item, bin)
        }
        if (--left === 0) break
        // The partition `other` could not be moved to another copyset. Put it at the end of this copyset's list, so
        // that the next search tries other partitions first.
        put(other, bin)
      }
    }
    return false
  }
  let free = items
  for (let phase = 0; phase < replicaCount; phase++) {
    for (let before = -1; free.length !== before;) {
      before = free.length
      visited.clear()
      free = free.filter((item) => !augment(item))
    }
    for (const item of items) if (item.bin === undefined || visited.has(item.bin)) item.price--
    for (const bin of visited) bin.price++
  }
}
