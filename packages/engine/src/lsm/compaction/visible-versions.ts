import type { RecordFields } from '../../log/record.js'
import { isSnapshotBetween, type RangeTombstones } from '../range/range-tombstones.js'
import { LastKey } from './last-key.js'

/**
 * Decides which record versions a flush or compaction must keep, because a snapshot or a read of the latest state can
 * see them. Records must arrive in key order, newest first. A record is hidden if a newer version or a newer range
 * tombstone covers it, with no snapshot in between.
 */
export class VisibleVersions {
  readonly #rangeTombstones: RangeTombstones
  readonly #snapshots: readonly number[]
  readonly #key = new LastKey()
  /** Sequence of the previous record. */
  #sequence = 0

  constructor(rangeTombstones: RangeTombstones, snapshots: readonly number[]) {
    this.#rangeTombstones = rangeTombstones
    this.#snapshots = snapshots
  }

  isHidden(record: RecordFields): boolean {
    const { keyBytes, keyStart, keyEnd, sequence } = record
    const newer = this.#sequence
    this.#sequence = sequence
    if (!this.#key.advanceTo(record) && !isSnapshotBetween(this.#snapshots, sequence, newer)) return true
    return (
      !this.#rangeTombstones.isEmpty &&
      this.#rangeTombstones.hides(keyBytes, keyStart, keyEnd, sequence, this.#snapshots)
    )
  }
}
