import { join } from 'node:path'
import { CaskadeError, CorruptionError, FilesLostError, NewerFormatError, WrongKeyError } from '../errors.js'
import { readWhole } from '../io/read-whole.js'
import type { AppendFile, Storage } from '../io/storage.js'
import { removeQuietly, writeWhole } from '../io/write-whole.js'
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

/**
 * A manifest longer than this, and than four snapshots of the state, is replaced by a new one that begins with a
 * snapshot.
 */
const manifestBytesMin = 1 << 20

export interface LoadedManifest {
  state: ManifestState
  path: string
  /** Bytes after the last whole edit: torn by a crash, or damaged. */
  tail: { offset: number; bytes: number }
}

/** The state that CURRENT points at; `undefined` in a directory that was never a store. */
export function readManifest(storage: Storage, directory: string): LoadedManifest | undefined {
  const current = join(directory, currentName)
  if (storage.size(current) === undefined) {
    const files = storage.list(directory).filter((name) => /\.(sst|log|data)$/.test(name))
    if (files.length === 0) return undefined
    throw new CorruptionError(current, 0, `it is missing, but ${files.length} data files are here (${files[0]}, …)`)
  }
  const path = join(directory, decodeCurrent(readWhole(storage, current), current))
  if (storage.size(path) === undefined) throw new CorruptionError(path, 0, 'CURRENT names it, but it is missing')
  const bytes = readWhole(storage, path)
  const { version, edits, end } = decodeManifest(bytes, path)
  if (edits.length === 0) throw new CorruptionError(path, end, 'it holds no whole edit')
  const state = { ...emptyState(), format: version }
  for (const edit of edits) applyEdit(state, edit)
  return { state, path, tail: { offset: end, bytes: bytes.length - end } }
}

/** The manifest in force, and its state in memory. An edit is in effect once appended, and durable after `sync`. */
export class ManifestLog {
  readonly state: ManifestState
  readonly #storage: Storage
  readonly #directory: string
  readonly #watch: FileWatch
  #onLost: ((error: FilesLostError) => void) | undefined
  #stopTimer: (() => void) | undefined
  #file: AppendFile | undefined
  #path = ''
  /** Of a manifest that an earlier process has written. */
  #resumedBytes = 0
  #bytesMax = manifestBytesMin
  /** The file may end with part of an edit. Nothing may be appended to it, but the edits before are valid. */
  #torn = false
  /** Edits appended, and how many of them a sync has covered. */
  #appended = 0
  #synced = 0
  /**
   * Why no edit can be made. A failed sync is permanent: the kernel reports lost data once, and a second sync would
   * succeed without it.
   */
  #failure: unknown

  private constructor(storage: Storage, directory: string, state: ManifestState) {
    this.#storage = storage
    this.#directory = directory
    this.state = state
    this.#watch = new FileWatch(storage, directory)
  }

  /** Begins a new manifest from a state and puts it in force. */
  static begin(storage: Storage, directory: string, state: ManifestState): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#begin()
    return log
  }

  /** Leaves the manifest `path`, which has this state, in force. The first edit begins a new one. */
  static resume(storage: Storage, directory: string, state: ManifestState, path: string): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#path = path
    log.#resumedBytes = storage.size(path) ?? 0
    return log
  }

  /** For a store that is open for reading only: every edit throws. */
  static readOnly(storage: Storage, directory: string, state: ManifestState): ManifestLog {
    const log = new ManifestLog(storage, directory, state)
    log.#failure = new CaskadeError('CASKADE_READ_ONLY', `${directory} is open for reading only`)
    return log
  }

  /** Until `close`, looks every second whether the files are still in the directory. After a loss no edit can be made. */
  watchFiles(onLost: (error: FilesLostError) => void): void {
    // Open for reading only.
    if (this.#failure !== undefined) return
    this.#onLost = onLost
    this.#stopTimer = this.#storage.everySecond(() => this.checkFiles())
  }

  /** The same, now. Does not throw. */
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
        this.#onLost?.(error)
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

  /** Whether this process has begun a manifest. */
  get hasBegun(): boolean {
    return this.#file !== undefined
  }

  /**
   * Call before `allocateFile` for a segment. A manifest that begins between `allocateFile` and the edit that lists
   * the segment would record the number as used: if a power cut then lost the edit, the next open would remove the
   * segment as a stray.
   */
  beginIfDue(): void {
    this.#throwIfFailed()
    // The directory may be another store's by now.
    this.#check(() => this.#watch.checkDirectory())
    if (this.#file === undefined || this.#torn || this.#file.length > this.#bytesMax) this.#begin()
  }

  /** Throws (a full disk) with nothing changed; the next call then begins a new manifest. */
  append(edit: ManifestEdit): void {
    this.beginIfDue()
    const fullEdit = { ...edit, nextFile: this.state.nextFile }
    const file = this.#file!
    try {
      file.append(encodeEdit(fullEdit, file.length))
    } catch (error) {
      this.#torn = true
      throw error
    }
    applyEdit(this.state, fullEdit)
    this.#appended++
    for (const number of edit.dropSegments ?? []) this.#watch.untrack(segmentPath(this.#directory, number))
    for (const { number, end } of edit.addSegments ?? []) {
      const path = segmentPath(this.#directory, number)
      if (end === undefined) this.#watch.track(path)
      else this.#watch.untrack(path)
    }
  }

  /** Puts a manifest of at least this version in force, on disk. Blocks. If it throws, either version may be in force. */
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

  /** Reads CURRENT and the manifest as the next open would. Returns why that would not find the state in memory. */
  findDamage(): CorruptionError | undefined {
    // Open for reading only.
    if (this.#path === '') return undefined
    let read: LoadedManifest | undefined
    try {
      read = readManifest(this.#storage, this.#directory)
    } catch (error) {
      if (error instanceof CorruptionError) return error
      if (!(error instanceof NewerFormatError || error instanceof WrongKeyError)) throw error
      return new CorruptionError(this.#path, 0, 'its header has changed')
    }
    if (this.#torn) return undefined
    if (read?.path !== this.#path)
      return new CorruptionError(join(this.#directory, currentName), 0, 'it does not name the manifest in use')
    const { offset, bytes } = read.tail
    const isComplete =
      this.#file === undefined ? this.#storage.size(this.#path) === this.#resumedBytes : offset === this.#file.length
    return isComplete && bytes === 0
      ? undefined
      : new CorruptionError(this.#path, offset, 'its end is damaged or missing')
  }

  /** Puts a new manifest with the state in memory in force, on disk. Blocks. If it throws, either one may be in force. */
  rewrite(): void {
    this.#throwIfFailed()
    this.checkLog()
    try {
      this.#begin()
    } catch (error) {
      // CURRENT may name the new file already: an edit in the old one would be lost.
      this.#torn = true
      throw error
    }
  }

  /** Blocks. An error means that the last edits may be lost: the caller must not go on writing. */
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
      // The kernel may have reported lost data to a `sync` in the meantime, and only there.
      this.#throwIfFailed()
      this.#synced = Math.max(this.#synced, appended)
    } catch (error) {
      // A manifest that has been replaced since: its successor was synced whole.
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

  // Crash windows: before the rename the old manifest is in force, which is why its file is removed last.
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
      // On a full disk each edit tries again, and the files of all attempts would take the last space.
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
