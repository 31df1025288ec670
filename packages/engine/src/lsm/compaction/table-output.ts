import { dirname } from 'node:path'
import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { AppendFile, Storage } from '../../io/storage.js'
import { kindDelete, type RecordFields, RecordView } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import type { OutputFile, WrittenTable } from '../lsm-jobs.js'
import { openTable } from '../open-table.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { BlockCache } from '../table/block-cache.js'
import { TableBuilder } from '../table/table-builder.js'
import type { TableCursor } from '../table/table-cursor.js'
import type { TableOptions } from '../table/table-format.js'
import type { TableReader } from '../table/table-reader.js'
import { ExpirySample } from './expiry-sample.js'

/** A new table whose file is open. */
export interface OpenTable extends OutputFile {
  readonly file: AppendFile
  /** See `TableBuilder`. */
  readonly dictionaries: readonly Uint8Array[]
  /** The next table begins when this one has so many bytes. */
  readonly bytesMax: number
  /** It also begins at the first record from this key on. */
  readonly splitKey: Uint8Array | undefined
  readonly expiry: ExpirySample
}

/** What has written the records of a table: a `TableBuilder`, or the kernel. */
export interface TableWriter extends Pick<TableBuilder, 'dictionary' | 'olderVersions' | 'derivedKeys'> {
  finish(rangeTombstones: RangeTombstones): TableSummary
  /** Does what `reader.check` does, but faster. */
  check?(reader: TableReader): void
}

interface TableOutputOptions {
  /** See `TableBuilder`. */
  dictionaries?: readonly Uint8Array[]
  /** See `WrittenTable.index`. */
  buildsIndexes?: boolean | undefined
  /** See `CompactJob`. */
  splitKeys?: readonly Uint8Array[] | undefined
}

/**
 * Writes sorted records to as many tables as they need. All of them are on disk when `finish` returns. The kernel adds no
 * records here: it writes them itself, between `beginTable` and `endTable`.
 */
export class TableOutput {
  readonly #storage: Storage
  readonly #files: readonly OutputFile[]
  readonly #tableBytes: number
  readonly #options: TableOptions
  readonly #written: WrittenTable[] = []
  #table: OpenTable | undefined
  #builder: TableBuilder | undefined
  #started = 0
  /** Range tombstones of the next table and all after it. */
  #rangeTombstones: RangeTombstones
  readonly #buildsIndexes: boolean
  readonly #splitKeys: readonly Uint8Array[]
  readonly #dictionaries: readonly Uint8Array[]
  /** That of the table before the current one. */
  #lastDictionary: Uint8Array | undefined

  constructor(
    storage: Storage,
    files: readonly OutputFile[],
    tableBytes: number,
    options: TableOptions,
    rangeTombstones: RangeTombstones,
    { dictionaries = [], buildsIndexes = false, splitKeys = [] }: TableOutputOptions = {},
  ) {
    this.#buildsIndexes = buildsIndexes
    this.#dictionaries = dictionaries
    this.#splitKeys = splitKeys
    this.#storage = storage
    this.#files = files
    this.#tableBytes = tableBytes
    this.#options = options
    this.#rangeTombstones = rangeTombstones
  }

  /** Call before the first record of a key. Finishes the current table if it is full. */
  splitIfFull(record: RecordFields): void {
    const builder = this.#builder
    if (builder === undefined) return
    const { bytesMax, splitKey } = this.#table!
    if (builder.estimatedBytes >= bytesMax || (splitKey !== undefined && isAtOrAfter(record, splitKey)))
      this.endTable(builder, keyOf(record))
  }

  /** `view`: see `TableBuilder.add`. */
  add(record: RecordFields, hash: number, view?: DataView): void {
    if (this.#builder === undefined) {
      const { file, number, dictionaries } = this.beginTable(keyOf(record))
      this.#builder = new TableBuilder(file, this.#options, number, dictionaries)
    }
    this.#builder.add(record, hash, view)
    this.#table!.expiry.add(record.expiresAt, hash)
  }

  /** Adds the record of a cursor that has not decompressed it. If both tables have one dictionary, the value is only copied. */
  addFrom(cursor: TableCursor, hash: number): void {
    if (this.#builder?.dictionary === cursor.dictionary) {
      this.#builder.addStored(cursor, hash, cursor.valueView, cursor.valueSize)
      this.#table!.expiry.add(cursor.expiresAt, hash)
    } else {
      cursor.decompress()
      this.add(cursor, hash, cursor.valueView)
    }
  }

