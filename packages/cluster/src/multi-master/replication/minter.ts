import { ownedCopy } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { type Now, requestTimeOf } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { storeErrorOf } from '../../store/store-error.js'
import {
  type ClientWrite,
  type KeyMessage,
  type Reply,
  requesterKind,
  variableBytesOf,
} from '../../wire/replication-messages.js'
import { stampMsMax } from '../causality/hybrid-clock.js'
import { foundWriteOf, hasChosenRank } from '../record/conditional-mint.js'
import { contextOf } from '../record/context-format.js'
import { hasSeenAllOf, hasSiblingsOf, mayBeShortened, supersedes, withoutLargeValue } from '../record/read-record.js'
import { siblingCountOf } from '../record/record-format.js'
import { hasReplaced, isRewriteOf, lowestMint, withoutRewrite } from '../record/rewrite.js'
import type { GetCoordinator } from './get-coordinator.js'
import type { HintStore } from './hint-store.js'
import { type KeyInBucket, resultOfWrite, writeError } from './key-result.js'
import type { Leaves } from './local-replica.js'
import type { Messenger } from './messenger.js'
import { isReachable, isResponsive, isUnverified, type MultiMasterDeps } from './multi-master-deps.js'
import { PackedWrites, type StoredWrite, type WriteProgress } from './packed-writes.js'
import { suspicion } from './peers.js'
import { canReachQuorum, conditionalQuorum, isQuorum, overlappingQuorum, unheardReplicas } from './quorum.js'
import { checkTopology } from './replica.js'
import { isTopologyMismatch, type ReplyStatus, replyStatus } from './reply-status.js'
import { blockBytesMax, type PathCounts, packsRequests } from './request-blocks.js'
import { type PendingRequest, RequestTable, retryMs } from './request-table.js'
import { bitOf, maskOf, type Route } from './route.js'
import { bucketOfKey, leafAt, leafOfKey } from './stored-key.js'
import { competitorOf, hasOneOrder, isMintedOnce, mayLackWrites } from './write-order.js'

/**
 * A write that this node coordinates: it has assigned the dot and timestamp, and is replicating the record. Bit i of
 * each mask stands for `route.members[i]`.
 */
interface MintedWrite extends PendingRequest, StoredWrite {
  replicaEpoch: number
  bucket: Bucket
  route: Route
  /** The record that is being replicated, and the one from which the client's response is made. */
  record: Uint8Array
  minted: Uint8Array
  /** Whether this is a rewrite that replicas may still refuse. `base` is the record whose value it stores again. */
  isRewrite: boolean
  base: Uint8Array | undefined
  /** Whether the write has needed nothing but its entries in blocks so far. */
  isPacked: boolean
  /**
   * Progress of the write. `again` means that it was reissued with a later timestamp. `answered` means that the client
   * has its response, and only the remaining replicas are awaited.
   */
  phase: 'first' | 'again' | 'answered'
  /** The merge of the records in which replicas kept values that the write should have replaced. */
  laterRecord: Uint8Array | undefined
  /** Whether its timestamp is above those that a read of a quorum has found, so that any later write is concurrent. */
  followsRead: boolean
  /** Those of `acks` that have kept a write which may have been acknowledged before this one began. */
  outranked: number
  sentAtMs: number
  /** When all peers were pinged because this sloppy write is overdue, or Infinity if they were not. */
  probedAtMs: number
  /** The LSN that must be durable before this node counts its own acknowledgement, or Infinity if none is pending. */
  localLsn: number
  acks: number
  /** Those of `acks` that may have forgotten a sibling which this write must replace. */
  unverified: number
  /** Replicas that cannot currently store the record. */
  failed: number
  /** Replicas for which this node has stored a hint. */
  hinted: number
  /**
   * For each non-replica node that was sent a hint (sloppy quorum), the index in `route.members` of the replica that it
   * stands in for, or -1 if it has refused the hint.
   */
  fallbacks: Map<MemberNumber, number> | undefined
}

const mintedWrite = (stored: StoredWrite, isPacked: boolean): MintedWrite => ({
  requester: requesterKind.minter,
  id: -1,
  replicaEpoch: stored.route.replicaEpoch,
  partition: stored.route.partition,
  key: stored.key,
  wakeAtMs: stored.deadlineMs,
  deadlineMs: stored.deadlineMs,
  origin: stored.origin,
  originId: stored.originId,
  write: stored.write,
  bucket: stored.bucket,
  route: stored.route,
  record: stored.record,
  minted: stored.record,
  isRewrite: false,
  base: undefined,
  isPacked,
  phase: 'first',
  laterRecord: undefined,
  followsRead: hasChosenRank(stored.write),
  outranked: 0,
  sentAtMs: 0,
  probedAtMs: Number.POSITIVE_INFINITY,
  localLsn: Number.POSITIVE_INFINITY,
  acks: 0,
  unverified: 0,
  failed: 0,
  hinted: 0,
  fallbacks: undefined,
})

