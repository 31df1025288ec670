import { protocolOf } from '@caskade/cluster'
import { RequestError } from '../../keyspace/request-error.js'
import { becomingMemberError } from '../request/partition-error.js'
import type { LocalMember } from './local-member.js'

/**
 * Throws unless the cluster has reached `protocol`, the minimum protocol version for a feature. `features` is a plural
 * noun phrase for the error message.
 */
export function requireGate(
  { node }: Pick<LocalMember, 'node'>,
  { protocol }: { readonly protocol: number },
  features: string,
): void {
  if (node.topology === undefined) throw becomingMemberError()
  if (protocolOf(node.topology) < protocol)
    throw new RequestError(
      'CASKADE_UPGRADE_NEEDED',
      `${features} need cluster protocol ${protocol}: upgrade all nodes, then run "caskade upgrade finish"`,
    )
}
