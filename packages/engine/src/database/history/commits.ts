import { compareBytes } from '../../bytes/bytes.js'
import { ownedCopy } from '../../bytes/copy-bytes.js'
import { versionMin } from '../../bytes/hybrid-time.js'
import { slotCount } from '../../bytes/key-slot.js'
import { checkedStamp } from '../../interface/arguments.js'
import type { Catalog } from '../../interface/catalog.js'
import type { IngestRecord, StoreClock } from '../../interface/store.js'
import { derivedKeys, isDerivedKey, slotMark } from '../../keys/hidden-key-format.js'
import type { CommitHook, PlainWrites } from '../../store-parts/store-features.js'
import { applySync } from '../../tools/apply-sync.js'
import type { CommitTimes } from './commit-times.js'
import { DerivedWrites } from './derived-writes.js'

/**
 * Derives the hash tag (`slotMark`) in the key of a standalone store's history record from its timestamp. This spreads
 * the history over all hash slots, so that partitions are evenly sized if the store becomes a cluster.
 */
export const slotMarkOfTime = (time: number): number => slotMark(Math.floor(time / 4096) % slotCount)

/**
 * The write path of a standalone store that has a catalog. `ManifestCatalog` installs it as the backend's commit hook.
 *
 * Each write or outermost atomic batch is one *commit*. A commit gets one hybrid timestamp, which is the default
 * version of its records, and is stored atomically with its history records and index entries.
 */
export class Commits implements CommitHook {
  readonly #plain: PlainWrites
  readonly #times: CommitTimes
  readonly #clock: StoreClock
  readonly #derived: DerivedWrites
  readonly #onCommit: (time: number, records: number, bytes: number) => void
  #depth = 0
  /** Timestamp of the commit in progress, or 0 if that commit has not written anything yet. */
  #time = 0
  #records = 0
  #bytes = 0

  /** `onCommit` receives each commit's timestamp, and the number and size of its history records. */
  constructor(
    plain: PlainWrites,
    times: CommitTimes,
    clock: StoreClock,
    onCommit: (time: number, records: number, bytes: number) => void,
  ) {
    this.#plain = plain
    this.#times = times
    this.#clock = clock
    this.#derived = new DerivedWrites(plain)
    this.#onCommit = onCommit
  }

  set catalog(catalog: Catalog) {
    this.#derived.catalog = catalog
  }

  isIndexed(source: Uint8Array, start: number, end: number): boolean {
    return this.#derived.indexes.covers(source, start, end)
  }

  /** Writes a record together with its history and index entries, and returns the record's version. */
  put(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number {
    if (keySource[keyStart] === 0) refuseDerived(keySource, keyStart, keyEnd)
    if (this.isIndexed(keySource, keyStart, keyEnd)) {
      valueSource = ownedCopy(valueSource, valueStart, valueEnd)
      valueStart = 0
      valueEnd = valueSource.length
    }
    return this.#run(() => {
      const time = this.#begin(stamp)
      const explicitVersion = stamp < versionMin ? 0 : stamp
      this.#derived.put(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, explicitVersion)
      this.#plain.putFrom(
        keySource,
        keyStart,
        keyEnd,
        valueSource,
        valueStart,
        valueEnd,
        expiresAt,
        tag,
        explicitVersion || time,
      )
      return explicitVersion || time
    }, true)
  }

  delete(source: Uint8Array, start: number, end: number): number {
    refuseDerived(source, start, end)
    return this.#run(() => {
      const time = this.#begin(0)
      this.#derived.delete(source, start, end)
      this.#plain.deleteFrom(source, start, end)
      return time
    }, true)
  }

  /**
   * Deletes a key range, together with the index entries of the deleted records. The range `derivedKeys`, which is
   * reserved for history and indexes, is skipped.
   */
  deleteRange(lower: Uint8Array, upper: Uint8Array | undefined): number {
    const { gte, lt } = derivedKeys
    return this.#run(() => {
      const time = this.#begin(0)
      this.#derived.indexes.deleteRange(this.#plain, lower, upper)
      this.#derived.deleteRange(lower, upper)
      if (compareBytes(lower, gte) < 0)
        this.#plain.deleteRange(lower, upper && compareBytes(upper, gte) < 0 ? upper : gte)
      if (!upper || compareBytes(lt, upper) < 0)
        this.#plain.deleteRange(compareBytes(lt, lower) < 0 ? lower : lt, upper)
      return time
    }, true)
  }

  atomic<T>(apply: () => T): T {
    return this.#run(apply, false)
  }

  /** Commits a `reset`, which instructs history readers to reread all records. Returns its timestamp. */
  reset(): number {
    const time = this.#times.next(this.#clock.now())
    this.#derived.reset(time, slotMarkOfTime(time))
    this.#onCommit(time, 1, 0)
    return time
  }

  /**
   * Starts a bulk ingest. Returns a function that validates one ingested record, and returns the version to store with
   * it. A record without its own version gets a fresh commit timestamp, so that its version is higher than that of any
   * record it replaces.
   */
  beginIngest(): (record: IngestRecord) => number {
    const time = this.#times.next(this.#clock.now())
    this.#onCommit(time, 0, 0)
    return (record) => {
      const { key } = record
      if (key[0] === 0) refuseDerived(key, 0, key.length)
      return record.version === undefined ? time : checkedStamp(record)
    }
  }

  /**
   * Returns the timestamp of the commit in progress, assigning one on its first write. `stamp` is the write time or
   * version passed with the write. Usually it is the clock's latest value, and the clock then need not be read again.
   */
  #begin(stamp: number): number {
    this.#time ||= this.#times.next(stamp !== 0 && stamp === this.#clock.latestMs ? stamp : this.#clock.now())
    return this.#time
  }

  #run<T>(apply: () => T, isSingle: boolean): T {
    const { mark } = this.#derived
    const isOuter = this.#depth++ === 0
    if (isOuter) this.#time = 0
    let result: T
    try {
      const body = isOuter ? () => this.#end(applySync(apply)) : apply
      result = isSingle ? this.#plain.single(body) : this.#plain.atomic(body)
    } catch (error) {
      this.#derived.takeBack(mark)
      throw error
    } finally {
      this.#depth--
    }
    if (isOuter && this.#time !== 0) this.#onCommit(this.#time, this.#records, this.#bytes)
    return result
  }

  #end<T>(result: T): T {
    this.#bytes = this.#derived.mark
    this.#records = this.#derived.end(this.#time, slotMarkOfTime(this.#time))
    return result
  }
}

function refuseDerived(source: Uint8Array, start: number, end: number): void {
  if (isDerivedKey(source, start, end))
    throw new RangeError(
      'keys that begin with "\\0caskade\\0db", followed by a byte from 32 to 47, are reserved for history ' +
        'and indexes',
    )
}
