import type { Now, PartitionStore } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { Command } from '../command.js'
import { CommandRequest } from '../command-request.js'
import type { ReplyWriter } from '../reply-writer.js'
import { encodeForLeader } from '../scripts/cluster-scripts.js'
import { hasOtherKeys } from '../scripts/undeclared-keys.js'
import type { Session } from '../sessions/session.js'
import { InFlightScripts } from './in-flight-scripts.js'
import type { PartitionReplies } from './partition-replies.js'
import { type Pipeline, PipelineGroup } from './pipeline-group.js'
import { partitionOfGroup } from './submit-group.js'
import { mayFollow, withTransactionFallback } from './submit-script.js'
import { recordSubmitted } from './submitted-command.js'

const group = new PipelineGroup()
const request = new CommandRequest()

/**
 * Runs up to `countMax` adjacent pipelined scripts as one entry of a partition that this node leads. Returns `undefined`
 * if none has run. After a failover, each script is recovered as if it had been submitted by itself.
 */
export function submitScriptGroup(
  session: Session,
  pipeline: Pipeline,
  first: number,
  countMax: number,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
): PipelineGroup | undefined {
  const { node } = session
  if (replies.hasReserved || (replies.count > 0 && replies.arePublishes)) return undefined
  const partition = partitionOfGroup(session, pipeline, first, countMax)
  if (partition < 0 || (replies.onlyPartition >= 0 && !mayFollow(replies, partition))) return undefined
  const deadline = session.deadline!
  const view = node.localMember!.hasTopology ? node.partitions!.beginHere(partition, now, deadline) : undefined
  if (view === undefined) return undefined
  const store = baseStoreOf(view) as PartitionStore
  const start = out.length
  const accepts = (command: Command, args: CommandArguments): boolean =>
    node.router.locate(request.reset(session, command, args)) === partition && !hasOtherKeys(node, command, args)
  node.leader!.runningStore = store
  if (!group.run(session, node.leaderContext.enter(view, partition), pipeline, first, countMax, out, accepts))
    store.postpone()
  node.leader!.runningStore = undefined
  node.leader!.leaveCommand(view)
  const { count, commands, ends } = group
  const startOf = (index: number): number => (index === 0 ? start : ends[index - 1]!)
  const written = Array.from({ length: count }, (_, i) => out.bytes.subarray(startOf(i), ends[i]))
  replies.scripts ??= new InFlightScripts(replies.client, node.router.clusterParts!)
  const { scripts } = replies
  const shared = scripts.commitGroup(store, partition, written, deadline)
  if (shared === undefined) {
    out.length = start
    pipeline.hasFailedGroup ||= count > 0
    return undefined
  }
  group.account(session)
  for (let i = 0; i < count; i++) {
    request.reset(session, commands[i]!, pipeline.args[first + i]!)
    recordSubmitted(session, replies, request.command, request.args, partition, true)
    const bytes = encodeForLeader(session, request)
    const asker = withTransactionFallback(session, request, partition, bytes, replies)
    scripts.add(asker, replies.add(bytes.length, false, startOf(i), ends[i]), partition, bytes, deadline, shared)
  }
  return group
}
