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

/**
 * Maximum number of commands in flight together with a script that may use undeclared keys. If the script needs another
 * partition, the leader returns it unexecuted, along with all commands pipelined after it.
 */
const pipelinedMax = 256

/**
 * Whether a command for partition `destination` may be pipelined after a script that its leader may return unexecuted
 * because of undeclared keys.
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
): void {
  const partitions = session.node.partitions!
  if (!request.writes || !partitions.hasLanes) {
    session.node.router.strong!.submit(request, severalPartitions, bytes, asker, slot)
    return
  }
  const { runtime, timeoutMs } = partitions
  let deadlineMs: number | undefined
  // Start the timeout only after a failure, because a script that was offloaded to a worker thread may already have run
  // for a long time by then.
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
 * Returns the response handler (`Asker`) for a script that is submitted as an ordinary command, encoded in `bytes`. If
 * the leader returns the script unexecuted because it uses other partitions, the handler resubmits it as a transaction.
 * Also restricts which commands may follow the script.
 *
 * This fallback is needed at every cluster protocol version, and even without a topology, because the leader may have a
 * newer topology when the script runs.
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
    // Under an older cluster protocol, a leader that returns the script unexecuted would still run the commands
    // pipelined after it, so send none.
    replies.hasBarrier = protocolOf(member.topology ?? {}) < gates.handBack.protocol
  }
  const request = new CommandRequest().reset(session, command, args)
  return {
    client: replies.client,
    answered(slot, outcome, reply) {
      if (outcome !== 'ok' || !needsTransactionReply.equals(reply)) return replies.answered(slot, outcome, reply)
      if (script !== undefined) node.scripts.cache.spanning.add(script)
      // Static analysis missed an undeclared key. Later commands may have run, so the script must not run after them.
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
