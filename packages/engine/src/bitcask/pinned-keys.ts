import { hashKey } from '../bytes/key-hash.js'
import { slotOfKey } from '../bytes/key-slot.js'
import { checkKeyLength } from '../interface/arguments.js'
import type { BorrowedRecord, StoreClock } from '../interface/store.js'
import { newBorrowed, RecordView } from '../log/record.js'
import { readRecord, recordKeyEquals } from '../log/segment-record.js'
import type { PinnedRecords } from '../store-parts/async-reads.js'
import { reads } from '../store-parts/plain-reads.js'
import type { DataFile } from './data-file.js'
import type { FileTable } from './file-table.js'
import type { Keydir } from './keydir/keydir.js'
import type { ReadView } from './read-view.js'

interface Location {
  readonly file: DataFile
  readonly offset: number
}

/**
 * The `PinnedRecords` of a Bitcask store. It notes where the records of some keys are, and retains only those files. It
 * needs a `ReadView` just for a snapshot or for keys that are not known yet, because a view makes writers copy parts of
 * the keydir.
 */
export class PinnedKeys implements PinnedRecords {
  readonly #keydir: Keydir
  readonly #files: FileTable
  readonly #clock: StoreClock
  readonly #nowMs: number
  readonly #view: ReadView | undefined
  /** The keydir entries that match each key's hash, by the identity of the key's array. */
  readonly #locations = new Map<Uint8Array, readonly Location[]>()
  readonly #record = new RecordView()
  readonly #borrowed = newBorrowed()

  /** Takes over one reference to `view`. */
  constructor(
    keydir: Keydir,
    files: FileTable,
    clock: StoreClock,
    keys: readonly Uint8Array[],
    view: ReadView | undefined,
  ) {
    this.#keydir = keydir
    this.#files = files
    this.#clock = clock
    this.#nowMs = clock.now()
    this.#view = view
    for (const key of keys) this.#locations.set(key, this.#locate(key, 0, key.length))
    for (const locations of this.#locations.values()) for (const { file } of locations) file.retain()
  }

  #locate(source: Uint8Array, start: number, end: number): Location[] {
    const keydir = this.#keydir
    const locations: Location[] = []
    let isFound = keydir.find(slotOfKey(source, start, end), hashKey(source, start, end), this.#view?.keydirView)
    for (; isFound; isFound = keydir.findNext())
      locations.push({ file: this.#files.at(keydir.file), offset: keydir.offset })
    return locations
  }

  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined {
    checkKeyLength(end - start)
    const record = this.#record
    for (const { file, offset } of this.#locations.get(source) ?? this.#locate(source, start, end)) {
      const position = reads.arePlain ? file.load(offset) : file.loadVerified(offset)
      if (!recordKeyEquals(file, position, source, start, end)) continue
      readRecord(file, position, record)
      if (record.expiresAt !== 0 && this.#clock.hasExpired(record.expiresAt, this.#nowMs)) return undefined
      return record.fillBorrowed(this.#borrowed)
    }
    return undefined
  }

  release(): void {
    this.#view?.release()
    for (const locations of this.#locations.values()) for (const { file } of locations) this.#files.release(file)
  }
}
