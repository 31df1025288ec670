import type { Asker, CommandStore } from '@caskade/cluster'
import type { Now } from '@caskade/cluster/internal'
import { argumentsOf, type CommandArguments } from '../../keyspace/command-arguments.js'
import { encodeArguments, encodeRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { keyHash } from '../../keyspace/keys.js'
import { messageBytes } from '../../routing/member/published-message-format.js'
import { atQuorum, severalPartitions } from '../../routing/request/request.js'
import type { Command } from '../command.js'
import { CommandRequest, isSplittable } from '../command-request.js'
import { messageOf, messageRefusal } from '../commands/pubsub/publish-commands.js'
import { runOnKeys } from '../host/body-run.js'
import type { ReplyWriter } from '../reply-writer.js'
import { encodeForLeader, isScriptMissing } from '../scripts/cluster-scripts.js'
import { hasOtherKeys } from '../scripts/undeclared-keys.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import { fastPath, mayTake } from '../sessions/fast-paths.js'
import { type RespNode, type Session, writeState } from '../sessions/session.js'
import { blockingMs } from './blocking/waiter.js'
import { loadCommand, runLoaded } from './command-loading.js'
import { setAtLeader } from './direct-set.js'
import { InFlightScripts } from './in-flight-scripts.js'
import type { PartitionReplies } from './partition-replies.js'
import { prepareAtQuorum } from './quorum-command.js'
import { StrongKeysCommand } from './strong-keys-command.js'
import { mayFollow, submitAsTransaction, withTransactionFallback } from './submit-script.js'
import { recordSubmitted } from './submitted-command.js'

/*
 * Submits a connection's commands in a cluster. The router decides where each command runs, and this file preserves the
 * order of pipelined commands.
 */

const scratchRequest = new CommandRequest()
const errorPrefix = 0x2d

/**
 * Submits a command with keys to the nodes that serve them, or publishes a message to all nodes. Used only in a
 * cluster. The reply becomes the next one in `replies`. Returns false for other commands, and for a command that is
 * rejected, must be queued by MULTI, or must wait for earlier replies.
 *
 * If this node leads the partition, most commands run locally and write their replies to `out`: see
 * `PartitionReplies.hold`. `now` must have been read after the command arrived. `features` come from `featuresOf`.
 */
export function submitCommand(
  session: Session,
  command: Command | undefined,
  args: CommandArguments,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
  features: number,
): boolean {
  const { node } = session
  if (command === undefined || session.transaction !== undefined) return false
  if (command.blocking !== undefined && blockingMs(command, args) !== undefined) return false
  const isMessage = command.runOnKeys === undefined
  if (isMessage && command.publishes !== true) return false
  // Never have PUBLISH and key commands in flight together: a subscriber must see the writes that preceded a message.
  if (replies.count > 0 && replies.arePublishes !== isMessage) return false
  if (commandRefusal(session, command, args, false) !== undefined) return false
  if (isMessage) {
    replies.arePublishes = true
    node.statistics.add(command.number, 0)
    submitMessage(node, args, replies, session.recordCommand(command, args))
    return true
  }
  const request = scratchRequest.reset(session, command, args)
  const destination = node.router.locate(request)
  if (replies.onlyPartition >= 0 && !mayFollow(replies, destination)) return false
  if (isScriptMissing(node, command, args)) return false
  if (destination === atQuorum) return submitToQuorum(session, request, replies)
  const isInLane = command.script !== undefined && request.writes && node.localMember!.hasTopology
  if (destination === severalPartitions || hasOtherKeys(node, command, args))
    return submitMultiPartition(session, request, replies)
  if (replies.hasReserved) return false
  const isSilent = recordSubmitted(session, replies, command, args, destination, request.writes)
  const asker = askerOf(request, replies)
  const isPlain = asker === replies && command.script === undefined
  if (request.keyCount === 1 && !command.isWrite) {
    const mayBeLocal = command.recordSpec !== undefined && !isSilent
    if (mayBeLocal && readLocalReplica(session, request, destination, asker, replies, out)) return true
    const path = command.usesPages === true ? fastPath.pageReadAtLeader : fastPath.readAtLeader
    if (isPlain && mayTake(path, features) && readAtLeader(session, request, destination, replies, out, now))
      return true
  }
  if (isPlain) {
    if (mayTake(fastPath.directSet, features) && setAtLeader(session, request, destination, replies, out, now))
      return true
    if (mayTake(fastPath.runAtLeader, features) && runAtLeader(session, request, destination, replies, out, now))
      return true
  }
  const isRedirected = !isSilent && session.redirects?.shouldRedirect(command, destination) === true
  if (isPlain && !isRedirected && mayTake(fastPath.plainForward, features)) {
    const encoded = encodeArguments(session.protocol, request.database, args)
    node.partitions!.forward(
      replies,
      replies.addRemote(encoded.end - encoded.start, false, request.writes),
      destination,
      encoded,
      request.writes,
      session.deadline!,
    )
    return true
  }
  const bytes = encodeForLeader(session, request)
  if (isRedirected) {
    replies.scripts?.overtake(destination)
    session.redirects!.hold(args, command.firstKey, destination, bytes, replies)
    return true
  }
  const finalAsker =
    command.script === undefined ? asker : withTransactionFallback(session, request, destination, bytes, replies)
  const slot = replies.addRemote(bytes.length, isSilent, request.writes)
  if (isInLane) {
    replies.scripts ??= new InFlightScripts(replies.client, node.router.clusterParts!)
    replies.scripts.submit(finalAsker, slot, destination, bytes, session.deadline!)
  } else node.router.strong!.submit(request, destination, bytes, finalAsker, slot, session.deadline)
  return true
}

/** Publishes a message. The next slot in `replies` receives the reply once the other nodes have the message. */
function submitMessage(node: RespNode, args: CommandArguments, replies: PartitionReplies, isSilent: boolean): void {
  const message = messageOf(args)
  const slot = replies.add(messageBytes(message), isSilent)
  const respond = (reply: string) => replies.answered(slot, 'ok', Buffer.from(`${reply}\r\n`))
  const problem = messageRefusal(node, args, 'TRYAGAIN')
  if (problem !== undefined) respond(`-${problem}`)
  else node.pubsub.publish(message, (receivers) => respond(`:${receivers}`))
}

const askerOf = ({ command, args }: CommandRequest, replies: PartitionReplies): Asker =>
  command.recordSpec?.repliesWithVersion(args) === true ? withVersions(replies) : replies

/**
 * Wraps `replies` to add the partition's version to each successful reply. The client sends that version with later
 * reads, to get `session` consistency.
 */
const withVersions = (replies: PartitionReplies): Asker => ({
  client: replies.client,
  answered: (slot, outcome, reply, version) =>
    replies.answered(
      slot,
      outcome,
      reply[0] === errorPrefix ? reply : Buffer.concat([Buffer.from(`*2\r\n:${version}\r\n`), reply]),
    ),
})

/**
 * Runs a single-key read locally, if this node leads the partition and may reply immediately. Returns whether the read
 * was served.
 */
function readAtLeader(
  { node }: Session,
  request: CommandRequest,
  partition: number,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
): boolean {
  if (request.keyStart(0) === request.keyEnd(0)) return false
  const strong = node.router.strong!
  const store = strong.storeAtLeader(request, partition, now)
  if (store === undefined) return false
  const start = out.length
  runOnKeys(
    node,
    request.command,
    node.leaderContext.enter(store, partition),
    0,
    request.args,
    out,
    node.lastMonotonicMs,
  )
  // Fall back to submitting the read if it found corrupt data, or wrote no reply because it must be offloaded to a
  // worker thread.
  if (strong.isHealing || out.length === start) {
    out.length = start
    return false
  }
  if (replies.count > 0) replies.addImmediate()
  return true
}

/**
 * Runs a command locally if this node leads the partition. The reply is held until the commit. Returns false if the
 * command must be submitted instead.
 */
function runAtLeader(
  { node, protocol, deadline }: Session,
  { command, args, database, writes }: CommandRequest,
  partition: number,
  replies: PartitionReplies,
  out: ReplyWriter,
  now: Now,
): boolean {
  const partitions = node.partitions!
  const store = partitions.beginHere(partition, now, deadline!)
  if (store === undefined) return false
  const start = out.length
  try {
    node.leaderContext.enter(store, partition)
    runLoaded(node, command, database, args, out, node.lastMonotonicMs)
  } finally {
    node.leader!.leaveCommand(store)
  }
  const encoded = encodeArguments(protocol, database, args)
  const outcome = partitions.endHere(replies, replies.nextSlot, encoded, writes, deadline!)
  if (outcome !== 'ran') out.length = start
  if (outcome === 'submit') return false
  const slot = replies.add(encoded.end - encoded.start, false, start)
  if (outcome !== 'ran') replies.answered(slot, outcome, new Uint8Array())
  return true
}

/**
 * Runs a single-key read on the local replica, if the client allows that. The reply goes to `asker`, and `out` is left
 * unchanged. Returns whether the read was served.
 */
function readLocalReplica(
  { node }: Session,
  { command, args, database }: CommandRequest,
  partition: number,
  asker: Asker,
  replies: PartitionReplies,
  out: ReplyWriter,
): boolean {
  const since = command.recordSpec!.versionNeeded(args)
  if (since === undefined) return false
  const { loader } = node.store
  if (loader?.isNeeded === true && loadCommand(loader, command, database, args) !== undefined) return false
  const read = node.router.strong!.readLocalReplica(partition, since, (records) => {
    const { clock, now, time, valueBytesMax, counters, scripts, collections } = node
    // The cast is safe, because the command only reads.
    const store = records as CommandStore
    const start = out.length
    runOnKeys(
      node,
      command,
      { store, clock, now, time, valueBytesMax, counters, scripts, collections },
      database,
      args,
      out,
    )
    return out.cut(start)
  })
  if (read !== undefined) asker.answered(replies.add(0, false), 'ok', read.result, read.version)
  return read !== undefined
}

/**
 * Submits a command whose keys are in several partitions, to run atomically.
 *
 * Transactions can overtake each other. So CASKADE.READ, CASKADE.WRITE and splittable commands (those with `merge`) run
 * concurrently only if their keys differ. Any other command runs with nothing else in flight on its connection.
 */
function submitMultiPartition(session: Session, request: CommandRequest, replies: PartitionReplies): boolean {
  const { router } = session.node
  const { command, args } = request
  const isExclusive = command.merge === undefined && command.recordSpec === undefined
  if (isExclusive ? replies.count > 0 : !replies.reserve(keyNames(request))) return false
  const isSilent = recordSubmitted(session, replies, command, args, severalPartitions, request.writes)
  trackWrites(session, request)
  const bytes = encodeForLeader(session, request)
  if (request.writes) session.trackUndeclaredWrites(request)
  const asker = askerOf(request, replies)
  const slot = replies.addRemote(bytes.length, isSilent, request.writes)
  if (isSplittable(command))
    new StrongKeysCommand(session, request, replies, asker, slot).submit(bytes, session.deadline)
  else if (command.script === undefined)
    router.strong!.submit(request, severalPartitions, bytes, asker, slot, session.deadline)
  else submitAsTransaction(session, request, bytes, asker, slot, session.deadline)
  if (isExclusive) replies.hasBarrier = true
  return true
}

const keyNames = (request: CommandRequest) =>
  Array.from({ length: request.keyCount }, (_, i) => request.args.text(request.argumentOf(i)))

/** Records for WAIT the partitions that a command on strong keys may write. */
function trackWrites({ node, writeStates }: Session, request: CommandRequest): void {
  if (!request.writes) return
  for (let i = 0; i < request.keyCount; i++)
    writeStates[node.router.strong!.partitionOf(request, i)] = writeState.acknowledged
}

/** Returns the index of a key's argument, and for MSET that of its value. */
const argumentsOfKey = (request: CommandRequest, key: number): number[] =>
  Array.from({ length: request.command.keyStep }, (_, i) => request.argumentOf(key) + i)

/** Splits a command into one part for its keys in multi-master buckets and one for its strong keys, if it has any. */
function submitByKind(session: Session, request: CommandRequest, replies: PartitionReplies, isSilent: boolean): void {
  const { node, protocol, deadline } = session
  const { command, args, database, writes } = request
  const { strong, multiMaster } = node.router.splitByKind(request)
  const parts = strong.length === 0 ? [multiMaster] : [multiMaster, strong]
  replies.split(command.merge ?? 'same', parts, writes)
  const [first, second] = parts.map((keys) => {
    const indexes = [0, ...keys.flatMap((key) => argumentsOfKey(request, key))]
    const bytes = encodeRedisCommand(protocol, database, args, indexes)
    return { indexes, bytes, slot: replies.addRemote(bytes.length, isSilent, writes) }
  })
  if (second !== undefined) {
    const { indexes, bytes, slot } = second
    const part = new CommandRequest().reset(session, command, argumentsOf(indexes.map((index) => args.view(index))))
    const destination = node.router.strong!.locate(part)
    trackWrites(session, part)
    if (destination !== severalPartitions || !isSplittable(command))
      node.router.strong!.submit(part, destination, bytes, replies, slot, deadline)
    else new StrongKeysCommand(session, part, replies, replies, slot).submit(bytes, deadline)
  }
  prepareAtQuorum(session, command, first!.bytes, replies, first!.slot, deadline)?.startAfter(undefined)
}

/**
 * Refuses a CASKADE.READ that has several strong keys besides multi-master ones, and returns whether it did. The client
 * takes the positions from the end of the error, and then reads the strong keys together.
 */
function refuseMixedRead(
  session: Session,
  request: CommandRequest,
  replies: PartitionReplies,
  isSilent: boolean,
): boolean {
  const { strong } = session.node.router.splitByKind(request)
  if (strong.length < 2) return false
  const error = `-WRONGBUCKET one read cannot combine both kinds of bucket: the strong keys are at ${strong.join()}\r\n`
  replies.answered(replies.add(0, isSilent), 'ok', Buffer.from(error))
  return true
}

/** Whether the command is an MSET that a key move has left with keys of both kinds. */
const isMixedSet = ({ node }: Session, request: CommandRequest): boolean =>
  node.localMember!.buckets!.move !== undefined &&
  request.command.name === 'mset' &&
  node.router.splitByKind(request).strong.length > 0

/**
 * Submits a command with keys in multi-master buckets. No leader orders such commands, so the connection does: a
 * single-key command waits for the previous command on the same key, and a multi-key command runs alone.
 */
function submitToQuorum(session: Session, request: CommandRequest, replies: PartitionReplies): boolean {
  const { command, args, keyCount, database } = request
  if (keyCount === 1 ? replies.hasReserved : replies.count > 0) return false
  // Such a script repeats its key or also has the empty one. Its `runInCluster` finds the key.
  if (keyCount > 1 && command.script !== undefined) return false
  session.usesMultiMaster = true
  const isSilent = recordSubmitted(session, replies, command, args, atQuorum, request.writes)
  if (keyCount > 1) replies.hasBarrier = true
  // A command such as MGET or DEL may mix keys of multi-master and strong (leader-based) buckets, so split it.
  if (keyCount > 1 && (command.merge !== undefined || isMixedSet(session, request))) {
    submitByKind(session, request, replies, isSilent)
    return true
  }
  if (keyCount > 1 && isSplittable(command) && refuseMixedRead(session, request, replies, isSilent)) return true
  const script = command.script && encodeForLeader(session, request)
  const encoded = script
    ? { bytes: script, start: 0, end: script.length }
    : encodeArguments(session.protocol, database, args)
  const slot = replies.addRemote(encoded.end - encoded.start, isSilent, request.writes)
  const run = prepareAtQuorum(session, command, encoded, replies, slot, session.deadline)
  if (run === undefined) return true
  // A collision only makes commands on different keys wait for each other.
  const hash = keyHash(args.bytes, request.keyStart(0), request.keyEnd(0))
  replies.lastByKey ??= new Map()
  run.startAfter(replies.lastByKey.get(hash))
  replies.lastByKey.set(hash, run)
  return true
}
