import { dropsBucket } from '../../placement/space-policy.js'
import type { SendCold } from '../../port/cold-messages.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import type { KeyedRecord } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { messageType } from '../../wire/message-type.js'
import { checkRecord, readStampLogical, readStampMs, siblingsAt } from '../record/record-format.js'
import { isAlive, isReachable, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { type ReplyStatus, replyStatus } from '../replication/reply-status.js'
import { bitOf } from '../replication/route.js'
import { bucketOfKey } from '../replication/stored-key.js'
import { type DeletedValueRemover, PullFindings } from './deleted-value-remover.js'
import type { PartitionTree, PartitionTrees } from './partition-trees.js'
import { type PullPass, pullPass } from './pull-pass.js'
import { decodePullResponse, encodePullRequest, type PullQuery, type PullResponse } from './repair-format.js'
import { otherReplicas } from './replica-poll.js'
import { unmatchedKeys } from './unmatched-keys.js'

/**
 * Maximum number of concurrent anti-entropy exchanges. Those for partition moves and corruption recovery may exceed it.
 */
const passesMax = 4
/**
 * Concurrency of the anti-entropy exchanges for partition moves and corruption recovery. It is chosen to fetch about
 * `fillBytes` per round trip, but stays between `fillsMin` and `fillsMax`. Small responses thus allow more concurrency,
 * which matters because a new node needs thousands of exchanges even for almost empty buckets.
 */
const [fillsMin, fillsMax, fillBytes] = [8, 64, 256 << 10]
/** Burst size of the rate limit: an idle scheduler accumulates at most this much time's allowance. */
const burstMs = 100
/** Timeout after which an unanswered request is resent. */
const responseTimeoutMs = 1000
/** Retry delay if either replica's hash tree is not ready. */
const busyRetryMs = 50
/** That delay is shorter while a client waits for the exchange. */
const busyRetryMsOf = ({ purpose }: PassState): number => (purpose === 'wait' ? 5 : busyRetryMs)
/** A request waits for a throttled store only this long, so that busy clients cannot stop a move or a repair. */
const throttledMsMax = 1000
/** An anti-entropy exchange fails after this long without progress, so that queued exchanges can run. */
const stallTimeoutMs = 5000
/** After a power cut, both replicas may first have to build the hash trees of a large partition. */
const verifyTimeoutMs = 60_000
/** Maximum number of received keys that are checked for resurrected values concurrently. */
const checkedKeysMax = 128

/** A member to fetch records from in anti-entropy, for the buckets with replication factor `n`. */
export interface PullSource {
  readonly n: number
  readonly member: MemberNumber
}

/**
 * Why a partition's records are fetched from other replicas.
 * - `fill`: the partition is moving to this node.
 * - `refetch`: this node is recovering from corruption.
 * - `repair` (periodic anti-entropy), `verify` (after a power cut), `scrub` and `wait` (a client waits for copies): this
 *   node has already received every record that all replicas once had.
 *
 * `fill` and `refetch` are urgent, because this node may be missing even such records.
 */
type PullPurpose = 'fill' | 'refetch' | 'repair' | 'verify' | 'scrub' | 'wait'

const isUrgent = (purpose: PullPurpose | undefined): boolean => purpose === 'fill' || purpose === 'refetch'

interface PassState extends PullSource {
  readonly partition: number
  readonly replicaEpoch: number
  readonly purpose: PullPurpose
  readonly onDone: (isComplete: boolean) => void
  readonly findings: PullFindings
  /**
   * Whether `member` is the first replica from which the partition is fetched. Each replication factor `n` has its own
   * list of replicas, and so its own first one.
   */
  readonly isFirstSource: boolean
  /**
   * Set if this node rejected a received record, or lost records of the partition meanwhile. The anti-entropy exchange
   * continues, but is reported as incomplete.
   */
  isPartial?: boolean
  /** The running search for resurrected values in the key range of the last response. */
  deletionCheck?: { pages: Generator<Uint8Array[], void>; response: PullResponse; bucket: Bucket } | undefined
  /** The trees from which `steps` takes its hashes. */
  tree?: PartitionTree
  steps?: PullPass
  query?: PullQuery | undefined
  /** Id of the request in flight, if any. */
  requestId: number | undefined
  wakeAtMs: number
  deadlineMs: number | undefined
  /** When the next request began to wait for the throttled store. */
  throttledAtMs?: number | undefined
}

/**
 * Runs this node's anti-entropy exchanges ("passes", see `pullPass`) for periodic repair, partition moves, corruption
 * recovery and scrubs. It limits their concurrency and bytes per second, and starts those for moves and recovery first.
 * It merges the received records, and hands local values that the remote replica has not seen to `DeletedValueRemover`.
 *
 * `Repair` owns it and delivers the responses. All state is in memory, so an interrupted exchange leaves behind only
 * the records that it has already merged.
 */
export class PullScheduler {
  /** Number of completed anti-entropy exchanges. `bytes` is the total size of the responses received. */
  passes = 0
  bytes = 0
  /** Response bytes received for partition moves and corruption recovery. */
  filledBytes = 0
  /**
   * Returns the factor by which transfers for partition moves and corruption recovery may exceed the repair rate limit.
   */
  boost = (): number => 1
  /** Whether the disk has space for these bytes of a partition move. If not, the exchange ends as incomplete. */
  admitsFill = (_partition: number, _bucket: Bucket, _bytes: number, _now: Now): boolean => true
  wakeAtMs = Number.POSITIVE_INFINITY
  readonly #deps: MultiMasterDeps
  readonly #trees: PartitionTrees
  readonly #send: SendCold
  readonly #remover: DeletedValueRemover
  readonly #queued: Record<'fill' | 'repair', PassState[]> = { fill: [], repair: [] }
  readonly #running = new Set<PassState>()
  #nextRequestId: number
  /** Decaying maximum of recent response sizes. */
  #responseBytes = fillBytes / fillsMin
  /** Earliest time at which the rate limit allows the next request. */
  #allowedAtMs = Number.NEGATIVE_INFINITY

  /** `random` is a number in [0, 1) that seeds the request ids. */
  constructor(
    deps: MultiMasterDeps,
    trees: PartitionTrees,
    remover: DeletedValueRemover,
    send: SendCold,
    random: number,
  ) {
    this.#remover = remover
    this.#deps = deps
    this.#trees = trees
    this.#send = send
    this.#nextRequestId = Math.floor(random * 2 ** 32)
  }

  /**
   * Pulls all records of the partition that the given members currently have. Calls `done` once, with whether all were
   * received.
   */
  pull(
    partition: number,
    from: readonly PullSource[],
    purpose: PullPurpose,
    done: (isComplete: boolean) => void,
    findings = new PullFindings(),
  ): void {
    const removedBefore = findings.removed
    const isFirst = isUrgent(purpose) || purpose === 'verify'
    const outcomes: boolean[] = []
    const onDone = (isComplete: boolean): void => {
      if (outcomes.push(isComplete) === from.length) {
        const keys = findings.removed - removedBefore
        if (keys > 0) this.#deps.sink.event('deleted-values-removed', { partition, keys })
        done(!outcomes.includes(false))
      } else if (isFirst) this.#queued.fill.unshift(passAt(outcomes.length))
    }
    const replicaEpoch = this.#deps.routes.replicaEpochOf(partition)
    const passAt = (index: number): PassState => ({
      n: from[index]!.n,
      member: from[index]!.member,
      partition,
      replicaEpoch,
      purpose,
      onDone,
      findings,
      isFirstSource: from[index]!.n !== from[index - 1]?.n,
      requestId: undefined,
      wakeAtMs: 0,
      deadlineMs: undefined,
    })
    // `CatchUps` limits its own pulls. For a partition move or corruption recovery, query the replicas one at a time, so
    // that later ones send only what is still missing.
    if (purpose === 'wait') for (const index of from.keys()) this.#running.add(passAt(index))
    else if (!isFirst) this.#queued.repair.push(...from.map((_, index) => passAt(index)))
    else if (from.length > 0) this.#queued.fill.push(passAt(0))
    if (from.length === 0) done(true)
    else this.wakeAtMs = 0
  }

  /**
   * Makes all queued and running anti-entropy exchanges of a partition end as incomplete, because the partition is
   * about to lose records.
   */
  invalidate(partition: number): void {
    for (const pass of [...this.#running, ...this.#queued.fill, ...this.#queued.repair])
      if (pass.partition === partition) pass.isPartial = true
  }

  /**
   * Returns the partition's other replicas. Buckets with different replication factors have different replica sets, so
   * the result has one entry per factor `n` and member, for each set that includes this node.
   */
  sourcesOf(partition: number): PullSource[] {
    const { routes, self } = this.#deps
    return [...new Set(routes.topology.buckets.map(({ n }) => n))].flatMap((n) => {
      const { members } = routes.route(partition, n)
      return members.includes(self) ? members.filter((each) => each !== self).map((member) => ({ n, member })) : []
    })
  }

  onTimer(now: Now): void {
    const nowMs = now.monotonicMs
    if (nowMs < this.wakeAtMs) return
    const { fill, repair } = this.#queued
    const fills = Math.min(Math.max(fillBytes / this.#responseBytes, fillsMin), fillsMax)
    while (fill.length > 0 && this.#running.size < fills) this.#running.add(fill.shift()!)
    while (repair.length > 0 && this.#running.size < passesMax) this.#running.add(repair.shift()!)
    this.wakeAtMs = Number.POSITIVE_INFINITY
    for (const pass of this.#running) {
      if (nowMs >= Math.max(pass.wakeAtMs, this.#allowedAtMs)) this.#step(pass, now)
      this.wakeAtMs = Math.min(this.wakeAtMs, Math.max(pass.wakeAtMs, this.#allowedAtMs))
    }
  }

  /**
   * Handles a pull response, and charges its size to the rate limit.
   *
   * @throws MalformedFrameError, RecordError
   */
  onResponse(from: MemberNumber, body: Uint8Array, now: Now): void {
    // Copy the body, because the response may be needed in later turns.
    const response = decodePullResponse(new Uint8Array(body))
    const pass = [...this.#running].find(({ requestId, member }) => requestId === response.requestId && member === from)
    const isFill = isUrgent(pass?.purpose)
    if (isFill) this.filledBytes += body.length
    const costMs = (1000 * body.length) / this.#deps.config.repairBytesPerSecond / (isFill ? this.boost() : 1)
    this.#allowedAtMs = Math.max(this.#allowedAtMs, now.monotonicMs - burstMs) + costMs
    this.bytes += body.length
    this.#responseBytes = Math.max(body.length, 0.95 * this.#responseBytes)
    if (pass === undefined) return
    pass.requestId = undefined
    this.wakeAtMs = 0
    // A replica that is itself recovering from corruption may hold resurrected values. Accept its records only if this
    // node is recovering too, in which case they are checked for such values.
    const { status } = response
    const { purpose, findings } = pass
    if (status === replyStatus.damaged && (purpose === 'refetch' || purpose === 'verify')) findings.incomplete.add(from)
    if (status === replyStatus.unverified) findings.unverified.add(from)
    const isUsable =
      status === replyStatus.ok ||
      (status === replyStatus.damaged && purpose === 'refetch') ||
      // A move waits until its old replicas are verified, because it may drop the only one that has a forgotten write.
      (status === replyStatus.unverified && purpose !== 'fill')
    if (status === replyStatus.overloaded) pass.wakeAtMs = now.monotonicMs + busyRetryMsOf(pass)
    else if (isUsable && !this.#isOutdated(pass) && this.#fits(pass, response, now))
      this.#applyResponse(pass, response, now)
    else this.#end(pass, false)
  }

  #step(pass: PassState, now: Now): void {
    const nowMs = now.monotonicMs
    const { partition, replicaEpoch, n, member } = pass
    const { routes } = this.#deps
    pass.deadlineMs ??= nowMs + (pass.purpose === 'verify' ? verifyTimeoutMs : stallTimeoutMs)
    // During a partition move, fail the anti-entropy exchange as soon as the remote replica is dead, without waiting
    // for the timeout. Only a few exchanges run at once, so the timeouts of hundreds of moves would add up to minutes.
    const hasLostSource =
      pass.purpose === 'fill'
        ? !isAlive(this.#deps, member)
        : (pass.purpose === 'verify' || pass.purpose === 'wait') && !isReachable(this.#deps, member)
    if (nowMs > pass.deadlineMs || hasLostSource || this.#isOutdated(pass)) this.#end(pass, false)
    else if (pass.deletionCheck !== undefined) this.#checkDeletedValues(pass, now)
    else if (pass.query === undefined) {
      pass.wakeAtMs = nowMs + busyRetryMsOf(pass)
      const tree = this.#trees.of(partition)
      if (tree === undefined) return
      const isWanted = (bucket: Bucket): boolean =>
        bucket.n === n && !(pass.purpose === 'fill' && dropsBucket(routes.topology, bucket, partition, this.#deps.self))
      const buckets = routes.topology.buckets.filter(isWanted).map(({ number }) => number)
      pass.tree = tree
      pass.steps = pullPass(tree.of(n), buckets)
      this.#advance(pass)
    } else if (this.#waitsForStore(pass, nowMs)) pass.wakeAtMs = nowMs + busyRetryMs
    else {
      // A resent request keeps its id, so that a slow response to the first attempt still counts.
      pass.requestId ??= this.#nextRequestId++ >>> 0
      pass.wakeAtMs = nowMs + responseTimeoutMs
      const body = encodePullRequest({ requestId: pass.requestId, partition, replicaEpoch, n, ...pass.query })
      this.#send(routes.member(member)!.id, messageType.pull, body)
    }
  }

  #waitsForStore(pass: PassState, nowMs: number): boolean {
    const sinceMs = pass.throttledAtMs ?? nowMs
    const waits = nowMs - sinceMs < throttledMsMax && this.#deps.store.isThrottled()
    pass.throttledAtMs = waits ? sinceMs : undefined
    return waits
  }

  #advance(pass: PassState, response?: PullResponse): void {
    pass.wakeAtMs = 0
    pass.deadlineMs = undefined
    // A rebuild clears the leaves of the old tree, so a pass that still compares hashes must begin again.
    if (pass.query?.hashes.length && !this.#trees.isCurrent(pass.partition, pass.tree!)) {
      pass.query = undefined
      return
    }
    const step = pass.steps!.next(response!)
    if (step.done) this.#end(pass, pass.isPartial !== true)
    else pass.query = step.value
  }

  #fits({ purpose, partition, query }: PassState, { records }: PullResponse, now: Now): boolean {
    const bucket = this.#deps.routes.bucketByNumber(query!.bucket)
    if (purpose !== 'fill' || records.length === 0 || bucket === undefined) return true
    const bytes = records.reduce((sum, { key, record }) => sum + key.length + record.length, 0)
    return this.admitsFill(partition, bucket, bytes, now)
  }

  #isOutdated({ partition, replicaEpoch }: PassState): boolean {
    return replicaEpoch !== this.#deps.routes.replicaEpochOf(partition) || this.#trees.unreadable.has(partition)
  }

  /** Merges the records of a response, and starts searching the received and local records for resurrected values. */
  #applyResponse(pass: PassState, response: PullResponse, now: Now): void {
    const { store, local, routes, config } = this.#deps
    const { partition, purpose, query } = pass
    const newKeys: Uint8Array[] = []
    // Resurrected values are found by comparing the local records with each replica's, one replica at a time. Keys
    // received from a later replica have missed the comparison with the earlier ones, so they need a separate check.
    const checksNew = !pass.isFirstSource && (purpose === 'fill' || response.status === replyStatus.damaged)
    const unpublished = response.unpublished && new Set(response.unpublished)
    for (const [i, each] of response.records.entries()) {
      const { ticket: lsn } = store
      const status = this.#applyRecord(pass, each, unpublished && !unpublished.has(i), now)
      // Here `overloaded` means that the record was rejected because it has a resurrected sibling, which the sending
      // replica must remove itself. Continue with the other records of the response.
      if (status === replyStatus.overloaded) pass.isPartial ||= purpose !== 'scrub'
      else if (status !== replyStatus.ok) {
        this.#end(pass, false)
        return
      }
      if (checksNew && store.ticket !== lsn) newKeys.push(each.key)
    }
    const shouldCompare = query!.hashes.length === 0 && query!.level > 0 && this.#shouldCompare(pass, response)
    if (!shouldCompare && newKeys.length === 0) {
      this.#advance(pass, response)
      return
    }
    const throughMs =
      purpose === 'repair' || purpose === 'verify' ? local.watermarks.fencedMs : Number.POSITIVE_INFINITY
    function* pages(): Generator<Uint8Array[], void> {
      for (let i = 0; i < newKeys.length; i += checkedKeysMax) yield newKeys.slice(i, i + checkedKeysMax)
      if (shouldCompare) yield* unmatchedKeys(store, partition, query!, response, throughMs, config.pageRecordsMax)
    }
    pass.deletionCheck = { pages: pages(), response, bucket: routes.bucketByNumber(query!.bucket)! }
    this.#checkDeletedValues(pass, now)
  }

  /**
   * Whether to search the local records for values that the queried replica has not seen, which may be resurrected.
   * Periodic repair searches with only one replica: it removes a value only if all other replicas lack it, so any one
   * of them reveals every candidate.
   */
  #shouldCompare({ partition, n, member, purpose }: PassState, { status }: PullResponse): boolean {
    if (purpose === 'wait') return false
    const others = otherReplicas(this.#deps.routes.route(partition, n), this.#deps.self)
    if (purpose === 'repair' || purpose === 'verify')
      return member === others[0] && others.every((each) => isAlive(this.#deps, each))
    return status !== replyStatus.damaged && others.includes(member)
  }

  /**
   * Checks the next batch of keys for resurrected values. The anti-entropy exchange is suspended until the check ends.
   */
  #checkDeletedValues(pass: PassState, now: Now): void {
    const { partition, purpose, findings, member: source } = pass
    const { pages, response, bucket } = pass.deletionCheck!
    pass.wakeAtMs = 0
    pass.deadlineMs = undefined
    if (!this.#trees.prepareScan()) return
    let page: IteratorResult<Uint8Array[], void> | undefined
    storeErrorOf(() => {
      page = pages.next()
    })
    if (page === undefined) {
      this.#trees.damaged(partition)
      this.#end(pass, false)
    } else if (page.done) {
      pass.deletionCheck = undefined
      this.#advance(pass, response)
    } else if (page.value.length > 0) {
      const hides = purpose === 'refetch'
      pass.wakeAtMs = Number.POSITIVE_INFINITY
      this.#remover.check({ partition, bucket, source, hides, findings }, page.value, now, (isComplete) => {
        this.wakeAtMs = pass.wakeAtMs = 0
        // If the check for resurrected values was incomplete, fail the exchange only for corruption recovery and
        // scrubs. Periodic repair and partition moves continue, because they can still fetch all records.
        if (!isComplete && (purpose === 'refetch' || purpose === 'scrub')) this.#end(pass, false)
      })
    }
  }

  /** `isPublished` is what the source knows about the record. */
  #applyRecord(
    { partition, purpose, query, n }: PassState,
    { key, record }: KeyedRecord,
    isPublished: boolean | undefined,
    now: Now,
  ): ReplyStatus {
    const { local, clock, routes, self } = this.#deps
    checkRecord(record)
    const bucket = routes.bucketByNumber(query!.bucket)
    if (bucket?.number !== bucketOfKey(key)) return replyStatus.stale
    const first = siblingsAt(record)
    clock.observe(readStampMs(record, first), readStampLogical(record, first), now.wallMs)
    const route = routes.route(partition, n)
    const isMissingOldRecords =
      purpose === 'refetch' || (purpose === 'fill' && !(route.readSets[0]! & bitOf(route, self)))
    if (isMissingOldRecords) return local.copy(partition, key, record, bucket, isPublished)
    const status = local.applyRepair(partition, key, record, bucket)
    // During a partition move, merge a record even if it was rejected for a resurrected sibling (`overloaded`). The
    // sender would normally remove that sibling in periodic repair, but periodic repair skips moving partitions.
    return status === replyStatus.overloaded && purpose === 'fill'
      ? local.mergeAndStore(partition, key, record, bucket)
      : status
  }

  #end(pass: PassState, isComplete: boolean): void {
    if (!this.#running.delete(pass)) return
    this.wakeAtMs = 0
    if (isComplete) this.passes++
    pass.onDone(isComplete)
  }
}
