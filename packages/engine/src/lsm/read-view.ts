import { hashKey } from '../bytes/key-hash.js'
import type { KeyRange } from '../interface/store.js'
import { type KeyInterval, spaceContaining } from '../keys/scan-range.js'
import type { RecordFields } from '../log/record.js'
import type { CachedLookup } from './lookup/cached-lookup.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'
import { RangeTombstones } from './range/range-tombstones.js'
import type { RecordCursor } from './record-cursor.js'
import type { DamageGuard } from './table/table-cursor.js'
import type { Version } from './version/version.js'

/**
 * Retains the store's current memtables, version and range tombstones for a scan or an asynchronous read, so that
 * their files stay open across calls. Call `release` once after use, and once for each `retain`.
 */
export class ReadView {
  readonly #memtables: readonly Memtable[]
  readonly #version: Version
  readonly #rangeTombstones: readonly RangeTombstones[]

  constructor(log: MemtableLog, version: Version) {
    this.#memtables = [...log.sealed, log.active].map((memtable) => memtable.retain())
    this.#version = version.retain()
    this.#rangeTombstones = [log.rangeTombstones, version.rangeTombstones].filter(({ isEmpty }) => !isEmpty)
  }

  retain(): this {
    this.#version.retain()
    for (const memtable of this.#memtables) memtable.retain()
    return this
  }

  release(): void {
    this.#version.release()
    for (const memtable of this.#memtables) memtable.release()
  }

  /** Keeps the memtables' hash indexes, which a flush would otherwise reuse, until the returned function is called. */
  pinIndexes(): () => void {
    for (const memtable of this.#memtables) memtable.indexPins++
    return () => {
      for (const memtable of this.#memtables) memtable.indexPins--
    }
  }

  /**
   * Finds a key's newest record up to `sequenceMax`, including point tombstones. It needs `pinIndexes`, and the caller
   * must check `rangeDeletedPredicate`.
   */
  find(
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
    cached?: CachedLookup,
  ): boolean {
    const hash = hashKey(source, start, end)
    for (let i = this.#memtables.length - 1; i >= 0; i--) {
      const memtable = this.#memtables[i]!
      if (!memtable.isEmpty && memtable.find(hash, source, start, end, sequenceMax, target)) return true
    }
    if (cached !== undefined) return cached.find(this.#version, hash | 0, source, start, end, sequenceMax, target)
    return this.#version.find(hash | 0, source, start, end, sequenceMax, target)
  }

  /**
   * Returns cursors that together cover all records in `interval` up to `sequenceMax`. The cursors may also yield other
   * records.
   */
  cursors(interval: KeyInterval, sequenceMax: number, guard: DamageGuard): RecordCursor[] {
    const space = spaceContaining(interval)
    const memtables = this.#memtables.filter((memtable) => memtable.mayHaveSpace(space))
    return [...memtables.flatMap((memtable) => memtable.cursors(sequenceMax, space)), ...this.#version.cursors(guard)]
  }

  /**
   * Returns the callback that decides whether a scan of `interval` may skip a corrupt block. Skipping is safe if newer
   * range tombstones cover all of the block's keys within the interval. With `onDamage`, the scan skips all other
   * corrupt blocks too, and `onDamage` receives the key range that may be missing.
   */
  damageGuard(
    interval: KeyInterval,
    sequenceMax: number,
    onDamage: ((range: KeyRange) => void) | undefined,
  ): DamageGuard {
    return (block) => {
      const { lower, upper } = block.span
      const bounds = new RangeTombstones([{ lower, upper, sequences: [0] }]).within(interval.lower, interval.upper)
      const span = bounds.fragments[0]
      if (span === undefined) return true
      const sequences = [sequenceMax]
      if (RangeTombstones.merged(this.#rangeTombstones, sequences).coversBlock({ ...block, span }, sequences))
        return true
      if (onDamage === undefined) return false
      onDamage({ gte: span.lower, ...(span.upper && { lt: span.upper }) })
      return true
    }
  }

  /**
   * Returns a predicate for whether a newer range tombstone, up to `sequenceMax`, covers a record. Returns `undefined`
   * if there are no range tombstones.
   */
  rangeDeletedPredicate(sequenceMax: number): ((record: RecordFields) => boolean) | undefined {
    const all = this.#rangeTombstones
    if (all.length === 0) return undefined
    return ({ keyBytes, keyStart, keyEnd, sequence }) =>
      all.some((rangeTombstones) => rangeTombstones.newestCovering(keyBytes, keyStart, keyEnd, sequenceMax) > sequence)
  }
}
