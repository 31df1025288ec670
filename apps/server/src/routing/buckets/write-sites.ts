import type { LocalMember } from '../member/local-member.js'
import type { BucketSettingsWriter } from './bucket-settings.js'

/* Tells client tracking where the writes to a key can be observed. */

interface LayoutDeps {
  readonly localMember: Pick<LocalMember, 'isClustered'>
  readonly bucketSettings: Pick<BucketSettingsWriter, 'storeChangeCount'>
}

/** A standalone node's store, the member number of the key's leader, or `undefined` if no node sees all writes. */
type WriteSite = 'standalone' | number | undefined

/** `key` includes its database prefix, and is decoded as latin1. A key in a multi-master bucket has no such site. */
export function writeSiteOf(localMember: LocalMember | undefined, key: string): WriteSite {
  if (localMember?.isClustered !== true) return 'standalone'
  const bytes = Buffer.from(key, 'latin1')
  if (localMember.buckets?.multiMasterOf(bytes) !== undefined) return undefined
  return localMember.node.topology?.rows[localMember.partitionOf(bytes, 0, bytes.length)]?.at(-1)?.leader
}

/** Returns a text that changes whenever keys get another kind of site, or none. */
export const writeLayoutOf = (deps: LayoutDeps | undefined): string =>
  `${deps?.localMember.isClustered} ${deps?.bucketSettings.storeChangeCount}`
