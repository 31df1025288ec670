import { descends } from '../causality/version-vector.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import type { ErrorResult, KeyResult } from '../port/result.js'
import type { Bucket } from '../port/topology.js'
import type { Context } from '../record/context-format.js'
import { sameBytes } from '../record/merge-records.js'
import { decodeRecord } from '../record/record-format.js'
import { messageType } from '../wire/message-type.js'
import {
  asker,
  fixedBytesMax,
  type GetReplyMessage,
  type ReplicateReplyMessage,
  writeGet,
  writeReplicate,
} from '../wire/replication-messages.js'
import { answerOf, type MergeFunction } from './answer.js'
import { LatencyTracker } from './latency-tracker.js'
import type { Peer } from './peers.js'
import { type Batch, PendingGet } from './pending-get.js'
import { met, reached } from './quorum.js'
import { replyStatus } from './reply-status.js'
import { RequestTable } from './request-table.js'
import type { SharedParts } from './shared-parts.js'

/** A read that has been checked. */
export interface Read {
  id: number
  bucket: Bucket
  /** With the prefix of its bucket. */
  key: Uint8Array
  partition: number
  r: number
  session: readonly Context[] | undefined
  deadlineMs: number
}

/** Delay before an owner with another topology is asked again. */
const topologyRetryMs = 20

/**
 * Coordinates reads. It asks `r` owners, and others if some are slow or fail. If the records of `r` owners are equal,
 * it answers. Otherwise it first writes the merged record back to so many owners that every later read of `r` owners
 * finds it (docs/cluster/replication.md).
 */
export class GetCoordinator {
  /** Reads that found different records. */
  repairs = 0
  /** Reads that asked further owners because some were slow. */
  hedges = 0
  readonly #parts: SharedParts
  readonly #table: RequestTable<PendingGet>
  readonly #merges: ReadonlyMap<string, MergeFunction>
  readonly #latency = new LatencyTracker()
  readonly #due: PendingGet[] = []

  constructor(parts: SharedParts, merges: ReadonlyMap<string, MergeFunction>) {
    this.#parts = parts
    this.#merges = merges
    this.#table = new RequestTable(() => new PendingGet(), parts.config.requestsInFlightMax, parts.random() * 2 ** 32)
  }

  get wakeAtMs(): number {
    return this.#table.wakeAtMs
  }

  get inFlight(): number {
    return this.#table.active.length
  }

  /** Returns false, without any effect, if too many reads are open. */
  start(read: Read, batch: Batch | undefined, position: number, now: Now): boolean {
    const request = this.#table.take()
    if (request === undefined) return false
    request.id = read.id
    request.batch = batch
    request.position = position
    request.bucket = read.bucket
    request.key = read.key
    request.partition = read.partition
    request.r = read.r
    request.session = read.session
    request.deadlineMs = read.deadlineMs
    const { hedgeDelayMinMs, hedgeDelayMaxMs } = this.#parts.config
    request.hedgeDelayMs = Math.min(hedgeDelayMaxMs, Math.max(hedgeDelayMinMs, this.#latency.p95Ms))
    this.#begin(request, now)
    return true
  }

  /** Starts the read, or starts it again after the owners have changed. */
  #begin(request: PendingGet, now: Now): void {
    request.reset(this.#parts.routes.route(request.partition, request.bucket.n))
    this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.hedgeDelayMs))
    this.#askEnough(request, now)
    this.#check(request, now)
  }

  /** Asks owners until `r` of each set have been asked and have not failed. */
  #askEnough(request: PendingGet, now: Now): void {
    const { readSets } = request.route
    while (!reached(readSets, request.asked & ~request.failed, request.r)) if (!this.#askNext(request, now)) return
  }

