import { join } from 'node:path'
import { CaskadeError, FilesLostError } from '../errors/errors.js'
import type { Storage } from '../io/storage.js'
import { dataPath, lockPath, segmentPath, tablePath } from './file-names.js'
import { currentName } from './manifest-format.js'
import type { ManifestState } from './manifest-state.js'

/** Number of immutable files checked per call. Each check takes a few microseconds. */
const filesPerCheck = 64

/**
 * Detects that an open store's files were deleted, moved or replaced. Writers would not notice otherwise, because
 * writes and fsyncs on a deleted file succeed. `ManifestLog` owns this watcher, and runs its checks every second and
 * after each fsync of the log.
 *
 * A file being written must keep its identity (inode). An immutable file only has to exist, because a copy is
 * equivalent. A failed check throws `FilesLostError`.
 */
export class FileWatch {
  readonly #storage: Storage
  readonly #directory: string
  readonly #lock: string
  /** The `Storage.identify` result of each file being written, keyed by path. */
  readonly #written = new Map<string, string>()
  #unchecked: Iterator<string, undefined> | undefined

  constructor(storage: Storage, directory: string) {
    this.#storage = storage
    this.#directory = directory
    this.#lock = lockPath(directory)
    this.track(this.#lock)
  }

  /** Records the identity of a file that this process is about to write. */
  track(path: string): void {
    const identity = this.#identify(path)
    if (typeof identity === 'string') this.#written.set(path, identity)
  }

  untrack(path: string): void {
    this.#written.delete(path)
  }

  /** Throws unless the directory still contains the lock file that this process locked. */
  checkDirectory(): void {
    if (this.#written.has(this.#lock)) this.#check(this.#lock)
  }

  /**
   * Throws unless the lock file, CURRENT, the manifest and the log segments still being written (those without a
   * recorded end offset) are in place for the next open.
   */
  checkLog({ segments }: ManifestState, manifestPath: string): void {
    this.checkDirectory()
    this.#check(join(this.#directory, currentName))
    this.#check(manifestPath)
    for (const { number, end } of segments.values())
      if (end === undefined) this.#check(segmentPath(this.#directory, number))
  }

  /**
   * Checks that up to `filesPerCheck` of the store's immutable files still exist. Each call continues with the files
   * after those that the previous call checked.
   */
  checkSomeFinished(state: ManifestState): void {
    this.#unchecked ??= this.#finishedPaths(state)
    for (let i = 0; i < filesPerCheck && this.#unchecked !== undefined; i++) {
      const path = this.#unchecked.next().value
      if (path === undefined) this.#unchecked = undefined
      else this.#check(path)
    }
  }

  /**
   * Yields the paths of all tables and data files. The maps may change during the iteration, which then skips dropped
   * files.
   */
  *#finishedPaths({ tables, segments }: ManifestState): Generator<string, undefined> {
    for (const number of tables.keys()) yield tablePath(this.#directory, number)
    for (const { number, merged = false } of segments.values()) yield dataPath(this.#directory, number, merged)
  }

  #check(path: string): void {
    const identity = this.#identify(path)
    if (identity === undefined) throw new FilesLostError(path, 'removed or moved')
    if (identity !== null && identity !== (this.#written.get(path) ?? identity))
      throw new FilesLostError(path, 'replaced')
  }

  /**
   * Returns a file's identity, `undefined` if it is missing, or `null` if the lookup failed, as without permission. A
   * failed lookup does not count as a lost file.
   */
  #identify(path: string): string | undefined | null {
    try {
      return this.#storage.identify(path)
    } catch (error) {
      if (error instanceof CaskadeError) return null
      throw error
    }
  }
}