function copyLeaf({ hashes }: Leaves, at: number, target: Int32Array, to: number): void {
  target[to] = hashes[at]!
  target[to + 1] = hashes[at + 1]!
}

const noClient = { reply(): void {} }

function writeQuorum({ w, conditional, replacesAll }: ClientWrite, bucket: Bucket): number {
  if (conditional !== undefined) return Math.max(w, bucket.w, conditionalQuorum(bucket))
  return replacesAll ? Math.max(w || bucket.w, overlappingQuorum(bucket)) : w || bucket.w
}

/**
 * The write coordinator of a replica (docs/internals/cluster/multi-master.md). It mints each write, which assigns a dot
 * and timestamp on top of the local record, and sends the record to all other replicas. Writes come from the
 * `Forwarder` of this or another node.
 *
 * It responds when w replicas have the record durably, in both the old and the new replica set during a move. A sloppy
 * write also counts fallbacks, and needs only one replica if fewer than w nodes respond. Replicas that do not
 * acknowledge get a hint. Once a write is minted, its result is either success or UNCERTAIN.
 *
 * A record first travels in a block with the other writes of its turn. `PackedWrites` counts its acknowledgements, and
 * hands it back if it needs anything more. If it must be sent again, it travels alone.
 */
export class Minter {
  readonly table: RequestTable<MintedWrite>
  readonly packed: PackedWrites
  /** Starts a write of this node's client again, because the replicas have changed during its read. `Forwarder` sets it. */
  restart: (write: Omit<StoredWrite, 'record'>, now: Now) => void = () => {}
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #hints: HintStore
  readonly #gets: GetCoordinator
  readonly #counts: PathCounts
  /** The ids of the writes that wait for this node's own sync. */
  #unsynced: number[] = []
  /** Number of writes that wait for their read. */
  #readingCount = 0

  constructor(deps: MultiMasterDeps, messenger: Messenger, hints: HintStore, gets: GetCoordinator, counts: PathCounts) {
    this.table = new RequestTable(deps.random())
    this.packed = new PackedWrites(deps, messenger, this.table.firstId, {
      acknowledge: (origin, id, bucket, key, record, now) => {
        counts.packed++
        this.#respond(origin, id, { bucket, key }, record, now)
      },
      adopt: (stored, progress, now) => this.#adopt(stored, progress, now),
      onAnswer: (from, id, status, record, now) => this.#onAnswer(from, id, status, record, now),
    })
    this.#counts = counts
    this.#deps = deps
    this.#messenger = messenger
    this.#hints = hints
    this.#gets = gets
  }

  onForward(from: MemberNumber, message: KeyMessage, remainingMs: number, write: ClientWrite, now: Now): void {
    const { routes, config, loads } = this.#deps
    let status = checkTopology(this.#deps, message, true)
    // Reject a forwarded write whose deadline has long passed. Applying it now would give it a current timestamp, so it
    // would overwrite all writes to the key that were made while it was delayed.
    if (requestTimeOf(now) > write.endsAtMs + config.clockSkewMaxMs) status = replyStatus.unavailable
    if (status === replyStatus.ok && loads.mustWaitToWrite(message.partition, message.key)) {
      this.#postpone(from, message, now.monotonicMs + remainingMs, write)
      return
    }
    if (status === replyStatus.ok) {
      const bucket = routes.bucketByNumber(bucketOfKey(message.key))!
      const route = routes.writeRoute(message.partition, bucket)
      const { id, key } = message
      const deadlineMs = now.monotonicMs + remainingMs
      status = this.start(from, id, bucket, route, key, write, deadlineMs, now)
      // The leader will read again, and may miss this replica again. Read repair puts the record on a majority.
      if (status === replyStatus.condition && write.conditional !== undefined)
        this.#gets.start(
          { client: noClient, id, bucket, key, r: 0, session: undefined, isForUpdate: true, deadlineMs },
          now,
        )
    }
    if (status !== replyStatus.ok) this.#messenger.reply(from, message, status)
  }

