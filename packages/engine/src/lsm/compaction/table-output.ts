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

/** An output table that is being written. */
export interface OpenTable extends OutputFile {
  readonly file: AppendFile
  /** Compression dictionaries that the table may reuse. See the constructor of `TableBuilder`. */
  readonly dictionaries: readonly Uint8Array[]
  /** The table ends when it reaches this size. */
  readonly bytesMax: number
  /** The table ends before the first record at or after this key, even if the table is not full. */
  readonly splitKey: Uint8Array | undefined
  readonly expiry: ExpirySample
}

/** The writer of a table's records: either a `TableBuilder` or the WebAssembly kernel. */
export interface TableWriter extends Pick<TableBuilder, 'dictionary' | 'olderVersions' | 'derivedKeys'> {
  finish(rangeTombstones: RangeTombstones): TableSummary
  /** A faster equivalent of `reader.check`, which verifies every block. */
  check?(reader: TableReader): void
}

interface TableOutputOptions {
  /** Compression dictionaries that the output tables may reuse. See the constructor of `TableBuilder`. */
  dictionaries?: readonly Uint8Array[]
  /** Whether each finished table's result includes its in-memory block index. See `WrittenTable.index`. */
  buildsIndexes?: boolean | undefined
  /** Keys at which the output is split into separate tables. See `CompactJob.splitKeys`. */
  splitKeys?: readonly Uint8Array[] | undefined
}

/**
 * Writes the sorted records of a flush, compaction, ingest or salvage job to one or more tables, and distributes the
 * range tombstones among them. All tables are fsynced when `finish` returns. After an error, the job must call
 * `abandon`.
 *
 * The WebAssembly kernel does not call `add`: it writes the blocks itself, between `beginTable` and `endTable`.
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
  /** The range tombstones that are not yet written to a finished table. */
  #rangeTombstones: RangeTombstones
  readonly #buildsIndexes: boolean
  readonly #splitKeys: readonly Uint8Array[]
  readonly #dictionaries: readonly Uint8Array[]
  /** The compression dictionary of the previous output table. */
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

  /**
   * Finishes the current table if it is full or `record` has reached its split key. Call this before the first record
   * of each key.
   */
  splitIfFull(record: RecordFields): void {
    const builder = this.#builder
    if (builder === undefined) return
    const { bytesMax, splitKey } = this.#table!
    if (builder.estimatedBytes >= bytesMax || (splitKey !== undefined && isAtOrAfter(record, splitKey)))
      this.endTable(builder, keyOf(record))
  }

  /** Appends a record, starting a new table if none is open. For `view`, see `TableBuilder.add`. */
  add(record: RecordFields, hash: number, view?: DataView): void {
    if (this.#builder === undefined) {
      const { file, number, dictionaries } = this.beginTable(keyOf(record))
      this.#builder = new TableBuilder(file, this.#options, number, dictionaries)
    }
    this.#builder.add(record, hash, view)
    this.#table!.expiry.add(record.expiresAt, hash)
  }

  /**
   * Appends the cursor's record, whose value must not be decompressed yet. If the input and output tables share a
   * dictionary, the value is copied without recompression.
   */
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
    // Fsync the directory too, or after a power loss the manifest could list tables whose directory entries are
    // missing.
    const path = this.#files[0]?.path
    if (this.#written.length > 0 && path !== undefined) this.#storage.syncDirectory(dirname(path))
    return this.#written
  }

  /**
   * Reads a new table back through the page cache and verifies every block, like RocksDB's `verify_output_flags`. This
   * catches corruption before the inputs are dropped, and saves later reads from verifying. Throws if a block is
   * corrupt. Does nothing without mmap, because each read then verifies its own block.
   */
  #readBack(path: string, number: number, writer: TableWriter): Pick<WrittenTable, 'checked' | 'index'> {
    if (!this.#storage.mapped) return { checked: false }
    using reader = openTable(this.#storage, path, number, new BlockCache(0))
    if (writer.check === undefined) reader.check()
    else writer.check(reader)
    return { checked: true, ...(this.#buildsIndexes && { index: reader.builtIndex() }) }
  }

  /** Closes and deletes all output tables, finished or not. Call this after an error. */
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

  /** Writes a table for the range tombstones up to the next split key, in a key range that has no records. */
  #writeTombstoneOnlyTable(): void {
    const { lower, sequences } = this.#rangeTombstones.fragments[0]!
    const { file, number } = this.#open(lower)
    const builder = new TableBuilder(file, this.#options, number)
    // A table must contain at least one point record. Add a point tombstone for the range tombstone's first key, which
    // is deleted anyway.
    builder.add(tombstone(lower, sequences[0]!), hashKey(lower, 0, lower.length))
    this.endTable(builder)
  }

  /**
   * Returns the first split key above `key`. An output table that starts at `key` must end before that split key.
   * Returns `undefined` if only one of the job's reserved output files is left, because that file must take all
   * remaining records.
   */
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
    // Offer the previous table's dictionary too: tables that share a dictionary are cheaper to compact together.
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
   * Finishes and fsyncs the current table. `next` is the first key of the next table. The current table's range
   * tombstones are truncated at `next` or at an earlier split key, so that tables in a level do not overlap.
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