  finish(): WrittenTable[] {
    if (this.#builder !== undefined) this.endTable(this.#builder)
    while (!this.#rangeTombstones.isEmpty) this.#writeTombstoneOnlyTable()
    // Sync the directory too, or a power cut could leave a manifest that lists tables which have lost their names.
    const path = this.#files[0]?.path
    if (this.#written.length > 0 && path !== undefined) this.#storage.syncDirectory(dirname(path))
    return this.#written
  }

  /**
   * Checks every block of a new table through the page cache, before its inputs are dropped, and so that no later read
   * has to. (As RocksDB does with `verify_output_flags`.) Throws if one is damaged. It does nothing if blocks are not
   * mapped: then each read checks its own.
   */
  #readBack(path: string, number: number, writer: TableWriter): Pick<WrittenTable, 'checked' | 'index'> {
    if (!this.#storage.mapped) return { checked: false }
    const reader = openTable(this.#storage, path, number, new BlockCache(0))
    try {
      if (writer.check === undefined) reader.check()
      else writer.check(reader)
      return { checked: true, ...(this.#buildsIndexes && { index: reader.builtIndex() }) }
    } finally {
      reader.close()
    }
  }

  /** Call after an error. Closes and removes all tables that were begun or written. */
  abandon(): void {
    this.#table?.file.close()
    for (const file of this.#files.slice(0, this.#started)) this.#storage.remove(file.path)
  }

  beginTable(firstKey: Uint8Array): OpenTable {
    while (!this.#rangeTombstones.isEmpty) {
      const splitKey = this.#nextSplitKey(this.#rangeTombstones.fragments[0]!.lower)
      if (splitKey === undefined || compareBytes(splitKey, firstKey) > 0) break
      this.#writeTombstoneOnlyTable()
    }
    return this.#open(firstKey)
  }

  /** Writes a table for the range tombstones up to the next cut, where there are no records. */
  #writeTombstoneOnlyTable(): void {
    const { lower, sequences } = this.#rangeTombstones.fragments[0]!
    const { file, number } = this.#open(lower)
    const builder = new TableBuilder(file, this.#options, number)
    // A table needs at least one record: add a tombstone for a key that the range deletes anyway.
    builder.add(tombstone(lower, sequences[0]!), hashKey(lower, 0, lower.length))
    this.endTable(builder)
  }

  /** Where the next table ends if it begins with this key. The last file takes all that is left. */
  #nextSplitKey(key: Uint8Array): Uint8Array | undefined {
    return this.#started + 1 < this.#files.length
      ? this.#splitKeys.find((splitKey) => compareBytes(splitKey, key) > 0)
      : undefined
  }

  #open(firstKey: Uint8Array): OpenTable {
    const splitKey = this.#nextSplitKey(firstKey)
    const { path, number } = this.#files[this.#started++]!
    this.#storage.remove(path)
    const file = this.#storage.create(path)
    // Tables that share a dictionary are cheaper to compact together.
    const dictionaries = new Set([...this.#dictionaries, ...(this.#lastDictionary ? [this.#lastDictionary] : [])])
    const bytesMax = this.#started < this.#files.length ? this.#tableBytes : Infinity
    this.#table = {
      path,
      number,
      file,
      dictionaries: [...dictionaries],
      bytesMax,
      splitKey,
      expiry: new ExpirySample(),
    }
    return this.#table
  }

  /**
   * `next`: the first key of the next table. Range tombstones end there, so that tables of a level do not overlap, or at a
   * cut before it.
   */
  endTable(writer: TableWriter, next?: Uint8Array): void {
    const { path, number, file, expiry, splitKey } = this.#table!
    const end = next === undefined || (splitKey !== undefined && compareBytes(splitKey, next) < 0) ? splitKey : next
    const summary = writer.finish(this.#rangeTombstones.within(undefined, end))
    const { dictionary, olderVersions, derivedKeys } = writer
    file.sync()
    file.close()
    this.#table = undefined
    this.#builder = undefined
    this.#lastDictionary = dictionary
    this.#rangeTombstones = end === undefined ? noRangeTombstones : this.#rangeTombstones.within(end, undefined)
    this.#written.push({
      ...summary,
      ...expiry.summarize(summary),
      ...(olderVersions > 0 && { olderVersions }),
      ...(derivedKeys !== 0 && { derivedKeys }),
      number,
      ...this.#readBack(path, number, writer),
    })
  }
}

const keyOf = ({ keyBytes, keyStart, keyEnd }: RecordFields): Uint8Array => keptCopy(keyBytes, keyStart, keyEnd)

export const isAtOrAfter = ({ keyBytes, keyStart, keyEnd }: RecordFields, key: Uint8Array): boolean =>
  compareSlices(keyBytes, keyStart, keyEnd, key, 0, key.length) >= 0

function tombstone(key: Uint8Array, sequence: number): RecordFields {
  return Object.assign(new RecordView(), { keyBytes: key, keyEnd: key.length, kind: kindDelete, sequence })
}
