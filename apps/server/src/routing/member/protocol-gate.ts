import { protocolOf, type Topology } from '@caskade/cluster/internal'
import { RequestError } from '../../keyspace/request-error.js'
import { becomingMemberError } from '../request/partition-error.js'
import type { LocalMember } from './local-member.js'

/** Returns the topology, or throws if the node is still becoming a member. */
export function requireTopology({ node }: Pick<LocalMember, 'node'>): Topology {
  if (node.topology === undefined) throw becomingMemberError()
  return node.topology
}

/**
 * Throws unless the cluster has reached `protocol`, the minimum protocol version for a feature. `features` is a plural
 * noun phrase for the error message.
 */
export function requireGate(
  localMember: Pick<LocalMember, 'node'>,
  { protocol }: { readonly protocol: number },
  features: string,
): void {
  if (protocolOf(requireTopology(localMember)) < protocol)
    throw new RequestError(
      'CASKADE_UPGRADE_NEEDED',
      `${features} need cluster protocol ${protocol}: upgrade all nodes, then run "caskade upgrade finish"`,
    )
}
