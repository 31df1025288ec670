import { partitionOfSlot } from '@caskade/cluster'
import { databaseKeys, databasePrefixes } from '@caskade/engine'
import { keysExcludedFrom } from '@caskade/engine/internal'
import { hasKeys, intersection, type KeyRange, rangeUnder, slotOfRange } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { Deadline } from './request-timeouts.js'

/** Selects the keys to count or to delete in bulk. The prefix and bounds include any database prefix. */
export interface KeySelection {
  /** The database to select. Defaults to all databases. */
  readonly database?: number | undefined
  readonly prefix?: Uint8Array
  readonly gte?: Uint8Array
  readonly lt?: Uint8Array | undefined
}

export interface CountedKeys extends KeySelection {
  /** Restricts the count to these partitions. A standalone node ignores this field. */
  readonly partitions?: ReadonlySet<number> | undefined
  readonly slot?: number | undefined
}

/** Callbacks through which the caller of a key count or bulk deletion follows its progress and cancels it. */
export interface RangeWatcher {
  /** Returns false to cancel the count or bulk deletion, which then fails with an error. */
  readonly isWanted?: () => boolean
  /**
   * Refreshes the state on which `isWanted` bases its answer. It is awaited each time before a leader starts on another
   * portion of the keys. See `RangeJob.confirm`.
   */
  readonly confirm?: () => Promise<void>
  /** Called with the number of keys processed since the previous call. */
  readonly onProgress?: (count: number) => void
  /** Limits the wait for unavailable partitions. The work itself may take longer. */
  readonly deadline?: Deadline | undefined
}

const noKey = new Uint8Array()

/**
 * Returns the selected keys as ascending key ranges. The ranges exclude other databases and internal records: the
 * B-tree pages of collections, index entries and the change history.
 */
export function selectedRanges(keys: KeySelection): KeyRange[] {
  const { database } = keys
  const gap = database === 0 ? databaseKeys : keysExcludedFrom('listed')
  const around = [
    { gte: noKey, lt: gap.gte },
    { gte: gap.lt, lt: undefined },
  ]
  return (database ? [rangeUnder(databasePrefixes[database]!)] : around)
    .map((range) => intersection(range, boundsOf(keys)))
    .filter(hasKeys)
}

/** Returns the range between the selection's bounds and under its prefix, regardless of databases. */
export const boundsOf = ({ prefix = noKey, gte = noKey, lt }: KeySelection): KeyRange =>
  intersection(rangeUnder(prefix), { gte, lt })

/** Returns the part of the selection that lies under the prefix `bucket`. */
export const rangeInBucket = (keys: KeySelection, bucket: Uint8Array): KeyRange =>
  intersection(boundsOf(keys), rangeUnder(bucket))

/** Narrows the `selected` partitions, by default all, to that of the range's hash tag, if it has one. */
export function partitionsOfRange(
  range: KeyRange,
  partitionCount: number,
  selected: ReadonlySet<number> | undefined,
): ReadonlySet<number> | undefined {
  const slot = slotOfRange(range)
  if (slot === undefined) return selected
  const partition = partitionOfSlot(slot, partitionCount)
  return new Set(selected?.has(partition) === false ? [] : [partition])
}

/** Reports `count` more processed keys to the watcher. Throws if the watcher has cancelled the work. */
export function reportTo({ isWanted, onProgress }: RangeWatcher, count: number): void {
  onProgress?.(count)
  if (isWanted?.() === false) throw new RequestError('CASKADE_UNAVAILABLE', 'the operation was interrupted: try again')
}
