import type { NumberedEntry } from './entry.js'
import type { Owner } from './owner.js'

/*
 * A leader needs more for a write than the `PartitionTable` has. These loops read the objects that the next ones will need, and
 * do nothing else. Then the processor waits for many cache misses at the same time.
 */

/** What was read is stored here, or else the compiler would remove the reads. */
const read = new Float64Array(1)

type Owners = readonly (Owner | undefined)[]

function readOwner(owner: Owner | undefined): number {
  if (owner?.office === undefined) return 0
  const { progress, row, pending } = owner.office
  let sum = owner.termTicket + owner.waits.length + owner.journal.prefetch() + (owner.locks?.isAny ? 1 : 0)
  for (let i = 0; i < progress.length; i++) sum += progress[i]!.has
  return sum + row.owners[0]! + pending.prefetch()
}

/** Before these entries are committed. */
export function prefetchForEntries(owners: Owners, entries: readonly NumberedEntry[]): void {
  let sum = 0
  for (let i = 0; i < entries.length; i++) sum += readOwner(owners[entries[i]!.partition])
  read[0] = sum
}

/** Before commands write to the first `count` of these partitions. */
export function prefetchForCommands(owners: Owners, partitions: Int32Array, count: number): void {
  let sum = 0
  for (let i = 0; i < count; i++) sum += readOwner(owners[partitions[i]!])
  read[0] = sum
}
