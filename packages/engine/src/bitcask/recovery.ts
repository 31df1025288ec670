import { viewOf } from '../bytes/bytes.js'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { ReadFile, SegmentFile, Storage } from '../io/storage.js'
import { openSynced, replayLog } from '../log/replay.js'
import { walkFrames } from '../log/segment-frames.js'
import { type ReadWindow, truncateAfter } from '../log/segment-reader.js'
import { dataPath, hintPath, keydirPath } from '../manifest/file-names.js'
import { ManifestLog } from '../manifest/manifest-log.js'
import type { BitcaskMetadata, ManifestState, SegmentEntry } from '../manifest/manifest-state.js'
import { recordSequenceJump, type SequenceJumpInputs } from '../manifest/sequence-jump-policy.js'
import { beginManifest, readDirectory, segmentsWithoutEnd } from '../manifest/store-directory.js'
import { DataFile } from './data-file.js'
import type { FileTable } from './file-table.js'
import { buildHint, HintBuilder } from './hint-builder.js'
import { HintReader, hintFileBytes } from './hint-format.js'
import type { Keydir } from './keydir/keydir.js'
import { KeydirSnapshotReader } from './keydir-snapshot.js'
import type { SnapshotFile, SnapshotHead } from './keydir-snapshot-format.js'
import { type HintedFile, loadKeydir } from './load-keydir.js'

export interface RecoveredStore {
  manifest: ManifestLog
  /** Data files whose hint file is missing or corrupt, and must be written. */
  unhinted: DataFile[]
  /** Sequence of the newest write. */
  sequence: number
  /** New writes get sequences above this value. */
  sequenceFloor: number
}

export interface RecoveryTarget {
  files: FileTable
  keydir: Keydir
  window: ReadWindow
  /** Generates a new store's secret for the keyed hash that identifies keys in hint files. */
  secret: () => readonly [number, number]
  readOnly: boolean
  /**
   * The time and random number that decide how many sequence numbers the store skips after opening. Skipping prevents
   * the reuse of numbers that a power loss or restore has lost, since they serve as record versions. If `undefined`,
   * none are skipped.
   */
  jumpInputs: Pick<SequenceJumpInputs, 'nowMs' | 'random'> | undefined
  onEvent: (event: StoreEvent) => void
}

/**
 * Opens a directory's data files and loads the keydir. docs/internals/engine/durability.md lists what each kind of
 * crash leaves behind.
 *
 * 1. Read the manifest that CURRENT names. Every data file that it lists must exist. A file with a recorded end offset
 *    is finalized, and fsynced up to that offset.
 * 2. Replay and fsync the remaining files, which form the log.
 * 3. Load the keydir from the snapshot of the last close, if it is intact and covers exactly these files. Otherwise
 *    load it from the hints, reading a data file only where its hint is missing or corrupt.
 * 4. Replace the manifest with a new one for this state, and then delete unlisted files.
 *
 * A keydir snapshot is valid only until the first write. The new manifest omits it, and must be durable before anything
 * is written to the store. After a clean close, creating that manifest is deferred to the first write.
 */
export async function recover(storage: Storage, directory: string, target: RecoveryTarget): Promise<RecoveredStore> {
  const { files, keydir, readOnly, onEvent } = target
  const { state, isNew, manifest: loadedManifest } = readDirectory(storage, directory, 'bitcask', readOnly)
  state.bitcask = { secret: state.bitcask?.secret ?? target.secret() }
  const recovery = new Recovery(storage, directory, target, state, state.bitcask)
  try {
    const { sequence, unhinted, source } = recovery.fromSnapshot() ?? (await recovery.fromHints())
    const { jumpInputs } = target
    const hasCrashed = segmentsWithoutEnd(storage, directory, state).length > 0
    const sequenceFloor = jumpInputs ? recordSequenceJump(state, { ...jumpInputs, sequence, isNew, hasCrashed }).to : 0
    const listed = [...state.segments.values()]
    const isUnchanged =
      listed.length === [...files].length &&
      listed.every(({ end }) => end !== undefined) &&
      (state.keydir === undefined || source === 'snapshot')
    state.segments = new Map(
      [...files].map(({ number, salt, end, merged }) => [number, { number, salt, end, ...(merged && { merged }) }]),
    )
    const manifest = readOnly
      ? ManifestLog.readOnly(storage, directory, state)
      : beginManifest(storage, directory, state, isUnchanged ? loadedManifest : undefined)
    const details = { files: state.segments.size, keys: keydir.size, sequence, source }
    if (!isNew) onEvent({ level: 'info', name: 'recovered', details })
    return { manifest, unhinted, sequence, sequenceFloor }
  } catch (error) {
    for (const file of [...files]) files.release(file)
    throw error
  }
}

