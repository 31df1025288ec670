import type { MemberNumber } from '../port/identity.js'
import { highestProtocol, protocolOf } from '../port/protocol.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'

export interface RaiseProtocol {
  readonly type: 'raiseProtocol'
  readonly protocol: number
  /**
   * The members that are prepared for `protocol`: they support it, and have raised their on-disk format so that older
   * releases cannot open their data directories.
   */
  readonly ready: readonly MemberNumber[]
}

/**
 * Raises the cluster's protocol version. The change is refused unless `ready` lists every current member. A member that
 * is missing from the list may have joined after the list was made, and may run an old release.
 */
export function raiseProtocol(topology: Topology, { protocol, ready }: RaiseProtocol): Topology {
  if (!Number.isInteger(protocol) || protocol > highestProtocol)
    throw new ChangeRefusal(
      'CASKADE_BAD_REQUEST',
      `this release supports protocols up to ${highestProtocol}, so it cannot switch to ${protocol}`,
    )
  if (protocol <= protocolOf(topology)) return topology
  for (const { number } of presentMembers(topology).values())
    if (!ready.includes(number))
      throw new ChangeRefusal(
        'CASKADE_UPGRADE_NEEDED',
        `node ${number} has not confirmed that it supports protocol ${protocol}`,
      )
  return { ...topology, protocol }
}
