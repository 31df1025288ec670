import type { ConditionalMint, Stamp } from '../../port/client-request.js'
import type { Resolution } from '../../port/resolution.js'
import type { FoundWrite } from '../../port/result.js'
import { compareStamps } from '../causality/hybrid-clock.js'
import { covers, emptyVector } from '../causality/version-vector.js'
import { decodeContext, hasSeenRecord } from './context-format.js'
import type { StampSource } from './mint-record.js'
import { latestSiblingAt, visibleSiblings } from './read-record.js'
import { decodeRecord, readSibling } from './record-format.js'
import { type Sibling, writtenAtOf } from './record-state.js'

/**
 * Whether a replica that has `record` must refuse a conditional write (docs/internals/cluster/conditions.md#minting).
 * It must if the record has a write that the leader's read has not seen, or if the write is no revision and would
 * overwrite a later timestamp.
 */
export function isOutdated(
  write: ConditionalMint,
  context: Uint8Array | undefined,
  record: Uint8Array | undefined,
): boolean {
  const isNotEarlier = ({ stampMs, stampLogical }: Stamp): boolean =>
    write.origin === undefined && compareStamps(stampMs, stampLogical, write.stampMs, write.stampLogical) >= 0
  if (context !== undefined && isNotEarlier(decodeContext(context))) return true
  if (record === undefined) return false
  const seen = write.seen && decodeContext(write.seen)
  if (seen !== undefined && hasSeenRecord(write.seen!, record)) return isNotEarlier(seen)
  // A write up to the repaired time that the read has not seen was deleted, and the other replicas have purged it.
  const isUnseen = ({ actor, counter, stampMs }: Sibling): boolean =>
    stampMs > write.repairedMs && !covers(seen?.history ?? emptyVector, actor, counter)
  return decodeRecord(record).siblings.some((each) => isUnseen(each) || isNotEarlier(each))
}

/** Stands in for the hybrid clock when a write is minted whose timestamp another node has chosen. */
export const fixedStamp = ({ stampMs, stampLogical }: Stamp): StampSource => ({
  stampMs,
  stampLogical,
  tick() {},
  observe: () => true,
})

/**
 * Returns the timestamp of a conditional write. A revision has that of its origin, but at most `lagMs` before its own
 * time, because a new write must be above the fences.
 */
export function conditionalStamp({ stampMs, stampLogical, origin }: ConditionalMint, lagMs: number): StampSource {
  const revisedAt = { stampMs, stampLogical }
  if (origin === undefined) return fixedStamp(revisedAt)
  const isOld = compareStamps(origin.stampMs, origin.stampLogical, stampMs - lagMs, stampLogical) < 0
  return Object.assign(fixedStamp(isOld ? { stampMs: stampMs - lagMs, stampLogical } : origin), {
    revision: { origin, revisedAt },
  })
}

/** Whether the write keeps its place in the order under `lww`, even if its minter has a later one. */
export const hasChosenRank = ({
  conditional,
  stamp,
}: {
  conditional?: ConditionalMint | undefined
  stamp?: Stamp | undefined
}): boolean => stamp !== undefined || conditional?.origin !== undefined

/**
 * Whether the record has a write that ranks above a revision, and that descends from another origin. The revision then
 * succeeds although its read has missed that write, which replaces it.
 */
export function overtakes(
  record: Uint8Array,
  { stampMs, stampLogical, revision }: StampSource,
  { rule }: Resolution,
): boolean {
  if (revision === undefined || rule !== 'lww') return false
  const winner = readSibling(record, latestSiblingAt(record))
  const { actor, counter } = revision.origin
  return (
    (compareStamps(winner.stampMs, winner.stampLogical, stampMs, stampLogical) ||
      winner.actor - actor ||
      winner.counter - counter) > 0
  )
}

/** Describes the write that a revision of this record continues. */
export function foundWriteOf(record: Uint8Array | undefined, wallMs: number): FoundWrite {
  if (record === undefined) return { origin: noOrigin, latest: noOrigin }
  const origin = visibleSiblings(record, wallMs)[0] ?? readSibling(record, latestSiblingAt(record))
  return { origin, latest: writtenAtOf(origin) }
}

const noOrigin = { actor: 0, counter: 0, stampMs: 0, stampLogical: 0 }
