import { join } from 'node:path'
import { CaskadeError, FilesLostError } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { dataPath, lockPath, segmentPath, tablePath } from './file-names.js'
import { currentName } from './manifest-format.js'
import type { ManifestState } from './manifest-state.js'

/** So many finished files are looked for at a time: each takes some microseconds. */
const filesPerCheck = 64

/**
 * Notices that the files of an open store are no longer those in its directory. The kernel tells no writer about it:
 * writes and syncs of a removed file succeed.
 *
 * A file that is written must still be the same file. A finished one only has to be there, because a copy of it is as
 * good. All checks throw `FilesLostError`.
 */
export class FileWatch {
  readonly #storage: Storage
  readonly #directory: string
  readonly #lock: string
  /** By path: what `Storage.identify` said of the files that are written. */
  readonly #written = new Map<string, string>()
  #unchecked: Iterator<string, undefined> | undefined

  constructor(storage: Storage, directory: string) {
    this.#storage = storage
    this.#directory = directory
    this.#lock = lockPath(directory)
    this.track(this.#lock)
  }

  /** This process writes to the file from now on. */
  track(path: string): void {
    const identity = this.#identify(path)
    if (typeof identity === 'string') this.#written.set(path, identity)
  }

  untrack(path: string): void {
    this.#written.delete(path)
  }

  /** The directory is still the one that this process has locked. */
  checkDirectory(): void {
    if (this.#written.has(this.#lock)) this.#check(this.#lock)
  }

  /** The next open would find what is written now. */
  checkLog({ segments }: ManifestState, manifestPath: string): void {
    this.checkDirectory()
    this.#check(join(this.#directory, currentName))
    this.#check(manifestPath)
    for (const { number, end } of segments.values())
      if (end === undefined) this.#check(segmentPath(this.#directory, number))
  }

  /** Goes on where the last call has stopped. */
  checkSomeFinished(state: ManifestState): void {
    this.#unchecked ??= this.#finishedPaths(state)
    for (let i = 0; i < filesPerCheck && this.#unchecked !== undefined; i++) {
      const path = this.#unchecked.next().value
      if (path === undefined) this.#unchecked = undefined
      else this.#check(path)
    }
  }

  /** The maps may change between two paths: their iterators skip what has been dropped. */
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

  /** `null`: the system does not tell, for example without the permission. That proves no loss. */
  #identify(path: string): string | undefined | null {
    try {
      return this.#storage.identify(path)
    } catch (error) {
      if (error instanceof CaskadeError) return null
      throw error
    }
  }
}