  /** Asks the best owner that has not been asked yet. Returns false if there is none. */
  #askNext(request: PendingGet, now: Now): boolean {
    const { members, readSets } = request.route
    let best = -1
    let bestRank = Number.POSITIVE_INFINITY
    let bestPeer: Peer | undefined
    for (let i = 0; i < members.length; i++) {
      const bit = 1 << i
      // To replace a damaged record all other owners are needed, also those that only take writes at present.
      if (request.asked & bit || (request.damaged === 0 && !isIn(readSets, bit))) continue
      const member = members[i]!
      if (member === this.#parts.self) {
        best = i
        bestPeer = undefined
        break
      }
      const peer = this.#parts.peers.of(member)
      const rank = peer === undefined ? Number.MAX_VALUE : this.#parts.peers.rank(peer)
      if (rank >= bestRank) continue
      best = i
      bestRank = rank
      bestPeer = peer
    }
    if (best < 0) return false
    this.#ask(request, best, bestPeer, now)
    return true
  }

  #ask(request: PendingGet, place: number, peer: Peer | undefined, now: Now): void {
    request.asked |= 1 << place
    request.askedAtMs[place] = now.monotonicMs
    if (request.route.members[place] === this.#parts.self) {
      this.#askSelf(request, place)
      return
    }
    const writer =
      peer === undefined
        ? undefined
        : this.#parts.outbox.begin(peer.queue, messageType.get, fixedBytesMax + request.key.length, false)
    if (writer === undefined) {
      request.failed |= 1 << place
      return
    }
    writeGet(writer, request.index, request.generation, request.route.since, request.partition, request.key)
    this.#parts.outbox.end()
  }

  #askSelf(request: PendingGet, place: number): void {
    const { local, store } = this.#parts
    const status = local.read(request.partition, request.key)
    request.repairedMs = Math.max(
      request.repairedMs,
      local.stamps?.repairedMsFor(request.partition, request.bucket) ?? 0,
    )
    this.#note(request, place, status, local.record)
    const ticket = local.ticketOf(request.partition, request.key)
    if (ticket <= store.durableTicket) return
    // A crash could still undo this record. It counts as an answer once it is durable.
    request.answered &= ~(1 << place)
    if (!(request.failed & (1 << place))) request.localTicket = ticket
  }

  #note(request: PendingGet, place: number, status: number, record: Uint8Array | undefined): void {
    const bit = 1 << place
    if (status === replyStatus.ok || status === replyStatus.absent) {
      request.answered |= bit
      request.records[place] = status === replyStatus.ok ? record : undefined
      return
    }
    request.failed |= bit
    if (status === replyStatus.damaged) request.damaged |= bit
  }

  onReply(from: MemberNumber, message: GetReplyMessage, now: Now): void {
    const request = this.#table.find(message.index, message.generation)
    if (request === undefined || request.merged !== undefined) return
    const place = request.route.members.indexOf(from)
    const bit = 1 << place
    if (place < 0 || !(request.asked & bit) || request.answered & bit) return
    // This process or the network was delayed. The read has failed, or fails in this turn.
    if (now.monotonicMs >= request.deadlineMs) {
      this.#expire(request)
      return
    }
    const { status } = message
    if (status === replyStatus.stale || status === replyStatus.behind) {
      // One of the two nodes has an old topology and fetches the new one. The owner is asked again soon.
      request.asked &= ~bit
      this.#table.wakeAt(request, Math.min(request.wakeAtMs, now.monotonicMs + topologyRetryMs))
      return
    }
    const took = now.monotonicMs - (request.askedAtMs[place] ?? now.monotonicMs)
    this.#latency.add(took)
    this.#parts.peers.of(from)?.answered(took)
    request.repairedMs = Math.max(request.repairedMs, message.repairedMs)
    this.#note(request, place, status, message.record)
    if (request.failed & bit) this.#askEnough(request, now)
    this.#check(request, now)
  }

  /** Ends the read, or continues with the write-back, if there are enough answers. */
  #check(request: PendingGet, now: Now): void {
    // A damaged record is replaced if all other owners answer before this read ends.
    const heals = request.damaged !== 0 && this.#allOthersAnswered(request)
    if (!heals && !this.#enough(request, request.answered)) return
    if (request.damaged !== 0 && !heals) while (this.#askNext(request, now));
    let first: Uint8Array | undefined
    let merged: Uint8Array | undefined
    let seen = false
    let agree = true
    for (let i = 0; i < request.route.members.length; i++) {
      if (!(request.answered & (1 << i))) continue
      const record = request.records[i]
      if (!seen) {
        seen = true
        first = record
        merged = record
      } else if (!same(first, record)) {
        agree = false
        if (merged === undefined) merged = record
        else if (record !== undefined) merged = this.#parts.local.merge(merged, record, request.bucket)
      }
    }
    if (request.session !== undefined && !seesSession(request.session, request.repairedMs, merged)) {
      this.#askNext(request, now)
      return
    }
    if (agree && request.damaged === 0) {
      this.#answer(request, merged, now)
      return
    }
    this.#writeBack(request, merged, now)
  }

  #enough({ route, r }: PendingGet, answers: number): boolean {
    return reached(route.readSets, answers, r)
  }

  #allOthersAnswered(request: PendingGet): boolean {
    return (request.answered | request.damaged) === request.route.everyone
  }

  #writeBack(request: PendingGet, merged: Uint8Array | undefined, now: Now): void {
    if (merged === undefined) {
      // No owner has a record. The key is absent if enough owners without damage say so.
      if (this.#enough(request, request.answered)) this.#answer(request, merged, now)
      return
    }
    this.repairs++
    request.merged = merged
    const { members } = request.route
    for (let i = 0; i < members.length; i++) {
      const bit = 1 << i
      if (request.answered & bit && same(request.records[i], merged)) request.holders |= bit
    }
    // At r = 1 the read does not wait for the write-back, but still sends it.
    this.#sendBack(request, (request.answered | this.#healable(request)) & ~request.holders, now)
    this.#checkWrittenBack(request, now)
    if (request.active)
      this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.hedgeDelayMs))
  }

  #healable(request: PendingGet): number {
    return this.#allOthersAnswered(request) ? request.damaged : 0
  }

  #sendBack(request: PendingGet, to: number, now: Now): void {
    const { self, local, store, peers, outbox } = this.#parts
    const { members } = request.route
    const record = request.merged!
    for (let i = 0; i < members.length; i++) {
      const bit = 1 << i
      if (!(to & bit)) continue
      const complete = (request.damaged & bit) !== 0 && this.#allOthersAnswered(request)
      if (members[i] === self) {
        const { partition, key, bucket } = request
        const status = local.isObsolete(partition, key, record, bucket)
          ? replyStatus.ok
          : local.absorb(partition, key, record, bucket, complete)
        if (status !== replyStatus.ok) continue
        if (store.ticket <= store.durableTicket) request.holders |= bit
        else request.ownWriteTicket = store.ticket
        continue
      }
      const peer = peers.of(members[i]!)
      if (peer === undefined) continue
      request.askedAtMs[i] = now.monotonicMs
      const size = fixedBytesMax + request.key.length + record.length
      const writer = outbox.begin(peer.queue, messageType.replicate, size, false)
      if (writer === undefined) continue
      const { index, generation, partition, key, route } = request
      writeReplicate(writer, asker.get, index, generation, route.since, partition, 0, complete, key, record)
      outbox.end()
    }
  }

  onReplicateReply(from: MemberNumber, message: ReplicateReplyMessage, now: Now): void {
    const request = this.#table.find(message.index, message.generation)
    if (request === undefined || request.merged === undefined || message.status !== replyStatus.ok) return
    const place = request.route.members.indexOf(from)
    if (place < 0) return
    if (now.monotonicMs >= request.deadlineMs) {
      this.#expire(request)
      return
    }
    request.holders |= 1 << place
    this.#checkWrittenBack(request, now)
  }

  #checkWrittenBack(request: PendingGet, now: Now): void {
    if (!this.#enough(request, request.answered | request.holders)) return
    // At r = 1 later reads may miss the record.
    if (request.r === 1 || met(request.route.writeSets, request.holders, request.r))
      this.#answer(request, request.merged, now)
  }

  /** Call this when the store's `durableTicket` has risen. */
  onDurable(now: Now): void {
    const { durableTicket } = this.#parts.store
    const { active } = this.#table
    for (let i = active.length - 1; i >= 0; i--) {
      const request = active[i]!
      if (request.localTicket !== 0 && request.localTicket <= durableTicket) {
        request.localTicket = 0
        request.answered |= 1 << request.route.members.indexOf(this.#parts.self)
        if (request.merged === undefined) this.#check(request, now)
      } else if (request.ownWriteTicket !== 0 && request.ownWriteTicket <= durableTicket) {
        request.ownWriteTicket = 0
        request.holders |= 1 << request.route.members.indexOf(this.#parts.self)
        this.#checkWrittenBack(request, now)
      }
    }
  }

  /** Starts the reads of partitions with new owners again. */
  onTopology(now: Now): void {
    for (const request of [...this.#table.active]) {
      const route = this.#parts.routes.route(request.partition, request.bucket.n)
      if (request.active && route.since !== request.route.since) this.#begin(request, now)
    }
  }

  onTimer(now: Now): void {
    this.#table.due(now.monotonicMs, this.#due)
    for (const request of this.#due) {
      if (!request.active) continue
      if (now.monotonicMs >= request.deadlineMs) this.#expire(request)
      else this.#hedge(request, now)
    }
  }

  /** Some owners are slow. Asks the next owner, or all silent ones again if every owner has been asked. */
  #hedge(request: PendingGet, now: Now): void {
    request.hedgeDelayMs = Math.min(request.hedgeDelayMs * 2, this.#parts.config.resendIntervalMs)
    this.#table.wakeAt(request, Math.min(request.deadlineMs, now.monotonicMs + request.hedgeDelayMs))
    if (request.merged !== undefined) {
      this.#sendBack(request, request.route.everyone & ~request.holders, now)
      return
    }
    this.hedges++
    this.#blameSilent(request, now)
    const asked = request.asked
    // No owner had what the session has seen. They may have it by now.
    if (request.session !== undefined && request.answered === request.route.everyone) request.answered = 0
    if (!this.#askNext(request, now)) {
      // Asks those that failed too, because the cause may have been temporary.
      request.asked =
        request.answered | (request.localTicket === 0 ? 0 : 1 << request.route.members.indexOf(this.#parts.self))
      request.failed = 0
      request.damaged = 0
      while (this.#askNext(request, now));
    }
    if (request.asked !== asked || request.answered !== 0) this.#check(request, now)
  }

  #blameSilent(request: PendingGet, now: Now): void {
    const { members } = request.route
    for (let i = 0; i < members.length; i++)
      if (request.asked & ~request.answered & ~request.failed & (1 << i))
        this.#parts.peers.of(members[i]!)?.silent(now.monotonicMs - (request.askedAtMs[i] ?? now.monotonicMs))
  }

  #answer(request: PendingGet, record: Uint8Array | undefined, now: Now): void {
    this.#finish(request, answerOf(record, request.bucket, this.#merges, now.wallMs))
  }

  #expire(request: PendingGet): void {
    this.#finish(request, unanswered(request))
  }

  #finish(request: PendingGet, result: KeyResult): void {
    const { id, batch, position } = request
    request.clear()
    this.#table.release(request)
    if (batch === undefined) {
      this.#parts.sink.reply(id, result)
      return
    }
    batch.results[position] = result
    if (--batch.left === 0) this.#parts.sink.reply(batch.id, { status: 'many', results: batch.results })
  }
}

function unanswered({ r, route, partition }: PendingGet): ErrorResult {
  return {
    status: 'error',
    code: 'CASKADE_UNAVAILABLE',
    message: `too few owners of partition ${partition} answered (${r} of ${route.n} needed): retry, or lower the level`,
  }
}

/** Identity is checked first because the merge of two records is often one of them. */
function same(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a === b || (a !== undefined && b !== undefined && sameBytes(a, b))
}

function isIn(sets: readonly number[], bit: number): boolean {
  for (let i = 0; i < sets.length; i++) if (sets[i]! & bit) return true
  return false
}

/**
 * Whether everything that the session has seen is in the record, or was deleted or expired and then collected. The
 * second is certain if the context is not later than `repairedMs`, because then every owner has had what the session
 * has seen.
 */
function seesSession(session: readonly Context[], repairedMs: number, merged: Uint8Array | undefined): boolean {
  const history = merged === undefined ? [] : decodeRecord(merged).history
  return session.every((context) => context.stampMs <= repairedMs || descends(history, context.history))
}