interface LoadedKeydir {
  unhinted: DataFile[]
  sequence: number
  source: 'snapshot' | 'hints'
}

/** Opens the data files and loads the keydir for `recover`, from either the keydir snapshot or the hints. */
class Recovery {
  readonly #storage: Storage
  readonly #directory: string
  readonly #target: RecoveryTarget
  readonly #state: ManifestState
  readonly #metadata: BitcaskMetadata
  /** Hints that were built in memory while replaying log segments. */
  readonly #builtHints = new Map<DataFile, Uint8Array>()
  /** Replayed segments whose fsync is in flight. */
  readonly #syncing: { segment: SegmentFile; done: Promise<void> }[] = []
  /** Mapped hint files, which are read in place and closed once the keydir is loaded. */
  readonly #openHints: ReadFile[] = []

  constructor(
    storage: Storage,
    directory: string,
    target: RecoveryTarget,
    state: ManifestState,
    metadata: BitcaskMetadata,
  ) {
    this.#storage = storage
    this.#directory = directory
    this.#target = target
    this.#state = state
    this.#metadata = metadata
  }

  /** Loads the keydir from the snapshot of the last close. Returns `undefined` if there is no usable snapshot. */
  fromSnapshot(): LoadedKeydir | undefined {
    const head = this.#restoreKeydir()
    if (head === undefined) return undefined
    const { files } = this.#target
    files.reserveIndices(new Set(head.files.map(({ index }) => index)))
    this.#openFinalized(new Map(head.files.map((file) => [file.number, file])))
    const unhinted = [...files].filter(
      ({ number, summary }) => this.#storage.size(hintPath(this.#directory, number)) !== hintFileBytes(summary.records),
    )
    return { sequence: Math.max(this.#state.sequence, head.sequence), unhinted, source: 'snapshot' }
  }

  #restoreKeydir(): SnapshotHead | undefined {
    const listed = this.#state.keydir
    if (listed === undefined || segmentsWithoutEnd(this.#storage, this.#directory, this.#state).length > 0)
      return undefined
    const path = keydirPath(this.#directory, listed.number)
    try {
      using reader = new KeydirSnapshotReader(this.#storage, path, listed)
      requireSameFiles(reader.head.files, this.#state, path)
      reader.restore(this.#target.keydir)
      return reader.head
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#target.onEvent({ level: 'warn', name: 'keydir-unusable', details: { file: path, reason: error.message } })
      return undefined
    }
  }

  async fromHints(): Promise<LoadedKeydir> {
    this.#openFinalized()
    try {
      this.#replay()
      const { hinted, unhinted } = this.#hints()
      loadKeydir(this.#target.keydir, hinted)
      const sequence = Math.max(this.#state.sequence, ...hinted.map(({ hint }) => hint.summary.largestSequence))
      for (const { done } of this.#syncing) await done
      return { sequence, unhinted, source: 'hints' }
    } finally {
      await Promise.allSettled(this.#syncing.map(({ done }) => done))
      for (const { segment } of this.#syncing) segment.close()
      for (const hint of this.#openHints) hint.close()
    }
  }

  #addFile(entry: SegmentEntry, salt: number, source: ReadFile, end: number, snapshotFile?: SnapshotFile): DataFile {
    const { files, window } = this.#target
    const index = snapshotFile?.index ?? files.reserve()
    const identity = { number: entry.number, index, merged: entry.merged ?? false, salt }
    const file = new DataFile(identity, source, window, { end })
    file.isFinalized = true
    if (snapshotFile !== undefined) {
      const { summary, liveBytes, pinnedBytes, pinnedBy } = snapshotFile
      Object.assign(file, { summary, liveBytes, pinnedBytes, pinnedBy })
    }
    files.add(file)
    return file
  }

  /** Opens the finalized files. Their records are verified later, when they are read. */
  #openFinalized(snapshotFiles?: ReadonlyMap<number, SnapshotFile>): void {
    for (const entry of this.#state.segments.values()) {
      if (entry.end === undefined) continue
      const path = dataPath(this.#directory, entry.number, entry.merged ?? false)
      const { source, salt } = openSynced(this.#storage, path, entry)
      try {
        this.#addFile(entry, salt, source, entry.end, snapshotFiles?.get(entry.number))
      } catch (error) {
        source.close()
        throw error
      }
    }
  }

  #replay(): void {
    const { segments } = this.#state
    const { onEvent, readOnly } = this.#target
    const numbers = segmentsWithoutEnd(this.#storage, this.#directory, this.#state)
    const replayed = replayLog(this.#storage, this.#directory, numbers, segments, onEvent, (segment) => {
      const { file, salt, path, limit } = segment
      const builder = new HintBuilder(this.#metadata.secret)
      const source = { bytes: file.bytes, view: viewOf(file.bytes) }
      const walk = walkFrames(source, salt, path, limit, (offset) => builder.add(source, offset, offset))
      return { walk, index: builder }
    })
    // The new manifest records the end offsets of these files, so they must be durable first. The fsyncs run in the
    // background, because they can take as long as the rest of the open.
    for (const { segment } of replayed)
      this.#syncing.push({ segment: segment.file, done: readOnly ? Promise.resolve() : segment.file.syncLater() })
    for (const { segment, walk, index: builder } of replayed) {
      const { number, salt, path } = segment
      // Truncate the file before mapping it for reads. Reading a page that was truncated after mapping kills the
      // process.
      if (!readOnly) truncateAfter(this.#storage, path, walk.end)
      const file = this.#addFile({ number, salt }, salt, this.#storage.open(path), walk.end)
      this.#builtHints.set(file, builder.finish(idOf(file)))
    }
  }

  #hints(): { hinted: HintedFile[]; unhinted: DataFile[] } {
    const unhinted: DataFile[] = []
    const hinted: HintedFile[] = []
    for (const file of this.#target.files) {
      const path = hintPath(this.#directory, file.number)
      const stored = this.#builtHints.has(file) ? undefined : this.#readHint(file, path)
      const hint = stored ?? new HintReader(this.#builtHints.get(file) ?? this.#hintFromData(file), idOf(file), path)
      if (stored === undefined) unhinted.push(file)
      file.summary = hint.summary
      hinted.push({ file, hint })
    }
    return { hinted, unhinted }
  }

  #readHint(file: DataFile, path: string): HintReader | undefined {
    try {
      if (this.#storage.size(path) === undefined) throw new CaskadeError('CASKADE_IO', `${path} is missing`)
      return new HintReader(this.#hintBytes(path), idOf(file), path)
    } catch (error) {
      if (!(error instanceof CaskadeError) || error.code === 'CASKADE_NEWER_FORMAT') throw error
      this.#target.onEvent({ level: 'warn', name: 'hint-unusable', details: { file: path, reason: error.message } })
      return undefined
    }
  }

  #hintBytes(path: string): Uint8Array {
    const file = this.#storage.open(path)
    if (file.mapping !== undefined && file.isReadable?.(0, file.size) !== false) {
      this.#openHints.push(file)
      return file.mapping
    }
    file.close()
    return readWhole(this.#storage, path)
  }

  #hintFromData(file: DataFile): Uint8Array {
    const bytes = readWhole(this.#storage, file.path, file.end)
    return buildHint({ bytes, view: viewOf(bytes) }, idOf(file), this.#metadata.secret, file.path)
  }
}

const idOf = ({ number, salt, end }: DataFile) => ({ number, salt, end })

/** Throws unless the snapshot and the manifest list the same data files. */
function requireSameFiles(files: readonly SnapshotFile[], { segments }: ManifestState, path: string): void {
  const same = files.every(({ number, salt, end, merged }) => {
    const listed = segments.get(number)
    return listed?.salt === salt && listed.end === end && (listed.merged ?? false) === merged
  })
  if (!same || files.length !== segments.size)
    throw new CorruptionError(path, 32, 'it describes different data files than the manifest lists')
}
