/** Groups items by partition. The groups are in the order of their first items. */
export function byPartition<T>(items: Iterable<T>, partitionOf: (item: T) => number): Map<number, T[]> {
  const parts = new Map<number, T[]>()
  for (const item of items) {
    const partition = partitionOf(item)
    const part = parts.get(partition)
    if (part === undefined) parts.set(partition, [item])
    else part.push(item)
  }
  return parts
}

/** Groups items by partition, in ascending partition order, which is the lock order. */
export function sortedByPartition<T>(
  items: Iterable<T>,
  partitionOf: (item: T) => number,
): [partition: number, items: T[]][] {
  return [...byPartition(items, partitionOf)].sort(([a], [b]) => a - b)
}
