import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { CopyTracker } from '../../routing/multi-master/copy-tracker.js'
import { ReplicationTracker } from '../../routing/strong/replication-tracker.js'
import type { Reply } from '../command.js'
import { integerArgument } from '../command-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import { type Session, writeState } from '../sessions/session.js'
import type { CommandSpec } from './command-spec.js'

/**
 * Maximum pause between the polls with which WAIT and WAITAOF ask other nodes for replication progress. The pause starts at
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

/** Whether the leader has the writes (1 or 0), and how many other nodes have them. */
type Counts = readonly [numLocal: number, numReplicas: number]

/** Polls the nodes that should have one kind of the connection's writes. */
interface Tracker {
  /** What is known so far. */
  readonly counts: Counts
  /** Whether the counts cannot rise further. */
  readonly areComplete: boolean
  update(): Promise<void>
  end(): void
}

function strongTracker(session: Session, { onDisk }: WaitRequest): Tracker {
  const localMember = session.node.localMember!
  const writeStates = session.hasStrongWrites ? session.writeStates : new Uint8Array()
  const reached = onDisk ? writeState.synced : writeState.replicated
  const written = [...writeStates.keys()].filter((partition) => writeStates[partition]! > reached)
  // If this connection has no writes to wait for, the reply must still give a number of replicas. Any partition will do
  // for that, so use partition 0.
  const acks = new ReplicationTracker(localMember, written.length > 0 ? written : [0], onDisk)
  return {
    get counts(): Counts {
      const [leaders, others] = acks.counts
      return [leaders, Math.max(others, onDisk ? 0 : localMember.guaranteedFollowers)]
    },
    get areComplete() {
      return acks.areComplete
    },
    update: () => acks.update(),
    end() {
      acks.isEnded = true
      for (const partition of written) if (acks.isComplete(partition)) writeStates[partition] = reached
    },
  }
}

/** Whether the reply depends on strong partitions, which also serve a connection that has written nothing. */
const countsStrong = (session: Session): boolean => session.hasStrongWrites || session.bucketWrites.isEmpty

const bucketTracker = ({ node, bucketWrites }: Session, { onDisk }: WaitRequest): Tracker[] =>
  bucketWrites.isEmpty ? [] : [new CopyTracker(node.localMember!, bucketWrites, onDisk)]

const lowest = (trackers: readonly Tracker[]): Counts => [
  Math.min(...trackers.map(({ counts }) => counts[0])),
  Math.min(...trackers.map(({ counts }) => counts[1])),
]

/**
 * Returns how many other nodes are known, without querying them, to have this connection's writes: a write is
 * acknowledged only once a majority or a write quorum has it. Returns 0 for WAITAOF.
 */
function knownReplicas(session: Session, request: WaitRequest): number {
  const { localMember } = session.node
  if (request.onDisk || localMember === undefined) return 0
  const strong = countsStrong(session) ? localMember.guaranteedFollowers : Number.POSITIVE_INFINITY
  return Math.min(strong, lowest(bucketTracker(session, request))[1])
}

const replyOf =
  ({ onDisk }: WaitRequest, [numLocal, numReplicas]: Counts): Reply =>
  (out) => {
    if (onDisk) {
      out.array(2)
      out.integer(numLocal)
    }
    out.integer(numReplicas)
  }

/** Replies without waiting, as Redis does inside MULTI. */
function replyNow(session: Session, args: CommandArguments, out: ReplyWriter): void {
  const request = parseWait(args, out)
  if (request !== undefined) replyOf(request, [0, knownReplicas(session, request)])(out)
}

function wait(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const request = parseWait(args, out)
  if (request === undefined) return undefined
  if (!request.onDisk) return void replyOf(request, [0, 0])(out)
  return finishesInTime(session, session.node.store.sync(), request).then((isSynced) =>
    replyOf(request, [Number(isSynced), 0]),
  )
}

function waitInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const request = parseWait(args, out)
  if (request === undefined) return undefined
  const known = knownReplicas(session, request)
  if (!request.onDisk && request.numReplicas <= known) return void replyOf(request, [0, known])(out)
  return waitForReplicas(session, request)
}

function finishesInTime({ node }: Session, work: Promise<unknown>, { timeoutMs }: WaitRequest): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const cancel = timeoutMs === 0 ? undefined : node.router.runtime.after(timeoutMs, () => resolve(false))
    void work.then(() => resolve(true), reject).finally(cancel)
  })
}

async function waitForReplicas(session: Session, request: WaitRequest): Promise<Reply> {
  const trackers = bucketTracker(session, request)
  if (countsStrong(session)) trackers.push(strongTracker(session, request))
  let isEnded = false
  const isEnough = ([numLocal, numReplicas]: Counts) =>
    numLocal >= request.numLocal && numReplicas >= request.numReplicas
  const poll = async (tracker: Tracker) => {
    for (let pauseMs = 1; !isEnded && !session.closed; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
      await tracker.update()
      if (isEnough(tracker.counts) || tracker.areComplete || session.link.isClosing) return
      await session.node.router.runtime.sleep(pauseMs)
    }
  }
  await finishesInTime(session, Promise.all(trackers.map(poll)), request)
  isEnded = true
  const counts = lowest(trackers)
  for (const tracker of trackers) tracker.end()
  return replyOf(request, counts)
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
