import { join } from 'node:path'
import { CaskadeError, CorruptionError, FilesLostError, NewerFormatError, WrongKeyError } from '../errors/errors.js'
import { InvariantError, invariant } from '../errors/invariant.js'
import { readWhole } from '../io/read-whole.js'
import type { AppendFile, Storage } from '../io/storage.js'
import { removeQuietly, writeWhole } from '../io/write-whole.js'
import { checkEdit } from './edit-invariants.js'
import { segmentPath } from './file-names.js'
import { FileWatch } from './file-watch.js'
import {
  currentName,
  decodeCurrent,
  decodeManifest,
  encodeCurrent,
  encodeEdit,
  encodeManifestHeader,
  manifestName,
} from './manifest-format.js'
import { applyEdit, emptyState, type ManifestEdit, type ManifestState, snapshotEdit } from './manifest-state.js'

/** A manifest is rotated once it exceeds both this size and four times its initial snapshot. */
const manifestBytesMin = 1 << 20

export interface LoadedManifest {
  state: ManifestState
  path: string
  /** The bytes after the last valid edit, which are either torn by a crash or corrupt. */
  tail: { offset: number; bytes: number }
}

/** Loads the manifest that CURRENT names. Returns `undefined` if the directory has neither CURRENT nor data files. */
export function readManifest(storage: Storage, directory: string): LoadedManifest | undefined {
  const current = join(directory, currentName)
  if (storage.size(current) === undefined) {
    const files = storage.list(directory).filter((name) => /\.(sst|log|data)$/.test(name))
    if (files.length === 0) return undefined
    throw new CorruptionError(
      current,
      0,
      `the file is missing, although the directory has ${files.length} data files (${files[0]}, …)`,
    )
  }
  const path = join(directory, decodeCurrent(readWhole(storage, current), current))
  if (storage.size(path) === undefined)
    throw new CorruptionError(path, 0, 'the file is missing, although CURRENT refers to it')
  const bytes = readWhole(storage, path)
  const { version, edits, end } = decodeManifest(bytes, path)
  if (edits.length === 0) throw new CorruptionError(path, end, 'it contains no complete manifest record')
  const state = { ...emptyState(), format: version }
  for (const edit of edits) applyEdit(state, edit)
  return { state, path, tail: { offset: end, bytes: bytes.length - end } }
}

/**
 * Owns the active manifest file and its in-memory `state`. Recovery creates it, and `LiveFiles` and
 * `SegmentPreallocator` append edits. Checkpoints and repairs use it to write a new manifest.
 *
 * An edit applies to `state` as soon as it is appended, and is durable after `sync`. Each manifest file starts with a
 * snapshot of the state, and only the process that created it appends to it. After a failed fsync or the loss of a
 * file, or once an invariant has broken, all further edits throw.
 */
export class ManifestLog {
  readonly state: ManifestState
  readonly #storage: Storage
  readonly #directory: string
  readonly #watch: FileWatch
  #onFailure: ((error: FilesLostError | InvariantError) => void) | undefined
  #stopTimer: (() => void) | undefined
  #file: AppendFile | undefined
  #path = ''
  /** Size of the manifest that `resume` adopted from an earlier process. */
  #resumedBytes = 0
  #bytesMax = manifestBytesMin
  /**
   * Whether the file may end with a partial edit. Its earlier edits are valid, but the next edit must start a new
   * manifest.
   */
  #torn = false
  /** Number of edits appended, and number of edits fsynced. */
  #appended = 0
  #synced = 0
  /**
   * The error with which all edits are rejected. A failed fsync is permanent, because the kernel reports lost data only
   * once and a retry would falsely succeed.
   */
  #failure: unknown
  /** The broken invariant with which all edits are rejected. Earlier edits are valid, and can still be fsynced. */
  #broken: InvariantError | undefined
  /** The counters of `state` when it was last written. */
  #written: Pick<ManifestState, 'nextFile' | 'sequence'>

  private constructor(storage: Storage, directory: string, state: ManifestState) {
    this.#storage = storage
    this.#directory = directory
    this.state = state
    this.#written = { nextFile: state.nextFile, sequence: state.sequence }
    this.#watch = new FileWatch(storage, directory)
  }

