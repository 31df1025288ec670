import type { Asker } from '@caskade/cluster'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { outcomeOf } from '../../routing/partition-error.js'
import { severalPartitions } from '../../routing/request.js'
import { runOnce } from '../../routing/run-once.js'
import type { Command } from '../command.js'
import { CommandRequest } from '../command-request.js'
import type { PartitionReplies } from '../partition-replies.js'
import { ReplyError } from '../record-type.js'
import type { RespNode, Session } from '../session.js'

/*
 * A script whose declared keys are in one partition is an ordinary command. If it reaches for a key of another one, it has no
 * effect, and the node of its client runs it as a transaction: this time, and from then on.
 */

const needsTransaction = 'UNDECLARED the script uses keys of other partitions'
const needsTransactionReply = Buffer.from(`-${needsTransaction}\r\n`)

export const undeclaredKey = (): ReplyError => new ReplyError(needsTransaction)

const scriptIn = ({ scripts: { cache } }: RespNode, { script }: Command, args: CommandArguments) =>
  script!.bySha ? cache.bySha.get(args.text(1).toLowerCase()) : cache.bySource.get(args.text(1))

/** Whether it must be a transaction, although its arguments may name only one partition. */
export function hasOtherKeys(node: RespNode, command: Command, args: CommandArguments): boolean {
  if (command.script === undefined) return command.usesOtherKeys?.(args) === true
  const { spanning } = node.scripts.cache
  return spanning.size > 0 && spanning.has(scriptIn(node, command, args)!)
}

/** Within its deadline, the node finds out the reply also if the leader dies. */
export function submitAsTransaction(
  session: Session,
  request: CommandRequest,
  bytes: Uint8Array,
  asker: Asker,
  place: number,
): void {
  const partitions = session.node.partitions!
  if (!request.writes || !partitions.hasLanes) {
    session.node.router.strong!.submit(request, severalPartitions, bytes, asker, place)
    return
  }
  const deadlineMs = performance.now() + partitions.timeoutMs
  const isGivenUp = () => session.closed || performance.now() >= deadlineMs
  runOnce(partitions, request.lockedKeys(), bytes, isGivenUp, true).then(
    (reply) => asker.answered(place, 'ok', reply, 0),
    (error: unknown) => asker.answered(place, outcomeOf(error), new Uint8Array(), 0),
  )
}

/** The asker of a script that is submitted as an ordinary command with these bytes. */
export function orAsTransaction(
  session: Session,
  { command, args }: CommandRequest,
  bytes: Uint8Array,
  replies: PartitionReplies,
): Asker {
  const { node } = session
  if (node.partitionCount === 1) return replies
  const request = new CommandRequest().of(session, command, args.own())
  return {
    client: replies.client,
    answered(place, outcome, reply) {
      if (outcome !== 'ok' || !needsTransactionReply.equals(reply)) return replies.answered(place, outcome, reply)
      const script = scriptIn(node, command, request.args)
      if (script !== undefined) node.scripts.cache.spanning.add(script)
      if (request.writes) session.noteWritten(request.lockedKeys())
      queueMicrotask(() => submitAsTransaction(session, request, bytes, replies, place))
    },
  }
}
