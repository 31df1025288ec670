import { CaskadeError } from '../errors/errors.js'
import type { InvariantGuard } from '../errors/invariant-guard.js'
import type { DataFile } from './data-file.js'
import { fileIndexCount } from './keydir/keydir.js'

/**
 * Maps the file indexes in keydir entries to open data files. An index is reused only after the last reference to its
 * file is released.
 */
export class FileTable {
  /** Learns of a file that is released too often. Until it is set, `release` throws in that case. */
  guard: InvariantGuard | undefined
  readonly #files: (DataFile | undefined)[] = []
  readonly #free: number[] = []

  /** Reserves an index for a new file. The caller must either `add` a file with that index or `free` it. */
  reserve(): number {
    const index = this.#free.pop() ?? this.#files.push(undefined) - 1
    if (index < fileIndexCount) return index
    this.#files.pop()
    throw new CaskadeError(
      'CASKADE_DISK_FULL',
      `a bitcask store can have at most ${fileIndexCount} data files: ` +
        'open it with a larger dataFileBytes and compact it',
    )
  }

  /** Reserves specific indexes in an empty table, for files that are about to be added. */
  reserveIndices(indices: ReadonlySet<number>): void {
    for (let index = 0; index <= Math.max(-1, ...indices); index++) {
      this.#files.push(undefined)
      if (!indices.has(index)) this.#free.push(index)
    }
  }

  free(index: number): void {
    this.#files[index] = undefined
    this.#free.push(index)
  }

  add(file: DataFile): void {
    this.#files[file.index] = file
  }

  at(index: number): DataFile {
    return this.#files[index]!
  }

  /** Drops a reference to a file. Dropping the last reference closes the file and frees its index. */
  release(file: DataFile): void {
    try {
      if (file.release()) this.free(file.index)
    } catch (error) {
      if (this.guard === undefined) throw error
      this.guard.absorb(error)
    }
  }

  *[Symbol.iterator](): IterableIterator<DataFile> {
    for (const file of this.#files) if (file !== undefined) yield file
  }
}
