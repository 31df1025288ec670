import type { ReplicaDifference } from '@caskade/cluster'
import { escaped } from '@caskade/engine/internal'
import { type Difference, reportedKeysMax } from './replica-repair.js'

const undecidedMessage = 'some replicas have a value that others have deleted or lost'

/**
 * Merges the nodes' scrub findings for multi-master buckets into one difference per partition. Each node has already
 * removed the values whose deletion all other replicas confirm.
 */
export function bucketDifferences(differencesByNode: ReadonlyMap<number, readonly ReplicaDifference[]>): Difference[] {
  const all = [...differencesByNode].flatMap(([node, differences]) => differences.map((each) => ({ ...each, node })))
  return [...new Set(all.map(({ partition }) => partition))].map((partition) => {
    const inPartition = all.filter((each) => each.partition === partition)
    // A key is `undecided` if one replica has a value that others have deleted or lost. Every node with that value
    // reports the key, so take the maximum over the nodes, because a sum would count the key repeatedly.
    const undecidedKeys = Math.max(...inPartition.map((each) => each.undecided))
    const keys = [...new Set(inPartition.flatMap((each) => each.keys))].slice(0, reportedKeysMax)
    return {
      partition,
      nodes: inPartition.filter(({ removed }) => removed > 0).map(({ node }) => node),
      mayLoseWrites: false,
      keyCount: inPartition.reduce((sum, { removed }) => sum + removed, undecidedKeys),
      keys: keys.map((key) => escaped(Buffer.from(key, 'latin1'))),
      kept: [],
      isReplaced: undecidedKeys === 0,
      ...(undecidedKeys > 0 && { unresolved: undecidedMessage }),
    }
  })
}
