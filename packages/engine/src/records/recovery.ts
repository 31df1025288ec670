import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { openSynced, replayLog } from '../log/replay.js'
import { frameHeaderBytes, framesStart, recordHeaderBytes } from '../log/segment-format.js'
import { walkFrames } from '../log/segment-frames.js'
import { type ReadWindow, truncateAfter } from '../log/segment-reader.js'
import { nextFrame, walkReadable } from '../log/segment-salvage.js'
import { segmentPath } from '../manifest/file-names.js'
import type { ManifestLog } from '../manifest/manifest-log.js'
import { beginManifest, readDirectory, segmentsWithoutEnd } from '../manifest/store-directory.js'
import { RecordFile } from './record-file.js'

export interface RecoveredLog {
  manifest: ManifestLog
  /** The segments, oldest first. All are fsynced, and the manifest lists their end offsets. */
  files: RecordFile[]
  lostUnsynced: boolean
}

/**
 * Recovers a record log and opens its segments. A segment whose end offset is in the manifest is complete. The others
 * are replayed, and fsynced before the new manifest lists their ends. See docs/internals/engine/record-log.md for what
 * survives each kind of crash.
 */
export async function recover(
  storage: Storage,
  directory: string,
  window: ReadWindow,
  onEvent: (event: StoreEvent) => void,
  skipsDamage: boolean,
): Promise<RecoveredLog> {
  const { state, isNew, manifest: read } = readDirectory(storage, directory, 'record log', false)
  const { unsyncedIn } = state.recordLog ?? {}
  const files: RecordFile[] = []
  const addFile = (number: number, end: number) => {
    const first = framesStart + frameHeaderBytes
    // Skip a segment without records. It holds only an end marker, because its first record did not fit.
    if (end < first + recordHeaderBytes) return
    const path = segmentPath(directory, number)
    const { source, salt } = openSynced(storage, path, { ...state.segments.get(number)!, end })
    const file = new RecordFile({ number, salt }, source, window, { end })
    files.push(file)
    try {
      file.locate(first)
    } catch (error) {
      if (!skipsDamage || !(error instanceof CorruptionError)) throw error
      const bytes = readWhole(forSalvage(storage), path, end)
      const readable = nextFrame({ bytes, view: viewOf(bytes) }, salt, framesStart, end)
      if (readable < end) file.locate(readable + frameHeaderBytes)
    }
  }
  try {
    for (const { number, end } of state.segments.values()) if (end !== undefined) addFile(number, end)
    const numbers = segmentsWithoutEnd(storage, directory, state)
    const replayed = replayLog(storage, directory, numbers, state.segments, onEvent, (recovered) => {
      const { file, salt, path, limit, syncedEnd } = recovered
      const segment = { bytes: file.bytes, view: viewOf(file.bytes) }
      const walk = walkFrames(segment, salt, path, limit, () => {})
      const isDamaged = walk.end < syncedEnd && skipsDamage
      return { walk: isDamaged ? walkReadable(segment, salt, syncedEnd) : walk, index: undefined }
    })
    try {
      for (const { segment } of replayed) await segment.file.syncLater()
    } finally {
      for (const { segment } of replayed) segment.file.close()
    }
    const isUnchanged = replayed.length === 0 && files.length === state.segments.size
    for (const { segment, walk } of replayed) {
      state.segments.set(segment.number, { number: segment.number, salt: segment.salt })
      // Truncate before mapping the file for reads, because touching a page truncated after mapping raises SIGBUS.
      truncateAfter(storage, segment.path, walk.end)
      addFile(segment.number, walk.end)
    }
    state.segments = new Map(files.map(({ number, salt, end }) => [number, { number, salt, end }]))
    const last = files.at(-1)
    const end = last?.positionOf(last.end) ?? 0
    const lostUnsynced = unsyncedIn !== undefined && end < (storage.witnesses.read(unsyncedIn) ?? Infinity)
    const isLossStateStored = lostUnsynced || unsyncedIn === undefined
    // If commits may have been lost, keep the manifest's marker for unsynced commits (`unsyncedIn`), so that later
    // opens also report the loss, until the next commit. Otherwise clear it, since all records have just been fsynced.
    if (!lostUnsynced) state.recordLog = {}
    const manifest = beginManifest(storage, directory, state, isLossStateStored && isUnchanged ? read : undefined)
    // Delete the shared memory cell in which the previous process stored the log's end position, because that position
    // does not cover the records appended from now on.
    if (unsyncedIn !== undefined) storage.witnesses.remove(unsyncedIn)
    const details = { segments: files.length, lostUnsynced: lostUnsynced ? 1 : 0 }
    if (!isNew) onEvent({ level: 'info', name: 'recovered', details })
    return { manifest, files, lostUnsynced }
  } catch (error) {
    for (const file of files) file.release()
    throw error
  }
}
