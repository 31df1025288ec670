import type { GetRequest } from '../../port/client-request.js'
import type { MemberNumber } from '../../port/identity.js'
import { type Now, requestTimeOf } from '../../port/now.js'
import { gates, protocolOf } from '../../port/protocol.js'
import type { KeyResult } from '../../port/result.js'
import type { Bucket } from '../../port/topology.js'
import { type Reply, requesterKind } from '../../wire/replication-messages.js'
import { type Context, coversSession } from '../record/context-format.js'
import { sameBytes } from '../record/merge-records.js'
import { purgedValues, type RepairedRecord, withoutPurgedValues } from '../record/purged-values.js'
import { mayBeShortened, withShortValues } from '../record/read-record.js'
import { errorResult, resultOfRead } from './key-result.js'
import type { Messenger } from './messenger.js'
import { isReachable, isResponsive, isUnverified, type MultiMasterDeps } from './multi-master-deps.js'
import {
  conditionalQuorum,
  intersectsReadQuorums,
  isMonotonic,
  isQuorum,
  mayMissWrites,
  overlappingQuorum,
  responsesNeeded,
  unheardReplicas,
} from './quorum.js'
import { isTopologyMismatch, replyStatus } from './reply-status.js'
import { type PendingRequest, RequestTable, retryMs } from './request-table.js'
import { bitOf, maskOf, type Route } from './route.js'
import { partitionOf } from './stored-key.js'

/** A validated client request to read one key. */
export interface ClientRead {
  /** Receives the result, together with `id`. */
  readonly client: {
    reply(id: number, result: KeyResult): void
    /** If present, it receives the record instead, and `reply` only errors. For `provenMs`, see `PendingRead`. */
    found?(id: number, record: Uint8Array | undefined, provenMs: number, now: Now): void
  }
  readonly id: number
  readonly bucket: Bucket
  readonly key: Uint8Array
  /** The read quorum, or 0 for the bucket's default. */
  readonly r: number
  /**
   * For a read at the consistency level `session`: the causal contexts of the writes that the client has seen, which
   * the result must cover.
   */
  readonly session: readonly Context[] | undefined
  /** See `GetRequest.isForUpdate`. */
  readonly isForUpdate?: boolean | undefined
  readonly widensTo?: GetRequest['widensTo']
  readonly isPlain?: boolean
  /** See `GetRequest.isHeadOnly`. `client.found` may then get a record with short values. */
  readonly isHeadOnly?: boolean
  readonly deadlineMs: number
}

export const readQuorum = ({ r, isForUpdate }: ClientRead, bucket: Bucket): number =>
  Math.max(isForUpdate ? conditionalQuorum(bucket) : 1, Math.min(r || bucket.r, bucket.n))

/** Whether the replicas are first asked for records with short values. */
export const fetchesHeads = ({ routes }: MultiMasterDeps, { isHeadOnly }: ClientRead): boolean =>
  isHeadOnly === true && protocolOf(routes.topology) >= gates.headReads.protocol

/** Returns the record for the result of a read. That of a head-only read retains no large values, even if it has fetched them. */
export const shownTo = ({ isHeadOnly }: ClientRead, record: Uint8Array | undefined): Uint8Array | undefined =>
  isHeadOnly === true && record !== undefined ? withShortValues(record) : record

