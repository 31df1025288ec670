import { databasePrefixes, keyBytesMax } from '@caskade/engine'
import { keyName, storedKey } from '../../keyspace/keys.js'
import { keyPermission, noAclChecks } from '../acl-checks.js'
import { type Command, keyIndexes, type QueuedCommand } from '../command.js'
import { keyUseOf } from '../scripts/declared-keys-policy.js'
import type { Script } from '../scripts/script-cache.js'
import { type ScriptLookup, scriptIn } from '../scripts/undeclared-keys.js'
import type { User } from '../users/user.js'

/* Determines from a command's arguments which keys it reads and writes, for client tracking. */

export type ScriptUser = Pick<User, 'isRestricted' | 'denial'>

/** Matches each use of `call` or `pcall` in a script, and captures the command name if that is a string literal. */
const scriptCalls = /call\b(?:\s*\(\s*(["'])(\w+)\1\s*[,)])?/g

/**
 * Returns the keys with their database prefix, as latin1 strings. Skips those that never have a record: the empty key,
 * and one that is too long for this database, as in the target of MOVE.
 */
function keysAt({ args, database }: QueuedCommand, indexes: readonly number[]): string[] {
  const lengthMax = keyBytesMax - databasePrefixes[database]!.length
  return indexes
    .filter((index) => args.length(index) > 0 && args.length(index) <= lengthMax)
    .map((index) => keyName(storedKey(database, args.view(index))))
}

export const declaredKeys = (queued: QueuedCommand): string[] => keysAt(queued, keyIndexes(queued.command, queued.args))

/** Whether a client may cache the reply. As in Redis, that is so for read-only commands with keys. */
export const isCacheable = ({ command }: QueuedCommand): boolean =>
  command.runOnKeys !== undefined && command.script === undefined && command.flagNames.includes('readonly')

/**
 * Returns which keys a script may read when `user` runs it, judging by its source: none, only its declared keys, or
 * any.
 */
export function scriptReads(node: ScriptLookup, user: ScriptUser, queued: QueuedCommand): 'none' | 'declared' | 'any' {
  const { command, args } = queued
  const script: Pick<Script, 'body' | 'calls' | 'keyUse'> | undefined =
    scriptIn(node, command, args) ?? (command.script!.bySha ? undefined : { body: args.text(1) })
  if (script === undefined) return 'any'
  script.calls ??= [...new Set(Array.from(script.body.matchAll(scriptCalls), ([, , name = '']) => name.toLowerCase()))]
  const mayRead = (called: Command | undefined): boolean =>
    called === undefined ||
    called.children !== undefined ||
    (called.flagNames.includes('readonly') && !(user.isRestricted && user.denial(called, noAclChecks)))
  if (!script.calls.some((name) => mayRead(node.commands.named(name)))) return 'none'
  script.keyUse ??= keyUseOf(script.body, node.commands)
  return script.keyUse === 'declared' && !script.calls.includes('select') ? 'declared' : 'any'
}

export function writtenKeys(queued: QueuedCommand): string[] {
  const { command, args } = queued
  if (!command.isWrite) return []
  const { keyPermissions } = command
  const all = keyIndexes(command, args)
  const flagged = all.filter((_, i) => (keyPermissions[i] ?? keyPermissions.at(-1) ?? 0) & keyPermission.write)
  // Redis flags the keys of XREADGROUP as read-only.
  const keys = keysAt(queued, flagged.length > 0 ? flagged : all)
  const database = command.targetDatabase?.(args)
  return database === undefined ? keys : [...keys, ...keysAt({ ...queued, database }, [command.lastKey])]
}
