import { invariant } from '../errors/invariant.js'
import type { ManifestEdit, ManifestState, SegmentEntry } from './manifest-state.js'

/**
 * Checks an edit that this process has made against the current state, before the edit is written. Edits that are
 * replayed from disk are input, and are not checked here. See docs/internals/engine/durability.md#invariants.
 */
export function checkEdit(state: ManifestState, edit: ManifestEdit): void {
  const droppedTables = checkDropped('table', state.tables, edit.dropTables)
  const droppedSegments = checkDropped('segment', state.segments, edit.dropSegments)
  checkDropped('retained segment', state.kept, edit.dropKept)
  const added = new Set<number>()
  const checkAdded = (number: number, mayBeLive: boolean): void => {
    const isLive = state.tables.has(number) || state.segments.has(number) || state.kept.has(number)
    invariant(mayBeLive || !isLive, 'a manifest edit must not add file %s, which is already live', number)
    invariant(!added.has(number), 'a manifest edit must not add file %s twice', number)
    invariant(number < state.nextFile, 'added file %s must be below the next file number %s', number, state.nextFile)
    added.add(number)
  }
  // A table that moves to another level is dropped and added by the same edit.
  for (const { number } of edit.addTables ?? []) checkAdded(number, droppedTables.has(number))
  for (const { number } of edit.addKept ?? []) {
    invariant(droppedSegments.has(number), 'segment %s must leave the log in the edit that retains it', number)
    checkAdded(number, true)
  }
  for (const segment of edit.addSegments ?? []) {
    const listed = state.segments.get(segment.number)
    checkAdded(segment.number, listed !== undefined && isEndOf(listed, segment) && !droppedSegments.has(listed.number))
    if (listed === undefined && segment.merged !== true) checkNewLogSegment(state, segment)
  }
}

function checkDropped(kind: string, live: ReadonlyMap<number, unknown>, numbers: readonly number[] = []): Set<number> {
  const dropped = new Set<number>()
  for (const number of numbers) {
    invariant(live.has(number), 'a manifest edit must drop only live files, but %s %s is not live', kind, number)
    invariant(!dropped.has(number), 'a manifest edit must not drop %s %s twice', kind, number)
    dropped.add(number)
  }
  return dropped
}

/** Whether `entry` only records the end offset of the `listed` segment, which has none yet. */
const isEndOf = (listed: SegmentEntry, entry: SegmentEntry): boolean =>
  listed.end === undefined && entry.end !== undefined && entry.salt === listed.salt

/** Recovery replays log segments in the order of their numbers, so that must be the order of their writes. */
function checkNewLogSegment({ segments }: ManifestState, { number, end }: SegmentEntry): void {
  invariant(end === undefined, 'a manifest edit must not record the end of segment %s, which is not live', number)
  for (const other of segments.values())
    invariant(
      other.merged === true || other.number < number,
      'new log segment %s must have a higher number than segment %s',
      number,
      other.number,
    )
}
