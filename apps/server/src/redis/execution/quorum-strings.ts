import type { KeyResult } from '@caskade/cluster/internal'
import { ownedCopy } from '@caskade/engine'
import type { MultiMasterBucket } from '../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { FetchedKey, FetchedStore } from '../../routing/multi-master/fetched-store.js'
import { errorOf, type ReadOptions } from '../../routing/multi-master/multi-master.js'
import { OrderedRun } from '../../routing/multi-master/ordered-run.js'
import { atQuorum } from '../../routing/request/request.js'
import type { Command } from '../command.js'
import { replyToGet } from '../command-replies.js'
import { accessOf } from '../command-request.js'
import { failureMessage } from '../error-replies.js'
import { runOnKeys } from '../host/body-run.js'
import { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { noReplyCodes, type PartitionReplies } from './partition-replies.js'
import { recordSubmitted } from './submitted-command.js'

const plainRead: ReadOptions = { isPlain: true }
/** Keeps the reply that the command has written already. */
const heldReply = new Uint8Array()
/** Holds one reply at a time. A key's siblings have at most a few times 4 MiB. */
const scratch = new ReplyWriter(24 << 20)

/**
 * A GET, or a SET that needs no read, on a multi-master key. Unlike `QuorumCommand`, it keeps no copy of the command: it
 * makes a single request, which is never retried or combined with others.
 */
class QuorumString extends OrderedRun {
  readonly #session: Session
  readonly #protocol: 2 | 3
  readonly #command: Command
  readonly #fetched: FetchedKey
  readonly #replies: PartitionReplies
  readonly #slot: number

  constructor(session: Session, command: Command, fetched: FetchedKey, replies: PartitionReplies, slot: number) {
    super(fetched.key, session.deadline!)
    this.#session = session
    this.#protocol = session.protocol
    this.#command = command
    this.#fetched = fetched
    this.#replies = replies
    this.#slot = slot
  }

  start(): void {
    const { multiMaster } = this.#session.node.router.clusterParts!
    const { bucket, key, isWritten, value, expiresAt } = this.#fetched
    const done = this.#end.bind(this)
    if (isWritten) multiMaster.submitWrite(bucket, key, { value, expiresAt, replacesAll: true }, this.deadlineMs, done)
    else multiMaster.submitRead(bucket, key, plainRead, this.deadlineMs, done)
  }

  #end(result: KeyResult): void {
    const isWritten = this.#fetched.isWritten && result.status !== 'error'
    this.#replies.answered(this.#slot, 'ok', isWritten ? heldReply : this.#replyTo(result))
    this.startNext()
  }

  #replyTo(result: KeyResult): Uint8Array {
    const { node } = this.#session
    scratch.protocol = this.#protocol
    if (result.status === 'error') {
      scratch.error(failureMessage(node, this.#command.fullName, errorOf(result)))
      this.#replies.hasFailed ||= noReplyCodes.includes(scratch.errorCode)
    } else {
      const bytes = result.status === 'ok' ? result.values[0]!.value : undefined
      // The first byte is the value's tag.
      replyToGet(node.counters, bytes && { bytes, valueStart: 1, valueEnd: bytes.length }, scratch)
      node.statistics.add(this.#command.number, 0)
    }
    const reply = scratch.cut(0)
    scratch.clear()
    return reply
  }
}

/**
 * Submits a valid GET or SET whose key is in `bucket`, and has no command of this connection in flight. `hash` is that of
 * the key. Returns false, without any effect, for a SET that must read or wait first.
 *
 * A SET runs its handler at once, whose reply in `out` stands if the write succeeds.
 */
export function submitString(
  session: Session,
  command: Command,
  args: CommandArguments,
  bucket: MultiMasterBucket,
  hash: number,
  replies: PartitionReplies,
  out: ReplyWriter,
): boolean {
  const { node } = session
  const { multiMaster } = node.router.clusterParts!
  const { clock } = multiMaster
  const isBlind = accessOf(command, args) === 'overwrite' && clock.isKnown && multiMaster.canReplaceAll(bucket)
  if (command.isWrite && !isBlind) return false
  const fetched = new FetchedKey(bucket, ownedCopy(args.bytes, args.start(1), args.end(1)))
  const start = out.length
  recordSubmitted(session, replies, command, args, atQuorum, command.isWrite)
  if (command.isWrite) {
    const { now, time, valueBytesMax, counters, scripts, collections } = node
    const store = new FetchedStore(fetched)
    const context = { store, clock: clock.now, now, time, valueBytesMax, counters, scripts, collections }
    runOnKeys(node, command, context, 0, args, out, node.lastMonotonicMs)
    if (!fetched.isWritten) {
      if (replies.count > 0) replies.addImmediate()
      return true
    }
    session.bucketWrites.add(bucket, args.bytes, args.start(1), args.end(1))
  }
  const bytes = args.end(args.count - 1) - args.start(0)
  const slot = command.isWrite ? replies.add(bytes, false, start) : replies.addRemote(bytes, false, false)
  const run = new QuorumString(session, command, fetched, replies, slot)
  run.start()
  replies.lastByKey ??= new Map()
  replies.lastByKey.set(hash, run)
  return true
}
