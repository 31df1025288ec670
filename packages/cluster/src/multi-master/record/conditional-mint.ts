import type { ConditionalMint } from '../../port/client-request.js'
import { compareStamps } from '../causality/hybrid-clock.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import { decodeContext, hasSeenRecord } from './context-format.js'
import type { StampSource } from './mint-record.js'
import { decodeRecord } from './record-format.js'
import type { Sibling } from './record-state.js'

type Stamp = Pick<Sibling, 'stampMs' | 'stampLogical'>

/**
 * Whether a replica that has `record` must refuse a conditional write (docs/internals/cluster/conditions.md#minting).
 * It must if the record has a write that the leader's read has not seen, or if the write would overwrite a later
 * timestamp.
 */
export function isOutdated(
  write: ConditionalMint,
  context: Uint8Array | undefined,
  record: Uint8Array | undefined,
): boolean {
  const isNotEarlier = ({ stampMs, stampLogical }: Stamp): boolean =>
    compareStamps(stampMs, stampLogical, write.stampMs, write.stampLogical) >= 0
  if (context !== undefined && isNotEarlier(decodeContext(context))) return true
  if (record === undefined) return false
  const seen = write.seen && decodeContext(write.seen)
  if (seen !== undefined && hasSeenRecord(write.seen!, record)) return isNotEarlier(seen)
  // A write up to the repaired time that the read has not seen was deleted, and the other replicas have purged it.
  const isUnseen = ({ actor, counter, stampMs }: Sibling): boolean =>
    stampMs > write.repairedMs && !covers(seen?.history ?? emptyVector, actor, counter)
  return decodeRecord(record).siblings.some((each) => isUnseen(each) || isNotEarlier(each))
}

/** Stands in for the hybrid clock when a conditional write is minted, because the leader has chosen its timestamp. */
export const fixedStamp = ({ stampMs, stampLogical }: Stamp): StampSource => ({
  stampMs,
  stampLogical,
  tick() {},
  observe: () => true,
})
