import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command } from '../command.js'
import { type Session, writeState } from '../sessions/session.js'
import type { PartitionReplies } from './partition-replies.js'

/**
 * Does the bookkeeping for a command with keys, on every path in a cluster. `destination` is a result of
 * `Router.locate`. Returns whether CLIENT REPLY suppresses the reply.
 */
export function recordSubmitted(
  session: Session,
  replies: PartitionReplies,
  command: Command,
  args: CommandArguments,
  destination: number,
  writes: boolean,
): boolean {
  replies.arePublishes = false
  // A script that writes to one partition joins those in flight, and keeps their order.
  if (command.script === undefined || !writes || destination < 0) replies.scripts?.overtake(destination)
  if (writes && destination >= 0) session.writeStates[destination] = writeState.acknowledged
  return session.recordCommand(command, args)
}
