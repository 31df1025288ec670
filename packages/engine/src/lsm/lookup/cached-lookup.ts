import { kindPut, type RecordFields, RecordView } from '../../log/record.js'
import { reads, withPlainReads } from '../../store-parts/plain-reads.js'
import type { MemtableLog } from '../memtable-log.js'
import type { Version } from '../version/version.js'
import type { VersionSet } from '../version-set.js'
import type { LookupMemory } from './lookup-memory.js'

/**
 * Looks up single keys in the row cache and the tables, while the store exceeds its memory. `LsmReads` owns it. See
 * docs/internals/engine/lsm.md#beyond-memory.
 *
 * A row's checksum is verified when it is admitted, so it also serves reads whose result is stored again. Those would
 * otherwise wait for a block that no read keeps in the page cache.
 */
export class CachedLookup {
  hits = 0
  misses = 0
  readonly #log: MemtableLog
  readonly #versionSet: VersionSet
  readonly #memory: LookupMemory
  readonly #scratch = new RecordView()

  constructor(log: MemtableLog, versionSet: VersionSet, memory: LookupMemory) {
    this.#log = log
    this.#versionSet = versionSet
    this.#memory = memory
  }

  /** Whether a read of the key's newest record in the tables needs none of their blocks. */
  has(hash: number, source: Uint8Array, start: number, end: number): boolean {
    return this.#memory.cacheFor(0)?.find(hash, source, start, end, this.#scratch) === true
  }

  /** Like `version.find`. */
  find(
    version: Version,
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    const cache = version === this.#versionSet.version ? this.#memory.cacheFor(1) : undefined
    if (cache === undefined) return version.find(hash, source, start, end, sequenceMax, target)
    if (cache.find(hash, source, start, end, target) && target.sequence <= sequenceMax) {
      this.hits++
      return true
    }
    const isSecondRead = cache.rowOf(hash) < 0
    const isFound = withPlainReads(reads.arePlain && !isSecondRead, () =>
      version.find(hash, source, start, end, sequenceMax, target),
    )
    // A read that has waited for the disk runs twice, and only its second run gets here.
    this.misses++
    if (!isFound || target.kind !== kindPut || sequenceMax < version.largestSequence) return isFound
    if (!isSecondRead) cache.probe(hash)
    else if (!version.isDeleted(target) && !this.#log.find(hash >>> 0, source, start, end, Infinity, this.#scratch))
      cache.add(hash, target)
    return true
  }
}
