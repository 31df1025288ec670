/** In ascending order of the partitions, in which locks are taken. */
export function byPartition<T>(
  items: Iterable<T>,
  partitionOf: (item: T) => number,
): [partition: number, items: T[]][] {
  const parts = new Map<number, T[]>()
  for (const item of items) {
    const partition = partitionOf(item)
    if (parts.get(partition)?.push(item) === undefined) parts.set(partition, [item])
  }
  return [...parts].sort(([a], [b]) => a - b)
}
