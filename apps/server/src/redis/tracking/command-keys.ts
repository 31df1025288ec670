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

type ScriptSource = Pick<Script, 'body' | 'calls' | 'keyUse'>

const sourceOf = (node: ScriptLookup, { command, args }: QueuedCommand): ScriptSource | undefined =>
  scriptIn(node, command, args) ?? (command.script!.bySha ? undefined : { body: args.text(1) })

/** Whether the script may call a command that `matches`. A computed name, or one with subcommands, may be any. */
function mayCall(node: ScriptLookup, script: ScriptSource, matches: (called: Command) => boolean): boolean {
  script.calls ??= [...new Set(Array.from(script.body.matchAll(scriptCalls), ([, , name = '']) => name.toLowerCase()))]
  return script.calls.some((name) => {
    const called = node.commands.named(name)
    return called === undefined || called.children !== undefined || matches(called)
  })
}

/**
 * Returns which keys a script may read when `user` runs it, judging by its source: none, only its declared keys, or
 * any.
 */
export function scriptReads(node: ScriptLookup, user: ScriptUser, queued: QueuedCommand): 'none' | 'declared' | 'any' {
  const script = sourceOf(node, queued)
  if (script === undefined) return 'any'
  const isAllowedRead = (called: Command): boolean =>
    called.flagNames.includes('readonly') && !(user.isRestricted && user.denial(called, noAclChecks))
  if (!mayCall(node, script, isAllowedRead)) return 'none'
  script.keyUse ??= keyUseOf(script.body, node.commands)
  return script.keyUse === 'declared' && !script.calls!.includes('select') ? 'declared' : 'any'
}

/** A script is judged by its source. */
function mayWrite(node: ScriptLookup, queued: QueuedCommand): boolean {
  if (!queued.command.isWrite) return false
  const script = queued.command.script && sourceOf(node, queued)
  return script === undefined || mayCall(node, script, (called) => called.isWrite)
}

export function writtenKeys(node: ScriptLookup, queued: QueuedCommand): string[] {
  if (!mayWrite(node, queued)) return []
  const { command, args } = queued
  const { keyPermissions } = command
  const all = keyIndexes(command, args)
  const flagged = all.filter((_, i) => (keyPermissions[i] ?? keyPermissions.at(-1) ?? 0) & keyPermission.write)
  // Redis flags the keys of XREADGROUP as read-only.
  const keys = keysAt(queued, flagged.length > 0 ? flagged : all)
  const database = command.targetDatabase?.(args)
  return database === undefined ? keys : [...keys, ...keysAt({ ...queued, database }, [command.lastKey])]
}
