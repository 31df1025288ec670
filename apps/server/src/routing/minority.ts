import type { Topology } from '@caskade/cluster'

/** Whether these nodes are too few for most partitions, whichever leaders they get. */
export function isMinority({ rows }: Pick<Topology, 'rows'>, nodes: readonly number[]): boolean {
  const lost = rows.filter((each) => {
    const { owners } = each.at(-1)!
    return 2 * owners.filter((replica) => nodes.includes(replica)).length <= owners.length
  })
  return 2 * lost.length > rows.length
}
