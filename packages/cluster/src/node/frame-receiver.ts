import { ownedCopy } from '@caskade/engine'
import type { Repair } from '../multi-master/convergence/repair.js'
import type { PackedReads } from '../multi-master/packed/packed-reads.js'
import type { PackedReplica } from '../multi-master/packed/packed-replica.js'
import { RecordError } from '../multi-master/record/record-error.js'
import { checkRecord } from '../multi-master/record/record-format.js'
import type { Forwarder } from '../multi-master/replication/forwarder.js'
import type { GetCoordinator } from '../multi-master/replication/get-coordinator.js'
import type { HintReplay } from '../multi-master/replication/hint-replay.js'
import type { Messenger } from '../multi-master/replication/messenger.js'
import type { Minter } from '../multi-master/replication/minter.js'
import type { MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import type { Replica } from '../multi-master/replication/replica.js'
import { replyStatus } from '../multi-master/replication/reply-status.js'
import type { ColdReceiver } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { strongType } from '../strong/commands/command-format.js'
import { type BlockReply, emptyBlockReplyBytes, readBlockReply } from '../wire/block-messages.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type FrameHeader, readFrameHeader } from '../wire/frame-format.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageType } from '../wire/message-type.js'
import {
  keyMessageLayout,
  type Reply,
  readClientWrite,
  readIsHeadOnly,
  readKeyMessage,
  readReplicatedRecord,
  readReply,
  requesterKind,
} from '../wire/replication-messages.js'
import { EarlyRequests } from './early-requests.js'

/** The state machines that handle the messages of multi-master requests. */
export interface Receivers {
  readonly gets: GetCoordinator
  readonly packedReads: PackedReads
  readonly packedReplica: PackedReplica
  readonly forwarder: Forwarder
  readonly minter: Minter
  readonly messenger: Messenger
  readonly replica: Replica
  readonly hintReplay: HintReplay
  readonly repair: Pick<Repair, 'poll'>
}

/**
 * Decodes incoming frames for `MultiMasterNode`, and dispatches each message to the state machine that handles its
 * type. Multi-master requests and replies are decoded here. Types from 32 up go to registered receivers as bytes.
 *
 * Requests that arrive before this node can handle them are buffered in `EarlyRequests`. At the first malformed
 * message, the rest of the frame is dropped with a `frame-refused` event.
 */
