import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { ReplicationTracker } from '../../routing/strong/replication-tracker.js'
import type { Reply } from '../command.js'
import { integerArgument } from '../command-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import { type Session, writeState } from '../sessions/session.js'
import type { CommandSpec } from './command-spec.js'

/**
 * Maximum pause between the polls with which WAIT and WAITAOF ask leaders for replication progress. The pause starts at
 * 1 ms and doubles.
 */
const pauseMsMax = 100
const notPositive = 'ERR value is out of range, must be positive'

interface WaitRequest {
  /** Whether the command is WAITAOF, which waits for an fsync. */
  readonly onDisk: boolean
  readonly numLocal: number
  readonly numReplicas: number
  /** Maximum time to wait, or 0 for no timeout. */
  readonly timeoutMs: number
}

/** Parses the arguments of WAIT or WAITAOF. Returns `undefined` after writing an error reply. */
function parseWait(args: CommandArguments, out: ReplyWriter): WaitRequest | undefined {
  const onDisk = args.count === 4
  const numLocal = onDisk ? integerArgument(args, 1, out) : 0
  if (Number.isNaN(numLocal)) return undefined
  if (numLocal < 0 || numLocal > 1) return void out.error('ERR value is out of range, value must between 0 and 1')
  const numReplicas = integerArgument(args, args.count - 2, out, onDisk ? notPositive : undefined)
  if (Number.isNaN(numReplicas)) return undefined
  if (onDisk && numReplicas < 0) return void out.error(notPositive)
  const timeoutMs = integerArgument(args, args.count - 1, out, 'ERR timeout is not an integer or out of range')
  if (timeoutMs < 0) out.error('ERR timeout is negative')
  if (timeoutMs >= 2 ** 63) return void out.error('ERR timeout is out of range')
  return timeoutMs >= 0 ? { onDisk, numLocal, numReplicas, timeoutMs } : undefined
}

/**
 * Returns how many followers are known, without querying them, to have this connection's writes: a write is
 * acknowledged only once a majority of replicas has it. Returns 0 for WAITAOF.
 */
const knownReplicas = ({ node }: Session, { onDisk }: WaitRequest) =>
  onDisk ? 0 : (node.localMember?.guaranteedFollowers ?? 0)

const replyOf =
  (session: Session, request: WaitRequest, numLocal = 0, numReplicas = 0): Reply =>
  (out) => {
    if (request.onDisk) {
      out.array(2)
      out.integer(numLocal)
    }
    out.integer(Math.max(numReplicas, knownReplicas(session, request)))
  }

/** Replies without waiting, as Redis does inside MULTI. */
function replyNow(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const request = parseWait(args, out)
  if (request !== undefined) replyOf(session, request)(out)
}

function wait(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const request = parseWait(args, out)
  if (request === undefined) return undefined
  if (!request.onDisk) return void replyOf(session, request)(out)
  return finishesInTime(session, session.node.store.sync(), request).then((isSynced) =>
    replyOf(session, request, Number(isSynced)),
  )
}

function waitInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const request = parseWait(args, out)
  if (request === undefined) return undefined
  if (!request.onDisk && request.numReplicas <= knownReplicas(session, request))
    return void replyOf(session, request)(out)
  return waitForReplicas(session, request)
}

function finishesInTime({ node }: Session, work: Promise<void>, { timeoutMs }: WaitRequest): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const cancel = timeoutMs === 0 ? undefined : node.router.runtime.after(timeoutMs, () => resolve(false))
    void work.then(() => resolve(true), reject).finally(cancel)
  })
}

async function waitForReplicas(session: Session, request: WaitRequest): Promise<Reply> {
  const { writeStates, node } = session
  const reached = request.onDisk ? writeState.synced : writeState.replicated
  const written = [...writeStates.keys()].filter((partition) => writeStates[partition]! > reached)
  // If this connection has no writes to wait for, the reply must still give a number of replicas. Any partition will do
  // for that, so use partition 0.
  const acks = new ReplicationTracker(node.localMember!, written.length > 0 ? written : [0], request.onDisk)
  const isEnough = ([numLocal, numReplicas]: [number, number]) =>
    numLocal >= request.numLocal && numReplicas >= request.numReplicas
  const poll = async () => {
    for (let pauseMs = 1; !acks.isEnded && !session.closed; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      await acks.update()
      if (isEnough(acks.counts) || acks.areComplete || session.link.isClosing) return
      await node.router.runtime.sleep(pauseMs)
    }
  }
  await finishesInTime(session, poll(), request)
  acks.isEnded = true
  for (const partition of written) if (acks.isComplete(partition)) writeStates[partition] = reached
  return replyOf(session, request, ...acks.counts)
}

const shared = {
  tips: 'request_policy:all_shards response_policy:agg_min',
  complexity: 'O(N) where N is the number of partitions that the connection has written to.',
  run: replyNow,
  runAsync: wait,
  runInCluster: waitInCluster,
}

export const waitCommands: readonly CommandSpec[] = [
  {
    ...shared,
    name: 'wait',
    arity: 3,
    since: '3.0.0',
    summary: 'Wait until a given number of nodes besides the leader have the writes of this connection',
    differs: 'never waits for more replicas than exist: see [below](#waiting-for-copies)',
  },
  {
    ...shared,
    name: 'waitaof',
    arity: 4,
    flags: 'noscript',
    since: '7.2.0',
    summary: 'Wait until the leader and a given number of other nodes have the writes of this connection on disk',
    differs: 'forces an fsync: see [below](#waiting-for-copies)',
  },
]
