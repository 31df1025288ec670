import { protocolOf } from '@caskade/cluster'
import { redisCommandsProtocol } from '@caskade/cluster/internal'
import type { RespNode } from './session.js'

/** Whether a leader may be of the release before, which knows neither HyperLogLogs nor the empty key. */
export function mayHaveOldLeaders({ partitions }: RespNode): boolean {
  const topology = partitions?.areShared === true ? partitions.node.topology : undefined
  return topology !== undefined && protocolOf(topology) < redisCommandsProtocol
}
