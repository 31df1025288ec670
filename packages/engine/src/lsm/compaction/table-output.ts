import { dirname } from 'node:path'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { Storage } from '../../io/storage.js'
import { FoundRecord, kindDelete, type RecordFields } from '../../log/record.js'
import type { OutputFile, WrittenTable } from '../lsm-jobs.js'
import { openTable } from '../open-table.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import { BlockCache } from '../table/block-cache.js'
import { TableBuilder } from '../table/table-builder.js'
import type { TableCursor } from '../table/table-cursor.js'
import type { TableOptions } from '../table/table-format.js'
import { ExpirySample } from './expiry-sample.js'

interface CurrentTable {
  builder: TableBuilder
  expiry: ExpirySample
  finish: (ranges: RangeTombstones) => void
  abandon: () => void
}

interface OutputExtras {
  /** See `TableBuilder`. */
  dictionaries?: readonly Uint8Array[]
  /** See `WrittenTable.index`. */
  buildsIndexes?: boolean | undefined
}

/** Writes sorted records to as many tables as they need. All of them are on disk when `finish` returns. */
export class TableOutput {
  readonly #storage: Storage
  readonly #files: readonly OutputFile[]
  readonly #tableBytes: number
  readonly #options: TableOptions
  readonly #written: WrittenTable[] = []
  #current: CurrentTable | undefined
  #started = 0
  /** Range tombstones of the next table and all after it. */
  #ranges: RangeTombstones
  readonly #buildsIndexes: boolean
  readonly #dictionaries: readonly Uint8Array[]
  /** That of the table before the current one. */
  #lastDictionary: Uint8Array | undefined

  constructor(
    storage: Storage,
    files: readonly OutputFile[],
    tableBytes: number,
    options: TableOptions,
    ranges: RangeTombstones,
    { dictionaries = [], buildsIndexes = false }: OutputExtras = {},
  ) {
    this.#buildsIndexes = buildsIndexes
    this.#dictionaries = dictionaries
    this.#storage = storage
    this.#files = files
    this.#tableBytes = tableBytes
    this.#options = options
    this.#ranges = ranges
  }

  /**
   * Call before the first record of a key. Finishes the current table if it is full. Its range tombstones end where the
   * next table's records begin, so that tables of a level do not overlap.
   */
  splitIfFull({ keyBytes, keyStart, keyEnd }: RecordFields): void {
    const { builder, finish } = this.#current ?? {}
    if (builder === undefined || builder.estimatedBytes < this.#tableBytes || this.#started >= this.#files.length)
      return
    const next = keptCopy(keyBytes, keyStart, keyEnd)
    finish?.(this.#ranges.within(undefined, next))
    this.#ranges = this.#ranges.within(next, undefined)
  }

  /** `view`: see `TableBuilder.add`. */
  add(record: RecordFields, hash: number, view?: DataView): void {
    this.#current ??= this.#start()
    this.#current.builder.add(record, hash, view)
    this.#current.expiry.add(record.expiresAt, hash)
  }

  /** Adds the record of a cursor that has not decompressed it. If both tables have one dictionary, the value is only copied. */
  addFrom(cursor: TableCursor, hash: number): void {
    const current = this.#current
    if (current?.builder.dictionary === cursor.dictionary) {
      current.builder.addStored(cursor, hash, cursor.valueView, cursor.valueSize)
      current.expiry.add(cursor.expiresAt, hash)
    } else {
      cursor.decompress()
      this.add(cursor, hash, cursor.valueView)
    }
  }

  finish(): WrittenTable[] {
    const range = this.#ranges.fragments[0]
    // A table needs at least one record: add a tombstone for a key that the range deletes anyway.
    if (this.#current === undefined && range !== undefined)
      this.add(tombstone(range.lower, range.sequences[0]!), hashKey(range.lower, 0, range.lower.length))
    this.#current?.finish(this.#ranges)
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
  #readBack(path: string, number: number): Pick<WrittenTable, 'checked' | 'index'> {
    if (!this.#storage.mapped) return { checked: false }
    const reader = openTable(this.#storage, path, number, new BlockCache(0))
    try {
      reader.check()
      return { checked: true, ...(this.#buildsIndexes && { index: reader.builtIndex() }) }
    } finally {
      reader.close()
    }
  }

  /** Call after an error. Closes and removes all tables that were begun or written. */
  abandon(): void {
    this.#current?.abandon()
    for (const file of this.#files.slice(0, this.#started)) this.#storage.remove(file.path)
  }

  #start(): CurrentTable {
    const { path, number } = this.#files[this.#started++]!
    this.#storage.remove(path)
    const file = this.#storage.create(path)
    // Tables that share a dictionary are cheaper to compact together.
    const dictionaries = new Set([...this.#dictionaries, ...(this.#lastDictionary ? [this.#lastDictionary] : [])])
    const builder = new TableBuilder(file, this.#options, number, [...dictionaries])
    const expiry = new ExpirySample()
    return {
      builder,
      expiry,
      finish: (ranges: RangeTombstones) => {
        const summary = builder.finish(ranges)
        this.#lastDictionary = builder.dictionary
        file.sync()
        file.close()
        const readBack = this.#readBack(path, number)
        const { olderVersions, derivedKeys } = builder
        const known = {
          ...expiry.of(summary),
          ...(olderVersions > 0 && { olderVersions }),
          ...(derivedKeys !== 0 && { derivedKeys }),
        }
        this.#written.push({ ...summary, ...known, number, ...readBack })
        this.#current = undefined
      },
      abandon: () => file.close(),
    }
  }
}

function tombstone(key: Uint8Array, sequence: number): RecordFields {
  return Object.assign(new FoundRecord(), { keyBytes: key, keyEnd: key.length, kind: kindDelete, sequence })
}