/** The state of a read in flight. Bit i of each mask stands for `route.members[i]`. */
interface PendingRead extends PendingRequest {
  readonly read: ClientRead
  readonly route: Route
  readonly bucket: Bucket
  readonly r: number
  /** The read ends when fewer than this many replicas lack its result, so that a later read of this many finds it. */
  readonly laterR: number
  /** As in `read`, but `undefined` if the bucket's quorums overlap. */
  readonly widensTo: ClientRead['widensTo']
  readonly beganAtMs: number
  readonly avoided: number
  queried: number
  /**
   * Bit mask of the replicas that were queried when the read began, and have not responded yet. Latency is measured
   * only for these replicas, not for those queried later.
   */
  queriedFirst: number
  responded: number
  /** Those of `responded` that may have forgotten an acknowledged write. */
  unverified: number
  /** Replicas that were queried, but cannot currently serve the read. */
  failed: number
  /** Those of `failed` that had another topology. */
  mismatched: number
  /** Those of `failed` that are refetching the partition. */
  damaged: number
  /** Replicas that rejected the read repair for lack of disk space or file descriptors. */
  unwritable: number
  /** The merge of all records received so far. */
  merged: Uint8Array | undefined
  /** Replicas known to have `merged` durably. */
  holders: number
  /**
   * The timestamp up to which all replicas have every write of the partition. Each responding replica reports such a
   * timestamp, and this is the highest so far.
   */
  repairedMs: number
  /** As `repairedMs`, but only of the replicas that are counted in `merged`, and limited by `Handshake.provenMs`. */
  provenMs: number
  /** Whether one replica has a value that another has deleted and purged. */
  isDisputed: boolean
  /** The response of each replica by its bit, if this read repeats a disputed one. */
  readonly responses: Map<number, RepairedRecord> | undefined
  /** Whether the replicas are asked for records with short values. */
  readonly isHeadOnly: boolean
  /** Whether a record that may have short values differs from another, with which it must not be merged. */
  needsValues: boolean
  isRepairing: boolean
  /**
   * This node's own record, which counts as a response once `localLsn` is durable. `localLsn` is Infinity if no local
   * response is pending.
   */
  localRecord: Uint8Array | undefined
  localStatus: number
  localRepairedMs: number
  localLsn: number
}

/**
 * Coordinates quorum reads for this node's clients (docs/internals/cluster/multi-master.md). It queries r replicas,
 * hedges with others if some are slow or fail, and merges their records. `MultiMasterNode` owns it.
 *
 * With r > 1, it responds only when enough replicas have the result durably that every later read of r replicas finds
 * it. Usually they already do. Otherwise the response waits for read repair.
 */
export class GetCoordinator {
  /** Number of reads that triggered a read repair. */
  repairs = 0
  /** Number of times that a read sent extra requests because replicas were slow. */
  hedges = 0
  /** Moving average of the response latency of all replicas. */
  meanLatencyMs = 0
  readonly table: RequestTable<PendingRead>
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger

  constructor(deps: MultiMasterDeps, messenger: Messenger) {
    this.table = new RequestTable(deps.random())
    this.#deps = deps
    this.#messenger = messenger
  }

  /**
   * Starts a read. `avoided` is a bit mask of replicas to query only if the others are too few. With `isDisputed`, it
   * queries all others. With `needsValues`, even a head-only read fetches whole records.
   */
  start(read: ClientRead, now: Now, avoided = 0, isDisputed = false, needsValues = isDisputed): void {
    const { routes } = this.#deps
    const { key, deadlineMs } = read
    const bucket = routes.bucketByNumber(read.bucket.number) ?? read.bucket
    const route = routes.route(partitionOf(key, routes.topology.partitions), bucket.n)
    const r = readQuorum(read, bucket)
    const request: PendingRead = {
      requester: requesterKind.reads,
      id: -1,
      replicaEpoch: route.replicaEpoch,
      partition: route.partition,
      key,
      wakeAtMs: deadlineMs,
      deadlineMs,
      read,
      route,
      bucket,
      r,
      laterR: read.isForUpdate ? bucket.n - conditionalQuorum(bucket) + 1 : r,
      widensTo: read.widensTo !== undefined && mayMissWrites(bucket) ? read.widensTo : undefined,
      beganAtMs: now.monotonicMs,
      avoided,
      queried: avoided,
      queriedFirst: 0,
      responded: 0,
      unverified: 0,
      failed: avoided,
      mismatched: 0,
      damaged: 0,
      unwritable: 0,
      merged: undefined,
      holders: 0,
      repairedMs: 0,
      provenMs: 0,
      isDisputed: false,
      responses: isDisputed ? new Map() : undefined,
      isHeadOnly: !needsValues && fetchesHeads(this.#deps, read),
      needsValues: false,
      isRepairing: false,
      localRecord: undefined,
      localStatus: replyStatus.ok,
      localRepairedMs: 0,
      localLsn: Number.POSITIVE_INFINITY,
    }
    this.table.add(request)
    if (isDisputed) this.#sendTo(request, unqueried(request))
    else if (request.widensTo !== undefined) this.#sendTo(request, this.#awaitedByWidening(request, now))
    this.#queryEnough(request)
    request.queriedFirst = request.queried & ~avoided
    this.#scheduleHedge(request, now)
    this.#check(request, now)
  }

  /** The time after which a read queries one more replica: three times the mean latency, within the configured bounds. */
  get hedgeDelayMs(): number {
    const { hedgeDelayMinMs, hedgeDelayMaxMs } = this.#deps.config
    return Math.min(hedgeDelayMaxMs, Math.max(hedgeDelayMinMs, 3 * this.meanLatencyMs))
  }

  /** Records how long a replica took to respond, if it was among the first that a read queried. */
  recordLatency(member: MemberNumber, ms: number): void {
    this.meanLatencyMs += (ms - this.meanLatencyMs) / 16
    this.#deps.peers.of(member)?.recordLatency(ms)
  }

  /** Schedules the next hedge or, if all replicas have been queried, the next resend. */
  #scheduleHedge(request: PendingRead, now: Now): void {
    const delayMs = unqueried(request) === 0 ? this.#deps.config.resendIntervalMs : this.hedgeDelayMs
    this.table.wakeAt(request, now.monotonicMs + delayMs)
  }

