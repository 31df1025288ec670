import { databaseAdvice, type MultiMasterBucket, needsStrongError } from '../../keyspace/bucket-table.js'
import type { RequestError } from '../../keyspace/request-error.js'
import type { ConditionalRequest } from '../../routing/multi-master/conditions/conditional-run.js'
import { firstBucketOf } from '../../routing/request/request-refusal.js'
import type { Deadline } from '../../routing/request/request-timeouts.js'
import type { QueuedCommand } from '../command.js'
import { CommandRequest, lockedKeys } from '../command-request.js'
import { errorReply } from '../error-replies.js'
import { isForwarded } from '../host/leader-listing.js'
import { scriptIn } from '../scripts/undeclared-keys.js'
import type { RespNode, Session } from '../sessions/session.js'

/* Decides whether and how a script or an EXEC runs in a multi-master bucket: docs/internals/cluster/conditions.md#scripts-and-multi */

const request = new CommandRequest()

const requestOf = (node: RespNode, { command, args, database }: QueuedCommand): CommandRequest =>
  request.reset({ node, database, inExecOrScript: false, transaction: { database } }, command, args)

/**
 * Returns the multi-master key that a script or the commands of an EXEC use, or `undefined` if all their keys are strong. Throws a
 * `RequestError` if they cannot run on that key alone.
 */
export function multiMasterKeyOf(
  node: RespNode,
  commands: readonly QueuedCommand[],
  hasWatched = false,
): Uint8Array | undefined {
  const buckets = node.localMember?.buckets
  if (buckets === undefined) return undefined
  let bucket: MultiMasterBucket | undefined
  for (const each of commands)
    if (!each.command.isWholeKeyspace) bucket ??= firstBucketOf(buckets, requestOf(node, each))
  if (bucket === undefined) return undefined
  if (hasWatched) throw needsStrongError('MULTI after WATCH', bucket, databaseAdvice)
  const keys = lockedKeys(commands)
  if (keys.length > 1 || commands.some(({ command }) => command.isWholeKeyspace))
    throw needsStrongError('MULTI with several keys', bucket, databaseAdvice)
  for (const each of commands) {
    // The bucket may have been created since the command was checked.
    const refusal = node.router.refusal(requestOf(node, each))
    if (refusal !== undefined) throw refusal
  }
  return keys[0]!.key
}

/**
 * Returns the error reply if a command cannot be queued, because its MULTI would have a multi-master key and another one.
 * It is enough to compare it with the first command that has keys, and EXEC checks them all.
 */
export function bucketRefusal({ node, transaction, watched }: Session, next: QueuedCommand): string | undefined {
  if (node.localMember?.buckets === undefined || !isForwarded(node, next.command)) return undefined
  const first = transaction!.queue.find(({ command }) => isForwarded(node, command))
  try {
    multiMasterKeyOf(node, first === undefined ? [next] : [first, next], watched.size > 0)
    return undefined
  } catch (error) {
    return errorReply(error as RequestError)
  }
}

/** Whether the command may write. A script's flags are known only once it is cached, as by `encodeForLeader`. */
const mayWrite = (node: RespNode, { command, args }: QueuedCommand): boolean =>
  command.isWrite && (command.script === undefined || !scriptIn(node, command, args)?.flags?.includes('no-writes'))

/** Returns how a script, or the commands of an EXEC, use their key. Throws if they need a later cluster protocol. */
export function oneKeyOptions(
  node: RespNode,
  commands: readonly QueuedCommand[],
): Pick<ConditionalRequest, 'isReadOnly' | 'modifies' | 'w'> {
  const accesses = commands
    .filter((each) => mayWrite(node, each))
    .map((each) => (each.command.script === undefined ? requestOf(node, each).access : 'modify'))
  if (accesses.length === 0) return { isReadOnly: true, modifies: false, w: 0 }
  // After an overwrite, no command sees the old value.
  const first = accesses.find((access) => access === 'overwrite' || access === 'modify' || access === 'rewrite')
  return { isReadOnly: false, modifies: first !== undefined && first !== 'overwrite', w: 0 }
}

/** Runs an encoded script or EXEC on a multi-master key, while its connection has no other command in flight. */
export function runOnOneKey(
  session: Session,
  key: Uint8Array,
  commands: readonly QueuedCommand[],
  command: Uint8Array,
  deadline?: Deadline,
): Promise<Uint8Array> {
  const { node } = session
  return new Promise((resolve, failed) => {
    const replied: ConditionalRequest['replied'] = ({ reply }) => resolve(reply)
    const { isReadOnly, modifies, w } = oneKeyOptions(node, commands)
    if (!isReadOnly) session.bucketWrites.add(node.localMember!.buckets!.multiMasterOf(key)!, key, 0, key.length)
    node.router.multiMaster!.prepareOnKey(key, { command, isReadOnly, modifies, w, replied, failed }, deadline).start()
  })
}
