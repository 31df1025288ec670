import type { Catalog } from '@caskade/engine'
import type { LoadingStatus, Protections } from './loading-protocol.js'
import type { NewestLogins } from './users-reader.js'

/** What a restore has done about the protections of the original database. */
export interface RestoredProtections {
  /**
   * Absent if the original database had no users.
   * - `restored`: the destination has the newest users of the backup.
   * - `kept`: the destination has kept its own users.
   * - `missing`: the backup lacks the users. Nodes without a password refuse clients until a login is set.
   * - `unknown`: the backup does not say whether there were users, because it is of release 0.6.0 or an earlier one.
   */
  readonly users?: 'restored' | 'kept' | 'missing' | 'unknown'
  /** Present if the original nodes had a password, and the destination is a directory or has none. */
  readonly omitsPassword?: true
  /**
   * Present if the original database had size limits, but the destination has kept its own, or is of an earlier
   * release.
   */
  readonly omitsEviction?: true
}

/** What a destination has before the restore. */
export type OwnProtections = Pick<LoadingStatus, 'hasUsers' | 'hasLimit' | 'hasPassword'>

export const noProtections: OwnProtections = { hasUsers: false, hasLimit: false, hasPassword: false }

function usersFor(users: NewestLogins['users'], hasOwn: boolean): [Protections, RestoredProtections['users']] {
  if (users.length === 0) return [{}, undefined]
  if (hasOwn) return [{}, 'kept']
  if (typeof users !== 'string') return [{ users }, 'restored']
  return [users === 'missing' ? { awaitsLogin: true } : {}, users]
}

/** Decides which protections of a backup its destination gets. `own` is `undefined` if that cannot take any. */
export function protectionsFor(
  logins: NewestLogins,
  { eviction, bucketLimits }: Pick<Catalog, 'eviction' | 'bucketLimits'>,
  own: OwnProtections,
): { protections: Protections; result: RestoredProtections } {
  const [protections, users] = usersFor(logins.users, own.hasUsers)
  const takesLimit = !own.hasLimit
  return {
    protections: {
      ...protections,
      ...(takesLimit && { ...(eviction && { eviction }), ...(bucketLimits && { bucketLimits }) }),
    },
    result: {
      ...(users && { users }),
      ...(logins.hasPassword && !own.hasPassword && { omitsPassword: true }),
      ...(!takesLimit && Boolean(eviction?.maxmemory || bucketLimits) && { omitsEviction: true }),
    },
  }
}
