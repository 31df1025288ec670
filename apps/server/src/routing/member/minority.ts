import type { Topology } from '@caskade/cluster/internal'

/** Whether these nodes lack a replica majority in more than half of the partitions, regardless of who leads them. */
export function isMinority({ rows }: Pick<Topology, 'rows'>, nodes: readonly number[]): boolean {
  const lost = rows.filter((each) => {
    const { owners } = each.at(-1)!
    return 2 * owners.filter((replica) => nodes.includes(replica)).length <= owners.length
  })
  return 2 * lost.length > rows.length
}
