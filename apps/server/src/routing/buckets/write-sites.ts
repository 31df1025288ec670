import type { LocalMember } from '../member/local-member.js'
import type { BucketSettingsWriter } from './bucket-settings.js'

/* Tells client tracking where the writes to a key can be observed. */

interface LayoutDeps {
  readonly localMember: Pick<LocalMember, 'isClustered'>
  readonly bucketSettings: Pick<BucketSettingsWriter, 'storeChangeCount'>
}

/**
 * A standalone node's store, any replica of a multi-master key, or the member number of the key's leader. `undefined`
 * means that the leader is unknown.
 */
type WriteSite = 'standalone' | 'multi-master' | number | undefined

/** `key` includes its database prefix, and is decoded as latin1. */
export function writeSiteOf(localMember: LocalMember | undefined, key: string): WriteSite {
  if (localMember?.isClustered !== true) return 'standalone'
  const bytes = Buffer.from(key, 'latin1')
  if (localMember.buckets?.multiMasterOf(bytes) !== undefined) return 'multi-master'
  return localMember.node.topology?.rows[localMember.partitionOf(bytes, 0, bytes.length)]?.at(-1)?.leader
}

/** Returns a text that changes whenever keys get another kind of site. */
export const writeLayoutOf = (deps: LayoutDeps | undefined): string =>
  `${deps?.localMember.isClustered} ${deps?.bucketSettings.storeChangeCount}`
