import { temporaryKeepMs } from '@caskade/backup/node-side'
import { type Catalog, type HistorySettings, prefixSuccessor } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Router } from '../routing/router.js'
import { literalStart } from './glob.js'

/* What a request needs a right for, besides its command. */

/** Bits. `any`: it tells only whether a key exists, its type or its size, so each of the two rights is enough. */
export const keyPermission = { any: 0, read: 1, write: 2 } as const

export type AclCheck = NameCheck | CommandCheck | ChannelArgumentsCheck

/** The request does what another command does. */
export interface CommandCheck {
  /** `actsAs`: no rule may have taken that command away. `command`: the user must have it. */
  readonly kind: 'like' | 'command'
  readonly fullName: string
}

export type NameCheck =
  | { readonly kind: 'key'; readonly name: Uint8Array; readonly permission: number }
  /** All keys from `name` on, and before `lt`. */
  | {
      readonly kind: 'range'
      readonly name: Uint8Array
      readonly lt: Uint8Array | undefined
      readonly permission: number
    }
  /** `pattern`: of PSUBSCRIBE. */
  | { readonly kind: 'channel' | 'pattern'; readonly name: Uint8Array }

/** The arguments from the first to `last` are channels or patterns. A command can have a million of them. */
export interface ChannelArgumentsCheck {
  readonly kind: 'arguments'
  readonly each: 'channel' | 'pattern'
  readonly args: CommandArguments
  readonly last: number
}

export const noAclChecks: readonly AclCheck[] = []

export const actsAs = (fullName: string): AclCheck => ({ kind: 'like', fullName })
export const needsCommand = (fullName: string): AclCheck => ({ kind: 'command', fullName })

/** From Redis's flags of a key, such as `RW access update`. */
export const permissionOfFlags = (flags: string): number =>
  (/access/.test(flags) ? keyPermission.read : 0) | (/insert|update|delete/.test(flags) ? keyPermission.write : 0)

/** All keys that begin with the prefix. */
export const keysUnder = (prefix: Uint8Array, permission: number = keyPermission.read): AclCheck => ({
  kind: 'range',
  name: prefix,
  lt: prefixSuccessor(prefix),
  permission,
})

export const allKeys = (permission: number): AclCheck => keysUnder(new Uint8Array(), permission)
export const readsAllKeys = (): AclCheck[] => [allKeys(keyPermission.read)]
export const writesAllKeys = (): AclCheck[] => [allKeys(keyPermission.write)]

/** The keys that KEYS or SCAN may show for this pattern. */
export const keysMatching = (pattern: Uint8Array): AclCheck => keysUnder(literalStart(pattern).start)

/** An index that this node does not know yet may have any key. */
export const keysOfIndex = ({ env }: Router, name: string): AclCheck =>
  keysUnder(Buffer.from(env.catalog?.indexes?.find((index) => index.name === name)?.prefix ?? ''))

export const channelsIn = (args: CommandArguments, each: 'channel' | 'pattern', last = args.count - 1): AclCheck[] => [
  { kind: 'arguments', each, args, last },
]

/** For a listing. */
export const valueChecks = (areShown: boolean): AclCheck[] => (areShown ? [actsAs('get')] : [])

/** Settings that shorten the history remove changes, as switching it off does. */
export function historyChangeChecks(
  catalog: Catalog | undefined,
  { keepMs = Infinity, bytesMax = Infinity }: Partial<HistorySettings>,
): AclCheck[] {
  const now = catalog?.history
  if (now === undefined) return []
  // A runner takes one millisecond off the temporary history of an earlier release, to make it stay.
  return keepMs < now.keepMs - Number(now.keepMs === temporaryKeepMs) || bytesMax < now.bytesMax
    ? [needsCommand('caskade.history|off')]
    : []
}
