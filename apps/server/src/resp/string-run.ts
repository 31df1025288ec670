import { multiMasterKeyBytesMax, type Now } from '@caskade/cluster/internal'
import { valueTag } from '@caskade/engine'
import type { FoundValue } from '@caskade/engine/internal'
import { keyProblem } from '../keyspace/keys.js'
import { type Command, hasArity } from '../redis/command.js'
import { replyToGet } from '../redis/command-replies.js'
import type { PartitionReplies } from '../redis/execution/partition-replies.js'
import { submitString } from '../redis/execution/quorum-strings.js'
import { recordSubmitted } from '../redis/execution/submitted-command.js'
import { addRunTime } from '../redis/host/body-run.js'
import type { ReplyWriter } from '../redis/reply-writer.js'
import { fastPath, mayTake } from '../redis/sessions/fast-paths.js'
import type { Session } from '../redis/sessions/session.js'
import { aclRefusal } from '../redis/sessions/session-acl.js'
import { runCommand } from '../redis/sessions/session-run.js'
import type { CommandBatch } from './command-batch.js'
import { flushBytes } from './connection-output.js'
import type { ReplyMeter } from './reply-meter.js'

/**
 * Runs the adjacent GETs and SETs of a connection's pipeline together: the session is checked once, and a GET's value
 * goes from the batch's lookup straight into the reply. Each command is still timed, so that the slow log names it.
 *
 * A SET runs its usual handler. A GET that needs more, such as an error or a long value, ends the run without a
 * reply, and so does a command that may be refused. `RespConnection` then dispatches it as usual.
 */
export class StringRun {
  readonly #session: Session
  readonly #batch: CommandBatch
  readonly #out: ReplyWriter
  readonly #meter: ReplyMeter

  constructor(session: Session, batch: CommandBatch, out: ReplyWriter, meter: ReplyMeter) {
    this.#session = session
    this.#batch = batch
    this.#out = out
    this.#meter = meter
  }

  /** On a standalone node, runs commands of the batch from index `first` on. Returns how many ran. */
  run(first: number): number {
    const batch = this.#batch
    if (!mayTake(fastPath.standaloneRun, batch.features)) return 0
    let next = first
    while (next < batch.count && this.#out.length < flushBytes) {
      const command = batch.commands[next]
      if (command?.joinsRun !== true) break
      const count = command.isWrite ? this.#set(command, next) : this.#gets(command, next, batch.count)
      if (count === 0) break
      next += count
    }
    if (next === first) return 0
    this.#session.recordCommand(batch.commands[next - 1]!, batch.args[next - 1]!)
    this.#meter.answered()
    return next - first
  }

  /**
   * In a cluster, runs up to `countMax` GETs from index `first` on, as long as this node leads their partitions and may
   * reply at once. Returns how many ran. `now` must have been read after they arrived.
   */
  readAtLeader(first: number, countMax: number, replies: PartitionReplies, now: Now): number {
    const session = this.#session
    const batch = this.#batch
    if (batch.partitions[first]! < 0 || replies.blocksRuns || !mayTake(fastPath.runOfLeaderReads, batch.features))
      return 0
    const get = batch.commands[first]!
    const count = this.#gets(get, first, Math.min(batch.count, first + countMax), now)
    // With nothing in flight, only the last GET leaves a trace.
    for (let i = replies.count > 0 ? 0 : Math.max(0, count - 1); i < count; i++) {
      recordSubmitted(session, replies, get, batch.args[first + i]!, batch.partitions[first + i]!, false)
      if (replies.count > 0) replies.addImmediate()
    }
    return count
  }

