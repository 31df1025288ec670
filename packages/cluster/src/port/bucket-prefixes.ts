import { gates, protocolOf } from './protocol.js'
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
 * partitions.
 */
export function storesUnder(buckets: readonly Placed[], prefix: string): string[] {
  const inner = buckets.filter((each) => each.prefix.startsWith(prefix))
  const outer = inner.find((each) => each.prefix === prefix) ?? parentOf(buckets, prefix)
  return [...new Set([outer?.multiMaster ?? '', ...inner.map(({ multiMaster }) => multiMaster)])]
}

type Placement = Pick<Topology, 'prefixes' | 'protocol'>

export const indexesSpanStores = (topology: Placement): boolean =>
  protocolOf(topology) >= gates.spanningIndexes.protocol

/**
 * Returns the stores that maintain an index: all that have keys with its prefix, or are about to get some. Before the
 * gate there is only one, so a bucket that is being created does not count.
 */
export function storesOfIndex(topology: Placement, prefix: string): string[] {
  const { prefixes = [] } = topology
  const storesAt = (side: 'before' | 'after'): string[] => storesUnder(bucketsAround(prefixes, side), prefix)
  return [...new Set([...storesAt('before'), ...(indexesSpanStores(topology) ? storesAt('after') : [])])]
}

/** Whether an index with this prefix has one store, and no unfinished creation or deletion of a bucket can change that. */
export const hasLastingStore = ({ prefixes = [] }: Pick<Topology, 'prefixes'>, prefix: string): boolean =>
  storesUnder(prefixes, prefix).length === 1 &&
  prefixes.every((each) => each.state === 'active' || !prefixesOverlap(each.prefix, prefix))

/** Returns the buckets as they were before all unfinished changes, or as they will be after them. */
export const bucketsAround = <Each extends Pick<BucketPrefix, 'state'>>(
  buckets: readonly Each[],
  side: 'before' | 'after',
): Each[] => buckets.filter(({ state }) => !absentStates[side].includes(state))

const absentStates: Record<'before' | 'after', readonly BucketPrefix['state'][]> = {
  before: ['creating', 'arriving'],
  after: ['deleting', 'leaving'],
}

/** Returns the store of a prefix's own keys: the name of a multi-master bucket, or '' for the strong partitions. */
export const storeOf = (
  { prefixes = [] }: Pick<Topology, 'prefixes'>,
  prefix: string,
  side: 'before' | 'after',
): string => storesUnder(bucketsAround(prefixes, side), prefix)[0]!
