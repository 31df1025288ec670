import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { ByteWriter } from '../../wire/byte-writer.js'
import { messageType } from '../../wire/message-type.js'
import {
  type ClientWrite,
  fixedBytesMax,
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
 * Sends the messages of multi-master requests, and decides for each kind what must be durable before it leaves. A
 * method returns false if nothing was sent, because the member is removed or its queue is full.
 */
export class Messenger {
  readonly #deps: MultiMasterDeps
  readonly #epoch: MintingEpoch
  #nextPingAtMs = 0

  constructor(deps: MultiMasterDeps, epoch: MintingEpoch) {
    this.#deps = deps
    this.#epoch = epoch
  }

  get(to: MemberNumber, message: KeyMessage): boolean {
    return this.#end(this.#beginRequest(to, messageType.get, message, 0, 0))
  }

  /** `remainingMs`: for how long the client still waits. */
  forward(to: MemberNumber, message: KeyMessage, remainingMs: number, write: ClientWrite): boolean {
    const writer = this.#beginRequest(to, messageType.forward, message, variableBytesOf(write), 0)
    if (writer === undefined) return false
    writer.u32(Math.min(remainingMs, 0x3fff_ffff))
    writeClientWrite(writer, write)
    return this.#end(writer)
  }

  /**
   * A record waits for the minting epoch: if a crash undid that, its dot could be minted again. A hint also waits for
   * its own write, because no fence stops it at its target.
   */
  replicate(to: MemberNumber, message: KeyMessage, record: Uint8Array, hintFor = 0): boolean {
    const { ticket: lsn } = message.requester === requesterKind.hints ? this.#deps.store : this.#epoch
    const writer = this.#beginRequest(to, messageType.replicate, message, record.length, lsn)
    if (writer !== undefined) writeReplicatedRecord(writer, { hintFor, record })
    return this.#end(writer)
  }

  /** A reply that says nothing about the store of this node. */
  reply(to: MemberNumber, request: RequestRef, status: ReplyStatus, record?: Uint8Array): void {
    this.#reply(to, request, status, record, 0, 0)
  }

  /** A reply that shows or acknowledges this node's record of the key. It waits until that is durable. */
  replyWhenDurable(to: MemberNumber, request: KeyMessage, record: Uint8Array | undefined, repairedMs = 0): void {
    this.#reply(to, request, replyStatus.ok, record, repairedMs, this.#deps.local.lsnOf(request.partition, request.key))
  }

  /** The same for a hint. */
  ackHintWhenDurable(to: MemberNumber, request: RequestRef): void {
    this.#reply(to, request, replyStatus.ok, undefined, 0, this.#deps.store.ticket)
  }

  /** Requests avoid slow and silent peers. So that they are asked again, scores fade, and silent peers get pings. */
  onTimer(now: Now): void {
    if (now.monotonicMs < this.#nextPingAtMs) return
    const { peers, config } = this.#deps
    this.#nextPingAtMs = now.monotonicMs + config.resendIntervalMs
    for (const peer of peers.all) {
      if (peer === undefined) continue
      peer.scoreMs *= 0.95
      if (peer.isUnresponsive && peers.suspicionOf(peer.member) !== suspicion.dead)
        this.#end(this.#begin(peer.member, messageType.ping, 0, 0))
    }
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
    if (writer !== undefined)
      writeReply(writer, { requester: request.requester, id: request.id, status, repairedMs, record })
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

  /** The message leaves when the store is durable up to `ticket`. */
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