  #queryEnough(request: PendingRead): void {
    while (!hasEnoughResponses(request, request.queried & ~request.failed) && unqueried(request) !== 0)
      this.#queryBest(request)
  }

  /** Queries the best remaining replica: this node first, then the others by latency. */
  #queryBest(request: PendingRead): void {
    const { peers, self } = this.#deps
    const { route } = request
    const candidates = unqueried(request)
    if (candidates === 0) return
    this.#sendTo(request, candidates & bitOf(route, self) || 1 << peers.bestOf(route.members, candidates))
  }

  /** Requests the record from the replicas in the mask. During read repair, sends them the merged record instead. */
  #sendTo(request: PendingRead, replicaMask: number): void {
    const { members } = request.route
    request.queried |= replicaMask
    for (let i = 0; i < members.length; i++) {
      const bit = 1 << i
      if (!(replicaMask & bit)) continue
      if (members[i] === this.#deps.self) this.#sendToSelf(request, bit)
      else if (request.isRepairing) this.#messenger.replicate(members[i]!, request, request.merged!)
      else if (!this.#messenger.get(members[i]!, request, request.isHeadOnly)) request.failed |= bit
    }
  }

  #sendToSelf(request: PendingRead, bit: number): void {
    const { local, loads } = this.#deps
    const { partition, key, bucket } = request
    if (request.localLsn !== Number.POSITIVE_INFINITY) return
    if (loads.mustWait(partition, key)) {
      this.#postponeSelf(request, bit)
      return
    }
    const status = request.isRepairing
      ? local.applyRepair(partition, key, request.merged!, bucket)
      : local.readOwned(partition, key, request.isHeadOnly)
    if (status !== replyStatus.ok && status !== replyStatus.absent) {
      this.#recordResponse(request, bit, status, undefined, 0)
      return
    }
    const isForgetful = !request.isRepairing && isUnverified(this.#deps, partition, bucket)
    request.localStatus = isForgetful ? replyStatus.unverified : replyStatus.ok
    request.localRepairedMs = local.watermarks.repairedMsFor(partition, bucket)
    request.repairedMs = Math.max(request.repairedMs, request.localRepairedMs)
    request.localRecord = request.isRepairing ? undefined : local.record
    request.localLsn = local.lsnOf(partition, key)
    this.#countLocal(request)
  }

  /**
   * Defers the local read until the record is loaded from disk. Meanwhile this node counts as a slow replica, so the
   * read hedges with another one.
   */
  #postponeSelf(request: PendingRead, bit: number): void {
    this.#deps.loads.postpone(request.key, 0, request.deadlineMs, (now) => {
      if (this.table.pending.get(request.id) !== request || now.monotonicMs >= request.deadlineMs) return
      this.#sendToSelf(request, bit)
      if (!request.isRepairing) this.#queryEnough(request)
      this.#check(request, now)
    })
  }

  /** Counts this node's own response once its record is durable. Returns whether it did. */
  #countLocal(request: PendingRead): boolean {
    if (request.localLsn > this.#deps.store.durableTicket) return false
    request.localLsn = Number.POSITIVE_INFINITY
    const bit = bitOf(request.route, this.#deps.self)
    this.#recordResponse(request, bit, request.localStatus, request.localRecord, request.localRepairedMs)
    return true
  }

  #recordResponse(
    request: PendingRead,
    bit: number,
    status: number,
    record: Uint8Array | undefined,
    repairedMs: number,
  ): void {
    if (request.isRepairing) {
      if (status === replyStatus.ok) request.holders |= bit
      else if (status === replyStatus.diskFull || status === replyStatus.exhausted) request.unwritable |= bit
    } else if (status === replyStatus.ok || status === replyStatus.unverified) {
      request.responded |= bit
      if (status === replyStatus.unverified) request.unverified |= bit
      if (request.responses === undefined) this.#merge(request, bit, record, repairedMs)
      else this.#mergeDisputed(request, request.responses.set(bit, { record, repairedMs }))
      request.provenMs = Math.max(request.provenMs, repairedMs)
    } else {
      request.failed |= bit
      if (status === replyStatus.damaged) request.damaged |= bit
    }
  }

  #merge(request: PendingRead, bit: number, record: Uint8Array | undefined, repairedMs: number): void {
    const before = request.merged
    if (before !== undefined && record !== undefined && sameBytes(before, record)) {
      request.holders |= bit
      return
    }
    const { wallMs } = this.#deps.local.watermarks
    if (before !== undefined && purgedValues(before, record, repairedMs, wallMs).length > 0) request.isDisputed = true
    if (record === undefined) return
    if (request.provenMs > 0 && purgedValues(record, before, request.provenMs, wallMs).length > 0)
      request.isDisputed = true
    request.needsValues ||= before !== undefined && (isShort(request, before) || isShort(request, record))
    if (request.needsValues) return
    request.merged = before ? this.#deps.local.merge(before, record, request.bucket) : record
    if (request.merged !== before) request.holders = 0
    if (request.merged === record) request.holders |= bit
  }

  /**
   * Merges all responses again, without the values that were deleted. Their holders have lost the tombstone after the
   * other replicas purged it, for example with an old copy of a disk.
   */
  #mergeDisputed(request: PendingRead, responses: ReadonlyMap<number, RepairedRecord>): void {
    const { local } = this.#deps
    const all = [...responses.values()]
    const records = all.flatMap(
      ({ record }) => (record && withoutPurgedValues(record, all, local.watermarks.wallMs)) ?? [],
    )
    const merged = records.length === 0 ? undefined : records.reduce((a, b) => local.merge(a, b, request.bucket))
    request.merged = merged
    request.holders = 0
    for (const [bit, { record }] of responses) if (merged && record && sameBytes(merged, record)) request.holders |= bit
  }

  onReply(from: MemberNumber, { id, status, record, repairedMs }: Reply, now: Now): void {
    const request = this.table.pending.get(id)
    if (request === undefined) return
    const bit = bitOf(request.route, from)
    if (request.queriedFirst & bit) {
      request.queriedFirst &= ~bit
      this.recordLatency(from, now.monotonicMs - request.beganAtMs)
    }
    if (isTopologyMismatch(status)) {
      request.mismatched |= bit
      this.table.wakeNoLaterThan(request, now.monotonicMs + retryMs)
    }
    request.repairedMs = Math.max(request.repairedMs, repairedMs)
    this.#recordResponse(request, bit, status, record, this.#deps.handshake.provenMs(from, repairedMs))
    if (status !== replyStatus.ok && !request.isRepairing) this.#queryEnough(request)
    this.#check(request, now)
  }

  #check(request: PendingRead, now: Now): void {
    const { route, laterR, read } = request
    if (now.monotonicMs >= request.deadlineMs) {
      this.#fail(request)
      return
    }
    if (!request.isRepairing) {
      if (request.isDisputed) return void this.#restartWithValues(request, now, true)
      if (request.needsValues) return void this.#restartWithValues(request, now, false)
      if (request.unverified !== 0 && this.#awaitsUnheard(request, now)) return
      if (!hasEnoughResponses(request, request.responded) || this.#awaitsDispute(request, now)) return
      if (request.widensTo !== undefined && this.#awaitedByWidening(request, now) !== 0) return
      if (read.session !== undefined && !coversSession(request.merged, read.session, this.#sessionMs(request))) {
        this.#queryBest(request)
        this.table.wakeNoLaterThan(request, now.monotonicMs + retryMs)
        return
      }
      const stale = staleReplicas(request)
      if (stale !== 0 && isShort(request, request.merged!)) return void this.#restartWithValues(request, now, false)
      if (stale !== 0) this.#readRepair(request, stale, now)
    }
    if (!hasEnoughResponses(request, request.responded | request.holders)) return
    if (
      request.merged === undefined ||
      !awaitsRepair(request) ||
      intersectsReadQuorums(route.writeSets, request.holders, laterR)
    )
      this.#succeed(request, now)
    else if (request.unwritable !== 0) this.#retryWithoutHolders(request, now)
  }

  #restartWithValues(request: PendingRead, now: Now, isDisputed: boolean): void {
    this.table.remove(request)
    this.start(request.read, now, request.avoided, isDisputed, true)
  }

  #succeed(request: PendingRead, now: Now): void {
    const { client, id } = request.read
    if (client.found !== undefined) {
      this.table.remove(request)
      client.found(id, request.merged, request.provenMs, now)
      return
    }
    const repairedMs = request.read.isForUpdate ? request.provenMs : undefined
    const { route, bucket, responded, unverified } = request
    const record = shownTo(request.read, request.merged)
    const result = resultOfRead(request, record, this.#deps.merges, requestTimeOf(now), repairedMs)
    const isPartial =
      repairedMs !== undefined && !isQuorum(route.readSets, responded & ~unverified, overlappingQuorum(bucket))
    this.#finish(request, isPartial && mayMissWrites(bucket) ? Object.assign(result, { mayMissWrites: true }) : result)
  }

  /** Whether the repetition of a disputed read should wait for more replicas, which it does until the first resend. */
  #awaitsDispute({ responses, route, responded, failed, beganAtMs }: PendingRead, now: Now): boolean {
    if (responses === undefined || now.monotonicMs >= beganAtMs + this.#deps.config.resendIntervalMs) return false
    const missing = route.readSets[0]! & ~(responded | failed)
    return (missing & maskOf(route, (each) => isResponsive(this.#deps, each))) !== 0
  }

  /**
   * Queries the replicas that may have a write which an unverified one has forgotten, and returns whether the read must
   * wait for them. Only the read of a conditional write or of publication waits for a dead or damaged one. A read that
   * may miss writes anyway waits until the first resend.
   */
  #awaitsUnheard(request: PendingRead, now: Now): boolean {
    const { route, bucket, r, read, responded, unverified } = request
    const unheard = unheardReplicas(route.readSets, bucket, r, responded, unverified)
    this.#sendTo(request, unheard & ~request.queried)
    const reachable = unheard & ~request.damaged & maskOf(route, (each) => isReachable(this.#deps, each))
    if (read.isForUpdate) {
      // Publication tries again later, and would meanwhile hold up the partition's other buckets.
      if (unheard !== 0 && reachable === 0 && read.client.found !== undefined) this.#fail(request)
      return unheard !== 0
    }
    if (r >= overlappingQuorum(bucket)) return reachable !== 0
    const isLate = now.monotonicMs >= request.beganAtMs + this.#deps.config.resendIntervalMs
    return !isLate && (reachable & maskOf(route, (each) => isResponsive(this.#deps, each))) !== 0
  }

  /** Returns the replicas for which a read with `widensTo` still waits. */
  #awaitedByWidening(request: PendingRead, now: Now): number {
    const { route, responded, widensTo } = request
    if (isQuorum(route.readSets, responded & ~request.unverified, overlappingQuorum(request.bucket))) return 0
    if (widensTo === 'responsive' && now.monotonicMs >= request.beganAtMs + this.#deps.config.resendIntervalMs) return 0
    const mayAnswer = widensTo === 'responsive' ? isResponsive : isReachable
    const missing = route.readSets[0]! & ~responded & (~request.failed | request.mismatched)
    return missing & maskOf(route, (each) => mayAnswer(this.#deps, each))
  }

  /**
   * Returns the time up to which a session's missing writes count as purged. Until the first repair round after an
   * upgrade, that is the old release's repaired time, once no replica is left to ask.
   */
  #sessionMs({ repairedMs, responded, route }: PendingRead): number {
    const isExhausted = repairedMs === 0 && (route.readSets[0]! & ~responded) === 0
    return isExhausted ? this.#deps.local.watermarks.legacyRepairedMs : repairedMs
  }

  /**
   * Restarts a read, at most once, if full disks block its read repair. That is the case if the replicas that rejected
   * the repair could form a read quorum by themselves.
   *
   * The restarted read avoids the replicas that hold the newest record, so it finds nothing to repair. Without this,
   * the key could be neither read nor deleted.
   */
  #retryWithoutHolders(request: PendingRead, now: Now): void {
    const { route, holders, unwritable, laterR } = request
    if (request.avoided !== 0 || holders === 0 || intersectsReadQuorums(route.writeSets, ~unwritable, laterR)) return
    this.table.remove(request)
    this.start(request.read, now, holders)
  }

  /** Sends the merged record to the `stale` replicas. */
  #readRepair(request: PendingRead, stale: number, now: Now): void {
    this.repairs++
    this.table.add(request)
    request.isRepairing = true
    request.queried = request.holders
    request.queriedFirst = 0
    request.localLsn = Number.POSITIVE_INFINITY
    this.#sendTo(request, stale)
    this.#scheduleHedge(request, now)
  }

  onDurable(now: Now): void {
    for (const request of this.table.pending.values()) if (this.#countLocal(request)) this.#check(request, now)
  }

  /** Restarts the reads whose partition has a new replica set. */
  onTopology(now: Now): void {
    for (const request of [...this.table.pending.values()]) {
      if (this.#deps.routes.route(request.partition, request.bucket.n).replicaEpoch === request.replicaEpoch) continue
      this.table.remove(request)
      this.start(request.read, now)
    }
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    for (const request of this.table.pending.values())
      if (bitOf(request.route, member) & request.queried) this.table.wakeAt(request, now.monotonicMs)
  }

  onTimer(now: Now): void {
    for (const request of this.table.due(now.monotonicMs)) {
      if (now.monotonicMs < request.deadlineMs) this.#hedge(request, now)
      this.#check(request, now)
    }
  }

  /** Reacts to slow replicas by querying one more. If none is left, resends to all that have not responded. */
  #hedge(request: PendingRead, now: Now): void {
    const { route, read } = request
    this.hedges++
    const waitedMs = now.monotonicMs - request.beganAtMs
    for (const [i, member] of route.members.entries()) {
      const peer = request.queriedFirst & (1 << i) ? this.#deps.peers.of(member) : undefined
      peer?.onLate(waitedMs)
      // Otherwise each widened read would wait for it again, until the failure detector notices.
      if (request.widensTo !== undefined && waitedMs >= this.#deps.config.resendIntervalMs)
        peer?.onTimeout(request.beganAtMs)
    }
    if (request.isRepairing) this.#sendTo(request, route.membersMask & ~request.holders)
    else if (unqueried(request) !== 0) this.#queryBest(request)
    // A session read queries all replicas again, because they may have received the session's writes by now.
    else this.#sendTo(request, request.queried & ~(read.session === undefined ? request.responded : 0))
    this.#scheduleHedge(request, now)
  }

  #fail(request: PendingRead): void {
    const message = `too few replicas of partition ${request.partition} answered: retry, or lower the consistency level or r`
    this.#finish(request, errorResult('CASKADE_UNAVAILABLE', message))
  }

  #finish(request: PendingRead, result: KeyResult): void {
    this.table.remove(request)
    request.read.client.reply(request.read.id, result)
  }
}

const unqueried = ({ route, queried }: PendingRead): number => route.readSets[0]! & ~queried

const isShort = ({ isHeadOnly }: PendingRead, record: Uint8Array): boolean => isHeadOnly && mayBeShortened(record)

/**
 * Returns the replicas that need read repair: those that responded with a stale record. If a later read quorum could miss
 * all the replicas that responded, the remaining ones need it too.
 */
function staleReplicas(request: PendingRead): number {
  const { route, laterR, responded, holders, merged } = request
  if (merged === undefined) return 0
  const areEnough = !awaitsRepair(request) || intersectsReadQuorums(route.writeSets, responded, laterR)
  return (areEnough ? responded : route.membersMask) & ~holders
}

const hasEnoughResponses = ({ route, bucket, r }: PendingRead, responded: number): boolean =>
  isQuorum(route.readSets, responded, responsesNeeded(bucket, r, route.n))

/** Whether a read ends only when later ones would find its result. Publication needs that also while a sole replica moves. */
const awaitsRepair = ({ read, bucket, r }: PendingRead): boolean =>
  isMonotonic(bucket, r) || read.client.found !== undefined
