import type { BorrowedRecord } from '../../interface/store.js'
import { isOfCollection } from '../../keys/spaces.js'
import type { AsyncReads } from '../../store-parts/async-reads.js'
import { borrowPlain } from '../../store-parts/plain-reads.js'
import type { Collection } from './collection.js'
import { withMembers } from './collection-json.js'
import { mayListMembers, membersBytesMax } from './members-limit.js'
import { storedCollection } from './stored-collections.js'

/** Number of a collection's pages that are loaded concurrently. */
const pagesPerStep = 16

/**
 * Like `AsyncReads.borrowLater`, but a collection's record is passed to `convert` as `withMembers` returns it. The
 * members are those of the time of the call. Checksums are verified as `borrowPlain` does with `isPlain`.
 */
export function withMembersLater<T>(
  reads: AsyncReads,
  keys: readonly Uint8Array[],
  isPlain: boolean,
  convert: (record: BorrowedRecord | undefined, key: Uint8Array) => T,
): Promise<T[]> {
  return reads.later(keys, undefined, async (key, records) => {
    const borrow = () => borrowPlain(records, key, 0, key.length, isPlain)
    const first = await reads.whenLoaded(() => {
      const record = borrow()
      if (record === undefined || !isOfCollection(record.tag)) return { result: convert(record, key) }
      return storedCollection(records, key, record)!
    })
    if ('result' in first) return first.result
    await loadPages(reads, first)
    return reads.whenLoaded(() => convert(withMembers(records, key, borrow()!), key))
  })
}

/** Loads the pages that `withMembers` reads. Otherwise each cold page would make it start again from the first. */
async function loadPages(reads: AsyncReads, collection: Collection): Promise<void> {
  if (!mayListMembers(collection)) return
  for (const tree of collection.trees) {
    const numbers = await reads.whenLoaded(() => [...tree.pageNumbers()])
    for (let bytes = 0, at = 0; bytes < membersBytesMax && at < numbers.length; at += pagesPerStep) {
      const load = (number: number) => reads.whenLoaded(() => collection.read(number).length)
      // A damaged page is reported by `withMembers`, if that needs it.
      for (const outcome of await Promise.allSettled(numbers.slice(at, at + pagesPerStep).map(load)))
        if (outcome.status === 'fulfilled') bytes += outcome.value
    }
  }
}
