import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { type MemberNodeInfo, partitionsRefusal } from '../node/node-info.js'
import type { DiscoveryResult } from '../node/start-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { type Address, addressText } from './address.js'
import type { PeerInfo } from './handshake.js'
import type { PeerTransport } from './peer-transport.js'

/** Maximum number of IP addresses to probe per host name. */
const addressesMax = 32
/**
 * A node accepts no joins while it checks that its records are small enough to replicate. `findSeed` then retries up to
 * `checksMax` times, with a pause of `checkMs` before each retry.
 */
const checksMax = 200
const checkMs = 100

/**
 * Exchanges node info with the nodes at these addresses. A host name may resolve to several nodes. If `misses` is
 * given, the contacted nodes are told that this node is looking for the unreachable member with that number (see
 * `MemberNodeInfo`).
 */
export async function discoverNodes(
  transport: PeerTransport,
  list: readonly Address[],
  misses?: MemberNumber,
): Promise<DiscoveryResult[]> {
  return (await Promise.all(list.map((entry) => discoverEntry(transport, entry, misses)))).flat()
}

async function discoverEntry(
  transport: PeerTransport,
  { host, port }: Address,
  misses?: MemberNumber,
): Promise<DiscoveryResult[]> {
  const entry = addressText({ host, port }).toLowerCase()
  const failed = ({ message }: Error): DiscoveryResult => ({ entry, failure: message })
  let hosts = [host]
  try {
    if (isIP(host) === 0) hosts = (await lookup(host, { all: true })).map(({ address }) => address)
  } catch (error) {
    return [failed(error as Error)]
  }
  const results = await Promise.all(
    [...new Set(hosts)].slice(0, addressesMax).map((each) =>
      transport.exchangeNodeInfo({ host: each, port }, misses).then(
        ({ id, nodeInfo }): DiscoveryResult => ({
          entry,
          address: addressText({ host: each, port }),
          id,
          nodeInfo,
        }),
        failed,
      ),
    ),
  )
  // Report a failure only if no address was reached. For example, `localhost` also resolves to ::1, where the node may
  // not listen.
  const reached = results.filter((result) => 'nodeInfo' in result)
  return reached.length > 0 ? reached : results.slice(0, 1)
}

/**
 * Returns the first of these nodes that can be joined, and its cluster id.
 *
 * @throws RangeError if no member responds, or if a member cannot accept this node.
 */
export async function findSeed(
  transport: PeerTransport,
  self: NodeId,
  members: readonly Address[],
  partitions: number,
): Promise<{ clusterId: string; seeds: Map<NodeId, Address>; nodeInfo: MemberNodeInfo }> {
  const failures = new Set<string>()
  // Try each address three times, because a busy node may miss the handshake timeout.
  for (const address of [...members, ...members, ...members]) {
    let peer: PeerInfo
    try {
      peer = await transport.exchangeNodeInfo(address, undefined, { ofAnyCluster: true })
      for (let left = checksMax; left > 0 && peer.nodeInfo.state === 'member' && peer.nodeInfo.isChecking; left--) {
        await transport.runtime.sleep(checkMs)
        peer = await transport.exchangeNodeInfo(address, undefined, { ofAnyCluster: true })
      }
    } catch (error) {
      failures.add(`${addressText(address)}: ${(error as Error).message}`)
      continue
    }
    const { id, nodeInfo } = peer
    const mismatch = nodeInfo.state === 'member' ? partitionsRefusal(partitions, nodeInfo.partitions) : undefined
    if (mismatch !== undefined) throw new RangeError(mismatch)
    if (id === self) failures.add(`${addressText(address)}: it is the new node itself`)
    else if (nodeInfo.state !== 'member') failures.add(`${addressText(address)}: it is not a member of a cluster`)
    else if (nodeInfo.refusal !== undefined) throw new RangeError(nodeInfo.refusal)
    else if (nodeInfo.isChecking)
      throw new RangeError(
        'the standalone node is still checking that none of its records is too large for a cluster: ' +
          'repeat the command in a minute',
      )
    else return { clusterId: nodeInfo.clusterId, seeds: new Map([[id, address]]), nodeInfo }
  }
  throw new RangeError(`the new node cannot reach any node of the cluster (${[...failures].join('; ')})`)
}