export class FrameReceiver {
  newerEpoch: ((from: NodeId, epoch: number, now: Now) => void) | undefined
  /**
   * Whether forwarded writes must wait, because other members have not confirmed this node's clock, and it could give
   * the writes a wrong timestamp.
   */
  isAwaitingTime = (_now: Now): boolean => false
  /** Whether reads and forwarded writes must wait, because this node's disk may still turn out to be an old copy. */
  isCheckingDisk = (_now: Now): boolean => false
  /** Number of multi-master reads and replicated writes received from other nodes since startup. */
  requests = 0
  readonly #deps: MultiMasterDeps
  readonly #ownHeader: FrameHeader
  readonly #receivers: Receivers
  readonly #coldReceivers = new Map<number, ColdReceiver>()
  readonly #header: FrameHeader = {
    clusterLow: 0,
    clusterHigh: 0,
    member: 0,
    incarnation: 0,
    epoch: 0,
  }
  readonly #reader = new ByteReader()
  readonly #early = new EarlyRequests()

  constructor(deps: MultiMasterDeps, ownHeader: FrameHeader, receivers: Receivers) {
    this.#deps = deps
    this.#ownHeader = ownHeader
    this.#receivers = receivers
  }

  register(types: readonly number[], receiver: ColdReceiver): void {
    for (const type of types) this.#coldReceivers.set(type, receiver)
  }

  /**
   * Dispatches the messages of a frame. `frame` is valid only during this call, so a handler must copy any bytes that
   * it keeps.
   */
  receive(from: NodeId, frame: Uint8Array, now: Now): void {
    this.dispatchEarly(now)
    try {
      this.#decodeFrame(from, frame, now)
    } catch (error) {
      this.#refuse(from, error)
    }
  }

  /**
   * Dispatches the buffered peer requests that can be handled now. A request is buffered while it waits for a newer
   * topology, for its handler to start, or for other members to confirm that this node's wall clock is right.
   */
  dispatchEarly(now: Now): void {
    if (this.#early.isEmpty) return
    const ready = this.#early.takeReady(
      ({ from, header, type }) => this.#isEarly(this.#memberOf(from, header), header, type) || this.#isHeld(type, now),
      now,
    )
    for (const { from, header, type, body } of ready) {
      try {
        this.#reader.reset(body)
        this.#dispatch(from, this.#memberOf(from, header), type, now)
      } catch (error) {
        this.#refuse(from, error)
      }
    }
  }

  #refuse(from: NodeId, error: unknown): void {
    if (!(error instanceof MalformedFrameError || error instanceof RecordError)) throw error
    this.#deps.sink.event('frame-refused', { from, reason: error.message })
  }

  #decodeFrame(from: NodeId, frame: Uint8Array, now: Now): void {
    const reader = this.#reader
    const header = this.#header
    readFrameHeader(frame, reader, header)
    if (header.clusterLow !== this.#ownHeader.clusterLow || header.clusterHigh !== this.#ownHeader.clusterHigh)
      throw new MalformedFrameError(8, 'the frame comes from another cluster')
    if (header.epoch > this.#ownHeader.epoch) this.newerEpoch?.(from, header.epoch, now)
    const member = this.#memberOf(from, header)
    const end = frame.length
    let prefetchedTo = 0
    while (reader.position < end) {
      const at = reader.position
      const type = reader.u8()
      if (at >= prefetchedTo && hasKey(type)) prefetchedTo = prefetchKeys(this.#deps.store, frame, at)
      const length = reader.u32()
      const start = reader.position
      if (length > end - start)
        throw new MalformedFrameError(start, `a message claims ${length} bytes, but only ${end - start} are left`)
      reader.end = start + length
      const isHeld = this.#isHeld(type, now)
      if (isHeld || this.#isEarly(member, header, type))
        this.#early.add({ from, header, type, body: frame.subarray(start, reader.end) }, now)
      // These messages are copied, because a pending request retains its key and value, and the records that replicas
      // return.
      if (
        type === messageType.forward ||
        type === messageType.reply ||
        (type === messageType.blockReply && length > emptyBlockReplyBytes)
      )
        reader.reset(ownedCopy(frame, start, reader.end))
      if (!isHeld) this.#dispatch(from, member, type, now)
      reader.reset(frame, start + length, end)
    }
  }

  /**
   * Whether a message cannot be handled yet. Either its sender is unknown (`member` is 0) but has a newer topology, in
   * which it may be a member. Or no handler is registered yet for the message's type.
   */
  #isEarly(member: MemberNumber, { epoch }: FrameHeader, type: number): boolean {
    return member === 0 ? epoch > this.#ownHeader.epoch : type >= 32 && !this.#coldReceivers.has(type)
  }

  #isHeld(type: number, now: Now): boolean {
    if (type === messageType.get || type === messageType.readBlock) return this.isCheckingDisk(now)
    // A peer's listing or count must not depend on a clock that nobody has checked.
    if (type === strongType.nodeRequest) return now.guessMs !== undefined && this.isAwaitingTime(now)
    return type === messageType.forward && (this.isAwaitingTime(now) || this.isCheckingDisk(now))
  }

  /** Dispatches one message. `#reader` must be positioned at the message body. */
  #dispatch(from: NodeId, member: MemberNumber, type: number, now: Now): void {
    const reader = this.#reader
    if (type >= 32) this.#coldReceivers.get(type)?.receive(from, type, reader.bytes(reader.remaining), now, member)
    else if (member !== 0) this.#dispatchHot(type, member, now)
  }

  /**
   * Returns the sender's member number, or 0 if the sender is not a current member. Multi-master requests and replies
   * from such a sender are ignored.
   */
  #memberOf(from: NodeId, { member, incarnation }: FrameHeader): MemberNumber {
    const known = this.#deps.routes.member(member)
    return known !== undefined && known.id === from && known.incarnation === incarnation && known.state !== 'removed'
      ? member
      : 0
  }

  /** Decodes and handles a multi-master request or reply. Unknown types come from a newer version, and are skipped. */
  #dispatchHot(type: number, from: MemberNumber, now: Now): void {
    const reader = this.#reader
    const { replica, packedReplica, minter, messenger } = this.#receivers
    if (type === messageType.get || type === messageType.replicate) this.requests++
    if (type === messageType.reply) this.#onReply(from, this.#checkRecordAndEnd(readReply(reader)), now)
    else if (type === messageType.blockReply) this.#onBlockReply(from, readBlockReply(reader), now)
    else if (type === messageType.readBlock)
      this.requests += packedReplica.onBlock(from, requesterKind.reads, reader, now)
    else if (type === messageType.writeBlock)
      this.requests += packedReplica.onBlock(from, requesterKind.minter, reader, now)
    else if (type === messageType.get)
      replica.onGet(from, readKeyMessage(reader), this.#expectEnd(readIsHeadOnly(reader)))
    else if (type === messageType.replicate)
      replica.onReplicate(from, readKeyMessage(reader), this.#checkRecordAndEnd(readReplicatedRecord(reader)), now)
    else if (type === messageType.forward)
      minter.onForward(from, readKeyMessage(reader), reader.u32(), this.#expectEnd(readClientWrite(reader)), now)
    else if (type === messageType.ping) messenger.reply(from, { requester: requesterKind.ping, id: 0 }, replyStatus.ok)
  }

  /** Throws if the current message has unread bytes. Otherwise returns `part`, the fields that were decoded last. */
  #expectEnd<Part>(part: Part): Part {
    this.#reader.expectEnd()
    return part
  }

  /**
   * Throws if `part.record` is invalid, or if the current message has unread bytes. Otherwise returns `part`, the
   * fields that were decoded last.
   */
  #checkRecordAndEnd<Part extends Pick<Reply, 'record'>>(part: Part): Part {
    if (part.record !== undefined) checkRecord(part.record)
    return this.#expectEnd(part)
  }

  #onBlockReply(from: MemberNumber, reply: BlockReply, now: Now): void {
    for (const { record } of reply.exceptions) if (record !== undefined) checkRecord(record)
    this.#deps.peers.of(from)?.onReply(now.monotonicMs)
    if (reply.requester === requesterKind.reads) this.#receivers.packedReads.onReply(from, reply, now)
    else if (reply.requester === requesterKind.minter) this.#receivers.minter.packed.onReply(from, reply, now)
  }

  #onReply(from: MemberNumber, reply: Reply, now: Now): void {
    const peer = this.#deps.peers.of(from)
    peer?.onReply(now.monotonicMs)
    peer?.longRequests.delete(reply)
    if (reply.requester === requesterKind.reads) this.#receivers.gets.onReply(from, reply, now)
    else if (reply.requester === requesterKind.minter) this.#receivers.minter.onReply(from, reply, now)
    else if (reply.requester === requesterKind.forwarder) this.#receivers.forwarder.onReply(reply, now)
    else if (reply.requester === requesterKind.hints) this.#receivers.hintReplay.onReply(reply)
    else if (reply.requester === requesterKind.repair) this.#receivers.repair.poll.onReply(from, reply)
  }
}

