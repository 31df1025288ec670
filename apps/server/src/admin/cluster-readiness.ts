import type { RunningNode } from '@caskade/cluster'

/**
 * Returns the reason why a group of mutually reachable nodes cannot yet serve all keys without delay, or `undefined` if
 * it can. Test clusters use this to wait until they are ready.
 */
export function notReadyReason(nodes: readonly RunningNode[]): string | undefined {
  if (nodes.every(({ isAlone }) => isAlone)) return undefined
  if (nodes.some(({ strong }) => strong === undefined)) return 'a node is starting'
  const { epoch, rows, claim, target, prefixes } = nodes[0]!.topology!
  if (nodes.some(({ topology }) => topology!.epoch !== epoch)) return 'the topology is changing'
  const members = new Map(nodes.map(({ strong }) => [strong!.self, strong!]))
  if (nodes[0]!.topology!.members.some(({ number, clientAddresses }) => members.has(number) && !clientAddresses))
    return 'a node has not announced its addresses'
  for (const [number, { livingOthers }] of members) {
    const suspected = members.keys().find((other) => other !== number && !livingOthers.includes(other))
    if (suspected !== undefined) return `node ${number} suspects that node ${suspected} is dead`
  }
  for (const [partition, configs] of rows.entries()) {
    const { leader, owners, settled } = configs.at(-1)!
    const replication = settled ? members.get(leader)?.copies(partition, 0) : undefined
    if (replication === undefined) return `partition ${partition} has no leader`
    // In a two-node cluster, the second node stays a non-voting learner, so `owners` (the voting replicas) does not
    // list it.
    const desired = target[partition]!
    const isCaughtUp = (node: number) =>
      replication.followers.includes(node) && (desired.length === 2 || owners.includes(node))
    const behind = desired.find((replica) => replica !== leader && members.has(replica) && !isCaughtUp(replica))
    if (behind !== undefined) return `node ${behind} does not have all of partition ${partition}`
    // A killed node may have lost log entries that it had acknowledged. Until the leader confirms that it has them all,
    // its vote cannot replace that of a failed node.
    const notIntact = owners.find((replica) => members.get(replica)?.status(partition)?.whole === false)
    if (notIntact !== undefined) return `node ${notIntact} may have lost entries of partition ${partition}`
  }
  // Moves of multi-master buckets cannot finish while a node is down, so wait for them only if all replicas are
  // running.
  const canMove = prefixes !== undefined && [...claim, ...target].flat().every((replica) => members.has(replica))
  const isMoved = target.every((desired, partition) => desired.every((replica) => claim[partition]!.includes(replica)))
  return canMove && !isMoved ? 'multi-master buckets are being copied' : undefined
}
