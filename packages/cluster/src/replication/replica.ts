import type { HintStore } from '../convergence/hint-store.js'
import { keepHint } from '../convergence/keep-hint.js'
import { lateWrite } from '../convergence/late-write.js'
import type { RepairStamps } from '../convergence/repair-stamps.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { checkRecord, readStampLogical, readStampMs, siblingsAt } from '../record/record-format.js'
import { messageType } from '../wire/message-type.js'
import {
  asker,
  fixedBytesMax,
  type GetMessage,
  type ReplicateMessage,
  writeGetReply,
  writeReplicateReply,
} from '../wire/replication-messages.js'
import { type ReplyStatus, replyStatus } from './reply-status.js'
import type { Route } from './route.js'
import type { SharedParts } from './shared-parts.js'
import { bucketOfKey } from './stored-key.js'

/** Answers the requests of coordinators, in the role of an owner or a fallback. */
export class Replica {
  /** Requests that were refused because the other node knows other owners of the partition. */
  refused = 0
  readonly #parts: SharedParts
  readonly #hints: HintStore
  readonly #stamps: RepairStamps

  constructor(parts: SharedParts, hints: HintStore, stamps: RepairStamps) {
    this.#parts = parts
    this.#hints = hints
    this.#stamps = stamps
  }

  onGet(from: MemberNumber, message: GetMessage): void {
    const { local, store, outbox, peers } = this.#parts
    const peer = peers.of(from)
    if (peer === undefined) return
    const { index, generation, partition, key } = message
    let status = this.#agrees(partition, message.since, key, true)
    let record: Uint8Array | undefined
    let afterSync = false
    if (status === replyStatus.ok) {
      status = local.read(partition, key)
      record = local.record
      afterSync = local.ticketOf(partition, key) > store.durableTicket
    }
    const size = fixedBytesMax + (record?.length ?? 0)
    const writer = outbox.begin(peer.queue, messageType.getReply, size, afterSync)
    if (writer === undefined) return
    writeGetReply(
      writer,
      index,
      generation,
      status,
      status === replyStatus.ok || status === replyStatus.absent ? this.#repairedMs(partition, key) : 0,
      record,
    )
    outbox.end()
  }

  #repairedMs(partition: number, key: Uint8Array): number {
    return this.#stamps.repairedMsFor(partition, this.#parts.routes.bucketNumbered(bucketOfKey(key))!)
  }

  /** @throws RecordError for an invalid record */
  onReplicate(from: MemberNumber, message: ReplicateMessage, now: Now): void {
    const { outbox, peers } = this.#parts
    const { partition, key, record, hintFor } = message
    checkRecord(record)
    const first = siblingsAt(record)
    const stampMs = readStampMs(record, first)
    this.#parts.clock.observe(stampMs, readStampLogical(record, first), now.wallMs)
    let status = this.#agrees(partition, message.since, key, hintFor === 0)
    if (status === replyStatus.ok) status = this.#take(message, stampMs, now)
    const peer = peers.of(from)
    if (message.asker === asker.nobody || peer === undefined) return
    const afterSync = status === replyStatus.ok && this.#waits(message)
    const writer = outbox.begin(peer.queue, messageType.replicateReply, fixedBytesMax, afterSync)
    if (writer === undefined) return
    writeReplicateReply(writer, message.asker, message.index, message.generation, status, hintFor)
    outbox.end()
  }

  #take(message: ReplicateMessage, stampMs: number, now: Now): ReplyStatus {
    if (stampMs <= this.#stamps.fencedMs[message.partition]!) {
      const late = lateWrite(this.#parts, this.#stamps, message)
      if (late !== undefined) return late
    }
    return message.hintFor === 0 ? this.#absorb(message) : this.#hint(message, now)
  }

  #waits({ partition, key, hintFor }: ReplicateMessage): boolean {
    const { local, store } = this.#parts
    return (hintFor === 0 ? local.ticketOf(partition, key) : store.ticket) > store.durableTicket
  }

  #absorb({ partition, key, record, complete }: ReplicateMessage): ReplyStatus {
    const bucket = this.#parts.routes.bucketNumbered(bucketOfKey(key))!
    return this.#parts.local.absorb(partition, key, record, bucket, complete)
  }

  #hint({ partition, key, record, hintFor }: ReplicateMessage, now: Now): ReplyStatus {
    const bucket = this.#parts.routes.bucketNumbered(bucketOfKey(key))!
    return keepHint(this.#hints, this.#parts.local, hintFor, partition, key, record, bucket, now.wallMs)
  }

  /**
   * Checks that both nodes know the same owners of the partition, and that this node is one of them unless the message
   * is a hint.
   */
  #agrees(partition: number, since: number, key: Uint8Array, asOwner: boolean): ReplyStatus {
    const { routes, self } = this.#parts
    const bucket = key.length < 2 ? undefined : routes.bucketNumbered(bucketOfKey(key))
    if (bucket === undefined || partition >= routes.topology.partitions) return this.#refuse(replyStatus.behind)
    const route = routes.route(partition, bucket.n)
    const agreed = epochStatus(route, since)
    if (agreed !== replyStatus.ok) return this.#refuse(agreed)
    if (asOwner && !route.members.includes(self)) return this.#refuse(replyStatus.stale)
    return replyStatus.ok
  }

  #refuse(status: ReplyStatus): ReplyStatus {
    this.refused++
    return status
  }
}

/** The status for a request from a node whose owners of the partition are those of epoch `since`. */
export function epochStatus(route: Route, since: number): ReplyStatus {
  if (since === route.since) return replyStatus.ok
  return since < route.since ? replyStatus.stale : replyStatus.behind
}
