import { type Asker, protocolOf } from '@caskade/cluster'
import { gates } from '@caskade/cluster/internal'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { outcomeOf } from '../../routing/partition-error.js'
import { severalPartitions } from '../../routing/request.js'
import { runOnce } from '../../routing/run-once.js'
import { CommandRequest } from '../command-request.js'
import { mayUseOtherPartitions, needsTransactionReply, scriptIn } from '../scripts/undeclared-keys.js'
import type { Session } from '../sessions/session.js'
import type { PartitionReplies } from './partition-replies.js'

/* Submits scripts that may use undeclared keys: see scripts/undeclared-keys.ts. */

/** Commands that are sent together with such a script. Each of them may be handed back with all behind it. */
const pipelinedMax = 256

/** Whether a command for this site may be sent behind a script that may be handed back. */
export const mayFollow = ({ onlyPartition, count }: PartitionReplies, destination: number): boolean =>
  destination === onlyPartition && count < pipelinedMax

/** Within its deadline, the node finds out the reply also if the leader dies. */
export function submitAsTransaction(
  session: Session,
  request: CommandRequest,
  bytes: Uint8Array,
  asker: Asker,
  slot: number,
): void {
  const partitions = session.node.partitions!
  if (!request.writes || !partitions.hasLanes) {
    session.node.router.strong!.submit(request, severalPartitions, bytes, asker, slot)
    return
  }
  const { runtime, timeoutMs } = partitions
  let deadlineMs: number | undefined
  // A large script may have run for long when its leader dies.
  const shouldGiveUp = (): boolean => {
    deadlineMs ??= runtime.nowMs() + timeoutMs
    return session.closed || runtime.nowMs() >= deadlineMs
  }
  runOnce(partitions, request.lockedKeys(), bytes, shouldGiveUp, true).then(
    (reply) => asker.answered(slot, 'ok', reply, 0),
    (error: unknown) => asker.answered(slot, outcomeOf(error), new Uint8Array(), 0),
  )
}

/**
 * The asker of a script that is submitted as an ordinary command with these bytes. It limits what may follow. It is needed with
 * any protocol, and without a topology: the leader may have a later one when the script runs.
 */
export function withTransactionFallback(
  session: Session,
  { command, args }: CommandRequest,
  partition: number,
  bytes: Uint8Array,
  replies: PartitionReplies,
): Asker {
  const { node } = session
  if (node.partitionCount === 1) return replies
  const member = node.partitions!.node
  const script = scriptIn(node, command, args)
  const keepsOrder = mayUseOtherPartitions(node, script, command, args)
  if (keepsOrder) {
    replies.onlyPartition = partition
    // Leaders with an older protocol would run the later commands.
    replies.hasBarrier = protocolOf(member.topology ?? {}) < gates.handBack.protocol
  }
  const request = new CommandRequest().reset(session, command, args)
  return {
    client: replies.client,
    answered(slot, outcome, reply) {
      if (outcome !== 'ok' || !needsTransactionReply.equals(reply)) return replies.answered(slot, outcome, reply)
      if (script !== undefined) node.scripts.cache.spanning.add(script)
      // Its source was misread. Later commands may have run, so it must not.
      if (!keepsOrder) return replies.answered(slot, 'unavailable', reply)
      // The connection has reused its arguments.
      request.args = new CommandArguments()
      readRedisCommand(bytes, request.args)
      if (request.writes) session.trackUndeclaredWrites(request)
      const release = member.strong!.holdBack()
      const answered: Asker['answered'] = (_, ended, result) => {
        release()
        replies.answered(slot, ended, result)
      }
      replies.afterEarlier(slot, () => submitAsTransaction(session, request, bytes, { answered }, slot))
    },
  }
}
