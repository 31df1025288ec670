import type { RecordFields } from '../log/record.js'
import { type KeyInterval, spaceContaining } from '../scan-range.js'
import type { KeyRange } from '../store.js'
import type { Memtable } from './memtable/memtable.js'
import type { MemtableLog } from './memtable-log.js'
import { RangeTombstones } from './range/range-tombstones.js'
import type { RecordCursor } from './record-cursor.js'
import type { DamageGuard } from './table/table-cursor.js'
import type { Version } from './version/version.js'

/**
 * What the store has at the time of construction: its memtables and version, kept open for a read that takes more than
 * one call. The reader has to release it.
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

  release(): void {
    this.#version.release()
    for (const memtable of this.#memtables) memtable.release()
  }

  /** Returns cursors that together have all its records in `interval` up to `sequenceMax`. They may have others too. */
  cursors(interval: KeyInterval, sequenceMax: number, guard: DamageGuard): RecordCursor[] {
    const space = spaceContaining(interval)
    const memtables = this.#memtables.filter((memtable) => memtable.mayHaveSpace(space))
    return [...memtables.flatMap((memtable) => memtable.cursors(sequenceMax, space)), ...this.#version.cursors(guard)]
  }

  /**
   * Returns the guard for a scan of `interval`. The scan skips a damaged block of which it would show nothing, because
   * ranges deleted later cover all its keys in the interval. If there is `onDamage`, the scan skips every other damaged
   * block too, and `onDamage` gets the keys it may have missed.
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
   * Returns a function that tells whether a record lies in a range deleted after it, up to `sequenceMax`. `undefined`:
   * no range was deleted.
   */
  rangeDeletedPredicate(sequenceMax: number): ((record: RecordFields) => boolean) | undefined {
    const all = this.#rangeTombstones
    if (all.length === 0) return undefined
    return ({ keyBytes, keyStart, keyEnd, sequence }) =>
      all.some((rangeTombstones) => rangeTombstones.newestCovering(keyBytes, keyStart, keyEnd, sequenceMax) > sequence)
  }
}
