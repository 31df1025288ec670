import { gates, protocolOf } from '../../port/protocol.js'
import { areSmall, type Bucket } from '../../port/topology.js'
import type { ClientWrite } from '../../wire/replication-messages.js'
import { readActor, readCounter } from '../causality/vector-bytes.js'
import { latestSiblingAt } from '../record/read-record.js'
import { eventualFlag, flagsAt } from '../record/record-format.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { suspicion } from './peers.js'
import type { Route } from './route.js'

/* The rules by which a plain write under `lww` takes effect once: docs/internals/cluster/multi-master.md#minting-once. */

/** For how long after a write of another minter the usual one reads first. */
const otherMinterMs = 1000

export const hasOneOrder = ({ routes }: MultiMasterDeps): boolean =>
  protocolOf(routes.topology) >= gates.oneOrder.protocol

/** Whether this is a plain write that must not be minted again, because reads may have returned it. */
export const isMintedOnce = (deps: MultiMasterDeps, write: ClientWrite, bucket: Bucket): boolean =>
  bucket.resolution.rule === 'lww' &&
  !write.sloppy &&
  write.conditional === undefined &&
  write.stamp === undefined &&
  2 * (write.w || bucket.w) > bucket.n &&
  !areSmall(bucket) &&
  hasOneOrder(deps)

/** Whether this node is likely to lack an acknowledged write of the partition, because another node mints too. */
export function mayLackWrites({ self, peers, local }: MultiMasterDeps, route: Route, nowMs: number): boolean {
  const { members, minters, partition } = route
  if (members.length === 1) return false
  for (const index of minters) {
    if (members[index] === self) break
    if (peers.suspicionOf(members[index]!) !== suspicion.dead) return true
  }
  return nowMs < local.otherMinterAtMs[partition]! + otherMinterMs
}

/**
 * Classifies the write that a replica has kept in place of the `minted` one:
 *
 * - `own`: the same minter has made it afterwards, or it is a revision of such a write.
 * - `eventual`: its client has chosen availability.
 * - `other`: it may have been acknowledged before the minted write began.
 */
export function competitorOf(kept: Uint8Array, minted: Uint8Array): 'own' | 'eventual' | 'other' {
  const at = latestSiblingAt(kept)
  const mintedAt = latestSiblingAt(minted)
  if (readActor(kept, at) === readActor(minted, mintedAt) && readCounter(kept, at) >= readCounter(minted, mintedAt))
    return 'own'
  return kept[at + flagsAt]! & eventualFlag ? 'eventual' : 'other'
}
