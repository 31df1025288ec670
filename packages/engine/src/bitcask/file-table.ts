import { CaskadeError } from '../errors.js'
import type { DataFile } from './data-file.js'
import { fileIndexCount } from './keydir/keydir.js'

/** The open data files by their index in the keydir. An index is used again once nobody reads its file any more. */
export class FileTable {
  readonly #files: (DataFile | undefined)[] = []
  readonly #free: number[] = []

  /** Returns an index for a new file: pass it to `add` with the file, or give it back with `free`. */
  reserve(): number {
    const index = this.#free.pop() ?? this.#files.push(undefined) - 1
    if (index < fileIndexCount) return index
    this.#files.pop()
    throw new CaskadeError(
      'CASKADE_DISK_FULL',
      `a bitcask store has at most ${fileIndexCount} data files: open it with a larger dataFileBytes and compact it`,
    )
  }

  /** Reserves these indices of an empty table, for files that `add` will bring. */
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

  /** Gives up a reference to the file. The last one closes it and frees its index. */
  release(file: DataFile): void {
    if (file.release()) this.free(file.index)
  }

  *[Symbol.iterator](): IterableIterator<DataFile> {
    for (const file of this.#files) if (file !== undefined) yield file
  }
}
