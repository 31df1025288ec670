import type { Asker } from '@caskade/cluster'
import type { Now } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { decodeReplies, encodeCommands } from '../../keyspace/forwarded-command-format.js'
import { type Command, findCommand } from '../command.js'
import { CommandRequest } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import type { RespNode, Session } from '../sessions/session.js'
import type { PartitionReplies } from './partition-replies.js'
import { isGroupable, type Pipeline, PipelineGroup } from './pipeline-group.js'
import { recordSubmitted } from './submitted-command.js'

const group = new PipelineGroup()
const request = new CommandRequest()
const noReply = new Uint8Array()

/**
 * Maximum total argument size of pipelined commands that share one replicated log entry. If the leader changes before
 * the commit, the commands are forwarded to the new leader as one request, and this limit keeps that request small
 * enough.
 */
const argumentBytesMax = 256 << 10

/**
 * Returns the partition of a command, or a negative number if its writes cannot be coalesced with those of adjacent
 * commands.
 */
function partitionOf(session: Session, args: CommandArguments): number {
  const command = findCommand(session.node, args)
  if (!isGroupable(command) || commandRefusal(session, command, args, false) !== undefined) return -1
  return session.node.router.locate(request.reset(session, command, args))
}

/** Returns the partition in which a group can begin with the command at `first`, or a negative number. */
export function partitionOfGroup(session: Session, pipeline: Pipeline, first: number, countMax: number): number {
  if (countMax < 2 || !PipelineGroup.mayBegin(session, pipeline, first)) return -1
  const partition = partitionOf(session, pipeline.args[first]!)
  if (partition < 0 || session.node.localMember!.node.strong?.isLeader(partition) !== true) return -1
  return partitionOf(session, pipeline.args[first + 1]!) === partition ? partition : -1
}

/**
 * Runs up to `countMax` adjacent pipelined commands as one replicated log entry of a partition that this node leads.
 * The first command must be a write. If the leader changes before the commit, the commands are forwarded together, and
 * the new leader runs them as it would a MULTI/EXEC block. Returns `undefined` if no command has run.
 */
export function submitGroup(
  session: Session,
  pipeline: Pipeline,
  first: number,
  countMax: number,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
): PipelineGroup | undefined {
  const { node } = session
  const partition = replies.blocksRuns ? -1 : partitionOfGroup(session, pipeline, first, countMax)
  if (partition < 0) return undefined
  const partitions = node.partitions!
  const store = partitions.beginHere(partition, now, session.deadline!)
  if (store === undefined) return undefined
  const start = out.length
  let bytes = 0
  const accepts = (command: Command, args: CommandArguments): boolean => {
    bytes += args.end(args.count - 1) - args.start(0)
    return bytes <= argumentBytesMax && node.router.locate(request.reset(session, command, args)) === partition
  }
  if (!group.run(session, node.leaderContext.enter(store, partition), pipeline, first, countMax, out, accepts))
    store.postpone()
  node.leader!.leaveCommand(store)
  const { count, ends } = group
  const encoded = encodeCommands(session.protocol, session.database, pipeline.args, first, count)
  const asker = fanOutReplies(node, replies, group.commands.slice(0, count))
  if (partitions.endHere(asker, replies.nextSlot, encoded, true, session.deadline!) !== 'ran') {
    out.length = start
    pipeline.hasFailedGroup = true
    return undefined
  }
  group.account(session)
  for (let i = 0; i < count; i++) {
    const command = group.commands[i]!
    recordSubmitted(session, replies, command, pipeline.args[first + i]!, partition, command.isWrite)
    replies.add(i === 0 ? encoded.end - encoded.start : 0, false, i === 0 ? start : ends[i - 1], ends[i])
  }
  return group
}

/**
 * Returns a response handler (`Asker`) that splits the single response to a group of coalesced commands into their
 * individual replies.
 */
const fanOutReplies = (node: RespNode, replies: PartitionReplies, commands: readonly Command[]): Asker => ({
  client: replies.client,
  answered(slot, outcome, reply) {
    const each = outcome === 'ok' && reply.length > 0 ? repliesIn(node, reply, commands) : undefined
    for (let i = 0; i < commands.length; i++) {
      const hasNoEffect = outcome === 'uncertain' && !commands[i]!.isWrite
      replies.answered(slot + i, hasNoEffect ? 'unavailable' : outcome, each?.[i] ?? noReply)
    }
  },
})

function repliesIn(node: RespNode, reply: Uint8Array, commands: readonly Command[]): Uint8Array[] {
  try {
    return decodeReplies(reply)!
  } catch (error) {
    const reason = failureMessage(node, commands[0]!.fullName, error).replace(/[\r\n]/g, ' ')
    return commands.map(() => Buffer.from(`-${reason}\r\n`, 'latin1'))
  }
}
