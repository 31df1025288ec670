import type { RecordFields } from '../../log/record.js'
import { isSnapshotBetween, type RangeTombstones } from '../range/range-tombstones.js'
import { LastKey } from './last-key.js'

/**
 * Tells which records some read can still see: with an open snapshot, or without one. Records come by key, newest
 * first. A record is hidden if no snapshot lies between it and a newer version of its key, or a newer deletion of a
 * range around it.
 */
export class VisibleVersions {
  readonly #rangeTombstones: RangeTombstones
  readonly #snapshots: readonly number[]
  readonly #key = new LastKey()
  /** The last record's sequence. */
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
