import { noBytes } from '../bytes/copy-bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import type { Store } from '../interface/store.js'
import { kindDelete, kindPut } from '../log/record.js'
import type { PlainWrites } from '../store-parts/store-features.js'
import type { MemtableLog } from './memtable-log.js'

export const lsmPlainWrites = (store: Pick<Store, 'borrow' | 'borrowRange'>, log: MemtableLog): PlainWrites => ({
  borrow: (source, start, end) => store.borrow(source, start, end),
  borrowRange: (range) => store.borrowRange(range),
  putFrom: (key, start, end, value, valueStart, valueEnd, expiresAt, tag, stamp) =>
    log.put(hashKey(key, start, end), key, start, end, value, valueStart, valueEnd, kindPut, expiresAt, tag, stamp),
  deleteFrom: (key, start, end) =>
    log.put(hashKey(key, start, end), key, start, end, noBytes, 0, 0, kindDelete, 0, 0, 0),
  deleteRange: (lower, upper) => log.deleteRange(lower, upper),
  atomic: (apply) => log.atomic(apply),
  single: (apply) => log.atomic(apply),
})
