import { type CommandStore, handBack } from '@caskade/cluster'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { baseStoreOf } from '../../keyspace/key-view.js'
import { type Command, type Commands, keyIndexes, type QueuedCommand } from '../command.js'
import { ReplyError } from '../record-type.js'
import { keyUseOf } from './declared-keys-policy.js'
import type { Script, ScriptCache } from './script-cache.js'

/*
 * A script whose declared keys are in one partition is an ordinary command. If it reaches for a key of another one, it has no
 * effect, and the node of its client runs it as a transaction: this time, and from then on.
 *
 * It keeps its place in a pipeline. Unless its source shows that this cannot happen, only commands of its partition are sent behind
 * it, and the leader hands those back with it. The transaction begins after all earlier commands, and the later ones wait for it.
 */

const needsTransaction = 'UNDECLARED the script uses keys of other partitions'
export const needsTransactionReply: Buffer = Buffer.from(`-${needsTransaction}\r\n`)

/** At the leader: hands the script back. Throw the result. */
export function undeclaredKey(store: CommandStore): ReplyError {
  handBack(baseStoreOf(store))
  return new ReplyError(needsTransaction)
}

interface ScriptLookup {
  readonly commands: Commands
  readonly scripts: { readonly cache: ScriptCache }
}

export const scriptIn = (
  { scripts: { cache } }: ScriptLookup,
  { script }: Command,
  args: CommandArguments,
): Script | undefined => (script!.bySha ? cache.named(args) : cache.bySource.get(args.text(1)))

/** Whether it must be a transaction, although its arguments may name only one partition. */
export function hasOtherKeys(node: ScriptLookup, command: Command, args: CommandArguments): boolean {
  if (command.script === undefined) return command.usesOtherKeys?.(args) === true
  const { spanning } = node.scripts.cache
  return spanning.size > 0 && spanning.has(scriptIn(node, command, args)!)
}

const haveHashTags = (command: Command, args: CommandArguments): boolean =>
  keyIndexes(command, args).every((index) => /^[^{]*\{[^}]+\}/.test(args.text(index)))

/** Whether the script may use a key of a partition that none of its declared keys is in. */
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

/** Whether the command may use partitions that its arguments do not name. */
export const hasUnknownPartitions = (node: ScriptLookup, { command, args }: QueuedCommand): boolean =>
  command.script === undefined
    ? command.usesOtherKeys?.(args) === true
    : mayUseOtherPartitions(node, scriptIn(node, command, args), command, args)
