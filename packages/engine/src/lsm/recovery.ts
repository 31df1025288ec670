import { CaskadeError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { replayLog } from '../log/replay.js'
import { sealBytes } from '../log/segment-format.js'
import { segmentPath } from '../manifest/file-names.js'
import { ManifestLog } from '../manifest/manifest-log.js'
import type { ManifestState } from '../manifest/manifest-state.js'
import { recordSequenceJump, type SequenceJumpInputs } from '../manifest/sequence-jump-policy.js'
import { beginManifest, readDirectory, unlistedSegments } from '../manifest/store-directory.js'
import { Memtable } from './memtable/memtable.js'
import { overlapDamage } from './overlap-damage.js'

export interface RecoveredStore {
  manifest: ManifestLog
  /** The memtables replayed from the log, oldest first. They accept no further writes. */
  memtables: Memtable[]
  /** The sequence of the newest record. */
  sequence: number
  /** New writes get sequences above this value. */
  sequenceFloor: number
  /** Whether the previous process started a segment but wrote nothing to it. */
  wasIdle: boolean
}

export interface RecoveryOptions {
  /** Whether to recover in memory only, without changing any file. */
  readOnly: boolean
  /**
   * Whether to fsync the replayed segments, so that the manifest can record their end offsets. Otherwise their records
   * remain only as durable as they were before the restart.
   */
  durable: boolean
  /** Writes after this sequence are discarded. See `OpenOptions.sequenceMax`. */
  sequenceMax: number | undefined
  /**
   * The inputs for choosing how many sequence numbers the store skips when it opens. Skipping keeps record versions,
   * which can be sequence numbers, unique across restarts. If `undefined`, no numbers are skipped.
   */
  jumpInputs: Pick<SequenceJumpInputs, 'nowMs' | 'random'> | undefined
  onEvent: (event: StoreEvent) => void
}

/**
 * Recovers a directory to its last consistent state, for `LsmStore.open`. docs/internals/engine/durability.md lists
 * what a crash at each point leaves behind.
 *
 * 1. Read the manifest that CURRENT names, to get the live tables and log segments. Each must exist.
 * 2. Replay the log.
 * 3. Install a new manifest with the recovered state, then delete the files that it does not list.
 * 4. Write the last segment's end marker. If its tail was lost, all later segments must be deleted before this.
 */
export function recover(storage: Storage, directory: string, options: RecoveryOptions): RecoveredStore {
  const { readOnly, onEvent, sequenceMax = Infinity } = options
  // With `sequenceMax`, always fsync the log. Later writes are discarded only by recording an earlier end offset for
  // their segment in the manifest, and the manifest may record an end offset only for an fsynced segment.
  const durable = options.durable || sequenceMax < Infinity
  const { state, isNew, manifest: loadedManifest } = readDirectory(storage, directory, 'lsm', readOnly)
  const damage = overlapDamage(directory, state.tables.values())
  if (damage !== undefined) throw damage
  const flushedSequence = Math.max(
    state.sequence,
    ...[...state.tables.values()].map(({ largestSequence }) => largestSequence),
  )
  if (flushedSequence > sequenceMax)
    throw new CaskadeError(
      'CASKADE_TOO_OLD',
      `${directory} cannot be rolled back to sequence ${sequenceMax} (sequenceMax): its tables contain ` +
        `writes up to ${flushedSequence}. Open it without sequenceMax, or restore an older copy`,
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
  const wasIdle = state.segments.keys().some((number) => number > (memtables.at(-1)?.number ?? 0))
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
 * Flushed log segments can be retained for the `changes` feed. This removes from the manifest state any such segment
 * whose file is missing. No data is lost, because its records are also in tables, but the feed can then start only
 * after that segment.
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

/**
 * Writes the end marker (seal) of a replayed log segment. Without the marker, the next open would assume that the
 * segment's last records were lost. No marker is needed if the manifest records the segment's end offset.
 */
function sealOnDisk(storage: Storage, memtable: Memtable): void {
  if (memtable.isSealed || memtable.syncedEnd === memtable.end) return
  const file = storage.resumeSegment(memtable.file.path, memtable.end + sealBytes)
  try {
    memtable.sealIn(file)
  } finally {
    file.close()
  }
}
