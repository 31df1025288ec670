import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type BlockReply, blockReplyBytes, writeBlockReply } from '../../wire/block-messages.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { messageType } from '../../wire/message-type.js'
import {
  type ClientWrite,
  fixedBytesMax,
  headOnlyByte,
  type KeyMessage,
  type RequestRef,
  requesterKind,
  variableBytesOf,
  writeClientWrite,
  writeKeyMessage,
  writeReplicatedRecord,
  writeReply,
} from '../../wire/replication-messages.js'
import type { MintingEpoch } from './minting-epoch.js'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { suspicion } from './peers.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'

/**
 * Encodes the requests and replies of multi-master replication into the outbox. The read and write coordinators,
 * `Replica`, `HintReplay` and `ReplicaPoll` all send through it.
 *
 * It decides for each kind of message which local writes must be durable before the message is sent. A request method
 * returns false if nothing was queued, because the member is removed or its queue is full.
 */
export class Messenger {
  readonly #deps: MultiMasterDeps
  readonly #epoch: MintingEpoch
  #nextPingAtMs = 0
  #probedAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: MultiMasterDeps, epoch: MintingEpoch) {
    this.#deps = deps
    this.#epoch = epoch
  }

  get(to: MemberNumber, message: KeyMessage, isHeadOnly = false): boolean {
    const writer = this.#beginRequest(to, messageType.get, message, 0, 0)
    if (isHeadOnly) writer?.u8(headOnlyByte)
    return this.#end(writer)
  }

  /**
   * Forwards a client's write to the replica that should coordinate it. `remainingMs` is the time until the client's
   * deadline.
   */
  forward(to: MemberNumber, message: KeyMessage, remainingMs: number, write: ClientWrite): boolean {
    const writer = this.#beginRequest(to, messageType.forward, message, variableBytesOf(write), 0)
    if (writer === undefined) return false
    writer.u32(Math.min(remainingMs, 0x3fff_ffff))
    writeClientWrite(writer, write)
    return this.#end(writer)
  }

  /**
   * Sends a record to a replica. The message waits until this node's current epoch (`MintingEpoch`) is durable. The
   * epoch is part of each dot (write id), so if a crash lost the epoch, this node could give the same dot to another
   * write.
   *
   * A replayed hint also waits until the hint itself is durable. Receivers reject new writes with timestamps up to
   * `fencedMs`, but do not apply that check to hints.
   *
   * A long record is not sent again while it is on its way.
   */
  replicate(
    to: MemberNumber,
    message: KeyMessage,
    record: Uint8Array,
    hintFor = 0,
    replacesAll = false,
    isRewrite = false,
  ): boolean {
    const sent = this.#deps.peers.of(to)?.longRequests
    if (sent?.has(message)) return true
    const { ticket: lsn } = message.requester === requesterKind.hints ? this.#deps.store : this.#epoch
    const writer = this.#beginRequest(to, messageType.replicate, message, record.length, lsn)
    if (writer === undefined) return false
    writeReplicatedRecord(writer, { hintFor, record, replacesAll, isRewrite })
    sent!.add(message, record)
    return this.#end(writer)
  }

  /** Sends a block of the packed path. Writes wait for this node's epoch, as in `replicate`. */
  block(to: MemberNumber, type: number, id: number, entries: ByteWriter): boolean {
    const writer = this.#begin(to, type, entries.length, type === messageType.writeBlock ? this.#epoch.ticket : 0)
    writer?.u32(id)
    writer?.slice(entries.buffer, 0, entries.length)
    return this.#end(writer)
  }

  /** Sends the reply to a block, once the store is durable up to `lsn`. */
  blockReply(to: MemberNumber, reply: BlockReply, lsn: number): void {
    const writer = this.#begin(to, messageType.blockReply, blockReplyBytes(reply), lsn)
    if (writer !== undefined) writeBlockReply(writer, reply)
    this.#end(writer)
  }

  /** Sends a reply without waiting for an fsync. The reply must not depend on the durability of this node's store. */
  reply(to: MemberNumber, request: RequestRef, status: ReplyStatus, record?: Uint8Array): void {
    this.#reply(to, request, status, record, 0, 0)
  }

  /** Sends a reply that reveals or acknowledges this node's record of the key, once that record is durable. */
  replyWhenDurable(
    to: MemberNumber,
    request: KeyMessage,
    status: ReplyStatus,
    record: Uint8Array | undefined,
    repairedMs = 0,
  ): void {
    this.#reply(to, request, status, record, repairedMs, this.#deps.local.lsnOf(request.partition, request.key))
  }

  /** Acknowledges a stored hint once it is durable. */
  ackHintWhenDurable(to: MemberNumber, request: RequestRef): void {
    this.#reply(to, request, replyStatus.ok, undefined, 0, this.#deps.store.ticket)
  }

  /**
   * Decays the peers' latency scores and pings unresponsive peers. Requests avoid slow and unresponsive peers, which
   * would otherwise never be tried again.
   */
  onTimer(now: Now): void {
    if (now.monotonicMs < this.#nextPingAtMs) return
    const { peers, config } = this.#deps
    this.#nextPingAtMs = now.monotonicMs + config.resendIntervalMs
    for (const peer of peers.all) {
      if (peer === undefined) continue
      peer.latencyMs *= 0.95
      peer.longRequests.age(config.resendIntervalMs)
      peer.longReplies.age(config.resendIntervalMs)
      if (peer.isUnresponsive && peers.suspicionOf(peer.member) !== suspicion.dead)
        this.#end(this.#begin(peer.member, messageType.ping, 0, 0))
    }
  }

  /** Pings all responsive peers, at most once per resend interval. Returns the time at which they were pinged. */
  probeAll(now: Now): number {
    const { peers, config } = this.#deps
    if (now.monotonicMs < this.#probedAtMs + config.resendIntervalMs) return this.#probedAtMs
    this.#probedAtMs = now.monotonicMs
    for (const peer of peers.all)
      if (peer !== undefined && peer.member !== this.#deps.self && peers.suspicionOf(peer.member) === suspicion.none)
        this.#end(this.#begin(peer.member, messageType.ping, 0, 0))
    return this.#probedAtMs
  }

  #reply(
    to: MemberNumber,
    request: RequestRef,
    status: number,
    record: Uint8Array | undefined,
    repairedMs: number,
    lsn: number,
  ): void {
    const writer = this.#begin(to, messageType.reply, record?.length ?? 0, lsn)
    if (writer === undefined) return
    writeReply(writer, { requester: request.requester, id: request.id, status, repairedMs, record })
    if (record !== undefined) this.#deps.peers.of(to)!.longReplies.add(request, record)
    this.#end(writer)
  }

  #beginRequest(
    to: MemberNumber,
    type: number,
    message: KeyMessage,
    bytes: number,
    lsn: number,
  ): ByteWriter | undefined {
    const writer = this.#begin(to, type, message.key.length + bytes, lsn)
    if (writer !== undefined) writeKeyMessage(writer, message)
    return writer
  }

  /** Starts a message that is held back until the store is durable up to `lsn`. */
  #begin(to: MemberNumber, type: number, bytes: number, lsn: number): ByteWriter | undefined {
    const { peers, outbox, store } = this.#deps
    const peer = peers.of(to)
    return peer && outbox.begin(peer.queue, type, fixedBytesMax + bytes, lsn > store.durableTicket)
  }

  #end(writer: ByteWriter | undefined): boolean {
    if (writer !== undefined) this.#deps.outbox.end()
    return writer !== undefined
  }
}
