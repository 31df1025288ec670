import { keyName, storedKey } from '../../keyspace/keys.js'
import { keyPermission } from '../acl-checks.js'
import { keyIndexes, type QueuedCommand } from '../command.js'
import type { Script } from '../scripts/script-cache.js'
import { type ScriptLookup, scriptIn } from '../scripts/undeclared-keys.js'

/* Determines from a command's arguments which keys it reads and writes, for client tracking. */

/** Matches each use of `call` or `pcall` in a script, and captures the command name if that is a string literal. */
const scriptCalls = /call\b(?:\s*\(\s*(["'])(\w+)\1\s*[,)])?/g

/** Returns the keys with their database prefix, as latin1 strings. Skips the empty key, which never has a record. */
const keysAt = ({ args, database }: QueuedCommand, indexes: readonly number[]): string[] =>
  indexes.filter((index) => args.length(index) > 0).map((index) => keyName(storedKey(database, args.view(index))))

export const declaredKeys = (queued: QueuedCommand): string[] => keysAt(queued, keyIndexes(queued.command, queued.args))

/** Whether a client may cache the reply. As in Redis, that is so for read-only commands with keys. */
export const isCacheable = ({ command }: QueuedCommand): boolean =>
  command.runOnKeys !== undefined && command.script === undefined && command.flagNames.includes('readonly')

/** Whether a script may call a read-only command, judging by its source. */
export function mayRead(node: ScriptLookup, { command, args }: QueuedCommand): boolean {
  const script: Pick<Script, 'body' | 'mayRead'> | undefined =
    scriptIn(node, command, args) ?? (command.script!.bySha ? undefined : { body: args.text(1) })
  if (script === undefined) return true
  script.mayRead ??= [...script.body.matchAll(scriptCalls)].some(
    ([, , name = '']) => node.commands.named(name.toLowerCase())?.flagNames.includes('readonly') !== false,
  )
  return script.mayRead
}

export function writtenKeys(queued: QueuedCommand): string[] {
  const { command, args } = queued
  if (!command.isWrite) return []
  const { keyPermissions } = command
  const isWritten = (_: number, i: number) =>
    ((keyPermissions[i] ?? keyPermissions.at(-1) ?? keyPermission.write) & keyPermission.write) !== 0
  return keysAt(queued, keyIndexes(command, args).filter(isWritten))
}
