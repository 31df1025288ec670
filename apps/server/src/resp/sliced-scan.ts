import { setImmediate } from 'node:timers/promises'
import type { Entry } from '@caskade/engine'
import { candidates, isInDatabase } from '../partitions/database-listing.js'
import type { RespNode } from './session.js'

/** A long command lets others run after so many milliseconds. */
const sliceMs = 5
const entriesPerLook = 64

/** Calls `visit` for each stored key of a database, in the whole cluster, until it returns false. */
export async function scanKeys(
  { store, partitions, monotonic }: RespNode,
  database: number,
  visit: (entry: Entry) => boolean,
) {
  if (partitions?.areShared === true) {
    for await (const entries of partitions.pages({ database })) if (!entries.every(visit)) return
    return
  }
  const entries = candidates(store, database, { keysOnly: true })
  await visitInSlices(entries, monotonic, (entry) => !isInDatabase(database, entry) || visit(entry))
}

/** Calls `visit` for each entry until it returns false. Others are served every `sliceMs`. */
export async function visitInSlices(
  entries: Iterable<Entry>,
  monotonic: () => number,
  visit: (entry: Entry) => boolean,
) {
  let deadline = monotonic() + sliceMs
  let seen = 0
  for (const entry of entries) {
    if (!visit(entry)) return
    if (++seen % entriesPerLook === 0 && monotonic() >= deadline) {
      await setImmediate()
      deadline = monotonic() + sliceMs
    }
  }
}