/** Size of a message header: type and body length. */
const headBytes = 5

/** Whether messages of this type begin with a `KeyMessage`. */
const hasKey = (type: number): boolean =>
  type === messageType.get || type === messageType.replicate || type === messageType.forward

/**
 * Prefetches the records for one batch of messages, starting at offset `from` of a frame. Returns the offset at which
 * the batch ends. Malformed messages are skipped; the decoder reports them.
 */
function prefetchKeys(store: ReplicaStore, frame: Uint8Array, from: number): number {
  if (store.announce === undefined) return frame.length
  const { partitionAt, keyLengthAt, keyAt } = keyMessageLayout
  let at = from
  for (let hasCapacity = true; hasCapacity && at + headBytes <= frame.length;) {
    const body = at + headBytes
    const keyEnd = body + keyAt + u16At(frame, body + keyLengthAt)
    if (hasKey(frame[at]!) && keyEnd <= frame.length)
      hasCapacity = store.announce(u16At(frame, body + partitionAt), frame, body + keyAt, keyEnd)
    at = body + u16At(frame, at + 1) + 0x1_0000 * u16At(frame, at + 3)
  }
  store.prefetch?.()
  return at
}

const u16At = (bytes: Uint8Array, at: number): number => bytes[at]! | (bytes[at + 1]! << 8)
