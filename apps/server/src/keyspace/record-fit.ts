import { type BucketOptions, expiresAtMax, multiMasterKeyBytesMax } from '@caskade/cluster/internal'
import { type Entry, isOfCollection } from '@caskade/engine'

/** A store is given by its rule, or as `undefined` if it is strong. */
export type StoreRule = BucketOptions['resolution'] | undefined

/**
 * Maximum total size of one key's siblings (concurrent values). The limit is low enough for the record to stay within
 * 64 MiB, even after merging the siblings that several replicas have accepted independently.
 */
export const valuesBytesMax: number = 4 << 20

export const valueBytesMaxIn = (resolution: BucketOptions['resolution']): number =>
  resolution.rule === 'lww' ? valuesBytesMax : Math.floor(valuesBytesMax / resolution.siblingsMax)

/** Returns how many values of one key the store keeps. */
export const siblingsMaxIn = (store: StoreRule): number =>
  store === undefined || store.rule === 'lww' ? 1 : store.siblingsMax

type FittedRecord = Pick<Entry, 'key' | 'value' | 'tag' | 'expiresAt'> & {
  readonly siblings?: readonly Entry[] | undefined
}

/** Returns why the store cannot hold the record and what to do, or `undefined` if it can. */
export function misfitReason(record: FittedRecord, store: StoreRule): string | undefined {
  const values = record.siblings ?? [record]
  const countMax = siblingsMaxIn(store)
  if (values.length > countMax) return `has ${values.length} siblings, but can keep only ${countMax}: merge them`
  if (store === undefined) return undefined
  if (isOfCollection(record.tag))
    return 'is a hash, list, set, sorted set or stream: give it a strong bucket of its own first, or delete it'
  if (record.key.length > multiMasterKeyBytesMax) return `is longer than ${multiMasterKeyBytesMax} bytes: rename it`
  // `import --follow` keeps keys from expiring by such a time, from which it later computes the real one.
  if (record.expiresAt > expiresAtMax)
    return 'expires after the year 10889: give it an earlier expiry, or let an unfinished "caskade import --follow" end'
  const bytesMax = valueBytesMaxIn(store)
  if (values.some(({ value }) => value.length > bytesMax)) return `has a value above ${bytesMax} bytes: shorten it`
  return undefined
}
