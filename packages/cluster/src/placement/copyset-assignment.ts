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
  const binsOf = new Map([...shares.keys()].map((member): [MemberNumber, Bin[]] => [member, []]))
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
 * Rounds each copyset's ideal number of partitions up or down. It prefers the number that the copyset already has,
 * because any other moves a partition, unless a member would then have too many or too few replicas.
 */
function roundSizes(bins: readonly Bin[], shares: Shares, partitions: number): void {
  const loads = new Map<MemberNumber, number>()
  const outside = (replica: MemberNumber): number => outsideBounds(loads.get(replica) ?? 0, shares.get(replica)!)
  /**
   * Cost of a member's replica count. A count outside the allowed bounds costs more than moving the partitions that
   * correct it. Within the bounds, the deviation from the member's fair count breaks ties.
   */
  const penalty = (replica: MemberNumber): number => {
    const deviation = (loads.get(replica) ?? 0) - shares.get(replica)!
    return 3 * outside(replica) + (deviation * deviation) / 256
  }
  /**
   * Changes the copyset's number of partitions by `by`. Returns how much that changes the cost, which counts partitions
   * that must move and penalizes uneven replica counts.
   */
  const resize = (bin: Bin, by: number): number => {
    // A copyset that has more partitions than its rounded-up ideal number loses some however it is rounded, so the cost
    // ignores the partitions that it has now.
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
 * Assigns partitions (items) to copysets (bins) by maximum-weight matching (the Hungarian method). The weight is the
 * number of replicas that stay in place, and an item may enter a bin if their two prices (dual variables) add up to
 * that weight. Weights are integers up to `replicaCount`, so `replicaCount` phases suffice. Items that would keep no
 * replica remain unassigned.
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
        // This partition could not make room, so move it to the end of its copyset's list. The next search then tries
        // other partitions first.
        put(other, bin)
      }
    }
    return false
  }
  let free = items
  for (let phase = 0; phase < replicaCount; phase++) {
    for (let before = -1; free.length !== before; ) {
      before = free.length
      visited.clear()
      free = free.filter((item) => !augment(item))
    }
    for (const item of items) if (item.bin === undefined || visited.has(item.bin)) item.price--
    for (const bin of visited) bin.price++
  }
}
