import { invariant } from '../../errors/invariant.js'
import type { TableMeta } from '../../manifest/manifest-state.js'
import type { TableReader } from '../table/table-reader.js'

/** A reference-counted table reader, which is closed when the last version that contains the table is released. */
class SharedReader {
  readonly reader: TableReader
  #references = 0

  constructor(reader: TableReader) {
    this.reader = reader
  }

  retain(): void {
    this.#references++
  }

  release(): void {
    invariant(this.#references > 0, 'a table must not be released more often than it was retained')
    if (--this.#references === 0) this.reader.close()
  }
}

/**
 * Copies table metadata into an object with a fixed shape. V8 may give each result of a spread its own hidden class,
 * which makes the compaction policies' loops over all tables ten times slower.
 */
const withUniformShape = (meta: TableMeta): TableMeta =>
  ({
    number: meta.number,
    level: meta.level,
    fileBytes: meta.fileBytes,
    entries: meta.entries,
    tombstones: meta.tombstones,
    smallestKey: meta.smallestKey,
    largestKey: meta.largestKey,
    smallestSequence: meta.smallestSequence,
    largestSequence: meta.largestSequence,
    keyBytes: meta.keyBytes,
    valueBytes: meta.valueBytes,
    soonestExpiry: meta.soonestExpiry,
    digest: meta.digest,
    rangeSpan: meta.rangeSpan,
    halfExpiry: meta.halfExpiry,
    latestExpiry: meta.latestExpiry,
    olderVersions: meta.olderVersions,
    derivedKeys: meta.derivedKeys,
    sequenceShift: meta.sequenceShift,
    checked: meta.checked,
  }) satisfies Record<keyof TableMeta, unknown>

/** An open table with its metadata, including its level. */
export class LiveTable {
  readonly meta: TableMeta
  readonly reader: TableReader
  readonly #shared: SharedReader

  constructor(meta: TableMeta, reader: TableReader | SharedReader) {
    this.meta = withUniformShape(meta)
    this.#shared = reader instanceof SharedReader ? reader : new SharedReader(reader)
    this.reader = this.#shared.reader
  }

  /** Returns a `LiveTable` with new metadata that shares this table's reader, as needed for a trivial move. */
  withMeta(meta: TableMeta): LiveTable {
    return new LiveTable(meta, this.#shared)
  }

  retain(): void {
    this.#shared.retain()
  }

  release(): void {
    this.#shared.release()
  }
}
