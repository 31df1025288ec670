import { compareBytes } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors.js'
import { hiddenSpace } from '../../hidden-key-format.js'
import { scanRange } from '../../scan-range.js'
import { kindOf, pageKeys } from '../../spaces.js'
import type { BorrowedRecord, KeyRange, Store } from '../../store.js'
import { Collection, type CollectionRecords, collectionTypeOf, defaultPageBytes } from './collection.js'
import { damagedCollection, decodeHead, inSpace, pagesPrefix } from './collection-format.js'

/* For those who read, copy or delete the records of a store without being commands over collections. */

const refuse = (): never => {
  throw new TypeError('this collection is only for reading')
}

/** For reading. `key`: as `records` has it. `undefined`: the record is no head. */
export function storedCollection(
  records: Pick<CollectionRecords, 'borrow'>,
  key: Uint8Array,
  record: BorrowedRecord,
): Collection | undefined {
  const type = collectionTypeOf(record.tag)
  if (type === undefined) return undefined
  const hidden = { borrow: records.borrow.bind(records), putFrom: refuse, deleteFrom: refuse }
  const place = { heads: hidden, hidden, storedKey: () => key, newId: refuse, pageBytes: defaultPageBytes }
  return new Collection(place, key, type, record)
}

/** Whether `record`, that of `key`, is the head to which the owner record with the key `ownerKey` belongs. */
export function isHeadOf(ownerKey: Uint8Array, key: Uint8Array, record: BorrowedRecord | undefined): boolean {
  if (record === undefined || collectionTypeOf(record.tag) === undefined) return false
  const { id } = decodeHead(record.bytes, record.valueStart, record.valueEnd)
  return id !== undefined && inSpace(pagesPrefix(key, id), hiddenSpace.owner).equals(ownerKey)
}

/** Reads all pages of all collections, and yields those that are damaged. */
export function* damagedCollections(store: Store): Generator<{ key: Uint8Array; message: string }, undefined> {
  for (const { key, tag } of store.scan({ keysOnly: true })) {
    if (collectionTypeOf(tag) === undefined) continue
    try {
      const record = store.borrow(key, 0, key.length)
      const collection = record && storedCollection(store, key, record)
      collection?.check()
      const prefix = collection?.pagesPrefix
      const owner = prefix && store.getEntry(inSpace(prefix, hiddenSpace.owner))?.value
      if (prefix !== undefined && (owner === undefined || compareBytes(owner, key) !== 0))
        throw damagedCollection('its owner record is missing, or names another key')
    } catch (error) {
      if (!(error instanceof CaskadeError || error instanceof RangeError)) throw error
      yield { key, message: error.message }
    }
  }
}

/** What to delete in place of a range: pages may belong to heads outside of it, so they are left to the collector. */
export function rangesSparingPages(store: Store, range: KeyRange): KeyRange[] {
  const { lower, upper } = scanRange(range)
  const { gte, lt } = pageKeys
  const isAll = !lower?.length && upper === undefined
  const isApart = (lower && compareBytes(lower, lt) >= 0) || (upper && compareBytes(upper, gte) <= 0)
  if (isAll || isApart || store.isFormatRaised !== true) return [range]
  if (kindOf([...store.scan({ gte, lt, limit: 1, keysOnly: true })][0]?.tag ?? 0) !== 'page') return [range]
  const ranges: KeyRange[] = []
  if (!lower || compareBytes(lower, gte) < 0) ranges.push({ ...(lower && { gte: lower }), lt: gte })
  if (!upper || compareBytes(lt, upper) < 0) ranges.push({ gte: lt, ...(upper && { lt: upper }) })
  return ranges
}
