import { isLeft, type KeyMove } from '@caskade/cluster/internal'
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

/** Returns a text that changes whenever keys get another kind of site, except for those of `haveMoved`. */
export const writeLayoutOf = (deps: LayoutDeps | undefined): string =>
  `${deps?.localMember.isClustered} ${deps?.bucketSettings.storeChangeCount}`

/** Returns a test for the keys that a move has taken to its target between two of its states, if there are any. */
export function haveMoved(
  before: KeyMove | undefined,
  now: KeyMove | undefined,
): ((key: string) => boolean) | undefined {
  if (before === undefined || now === undefined || JSON.stringify(before.left) === JSON.stringify(now.left))
    return undefined
  const prefix = Buffer.from(now.prefix).toString('latin1')
  return (key) => key.startsWith(prefix) && isLeft(before, key) !== isLeft(now, key)
}