  /**
   * In a cluster, submits command `index` if it is a GET or SET on a multi-master key. Returns false if it must be
   * submitted as usual. That includes the commands on a repeated key, which `QuorumRun` orders and combines.
   */
  submitToBucket(index: number, replies: PartitionReplies): boolean {
    const session = this.#session
    const batch = this.#batch
    const bucket = batch.buckets[index]
    const command = batch.commands[index]
    if (bucket === undefined || command?.joinsRun !== true || replies.blocksRuns) return false
    if (!mayTake(fastPath.quorumString, batch.features) || !this.#isAccepted(command, index)) return false
    const args = batch.args[index]!
    const hash = batch.keyHashes[index]!
    if (args.length(1) > multiMasterKeyBytesMax || replies.lastByKey?.has(hash) || batch.repeatsKey(index)) return false
    return submitString(session, command, args, bucket, hash, replies, this.#out)
  }

  /** Whether `commandRefusal` would accept the command, given that the session may take a path of this class. */
  #isAccepted(command: Command, index: number): boolean {
    const session = this.#session
    const args = this.#batch.args[index]!
    return (
      hasArity(command, args.count) &&
      keyProblem(session.database, args.bytes, args.start(1), args.end(1)) === undefined &&
      (!session.user.isRestricted || aclRefusal(session, command, args, false) === undefined)
    )
  }

  #set(command: Command, index: number): number {
    if (!this.#isAccepted(command, index)) return 0
    const session = this.#session
    const { node } = session
    const start = this.#out.length
    const startedMs = node.lastMonotonicMs
    runCommand(session, command, this.#batch.args[index]!, this.#out)
    this.#meter.add(this.#batch, index, command, startedMs, node.lastMonotonicMs)
    this.#meter.checkReply(start)
    return 1
  }

  /** Runs the GETs from index `first` up to `end`, and returns how many ran. `now` is set in a cluster. */
  #gets(get: Command, first: number, end: number, now?: Now): number {
    const session = this.#session
    const { node } = session
    const batch = this.#batch
    if (batch.database !== session.database) return 0
    let next = first
    let quickCount = 0
    for (; next < end && batch.commands[next] === get && this.#isAccepted(get, next); next++) {
      const start = this.#out.length
      try {
        if (!this.#get(next, now)) break
      } catch {
        // The command's handler meets the same failure, such as a corrupt record, and reports it.
        this.#out.length = start
        break
      }
      const startedMs = node.lastMonotonicMs
      const endedMs = node.monotonic()
      node.lastMonotonicMs = endedMs
      // Run times are recorded in whole microseconds, so the GETs below one can be counted together.
      if (endedMs - startedMs < 0.001) quickCount++
      else addRunTime(node, get, startedMs, endedMs)
      if (node.slowLog.isSlow(endedMs - startedMs) || !this.#meter.tryRepeat(get))
        this.#meter.add(batch, next, get, startedMs, endedMs)
    }
    if (next === first) return 0
    node.statistics.add(get.number, 0, quickCount)
    if (session.database !== 0) node.databaseUses++
    return next - first
  }

  /** Writes the reply to a GET, or returns false. */
  #get(index: number, now: Now | undefined): boolean {
    const { store, counters } = this.#session.node
    const out = this.#out
    let value = out.hasRoomForFound ? this.#batch.readKey(store, index) : 'unknown'
    if (value === 'unknown' || (value !== 'absent' && value.tag >= valueTag.hash)) return false
    if (now !== undefined) value = this.#admit(index, value, now)
    return value !== 'unknown' && replyToGet(counters, value === 'absent' ? undefined : value, out)
  }

  /** Returns what the leader of a GET's partition may reply now, given the value in its store. */
  #admit(index: number, value: FoundValue | 'absent', now: Now): FoundValue | 'absent' | 'unknown' {
    const { localMember } = this.#session.node
    const partition = this.#batch.partitions[index]!
    const args = this.#batch.args[index]!
    const start = args.start(1)
    const end = args.end(1)
    if (partition < 0) return 'unknown'
    const bucket = localMember!.buckets?.of(args.bytes, start, end)
    if (bucket !== undefined && (bucket.replication !== undefined || bucket.state === 'closed')) return 'unknown'
    const view = localMember!.node.strong!.readNow(partition, args.bytes, start, end, now)
    if (view === undefined) return 'unknown'
    return value !== 'absent' && value.expiresAt !== 0 && value.expiresAt <= view.nowMs ? 'absent' : value
  }
}
