import { CaskadeError } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { replayLog } from '../log/replay.js'
import { sealBytes } from '../log/segment-format.js'
import { segmentPath } from '../manifest/file-names.js'
import { ManifestLog } from '../manifest/manifest-log.js'
import type { ManifestState } from '../manifest/manifest-state.js'
import { recordSequenceJump, type SequenceJumpInputs } from '../manifest/sequence-jump-policy.js'
import { beginManifest, readDirectory, unlistedSegments } from '../manifest/store-directory.js'
import type { StoreEvent } from '../store.js'
import { Memtable } from './memtable/memtable.js'

export interface RecoveredStore {
  manifest: ManifestLog
  /** Memtables of the segments found, oldest first. They take no writes. */
  memtables: Memtable[]
  /** The sequence of the newest record. */
  sequence: number
  /** New writes get sequences above it. */
  sequenceFloor: number
  /** The last process began a segment, and wrote nothing to it. */
  wasIdle: boolean
}

export interface RecoveryOptions {
  /** Change no file. */
  readOnly: boolean
  /**
   * Sync the segments found, so that the manifest can list them as whole. Otherwise their records are as durable as
   * before: a restart of the process changes nothing about that.
   */
  durable: boolean
  /** See `OpenOptions`. */
  sequenceMax: number | undefined
  /** Absent: the sequence goes on without a gap. */
  jumpInputs: Pick<SequenceJumpInputs, 'nowMs' | 'random'> | undefined
  onEvent: (event: StoreEvent) => void
}

/**
 * Brings a directory back to its last consistent state. docs/engine/durability.md has a table of what each crash
 * leaves.
 *
 * 1. CURRENT names the manifest, whose edits give the live tables and segments. Each must exist.
 * 2. The log is replayed.
 * 3. A new manifest with this state comes into force. Then files that it does not list are removed.
 * 4. The last segment is sealed. Segments that were written after its end, if that was lost, must be gone by then.
 */
export function recover(storage: Storage, directory: string, options: RecoveryOptions): RecoveredStore {
  const { readOnly, onEvent, sequenceMax = Infinity } = options
  // Only the manifest tells where the log was cut, and it lists the end of a segment only after a sync.
  const durable = options.durable || sequenceMax < Infinity
  const { state, isNew, manifest: loadedManifest } = readDirectory(storage, directory, 'lsm', readOnly)
  const flushedSequence = Math.max(
    state.sequence,
    ...[...state.tables.values()].map(({ largestSequence }) => largestSequence),
  )
  if (flushedSequence > sequenceMax)
    throw new CaskadeError(
      'CASKADE_TOO_OLD',
      `${directory} cannot go back to sequence ${sequenceMax} (sequenceMax): its tables have writes up to ${flushedSequence}. ` +
        'Open it without sequenceMax, or restore an older copy',
    )
  dropMissingRetained(storage, directory, state, onEvent)
  const numbers = [...new Set([...state.segments.keys(), ...unlistedSegments(storage, directory, state)])]
  const replayed = replayLog(
    storage,
    directory,
    numbers.sort((a, b) => a - b),
    state.segments,
    onEvent,
    ({ number, file, salt, watermark, limit }) => {
      const { memtable, walk } = Memtable.replay(number, file, salt, watermark, limit)
      return { walk, index: memtable }
    },
    sequenceMax,
  )
  const memtables = replayed.map(({ index }) => index)
  const sequence = Math.max(flushedSequence, ...memtables.map(({ largestSequence }) => largestSequence))
  const wasIdle = [...state.segments.keys()].some((number) => number > (memtables.at(-1)?.number ?? 0))
  const { jumpInputs } = options
  const sequenceFloor = jumpInputs
    ? recordSequenceJump(state, { ...jumpInputs, sequence, isNew, hasCrashed: numbers.length > 0 }).to
    : 0
  let manifest: ManifestLog | undefined
  try {
    for (const memtable of memtables) {
      const hasListedEnd = state.segments.get(memtable.number)?.end !== undefined
      if (durable && !readOnly) memtable.file.sync()
      if (hasListedEnd || (durable && !readOnly)) memtable.markSynced(memtable.end)
    }
    state.segments = new Map(
      memtables.map(({ number, salt, end, syncedEnd }) => [
        number,
        syncedEnd < end ? { number, salt } : { number, salt, end },
      ]),
    )
    manifest = readOnly
      ? ManifestLog.readOnly(storage, directory, state)
      : beginManifest(storage, directory, state, memtables.length === 0 ? loadedManifest : undefined)
    if (!readOnly) for (const memtable of memtables) sealOnDisk(storage, memtable)
  } catch (error) {
    manifest?.close()
    for (const memtable of memtables) memtable.release()
    throw error
  }
  const details = { tables: state.tables.size, segments: state.segments.size, sequence }
  if (!isNew) onEvent({ level: 'info', name: 'recovered', details })
  return { manifest, memtables, sequence, sequenceFloor, wasIdle }
}

/**
 * Drops kept segments whose files are missing. Their records are in tables too, so no data is lost. But `changes` can
 * no longer begin before the end of such a segment.
 */
function dropMissingRetained(
  storage: Storage,
  directory: string,
  state: ManifestState,
  onEvent: (event: StoreEvent) => void,
): void {
  for (const number of [...state.kept.keys()]) {
    const file = segmentPath(directory, number)
    if (storage.size(file) !== undefined) continue
    state.kept.delete(number)
    onEvent({ level: 'warn', name: 'changes-lost', details: { file } })
  }
}

/** Seals a segment, or the next open would think that its end was lost. One whose end is listed needs no seal. */
function sealOnDisk(storage: Storage, memtable: Memtable): void {
  if (memtable.isSealed || memtable.syncedEnd === memtable.end) return
  const file = storage.resumeSegment(memtable.file.path, memtable.end + sealBytes)
  try {
    memtable.sealIn(file)
  } finally {
    file.close()
  }
}
