import { type Cancel, every } from '@caskade/engine/internal'
import type { ClusterClock } from '../health/cluster-clock.js'
import type { Health } from '../health/health.js'
import { gates, protocolOf } from '../port/protocol.js'
import type { NodeRequests } from './node-requests.js'

/*
 * In clusters whose protocol predates health checks (`gates.health`), members read each other's clocks with a JSON
 * request. A clock offset is then only reported, not corrected.
 */

const clockRequest = Buffer.from('{"about":"clock"}')
const everyMs = 2000

/** Answers a peer's request for the system clock. Returns `undefined` for any other request. */
export const handleClockRequest = (request: Uint8Array, { machineMs }: ClusterClock): Uint8Array | undefined =>
  clockRequest.equals(request) ? Buffer.from(String(machineMs)) : undefined

export function pollPeerClocks(node: NodeRequests, health: () => Health | undefined): Cancel {
  const read = async (member: number) => {
    const { wallMs: localMs, monotonicMs: startMs } = node.now
    const response = await node.ask(member, clockRequest, everyMs)
    if (!response?.length) return
    const [peerMs, nowMs] = [Number(Buffer.from(response).toString()), node.runtime.nowMs()]
    health()?.clocks.record(member, { localMs, peerMs, roundTripMs: nowMs - startMs, correctionMs: undefined }, nowMs)
  }
  return every(node.runtime, everyMs, async () => {
    if (protocolOf(node.topology ?? {}) < gates.health.protocol)
      await Promise.all((node.strong?.livingOthers ?? []).map(read))
  })
}
