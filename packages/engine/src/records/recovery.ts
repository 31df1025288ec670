import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors.js'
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
import type { StoreEvent } from '../store.js'
import { RecordFile } from './record-file.js'

export interface RecoveredLog {
  manifest: ManifestLog
  /** Oldest first. All are synced, and listed with their ends. */
  files: RecordFile[]
  lostUnsynced: boolean
}

/**
 * Opens the segments of a record log. Those that are listed with an end are complete. The others are replayed, and
 * synced before the new manifest lists their ends. docs/engine/record-log.md has a table of what each crash leaves.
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
    // It has only a seal, because its first record did not fit.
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
      // Before it is mapped for reads: reading a page that was cut off after mapping kills the process.
      truncateAfter(storage, segment.path, walk.end)
      addFile(segment.number, walk.end)
    }
    state.segments = new Map(files.map(({ number, salt, end }) => [number, { number, salt, end }]))
    const last = files.at(-1)
    const end = last?.positionOf(last.end) ?? 0
    const lostUnsynced = unsyncedIn !== undefined && end < (storage.witnesses.read(unsyncedIn) ?? Infinity)
    const isLossStateStored = lostUnsynced || unsyncedIn === undefined
    // A loss stays noted until a record is committed. Without one, everything that there is has just been synced.
    if (!lostUnsynced) state.recordLog = {}
    const manifest = beginManifest(storage, directory, state, isLossStateStored && isUnchanged ? read : undefined)
    // Later records will lie beyond the end that this witness has.
    if (unsyncedIn !== undefined) storage.witnesses.remove(unsyncedIn)
    const details = { segments: files.length, lostUnsynced: lostUnsynced ? 1 : 0 }
    if (!isNew) onEvent({ level: 'info', name: 'recovered', details })
    return { manifest, files, lostUnsynced }
  } catch (error) {
    for (const file of files) file.release()
    throw error
  }
}