  /** Defers a forwarded write until its record has been loaded from disk, or the store's pause has ended. */
  #postpone(from: MemberNumber, message: KeyMessage, deadlineMs: number, write: ClientWrite): void {
    this.#deps.loads.postpone(message.key, variableBytesOf(write), deadlineMs, (now) => {
      if (now.monotonicMs >= deadlineMs) this.#messenger.reply(from, message, replyStatus.unavailable)
      else this.onForward(from, message, deadlineMs - now.monotonicMs, write, now)
    })
  }

  /**
   * Applies a client's write locally, with a new dot and timestamp, and starts replicating it. After `ok`, the node
   * that received the client's request (`origin`) will get a response. Any other status means that nothing was written.
   * `read` has the result of a quorum read, if one has been made for the write.
   */
  start(
    origin: MemberNumber,
    originId: number,
    bucket: Bucket,
    route: Route,
    key: Uint8Array,
    write: ClientWrite,
    deadlineMs: number,
    now: Now,
    read?: { readonly record: Uint8Array | undefined },
  ): ReplyStatus {
    const { local } = this.#deps
    const { partition, replicaEpoch } = route
    if (!this.#mayMint(route)) return replyStatus.stale
    if (!write.tombstone && this.#deps.store.refusesValues) return replyStatus.diskFull
    if (!this.#freeSlot(now)) return replyStatus.overloaded
    const needed = writeQuorum(write, bucket)
    const areAllResponsive = this.#areAllResponsive(route)
    if (!areAllResponsive && !this.#areEnoughAlive(route, write.sloppy ? 1 : needed, write.sloppy))
      return replyStatus.unavailable
    if (
      read === undefined &&
      mayLackWrites(this.#deps, route, now.monotonicMs) &&
      isMintedOnce(this.#deps, write, bucket)
    ) {
      this.#readFirst({ origin, originId, bucket, route, key, write, deadlineMs }, now)
      return replyStatus.ok
    }
    const isOrdered = hasOneOrder(this.#deps)
    const isLww = bucket.resolution.rule === 'lww'
    const mayRewrite = write.conditional === undefined ? write.ifVersion > 0 : !isLww && !isOrdered
    const base = mayRewrite ? this.#baseOf(partition, key, write, now) : undefined
    let stamped = write
    if (base !== undefined && write.conditional === undefined) stamped = this.#withLowestStamp(key, write, base, now)
    else if (write.sloppy && isLww && isOrdered) stamped = { ...write, isEventual: true }
    const chosen = local.chosenStampOf(stamped)
    if (chosen !== undefined && !this.#acceptsStamp(chosen.stampMs)) return replyStatus.condition
    const isRewrite = base !== undefined && !isLww && !isOrdered
    const packs = packsRequests(this.#deps)
    const leaves = packs ? this.#leavesFor(route, bucket) : undefined
    const { head } = this.packed
    const at = leafAt(partition, leafOfKey(key))
    if (leaves !== undefined) copyLeaf(leaves, at, head.leaf, 0)
    const status = local.mint(partition, key, stamped, bucket, now.wallMs, now.guessMs, read?.record)
    if (status !== replyStatus.ok) return status
    const record = local.record!
    const stored: StoredWrite = {
      origin,
      originId,
      write: stamped.isEventual ? stamped : write,
      bucket,
      route,
      key,
      record,
      deadlineMs,
    }
    const isPacked = packs && record.length <= blockBytesMax
    head.replicaEpoch = replicaEpoch
    head.partition = partition
    head.key = key
    head.replacesAll = write.replacesAll === true
    head.isRewrite = isRewrite
    head.keepsKeyEntry = local.keptKeyEntry
    head.hasLeaf = leaves !== undefined && leaves === this.#leavesFor(route, bucket)
    if (head.hasLeaf) copyLeaf(leaves!, at, head.leaf, 2)
    const minted = local.minted!
    const isUsual = !isRewrite && minted === record && read === undefined && stamped.conditional === write.conditional
    if (isPacked && isUsual && !this.#isForgetful(stored) && areAllResponsive) this.packed.add(stored, needed, now)
    else {
      const followsRead = read !== undefined || hasChosenRank(stamped)
      this.#replicate(Object.assign(mintedWrite(stored, isPacked), { isRewrite, base, minted, followsRead }), true, now)
    }
    return status
  }

  /** Reads the key at a quorum, and then mints the write above the result. */
  #readFirst(pending: Omit<StoredWrite, 'record'>, now: Now, isHeadOnly = true): void {
    const { origin, originId: id, key, write, deadlineMs } = pending
    const { partition } = pending.route
    const client = {
      reply: (): void => {
        this.#readingCount--
        this.#fail(origin, id, replyStatus.unavailable, partition)
      },
      found: (_id: number, found: Uint8Array | undefined, _provenMs: number, later: Now): void => {
        this.#readingCount--
        const { routes, self, local } = this.#deps
        // Short values must not be merged. They need not be, unless the read has passed this replica by.
        const isShort = isHeadOnly && found !== undefined && mayBeShortened(found)
        if (isShort && !(local.read(partition, key) === replyStatus.ok && hasSeenAllOf(local.record!, found)))
          return void this.#readFirst(pending, later, false)
        const record = isShort ? undefined : found
        const bucket = routes.bucketByNumber(pending.bucket.number) ?? pending.bucket
        const route = routes.writeRoute(partition, bucket)
        const status = this.start(origin, id, bucket, route, key, write, deadlineMs, later, { record })
        if (status === replyStatus.stale && origin === self) this.restart(pending, later)
        else if (status !== replyStatus.ok) this.#fail(origin, id, status, partition)
      },
    }
    this.#readingCount++
    this.#gets.start({ client, id, bucket: pending.bucket, key, r: 0, session: undefined, isHeadOnly, deadlineMs }, now)
  }

  #leavesFor({ partition, members }: Route, bucket: Bucket): Leaves | undefined {
    const { local, routes } = this.#deps
    const isUseful = members.length > 1 && routes.bucketByNumber(bucket.number) === bucket
    return isUseful ? local.leavesOf(partition, bucket.n) : undefined
  }

  /** Whether this node may have forgotten a sibling which the write must replace. */
  #isForgetful({ write, route, bucket }: StoredWrite): boolean {
    return write.replacesAll === true && isUnverified(this.#deps, route.partition, bucket)
  }

  #areAllResponsive({ members }: Route): boolean {
    for (const member of members) if (!isResponsive(this.#deps, member)) return false
    return true
  }

  #adopt(stored: StoredWrite, { acks, isAnswered, localLsn, sentAtMs, wakeAtMs }: WriteProgress, now: Now): number {
    const request = Object.assign(mintedWrite(stored, true), { acks, localLsn, sentAtMs })
    if (isAnswered) request.phase = 'answered'
    this.table.add(request)
    this.table.wakeAt(request, wakeAtMs)
    this.#countLocal(request, now)
    return request.id
  }

  /** Returns a copy of the local record if the write, which has a condition, is a rewrite of its value. */
  #baseOf(partition: number, key: Uint8Array, write: ClientWrite, now: Now): Uint8Array | undefined {
    const { local } = this.#deps
    if (write.tombstone || write.restoredRecord !== undefined || local.read(partition, key) !== replyStatus.ok)
      return undefined
    return isRewriteOf(local.record!, write.value, requestTimeOf(now))
      ? ownedCopy(local.record!, 0, local.record!.length)
      : undefined
  }

  /** Keeps a rewrite that no leader has ordered from winning against the writes that this replica has not seen. */
  #withLowestStamp(key: Uint8Array, write: ClientWrite, base: Uint8Array, now: Now): ClientWrite {
    const { clock, local } = this.#deps
    const found = hasOneOrder(this.#deps) ? foundWriteOf(base, requestTimeOf(now)) : undefined
    // The timestamp of a revision must be above the fences too.
    const aboveFencesMs = Math.max(clock.fenceMs, local.watermarks.fencedMs) + 1 + (found ? local.revisionLagMs : 0)
    const floorMs = Math.max(clock.floorMs, aboveFencesMs)
    const lowest = lowestMint(contextOf(key, base), write.context, floorMs, found?.latest)
    return { ...write, conditional: found ? { ...lowest, origin: found.origin } : lowest }
  }

  /**
   * Whether this node may mint with a timestamp that the leader has chosen. Like one from its own clock, it must lie
   * above all fences, and be reported to the peers whose fences are not known yet (docs/internals/cluster/repair.md#wrong-clocks).
   */
  #acceptsStamp(stampMs: number): boolean {
    const { clock, local, handshake } = this.#deps
    if (stampMs <= Math.max(clock.fenceMs, local.watermarks.fencedMs) || stampMs > stampMsMax) return false
    return stampMs >= handshake.unreportedBelowMs || storeErrorOf(() => handshake.beforeWrite(stampMs)) === undefined
  }

  #mayMint({ minters, members }: Route): boolean {
    return minters.some((index) => members[index] === this.#deps.self)
  }

  /**
   * Returns whether the table of in-flight writes has room for another. If it is full, the oldest write that was
   * already acknowledged to its client is evicted, and hints are stored for the replicas that have not confirmed it.
   */
  #freeSlot(now: Now): boolean {
    if (this.table.pending.size + this.packed.size + this.#readingCount < this.#deps.config.requestsInFlightMax)
      return true
    this.packed.leaveAll(now)
    for (const request of this.table.pending.values()) {
      if (request.phase !== 'answered') continue
      this.#end(request)
      return true
    }
    return false
  }

  #areEnoughAlive({ members, fallbacks, writeSets }: Route, w: number, sloppy: boolean): boolean {
    const { peers, self } = this.#deps
    let dead = 0
    for (let i = 0; i < members.length; i++)
      if (members[i] !== self && peers.suspicionOf(members[i]!) === suspicion.dead) dead |= 1 << i
    // In a sloppy quorum, each live fallback stands in for one dead replica.
    if (sloppy && dead !== 0)
      for (const each of fallbacks) if (peers.suspicionOf(each) !== suspicion.dead) dead &= dead - 1
    return canReachQuorum(writeSets, dead, w)
  }

  /** Sends the record to all other replicas, and restarts the count of acknowledgements. */
  #replicate(request: MintedWrite, isStoredLocally: boolean, now: Now): void {
    const { local, config } = this.#deps
    this.table.add(request)
    this.table.wakeAt(request, now.monotonicMs + config.resendIntervalMs)
    request.sentAtMs = now.monotonicMs
    request.probedAtMs = Number.POSITIVE_INFINITY
    request.localLsn = isStoredLocally ? local.lsnOf(request.partition, request.key) : Number.POSITIVE_INFINITY
    request.acks = request.hinted = request.outranked = 0
    request.unverified = this.#isForgetful(request) ? bitOf(request.route, this.#deps.self) : 0
    request.fallbacks = undefined
    this.#send(request, false)
    this.#countLocal(request, now)
  }

  /** Sends the record to the replicas and fallbacks that have not acknowledged it. */
  #send(request: MintedWrite, isOverdue: boolean): void {
    const { peers, self } = this.#deps
    const { members } = request.route
    request.failed = 0
    if (request.fallbacks !== undefined)
      for (const [fallback, index] of request.fallbacks)
        if (index >= 0 && !(request.acks & (1 << index)))
          this.#messenger.replicate(fallback, request, request.record, members[index])
    for (let index = 0; index < members.length; index++) {
      const member = members[index]!
      if (member === self || request.acks & (1 << index)) continue
      const level = peers.suspicionOf(member)
      const isSent = level !== suspicion.dead && this.#sendTo(member, request)
      if (!isSent || isOverdue || (level !== suspicion.none && request.write.sloppy)) this.#handOff(request, index)
    }
  }

  #sendTo(member: MemberNumber, request: MintedWrite): boolean {
    const { record, id, deadlineMs, sentAtMs } = request
    if (request.isPacked) {
      this.packed.addGeneral(member, id, record, deadlineMs, sentAtMs)
      return true
    }
    this.packed.close(member)
    const replacesAll = request.write.replacesAll === true && request.phase === 'first'
    return this.#messenger.replicate(member, request, record, 0, replacesAll, request.isRewrite)
  }

  /**
   * Creates a hint for one replica. A sloppy write sends it to a fallback node, where it counts towards the quorum.
   * Otherwise this node stores the hint, which does not count.
   */
  #handOff(request: MintedWrite, index: number): void {
    const { route, record, write } = request
    // No replica would refuse the hint of a rewrite.
    if (request.isRewrite) return
    for (const levelMax of write.sloppy ? [suspicion.none, suspicion.unresponsive] : [])
      for (const fallback of route.fallbacks) {
        if (fallback === this.#deps.self || this.#deps.peers.suspicionOf(fallback) > levelMax) continue
        request.fallbacks ??= new Map()
        if (request.fallbacks.has(fallback)) continue
        request.fallbacks.set(fallback, index)
        if (this.#messenger.replicate(fallback, request, record, route.members[index])) return
      }
    this.#storeHint(request, index)
  }

  #storeHint(request: MintedWrite, index: number): void {
    const { partition, key, record, bucket, route } = request
    if (request.hinted & (1 << index) || this.#deps.local.isRepaired(partition, record, bucket)) return
    if (this.#hints.add(route.members[index]!, partition, key, record, bucket) === replyStatus.ok)
      request.hinted |= 1 << index
  }

  onReply(from: MemberNumber, { id, status, record }: Reply, now: Now): void {
    this.#onAnswer(from, id, status, record, now)
  }

  #onAnswer(from: MemberNumber, id: number, status: number, record: Uint8Array | undefined, now: Now): void {
    const request = this.table.pending.get(id)
    if (request === undefined) return
    const index = request.fallbacks?.get(from) ?? request.route.members.indexOf(from)
    if (index < 0) return
    if (status === replyStatus.ok || status === replyStatus.unverified) {
      request.acks |= 1 << index
      if (status === replyStatus.unverified) request.unverified |= 1 << index
      if (record !== undefined && !request.followsRead) this.#onCompetitor(request, index, record, now)
    } else if (status === replyStatus.condition && record !== undefined) {
      if (this.#withdraws(request, record)) return
      this.#messenger.replicate(from, request, request.record)
    } else if (status === replyStatus.unpacked) {
      request.isPacked = false
      this.#sendTo(from, request)
    } else if (isTopologyMismatch(status)) {
      this.table.wakeNoLaterThan(request, now.monotonicMs + retryMs)
    } else {
      // Do not count `overloaded` as a failed replica. The replica rejects new writes whose timestamp is too old (up to
      // its `fencedMs`), but will accept this record when it is delivered as a hint.
      if (request.fallbacks?.has(from)) request.fallbacks.set(from, -1)
      else if (status !== replyStatus.overloaded) request.failed |= 1 << index
      this.#handOff(request, index)
    }
    this.#check(request, now)
  }

  /** Handles the record of a replica that has kept a value which the write should have replaced. */
  #onCompetitor(request: MintedWrite, index: number, record: Uint8Array, now: Now): void {
    const { local } = this.#deps
    const { partition, key, write, bucket } = request
    if (
      request.phase === 'first' &&
      isMintedOnce(this.#deps, write, bucket) &&
      competitorOf(record, request.minted) === 'other'
    ) {
      request.outranked |= 1 << index
      local.otherMinterAtMs[partition] = now.monotonicMs
      // The client's next attempt is then minted above it.
      local.applyRepair(partition, key, record, bucket)
    } else request.laterRecord = local.merge(request.laterRecord ?? record, record, bucket)
  }

  /**
   * Withdraws a rewrite if a replica has refused it with a record that replaces its value, and returns whether it did.
   * The outcome is UNCERTAIN, because the rewrite may have spread already.
   */
  #withdraws(request: MintedWrite, other: Uint8Array): boolean {
    const { local } = this.#deps
    const { partition, key, base, record, bucket } = request
    if (!request.isRewrite || !hasReplaced(other, base!, request.write.value, bucket.resolution)) return false
    if (local.readOwned(partition, key) !== replyStatus.ok) return false
    const withdrawn = withoutRewrite(local.record!, record, other, bucket.resolution)
    if (withdrawn === undefined || local.put(partition, key, local.record, withdrawn) !== replyStatus.ok) return false
    request.record = withdrawn
    request.acks = 0
    this.#end(request)
    return true
  }

  onDurable(now: Now): void {
    this.packed.onDurable(now)
    const ids = this.#unsynced
    if (ids.length > 0) this.#unsynced = []
    for (const id of ids) {
      const request = this.table.pending.get(id)
      if (request !== undefined) this.#countLocal(request, now)
    }
  }

  #countLocal(request: MintedWrite, now: Now): void {
    if (request.localLsn > this.#deps.store.durableTicket) {
      if (request.localLsn !== Number.POSITIVE_INFINITY) this.#unsynced.push(request.id)
      return
    }
    request.localLsn = Number.POSITIVE_INFINITY
    request.acks |= bitOf(request.route, this.#deps.self)
    this.#check(request, now)
  }

  #check(request: MintedWrite, now: Now): void {
    const { route, outranked } = request
    if (request.phase !== 'answered') {
      const w = this.#acksNeeded(request)
      const acks = request.acks & ~outranked
      let failed = request.write.sloppy ? 0 : request.failed
      if (outranked !== 0) failed |= outranked | (maskOf(route, (each) => !isResponsive(this.#deps, each)) & ~acks)
      if (now.monotonicMs >= request.deadlineMs || !canReachQuorum(route.writeSets, failed, w)) this.#end(request)
      else if (!isQuorum(route.writeSets, acks, w) || !isQuorum(route.retainedSets, acks, 1)) return
      else if (request.unverified !== 0 && this.#awaitsUnheard(request)) return
      else if (request.laterRecord !== undefined && request.phase === 'first') this.#remint(request, now)
      else this.#acknowledge(request, now)
    }
    if (request.phase === 'answered' && (request.acks | request.hinted) === route.membersMask)
      this.table.remove(request)
  }

  /** Whether a live replica that has yet to answer may have a sibling which an unverified one has forgotten. */
  #awaitsUnheard({ phase, route, bucket, acks, unverified, failed }: MintedWrite): boolean {
    const unheard = phase === 'first' ? unheardReplicas(route.readSets, bucket, bucket.n, acks, unverified) : 0
    return (unheard & ~failed & maskOf(route, (member) => isReachable(this.#deps, member))) !== 0
  }

  /** Returns the write quorum. That of a sloppy write is 1 while too few nodes are responsive and can store the record. */
  #acksNeeded({ write, bucket, route, acks, failed, fallbacks }: MintedWrite): number {
    const w = writeQuorum(write, bucket)
    if (!write.sloppy || isQuorum(route.writeSets, acks, w)) return w
    const mayAnswer = (member: MemberNumber): boolean => isResponsive(this.#deps, member)
    let missing = (failed | maskOf(route, (member) => !mayAnswer(member))) & ~acks
    if (missing === 0) return w
    for (const [fallback, index] of fallbacks ?? []) if (index >= 0 && mayAnswer(fallback)) missing &= ~(1 << index)
    // The next resend gives each unused fallback one of the missing replicas.
    for (const each of route.fallbacks)
      if (each !== this.#deps.self && !fallbacks?.has(each) && mayAnswer(each)) missing &= missing - 1
    return canReachQuorum(route.writeSets, missing, w) ? w : 1
  }

  /**
   * Finds the silent nodes for an overdue sloppy write. Trying the fallbacks one after the other would take too long on
   * an isolated node of a large cluster, so all are pinged at once.
   */
  #probe(request: MintedWrite, now: Now): void {
    const { peers, config, self } = this.#deps
    if (now.monotonicMs >= request.probedAtMs + config.resendIntervalMs) {
      for (const member of [...request.route.members, ...request.route.fallbacks])
        if (member !== self) peers.of(member)?.onTimeout(request.probedAtMs)
    } else if (request.probedAtMs !== Number.POSITIVE_INFINITY) return
    request.probedAtMs = this.#messenger.probeAll(now)
  }

  /**
   * Reissues a write with a later timestamp, because some replica has kept a competing value. That value may have been
   * acknowledged before this write began, in which case this write must replace it.
   *
   * One retry is enough. If write quorums overlap, every write acknowledged before this one began is on one of the w
   * replicas that have responded. Any other write is concurrent, and may win or lose.
   */
  #remint(request: MintedWrite, now: Now): void {
    const { write } = request
    request.isPacked = false
    if (write.replacesAll && this.#defersToLaterWrite(request, now)) return
    if (this.#spreadsOwnWrite(request, now)) return
    // Do not reissue a write that a leader has ordered, or one that replaces a certain version. Its condition was not
    // checked against the competing value, which the reissued write would remove.
    const isConditional = write.conditional !== undefined || write.ifVersion >= (write.tombstone ? 0 : 1)
    const isReady =
      !isConditional &&
      this.#mayMint(request.route) &&
      (write.replacesAll
        ? this.#replaceSiblings(request, now)
        : this.#mintAgain(request, { ...write, ifVersion: -1, context: undefined }, now))
    if (!isReady) {
      this.#end(request)
      return
    }
    request.phase = 'again'
    request.record = this.#deps.local.record!
    this.#replicate(request, true, now)
  }

  /** If a later write of this minter has replaced one that is minted once, replicates that write instead. */
  #spreadsOwnWrite(request: MintedWrite, now: Now): boolean {
    const { partition, key, write, bucket, minted } = request
    const record = request.laterRecord!
    if (!isMintedOnce(this.#deps, write, bucket) || competitorOf(record, minted) !== 'own') return false
    Object.assign(request, { phase: 'again', record })
    this.#replicate(request, this.#deps.local.applyRepair(partition, key, record, bucket) === replyStatus.ok, now)
    return true
  }

  #mintAgain(request: MintedWrite, write: ClientWrite, now: Now): boolean {
    const { local } = this.#deps
    const { partition, key, bucket, laterRecord } = request
    if (local.mint(partition, key, write, bucket, now.wallMs, now.guessMs, laterRecord) !== replyStatus.ok) return false
    request.minted = local.record!
    return true
  }

  /**
   * Handles a write with `replacesAll` that a later one has replaced here, because a second mint would bring its value
   * back. The later write usually replaces the reported siblings too, so the replicas are asked again shortly.
   */
  #defersToLaterWrite(request: MintedWrite, now: Now): boolean {
    const { local, self } = this.#deps
    const { partition, key, bucket, record, route } = request
    const reported = request.laterRecord!
    if (!hasSiblingsOf(reported, record) || local.read(partition, key) !== replyStatus.ok) return false
    if (hasSiblingsOf(local.record!, record) || supersedes(local.record!, reported)) return false
    // On a hot key, each write may be replaced before its replicas answer. Then the next one must find the siblings here.
    local.applyRepair(partition, key, reported, bucket)
    request.laterRecord = undefined
    request.acks &= bitOf(route, self)
    this.table.wakeAt(request, now.monotonicMs + retryMs)
    return true
  }

  /** Makes the local record replace the siblings that the replicas have reported, and no others. */
  #replaceSiblings(request: MintedWrite, now: Now): boolean {
    const { local } = this.#deps
    const { partition, key, bucket, record } = request
    const reported = request.laterRecord!
    if (local.readOwned(partition, key) !== replyStatus.ok) return false
    if (supersedes(local.record!, reported)) return true
    // A write that has replaced the first attempt may depend on its value, and must stay. If it has replaced all, but
    // perhaps at only one replica, it is replicated instead.
    if (!hasSiblingsOf(reported, record))
      return (
        siblingCountOf(reported) === 1 &&
        local.applyRepair(partition, key, reported, bucket) === replyStatus.ok &&
        local.readOwned(partition, key) === replyStatus.ok
      )
    // With its request id, the write would count as a retry of the first attempt.
    const write = { ...request.write, context: contextOf(key, reported), requestHigh: 0, requestLow: 0 }
    return this.#mintAgain(request, write, now)
  }

  #acknowledge(request: MintedWrite, now: Now): void {
    request.phase = 'answered'
    request.isRewrite = false
    if (request.isPacked) this.#counts.packed++
    else this.#counts.general++
    this.table.wakeAt(request, now.monotonicMs + this.#deps.config.resendIntervalMs)
    this.#respond(request.origin, request.originId, request, request.minted, now)
  }

  #respond(origin: MemberNumber, id: number, target: KeyInBucket, record: Uint8Array, now: Now): void {
    const { sink, self, merges } = this.#deps
    if (origin === self) sink.reply(id, resultOfWrite(target, record, merges, requestTimeOf(now)))
    else
      this.#messenger.reply(
        origin,
        { requester: requesterKind.forwarder, id },
        replyStatus.ok,
        withoutLargeValue(record),
      )
  }

  /**
   * Stops waiting for acknowledgements, and stores hints for the missing replicas. If the client has no response yet,
   * it gets UNCERTAIN.
   */
  #end(request: MintedWrite): void {
    const { self } = this.#deps
    const { origin, originId: id, route } = request
    this.table.remove(request)
    for (const [index, member] of route.members.entries())
      if (member !== self && !(request.acks & (1 << index))) this.#storeHint(request, index)
    if (request.phase === 'answered') return
    this.#counts.general++
    this.#fail(origin, id, replyStatus.uncertain, request.partition)
  }

  #fail(origin: MemberNumber, id: number, status: ReplyStatus, partition: number): void {
    if (origin === this.#deps.self) this.#deps.sink.reply(id, writeError(status, partition))
    else this.#messenger.reply(origin, { requester: requesterKind.forwarder, id }, status)
  }

  /** Resends the pending writes whose partition has a new replica set. Earlier acknowledgements are discarded. */
  onTopology(now: Now): void {
    const { routes, self, local } = this.#deps
    this.packed.leaveAll(now)
    for (const request of [...this.table.pending.values()]) {
      const { partition, key, record } = request
      const bucket = routes.bucketByNumber(request.bucket.number) ?? request.bucket
      const route = routes.writeRoute(partition, bucket)
      if (route.replicaEpoch === request.replicaEpoch || request.phase === 'answered') continue
      Object.assign(request, { bucket, route, replicaEpoch: route.replicaEpoch, isPacked: false })
      const isReplica = route.members.includes(self)
      this.#replicate(request, isReplica && local.applyRepair(partition, key, record, bucket) === replyStatus.ok, now)
    }
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    this.packed.leaveAll(now)
    for (const request of this.table.pending.values())
      if (bitOf(request.route, member) & ~request.acks) this.table.wakeAt(request, now.monotonicMs)
  }

  get wakeAtMs(): number {
    return Math.min(this.packed.wakeAtMs, this.table.wakeAtMs)
  }

  onTimer(now: Now): void {
    const { peers, config, self } = this.#deps
    this.packed.leaveAll(now, now.monotonicMs)
    if (now.monotonicMs < this.table.wakeAtMs) return
    for (const request of this.table.due(now.monotonicMs)) {
      const waitedMs = now.monotonicMs - request.sentAtMs
      if (waitedMs >= config.resendIntervalMs)
        for (const member of [...request.route.members, ...(request.fallbacks?.keys() ?? [])])
          if (member !== self) peers.of(member)?.onTimeout(request.sentAtMs)
      if (request.phase === 'answered' || now.monotonicMs >= request.deadlineMs) this.#end(request)
      else {
        this.table.wakeAt(request, now.monotonicMs + Math.max(waitedMs, config.resendIntervalMs))
        request.isPacked = false
        if (request.write.sloppy) this.#probe(request, now)
        this.#send(request, true)
        if (request.write.sloppy || (request.unverified | request.outranked) !== 0) this.#check(request, now)
      }
    }
  }
}
