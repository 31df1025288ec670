import { temporaryKeepMs } from '@caskade/backup/internal'
import { type Catalog, type HistorySettings, prefixSuccessor } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Router } from '../routing/router.js'
import { literalStart } from './glob.js'

/* ACL checks: the permissions that a request needs in addition to permission for its command. */

/**
 * Key permission bits. `any` is for requests that reveal only a key's existence, type or size, for which either read or
 * write permission is enough.
 */
export const keyPermission = { any: 0, read: 1, write: 2 } as const

export type AclCheck = NameCheck | CommandCheck | ChannelArgumentsCheck

/**
 * ACL check for a request that has the same effect as another command, and so also depends on the permission for that
 * command. `fullName` names the other command.
 */
export interface CommandCheck {
  /**
   * How the permission for the command `fullName` is checked:
   * - `like`: the request is allowed unless one of the user's ACL rules revokes that command.
   * - `command`: the request is allowed only if the user may run that command.
   */
  readonly kind: 'like' | 'command'
  readonly fullName: string
}

export type NameCheck =
  | { readonly kind: 'key'; readonly name: Uint8Array; readonly permission: number }
  /** The key range from `name` (inclusive) to `lt` (exclusive). */
  | {
      readonly kind: 'range'
      readonly name: Uint8Array
      readonly lt: Uint8Array | undefined
      readonly permission: number
    }
  /** A pub/sub channel, or a PSUBSCRIBE pattern. */
  | { readonly kind: 'channel' | 'pattern'; readonly name: Uint8Array }

/**
 * ACL check for arguments 1 to `last`, which are channels or patterns. One object covers all of these arguments,
 * because a command can have a million.
 */
export interface ChannelArgumentsCheck {
  readonly kind: 'arguments'
  readonly each: 'channel' | 'pattern'
  readonly args: CommandArguments
  readonly last: number
}

export const noAclChecks: readonly AclCheck[] = []

export const actsAs = (fullName: string): AclCheck => ({ kind: 'like', fullName })
export const needsCommand = (fullName: string): AclCheck => ({ kind: 'command', fullName })

/** Converts Redis key flags, such as `RW access update`, to `keyPermission` bits. */
export const permissionOfFlags = (flags: string): number =>
  (/access/.test(flags) ? keyPermission.read : 0) | (/insert|update|delete/.test(flags) ? keyPermission.write : 0)

/** Returns the ACL check for all keys that begin with `prefix`. */
export const keysUnder = (prefix: Uint8Array, permission: number = keyPermission.read): AclCheck => ({
  kind: 'range',
  name: prefix,
  lt: prefixSuccessor(prefix),
  permission,
})

export const allKeys = (permission: number): AclCheck => keysUnder(new Uint8Array(), permission)
export const readsAllKeys = (): AclCheck[] => [allKeys(keyPermission.read)]
export const writesAllKeys = (): AclCheck[] => [allKeys(keyPermission.write)]

/** Returns the ACL check for the keys that KEYS or SCAN may return for `pattern`: all keys with its literal prefix. */
export const keysMatching = (pattern: Uint8Array): AclCheck => keysUnder(literalStart(pattern).start)

/**
 * Returns the ACL check for the keys that an index covers. An index that this node does not know yet may cover any key.
 */
export const keysOfIndex = ({ env }: Router, name: string): AclCheck =>
  keysUnder(Buffer.from(env.catalog?.indexes?.find((index) => index.name === name)?.prefix ?? ''))

export const channelsIn = (args: CommandArguments, each: 'channel' | 'pattern', last = args.count - 1): AclCheck[] => [
  { kind: 'arguments', each, args, last },
]

/** Returns the extra ACL checks for a range scan. A scan that returns values counts as a GET. */
export const valueChecks = (areShown: boolean): AclCheck[] => (areShown ? [actsAs('get')] : [])

/**
 * Returns the ACL checks for changing the retention limits of the change history. Lowering a limit discards changes, so
 * it needs the same permission as switching the history off.
 */
export function historyChangeChecks(
  catalog: Catalog | undefined,
  { keepMs = Infinity, bytesMax = Infinity }: Partial<HistorySettings>,
): AclCheck[] {
  const now = catalog?.history
  if (now === undefined) return []
  // Exempt one case: lowering the retention by 1 ms from exactly `temporaryKeepMs`. An earlier release uses that
  // retention to mark a change history (change log) as temporary, and a backup run lowers it by 1 ms to make the
  // history permanent.
  return keepMs < now.keepMs - Number(now.keepMs === temporaryKeepMs) || bytesMax < now.bytesMax
    ? [needsCommand('caskade.history|off')]
    : []
}
