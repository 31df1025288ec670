import type { BucketPrefix, Topology } from './topology.js'

/** Whether a key can have both prefixes. */
export const prefixesOverlap = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a)

/** Returns the bucket that has the keys of `prefix` unless that is a bucket itself: the next shorter one. */
export function parentOf<Each extends Pick<BucketPrefix, 'prefix'>>(
  buckets: readonly Each[],
  prefix: string,
): Each | undefined {
  const outer = buckets.filter((each) => each.prefix !== prefix && prefix.startsWith(each.prefix))
  return outer.sort((a, b) => a.prefix.length - b.prefix.length).at(-1)
}

type Placed = Pick<BucketPrefix, 'prefix' | 'multiMaster'>

/**
 * Returns the stores that have the keys with an index's prefix: the names of multi-master buckets, and '' for the strong
 * partitions. An index works only if there is one.
 */
export function storesUnder(buckets: readonly Placed[], prefix: string): string[] {
  const inner = buckets.filter((each) => each.prefix.startsWith(prefix))
  const outer = inner.find((each) => each.prefix === prefix) ?? parentOf(buckets, prefix)
  return [...new Set([outer?.multiMaster ?? '', ...inner.map(({ multiMaster }) => multiMaster)])]
}

/** Like `storesUnder`, for the existing keys. A bucket that is being created has none. */
export const storesOfIndex = ({ prefixes = [] }: Pick<Topology, 'prefixes'>, prefix: string): string[] =>
  storesUnder(
    prefixes.filter(({ state }) => state !== 'creating'),
    prefix,
  )

/** Whether an index with this prefix has one store, and no unfinished creation or deletion of a bucket can change that. */
export const hasLastingStore = ({ prefixes = [] }: Pick<Topology, 'prefixes'>, prefix: string): boolean =>
  storesUnder(prefixes, prefix).length === 1 &&
  prefixes.every((each) => each.state === 'active' || !prefixesOverlap(each.prefix, prefix))