  /** Writes a new manifest for `state`, and points CURRENT at it. */
  static begin(storage: Storage, directory: string, state: ManifestState): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#begin()
    return log
  }

  /**
   * Adopts the existing manifest at `path`, which must match `state`, without writing. The first edit starts a new
   * manifest.
   */
  static resume(storage: Storage, directory: string, state: ManifestState, path: string): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#path = path
    log.#resumedBytes = storage.size(path) ?? 0
    return log
  }

  /** Creates an instance for a read-only store, on which every edit throws. */
  static readOnly(storage: Storage, directory: string, state: ManifestState): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#failure = new CaskadeError('CASKADE_READ_ONLY', `${directory} is open read-only`)
    return log
  }

  /**
   * Checks every second, until `close`, that the store's files are still in the directory. After a file is lost, all
   * edits throw. `onFailure` receives that error, and also the error of an edit that breaks an invariant.
   */
  watchFiles(onFailure: (error: FilesLostError | InvariantError) => void): void {
    // A read-only store does not watch its files.
    if (this.#failure !== undefined) return
    this.#onFailure = onFailure
    this.#stopTimer = this.#storage.every(1000, () => this.checkFiles())
  }

  /**
   * Checks that the manifest, the log and a batch of the store's other files are still in the directory. A lost file is
   * reported to the `watchFiles` callback instead of being thrown.
   */
  checkFiles(): void {
    if (this.#failure !== undefined) return
    try {
      this.checkLog()
      this.#check(() => this.#watch.checkSomeFinished(this.state))
    } catch (error) {
      if (!(error instanceof FilesLostError)) throw error
    }
  }

  /** Throws if the next open would not find the manifest or the log. */
  checkLog(): void {
    this.#check(() => this.#watch.checkLog(this.state, this.#path))
  }

  #check(check: () => void): void {
    try {
      check()
    } catch (error) {
      if (error instanceof FilesLostError && this.#failure === undefined) {
        this.#failure = error
        this.#onFailure?.(error)
      }
      throw error
    }
  }

  /** Rejects all further edits, because the state in memory may be wrong after a broken invariant. */
  refuseEdits(error: InvariantError): void {
    this.#broken ??= error
  }

  /** Throws unless `edit` may be written. */
  #admit(edit: ManifestEdit): void {
    this.#throwIfFailed()
    if (this.#broken !== undefined) throw this.#broken
    const { nextFile, sequence } = this.state
    const written = this.#written
    try {
      invariant(
        nextFile >= written.nextFile,
        'the next file number must not go back from %s to %s',
        written.nextFile,
        nextFile,
      )
      invariant(
        sequence >= written.sequence,
        'the flushed sequence must not go back from %s to %s',
        written.sequence,
        sequence,
      )
      checkEdit(this.state, edit)
    } catch (error) {
      if (error instanceof InvariantError) {
        this.refuseEdits(error)
        this.#onFailure?.(error)
      }
      throw error
    }
  }

  allocateFile(): number {
    return this.state.nextFile++
  }

  get path(): string {
    return this.#path
  }

  /** Whether this process has written a manifest of its own. */
  get hasBegun(): boolean {
    return this.#file !== undefined
  }

  /**
   * Rotates the manifest if that is due. Call it before allocating a file number for a log segment.
   *
   * Otherwise the rotation could happen between allocating the number and appending the edit that lists the segment.
   * The new manifest would then record the number as used, without listing the segment. If a power loss dropped that
   * edit, the next open would delete the segment as an orphan.
   */
  beginIfDue(): void {
    this.#admit({})
    this.#rotateIfDue()
  }

  #rotateIfDue(): void {
    // Check first that the directory has not been replaced by another store's.
    this.#check(() => this.#watch.checkDirectory())
    if (this.#file === undefined || this.#torn || this.#file.length > this.#bytesMax) this.#begin()
  }

  /**
   * Appends an edit and applies it to `state`. If the write fails, as on a full disk, the edit has no effect, and the
   * next call starts a new manifest.
   */
  append(edit: ManifestEdit): void {
    this.#admit(edit)
    this.#rotateIfDue()
    const fullEdit = { ...edit, nextFile: this.state.nextFile }
    const file = this.#file!
    try {
      file.append(encodeEdit(fullEdit, file.length))
    } catch (error) {
      this.#torn = true
      throw error
    }
    applyEdit(this.state, fullEdit)
    this.#written = { nextFile: this.state.nextFile, sequence: this.state.sequence }
    this.#appended++
    for (const number of edit.dropSegments ?? []) this.#watch.untrack(segmentPath(this.#directory, number))
    for (const { number, end } of edit.addSegments ?? []) {
      const path = segmentPath(this.#directory, number)
      if (end === undefined) this.#watch.track(path)
      else this.#watch.untrack(path)
    }
  }

  /**
   * Raises the format to at least `version` by writing and fsyncing a new manifest synchronously. If it throws, either
   * version may be current on disk.
   */
  raiseFormat(version: number): void {
    const { format } = this.state
    if (format >= version) return
    this.state.format = version
    try {
      this.rewrite()
    } catch (error) {
      this.state.format = format
      throw error
    }
  }

  /**
   * Reads CURRENT and the manifest back from disk. Returns an error if they are corrupt in a way that would keep a
   * restart from recovering the current state, and otherwise `undefined`.
   */
  findDamage(): CorruptionError | undefined {
    // A read-only store has no manifest path to check.
    if (this.#path === '') return undefined
    let read: LoadedManifest | undefined
    try {
      read = readManifest(this.#storage, this.#directory)
    } catch (error) {
      if (error instanceof CorruptionError) return error
      if (!(error instanceof NewerFormatError || error instanceof WrongKeyError)) throw error
      return new CorruptionError(this.#path, 0, 'its header has changed since the store was opened')
    }
    if (this.#torn) return undefined
    if (read?.path !== this.#path)
      return new CorruptionError(
        join(this.#directory, currentName),
        0,
        'it no longer refers to the manifest that the open store uses',
      )
    const { offset, bytes } = read.tail
    const isComplete =
      this.#file === undefined ? this.#storage.size(this.#path) === this.#resumedBytes : offset === this.#file.length
    return isComplete && bytes === 0
      ? undefined
      : new CorruptionError(this.#path, offset, 'its end is damaged or missing')
  }

  /**
   * Writes the in-memory state to a new manifest synchronously, and points CURRENT at it. If it throws, either manifest
   * may be current on disk.
   */
  rewrite(): void {
    this.#admit({})
    this.checkLog()
    try {
      this.#begin()
    } catch (error) {
      // CURRENT may already name the new file, so further edits to the old manifest could be lost.
      this.#torn = true
      throw error
    }
  }

  /**
   * Fsyncs the manifest synchronously. After an error the latest edits may be lost, so the caller must stop writing.
   */
  sync(): void {
    this.#throwIfFailed()
    if (this.#synced === this.#appended) return
    try {
      this.#file?.sync()
    } catch (error) {
      this.#failure = error
      throw error
    }
    this.#synced = this.#appended
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  async syncLater(): Promise<void> {
    this.#throwIfFailed()
    const file = this.#file
    const appended = this.#appended
    if (this.#synced >= appended) return
    try {
      await file?.syncLater()
      // Check again for a failure. The kernel reports a lost write only once, and may have reported it to a concurrent
      // `sync` call instead of this one.
      this.#throwIfFailed()
      this.#synced = Math.max(this.#synced, appended)
    } catch (error) {
      // Ignore the error if the manifest has since been replaced: its successor was fsynced with the full state.
      if (this.#file !== file) return
      this.#failure = error
      throw error
    }
  }

  close(): void {
    this.#stopTimer?.()
    this.#file?.close()
    this.#file = undefined
  }

  // Writes a new manifest and switches CURRENT to it. A crash before the rename leaves the old manifest current, so
  // that file is deleted last.
  #begin(): void {
    const storage = this.#storage
    const old = this.#path
    const name = manifestName(this.allocateFile())
    const path = join(this.#directory, name)
    storage.remove(path)
    const file = storage.create(path)
    let mayBeCurrent = false
    try {
      file.append(encodeManifestHeader(this.state.format))
      file.append(encodeEdit(snapshotEdit(this.state), file.length))
      file.sync()
      const temporary = join(this.#directory, `${currentName}.tmp`)
      storage.remove(temporary)
      writeWhole(storage, temporary, encodeCurrent(name))
      storage.syncDirectory(this.#directory)
      mayBeCurrent = true
      storage.rename(temporary, join(this.#directory, currentName))
      storage.syncDirectory(this.#directory)
    } catch (error) {
      file.close()
      // Delete the partial manifest. On a full disk every edit retries, and the leftovers would use up the remaining
      // space.
      if (!mayBeCurrent) removeQuietly(storage, path)
      throw error
    }
    this.#file?.close()
    this.#file = file
    this.#watch.untrack(old)
    this.#watch.track(path)
    this.#path = path
    this.#torn = false
    this.#bytesMax = Math.max(manifestBytesMin, 4 * file.length)
    this.#synced = this.#appended
    if (old !== '') storage.remove(old)
  }
}
