import type { Asker } from '@caskade/cluster'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { outcomeOf } from '../../routing/request/partition-error.js'
import { severalPartitions } from '../../routing/request/request.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import { runOnce } from '../../routing/strong/run-once.js'
import { CommandRequest } from '../command-request.js'
import { mayUseOtherPartitions, needsTransactionReply, scriptIn } from '../scripts/undeclared-keys.js'
import type { Session } from '../sessions/session.js'
import type { PartitionReplies } from './partition-replies.js'

/* Submits scripts that may use undeclared keys: see scripts/undeclared-keys.ts. */

/**
 * Maximum number of commands in flight on a connection after a script that may use undeclared keys. If such a key is in
 * another partition, the leader sends the script back unexecuted, and with it all the commands pipelined after it. This
 * limit bounds how many commands are sent back.
 */
const pipelinedMax = 256

/**
 * Whether a command for the partition `destination` may be submitted while a script that may use undeclared keys is
 * still in flight. The command must go to the script's partition, and fewer than `pipelinedMax` commands may be in
 * flight.
 */
export const mayFollow = ({ onlyPartition, count }: PartitionReplies, destination: number): boolean =>
  destination === onlyPartition && count < pipelinedMax

/**
 * Submits a script as a transaction. If the script writes and its leader dies, this node recovers the reply within the
 * request timeout.
 */
export function submitAsTransaction(
  session: Session,
  request: CommandRequest,
  bytes: Uint8Array,
  asker: Asker,
  slot: number,
  deadline: Deadline = session.node.localMember!.timeouts.deadline(),
): void {
  const localMember = session.node.localMember!
  if (!request.writes || !localMember.hasTopology) {
    session.node.router.strong!.submit(request, severalPartitions, bytes, asker, slot, deadline)
    return
  }
  const { runtime } = localMember
  let deadlineMs: number | undefined
  // Start the timeout for recovering the reply at the first call, which happens only after a failure. If it started at
  // submission, a long script in a worker thread could have used it up before the failure.
  const shouldGiveUp = (): boolean => {
    deadlineMs ??= runtime.nowMs() + deadline.timeoutMs
    return session.closed || runtime.nowMs() >= deadlineMs
  }
  const once = { keys: request.lockedKeys(), command: bytes, isScript: true, shouldGiveUp }
  runOnce(session.node.router.clusterParts!, once, deadline).then(
    (reply) => asker.answered(slot, 'ok', reply, 0),
    (error: unknown) => asker.answered(slot, outcomeOf(error), new Uint8Array(), 0),
  )
}

/**
 * Returns the response handler (`Asker`) for a script, encoded in `bytes`, that is sent to a single partition. If the
 * script turns out to use keys of other partitions, the leader sends it back unexecuted, and the handler resubmits it
 * as a transaction. If that is foreseeable, this function also limits which commands may be pipelined after the script.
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
  const member = node.localMember!.node
  const script = scriptIn(node, command, args)
  const keepsOrder = mayUseOtherPartitions(node, script, command, args)
  if (keepsOrder) replies.onlyPartition = partition
  const request = new CommandRequest().reset(session, command, args)
  return {
    client: replies.client,
    answered(slot, outcome, reply) {
      if (outcome !== 'ok' || !needsTransactionReply.equals(reply)) return replies.answered(slot, outcome, reply)
      if (script !== undefined) node.scripts.cache.spanning.add(script)
      // The script uses a key of another partition, which the analysis of its source did not predict. Later pipelined
      // commands may therefore have run already. Resubmitting the script would reorder it, so report that it has not
      // run.
      if (!keepsOrder) return replies.answered(slot, 'unavailable', reply)
      // Decode the arguments again, because the connection has reused the original object.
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
