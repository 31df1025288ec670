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
import { doubt } from './peers.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'
import type { SharedParts } from './shared-parts.js'

/**
 * Sends the messages of multi-master requests, and decides for each kind what must be durable before it leaves. A
 * method returns false if nothing was sent, because the member is removed or its queue is full.
 */
export class Messenger {
  readonly #parts: SharedParts
  readonly #epoch: MintingEpoch
  #pingsAtMs = 0

  constructor(parts: SharedParts, epoch: MintingEpoch) {
    this.#parts = parts
    this.#epoch = epoch
  }

  get(to: MemberNumber, message: KeyMessage): boolean {
    return this.#end(this.#ask(to, messageType.get, message, 0, 0))
  }

  /** `leftMs`: for how long the client still waits. */
  forward(to: MemberNumber, message: KeyMessage, leftMs: number, write: ClientWrite): boolean {
    const writer = this.#ask(to, messageType.forward, message, variableBytesOf(write), 0)
    if (writer === undefined) return false
    writer.u32(Math.min(leftMs, 0x3fff_ffff))
    writeClientWrite(writer, write)
    return this.#end(writer)
  }

  /**
   * A record waits for the minting epoch: if a crash undid that, its dot could be minted again. A hint also waits for
   * its own write, because no fence stops it at its target.
   */
  replicate(to: MemberNumber, message: KeyMessage, record: Uint8Array, hintFor = 0): boolean {
    const { ticket: lsn } = message.requester === requesterKind.hints ? this.#parts.store : this.#epoch
    const writer = this.#ask(to, messageType.replicate, message, record.length, lsn)
    if (writer !== undefined) writeReplicatedRecord(writer, { hintFor, record })
    return this.#end(writer)
  }

  /** A reply that says nothing about the store of this node. */
  reply(to: MemberNumber, asked: RequestRef, status: ReplyStatus, record?: Uint8Array): void {
    this.#reply(to, asked, status, record, 0, 0)
  }

  /** A reply that shows or acknowledges this node's record of the key. It waits until that is durable. */
  confirmRecord(to: MemberNumber, asked: KeyMessage, record: Uint8Array | undefined, repairedMs = 0): void {
    this.#reply(to, asked, replyStatus.ok, record, repairedMs, this.#parts.local.lsnOf(asked.partition, asked.key))
  }

  /** The same for a hint. */
  confirmHint(to: MemberNumber, asked: RequestRef): void {
    this.#reply(to, asked, replyStatus.ok, undefined, 0, this.#parts.store.ticket)
  }

  /** Requests avoid slow and silent peers. So that they are asked again, scores fade, and silent peers get pings. */
  onTimer(now: Now): void {
    if (now.monotonicMs < this.#pingsAtMs) return
    const { peers, config } = this.#parts
    this.#pingsAtMs = now.monotonicMs + config.resendIntervalMs
    for (const peer of peers.all) {
      if (peer === undefined) continue
      peer.scoreMs *= 0.95
      if (peer.isSilent && peers.doubtOf(peer.member) !== doubt.dead)
        this.#end(this.#begin(peer.member, messageType.ping, 0, 0))
    }
  }

  #reply(
    to: MemberNumber,
    asked: RequestRef,
    status: number,
    record: Uint8Array | undefined,
    repairedMs: number,
    lsn: number,
  ): void {
    const writer = this.#begin(to, messageType.reply, record?.length ?? 0, lsn)
    if (writer !== undefined)
      writeReply(writer, { requester: asked.requester, id: asked.id, status, repairedMs, record })
    this.#end(writer)
  }

  #ask(to: MemberNumber, type: number, message: KeyMessage, bytes: number, lsn: number): ByteWriter | undefined {
    const writer = this.#begin(to, type, message.key.length + bytes, lsn)
    if (writer !== undefined) writeKeyMessage(writer, message)
    return writer
  }

  /** The message leaves when the store is durable up to `ticket`. */
  #begin(to: MemberNumber, type: number, bytes: number, lsn: number): ByteWriter | undefined {
    const { peers, outbox, store } = this.#parts
    const peer = peers.of(to)
    return peer && outbox.begin(peer.queue, type, fixedBytesMax + bytes, lsn > store.durableTicket)
  }

  #end(writer: ByteWriter | undefined): boolean {
    if (writer !== undefined) this.#parts.outbox.end()
    return writer !== undefined
  }
}
