import type { CommandStore } from '@caskade/cluster'
import { handBack } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { baseStoreOf } from '../../keyspace/key-view.js'
import { type Command, type Commands, keyIndexes, type QueuedCommand } from '../command.js'
import { ReplyError } from '../record-type.js'
import { keyUseOf } from './declared-keys-policy.js'
import type { Script, ScriptCache } from './script-cache.js'

/*
 * Handling of scripts that use undeclared keys in a cluster. A script whose declared keys are in one partition is
 * forwarded to that partition's leader as an ordinary command. If it uses a key of another partition, the leader rolls
 * it back. The client's node then runs it as a multi-partition transaction, both this time and in future.
 *
 * Commands pipelined after such a script must not overtake it. So unless static analysis shows that a script uses only
 * declared keys, later commands are sent early only if they are for the same partition. If the leader rolls the script
 * back, it also returns those commands unexecuted. The transaction starts after all earlier commands, and later
 * commands wait for it.
 */

const needsTransaction = 'UNDECLARED the script uses keys of other partitions'
export const needsTransactionReply: Buffer = Buffer.from(`-${needsTransaction}\r\n`)

/**
 * Makes the leader return the script to the client's node, which reruns it as a transaction. The caller must throw the
 * returned error.
 */
export function undeclaredKey(store: CommandStore): ReplyError {
  handBack(baseStoreOf(store))
  return new ReplyError(needsTransaction)
}

export interface ScriptLookup {
  readonly commands: Commands
  readonly scripts: { readonly cache: ScriptCache }
}

export const scriptIn = (
  { scripts: { cache } }: ScriptLookup,
  { script }: Command,
  args: CommandArguments,
): Script | undefined => (script!.bySha ? cache.named(args) : cache.bySource.get(args.text(1)))

/** Returns whether a command must run as a transaction even if its key arguments are all in one partition. */
export function hasOtherKeys(node: ScriptLookup, command: Command, args: CommandArguments): boolean {
  if (command.script === undefined) return command.usesOtherKeys?.(args) === true
  const { spanning } = node.scripts.cache
  return spanning.size > 0 && spanning.has(scriptIn(node, command, args)!)
}

const haveHashTags = (command: Command, args: CommandArguments): boolean =>
  keyIndexes(command, args).every((index) => /^[^{]*\{[^}]+\}/.test(args.text(index)))

/** Returns whether the script may use a partition that holds none of its declared keys. */
export function mayUseOtherPartitions(
  node: ScriptLookup,
  script: Script | undefined,
  command: Command,
  args: CommandArguments,
): boolean {
  if (script === undefined) return true
  script.keyUse ??= keyUseOf(script.body, node.commands)
  return script.keyUse === 'suffixed' ? !haveHashTags(command, args) : script.keyUse !== 'declared'
}

/**
 * Whether the command may use keys outside the partitions of its key arguments, as a script with undeclared keys can.
 */
export const hasUnknownPartitions = (node: ScriptLookup, { command, args }: QueuedCommand): boolean =>
  command.script === undefined
    ? command.usesOtherKeys?.(args) === true
    : mayUseOtherPartitions(node, scriptIn(node, command, args), command, args)
