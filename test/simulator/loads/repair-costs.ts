import type { Plan } from '../plans/plan.js'
import { ModelDisk } from '../world/disk.js'
import type { World } from '../world/world.js'

/** A key that is written all the time may differ in each pass of a run. */
const hotRecords = 500

/**
 * Without faults and without anything to collect, scans read each copy once for its hash tree. Beyond that they read
 * only the leaves of writes that are under way during a comparison, for which as much again is allowed.
 */
export function recordsScanned(
  { faults, operations, hasNesting, hasBucketIndexes, hasKeyOrder, changes, conditions }: Plan,
  { nodes }: World,
): string[] {
  if (
    faults.length > 0 ||
    hasNesting ||
    hasBucketIndexes ||
    hasKeyOrder ||
    conditions?.hasExpiryChanges ||
    changes !== undefined ||
    operations.some(({ kind, expiresInMs }) => kind === 'delete' || expiresInMs > 0)
  )
    return []
  const scanned = nodes.reduce((sum, { disk }) => sum + (disk instanceof ModelDisk ? disk.store.scanned : 0), 0)
  const puts = operations.filter(({ kind }) => kind === 'put')
  const copies = new Map(puts.map(({ bucket, keys }) => [`${bucket.name}/${keys[0]}`, bucket.n]))
  const allowed = [...copies.values()].reduce((sum, n) => sum + 2 * n, hotRecords)
  return scanned <= allowed ? [] : [`scans have read ${scanned} records, of which ${allowed} are allowed`]
}
