import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { partitionsRefusal } from '../node/node-card.js'
import type { Answer } from '../node/start-policy.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { type Address, addressText } from './address.js'
import type { Visit } from './handshake.js'
import type { PeerTransport } from './peer-transport.js'

/** Of one name. */
const addressesMax = 32
/** How often, and after which pause, `askMembers` asks a node that checks its records. */
const checksMax = 200
const checkMs = 100

/** Who is at these addresses now. A name may lead to several nodes. `misses`: see `MemberCard`. */
export async function askList(
  transport: PeerTransport,
  list: readonly Address[],
  misses?: MemberNumber,
): Promise<Answer[]> {
  return (await Promise.all(list.map((entry) => askEntry(transport, entry, misses)))).flat()
}

async function askEntry(transport: PeerTransport, { host, port }: Address, misses?: MemberNumber): Promise<Answer[]> {
  const entry = addressText({ host, port }).toLowerCase()
  const failed = ({ message }: Error): Answer => ({ entry, failure: message })
  let hosts = [host]
  try {
    if (isIP(host) === 0) hosts = (await lookup(host, { all: true })).map(({ address }) => address)
  } catch (error) {
    return [failed(error as Error)]
  }
  const answers = await Promise.all(
    [...new Set(hosts)]
      .slice(0, addressesMax)
      .map((each) =>
        transport
          .visit({ host: each, port }, misses)
          .then(({ id, card }): Answer => ({ entry, address: addressText({ host: each, port }), id, card }), failed),
      ),
  )
  // `localhost` is also ::1, where the node may not listen.
  const reached = answers.filter((answer) => 'card' in answer)
  return reached.length > 0 ? reached : answers.slice(0, 1)
}

/** The first of these nodes that answers, and its cluster. @throws RangeError if none does */
export async function askMembers(
  transport: PeerTransport,
  self: NodeId,
  members: readonly Address[],
  partitions: number,
): Promise<{ clusterId: string; seeds: Map<NodeId, Address> }> {
  const failures = new Set<string>()
  // A busy node may miss the deadline of a handshake.
  for (const address of [...members, ...members, ...members]) {
    let visit: Visit
    try {
      visit = await transport.visit(address, undefined, { ofAnyCluster: true })
      for (let left = checksMax; left > 0 && visit.card.state === 'member' && visit.card.isChecking; left--) {
        await transport.runtime.sleep(checkMs)
        visit = await transport.visit(address, undefined, { ofAnyCluster: true })
      }
    } catch (error) {
      failures.add(`${addressText(address)}: ${(error as Error).message}`)
      continue
    }
    const { id, card } = visit
    const mismatch = card.state === 'member' ? partitionsRefusal(partitions, card.partitions) : undefined
    if (mismatch !== undefined) throw new RangeError(mismatch)
    if (id === self) failures.add(`${addressText(address)}: it is the new node itself`)
    else if (card.state !== 'member') failures.add(`${addressText(address)}: it is no member of a cluster`)
    else if (card.refusal !== undefined) throw new RangeError(card.refusal)
    else if (card.isChecking)
      throw new RangeError(
        'the first node still checks that its records fit into a cluster: repeat the command in a minute',
      )
    else return { clusterId: card.clusterId, seeds: new Map([[id, address]]) }
  }
  throw new RangeError(`the new node reaches no node of the cluster (${[...failures].join('; ')})`)
}
