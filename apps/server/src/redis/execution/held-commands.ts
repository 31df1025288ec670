import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { keyOfName } from '../../keyspace/moving-keys.js'
import { type Command, hasArity, keyIndexes } from '../command.js'
import type { Session } from '../sessions/session.js'

/**
 * Whether a command may use a key in the window of a move, and must therefore wait. It ignores the selected database,
 * because an earlier command of the pipeline may change that.
 */
export function isCommandHeld(
  { node, transaction, watched }: Pick<Session, 'node' | 'transaction' | 'watched'>,
  command: Command | undefined,
  args: CommandArguments,
): boolean {
  const held = node.localMember!.buckets?.held
  if (held === undefined || command === undefined || !hasArity(command, args.count)) return false
  const hasKey = (each: { command: Command; args: CommandArguments }): boolean =>
    each.command.group !== 'pubsub' && keyIndexes(each.command, each.args).some((i) => held.has(each.args.view(i)))
  if (command.name !== 'exec') return hasKey({ command, args })
  return transaction?.queue.some(hasKey) === true || watched.keys().some((name) => held.has(keyOfName(name)))
}
