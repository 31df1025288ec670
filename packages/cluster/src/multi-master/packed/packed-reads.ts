import { reads as engineReads, invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { type Now, requestTimeOf } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { type BlockReply, EntryHead } from '../../wire/block-messages.js'
import { messageType } from '../../wire/message-type.js'
import { sameBytes } from '../record/merge-records.js'
import { headBytesOf } from '../record/read-record.js'
import {
  type ClientRead,
  fetchesHeads,
  type GetCoordinator,
  readQuorum,
  shownTo,
} from '../replication/get-coordinator.js'
import { resultOfRead } from '../replication/key-result.js'
import type { Messenger } from '../replication/messenger.js'
import { isUnverified, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { isQuorum, mayMissWrites, responsesNeeded } from '../replication/quorum.js'
import { RecordPrefetch } from '../replication/record-prefetch.js'
import { replyStatus } from '../replication/reply-status.js'
import { type PathCounts, packsRequests, RequestBlocks, type Run } from '../replication/request-blocks.js'
import { bitOf, type Route } from '../replication/route.js'
import { leafAt, leafOfKey, partitionOf } from '../replication/stored-key.js'

/** In `ReadRun.records`: no replica has shown its record yet. */
const unseen = new Uint8Array(0)

/** What a read tells the other replicas about the local record, so that one with the same record need not return it. */
const offer = { nothing: 0, head: 1, headAndLeaf: 2 } as const

/**
 * The reads of one turn. Each array has one element for each read. Bit i of each mask stands for `route.members[i]`.
 */
class ReadRun implements Run {
  readonly beganAtMs: number
  /** When the reads are hedged next, or one of them reaches its deadline. */
  wakeAtMs = 0
  hedgeAtMs: number
  isHedged = false
  lastDeadlineMs = 0
  /** Number of reads that have not ended. */
  size = 0
  /** The reads, or `undefined` for those that have ended. */
  readonly reads: (ClientRead | undefined)[] = []
  readonly routes: Route[] = []
  /** How many replicas must have the same record. */
  readonly needed: number[] = []
  readonly queried: number[] = []
  /** The replicas that have the record durably. */
  readonly responded: number[] = []
  /** The first record that a replica has shown, which all others must have too, or `unseen`. */
  readonly records: (Uint8Array | undefined)[] = []
  readonly offers: number[] = []
  /** Two numbers for each read: the hash of its leaf when the local record was read. */
  readonly leaves: number[] = []
  /** The reads whose local record is not durable yet, with its LSN. */
  unsynced: (readonly [index: number, lsn: number])[] | undefined

  constructor(beganAtMs: number, hedgeAtMs: number) {
    this.beganAtMs = beganAtMs
    this.hedgeAtMs = hedgeAtMs
  }
}

/**
 * Coordinates the reads whose replicas agree, with one block for each peer and turn
 * (docs/internals/cluster/multi-master.md#the-packed-path). If enough replicas have the same record, that is a quorum
 * read with nothing to merge or repair. In any other case, the read starts again in `GetCoordinator`.
 */
export class PackedReads {
  wakeAtMs = Number.POSITIVE_INFINITY
  /** Number of reads in flight. */
  size = 0
  readonly #deps: MultiMasterDeps
  readonly #gets: GetCoordinator
  readonly #counts: PathCounts
  readonly #blocks: RequestBlocks<ReadRun>
  readonly #head = new EntryHead()
  readonly #records: RecordPrefetch
  /** The reads of this turn. They begin together, so that their records can be prefetched. */
  #queued: ClientRead[] = []
  /** The runs that have begun. `flush` removes those that have ended. */
  readonly #runs: ReadRun[] = []

  constructor(deps: MultiMasterDeps, messenger: Messenger, gets: GetCoordinator, counts: PathCounts) {
    this.#deps = deps
    this.#gets = gets
    this.#counts = counts
    this.#records = new RecordPrefetch(deps)
    this.#blocks = new RequestBlocks(deps, gets.table.firstId, (to, id, entries) =>
      messenger.block(to, messageType.readBlock, id, entries),
    )
  }

  /** Starts a read, on the packed path if possible. */
  start(read: ClientRead, now: Now): void {
    const isOrdinary = read.session === undefined && (read.widensTo === undefined || !mayMissWrites(read.bucket))
    // If replicas usually take longer than a packed read waits, it would only delay the general one.
    if (isOrdinary && packsRequests(this.#deps) && this.#gets.meanLatencyMs < this.#deps.config.resendIntervalMs) {
      this.#queued.push(read)
      this.size++
      this.wakeAtMs = 0
    } else this.#startGeneral(read, now)
  }

  #startGeneral(read: ClientRead, now: Now): void {
    if (read.client.found === undefined) this.#counts.general++
    this.#gets.start(read, now)
  }

  /** Begins the reads of this turn, and hedges or gives up those whose replicas are late. */
  onTimer(now: Now): void {
    for (const run of this.#runs) if (run.wakeAtMs <= now.monotonicMs) this.#wake(run, now)
    const queued = this.#queued
    if (queued.length === 0) return
    this.#queued = []
    const run = new ReadRun(now.monotonicMs, Math.ceil(now.monotonicMs + this.#gets.hedgeDelayMs))
    this.#runs.push(run)
    run.wakeAtMs = run.hedgeAtMs
    for (const read of queued) this.#add(run, read, now)
    for (let i = 0, prefetchedTo = 0; i < run.reads.length; i++) {
      if (i === prefetchedTo && queued.length > 1) prefetchedTo = this.#prefetch(run, i)
      this.#begin(run, i, now)
    }
  }

  #add(run: ReadRun, read: ClientRead, now: Now): void {
    const { routes, self } = this.#deps
    const { key, bucket, deadlineMs } = read
    const route = routes.route(partitionOf(key, routes.topology.partitions), bucket.n)
    // While a partition moves, a result must be on both its replica sets.
    if (
      route.writeSets.length > 1 ||
      isUnverified(this.#deps, route.partition, bucket) ||
      (read.isForUpdate === true && read.client.found === undefined && !this.#isMinter(route, bucket)) ||
      routes.bucketByNumber(bucket.number) !== bucket ||
      now.monotonicMs >= deadlineMs
    ) {
      this.size--
      this.#startGeneral(read, now)
      return
    }
    run.reads.push(read)
    run.routes.push(route)
    run.needed.push(responsesNeeded(bucket, readQuorum(read, bucket), route.n))
    run.queried.push(bitOf(route, self))
    run.responded.push(0)
    run.records.push(unseen)
    run.offers.push(offer.nothing)
    run.leaves.push(0, 0)
    run.wakeAtMs = Math.min(run.wakeAtMs, Math.ceil(deadlineMs))
    run.lastDeadlineMs = Math.max(run.lastDeadlineMs, deadlineMs)
    run.size++
  }

  /**
   * Whether this node will mint the conditional write for which it reads. Its record is then among those that agree, so
   * the write needs no repaired time to tell purged values from unseen ones.
   */
  #isMinter({ members, minters }: Route, { change }: Bucket): boolean {
    return change === undefined && members[minters[0]!] === this.#deps.self
  }

  /** Prefetches the local records for one batch of a new run, and returns the index at which it ends. */
  #prefetch({ reads, routes, queried }: ReadRun, from: number): number {
    let i = from
    let arePlain = true
    for (let hasCapacity = true; hasCapacity && i < reads.length; i++) {
      const { key, bucket, isPlain } = reads[i]!
      arePlain &&= isPlain === true
      if (queried[i] !== 0) hasCapacity = this.#records.add(routes[i]!.partition, bucket.n, key, 0, key.length)
    }
    this.#records.run(arePlain)
    return i
  }

  #begin(run: ReadRun, i: number, now: Now): void {
    const { key, bucket } = run.reads[i]!
    const route = run.routes[i]!
    const needed = run.needed[i]!
    const hasRead = run.queried[i] !== 0 && this.#readLocal(run, i, now)
    if (run.reads[i] === undefined) return
    const record = run.records[i]
    // A read of all replicas compares the values too, and so finds corruption that heads do not show.
    if (hasRead && needed < route.n && (record === undefined || headBytesOf(record) > 0)) {
      const hashes = this.#deps.local.leavesOf(route.partition, bucket.n)?.hashes
      const at = leafAt(route.partition, leafOfKey(key))
      run.offers[i] = hashes === undefined ? offer.head : offer.headAndLeaf
      run.leaves[2 * i] = hashes?.[at] ?? 0
      run.leaves[2 * i + 1] = hashes?.[at + 1] ?? 0
    }
    while (!isQuorum(route.readSets, run.queried[i]!, needed)) this.#queryBest(run, i)
  }

  /** Returns false if the record must be loaded first. */
  #readLocal(run: ReadRun, i: number, now: Now): boolean {
    const { local, loads, store, self } = this.#deps
    const read = run.reads[i]!
    const { key, isPlain } = read
    const { partition } = run.routes[i]!
    if (loads.mustWait(partition, key)) {
      this.#postpone(run, i)
      return false
    }
    const werePlain = engineReads.arePlain
    engineReads.arePlain = isPlain === true
    let status: number
    try {
      status = local.readOwned(partition, key, fetchesHeads(this.#deps, read))
    } finally {
      engineReads.arePlain = werePlain
    }
    const lsn = local.lsnOf(partition, key)
    if ((status !== replyStatus.ok && status !== replyStatus.absent) || !agrees(run, i, local.record))
      this.#leave(run, i, now)
    else if (lsn <= store.durableTicket) this.#count(run, i, self, now)
    else {
      run.unsynced ??= []
      run.unsynced.push([i, lsn])
    }
    return true
  }

  #postpone(run: ReadRun, i: number): void {
    const { key, deadlineMs } = run.reads[i]!
    this.#deps.loads.postpone(key, 0, deadlineMs, (later) => {
      if (run.reads[i] !== undefined && later.monotonicMs < deadlineMs) this.#readLocal(run, i, later)
    })
  }

  #queryBest(run: ReadRun, i: number): void {
    const head = this.#head
    const route = run.routes[i]!
    const index = this.#deps.peers.bestOf(route.members, route.membersMask & ~run.queried[i]!)
    const offered = offeredRecord(run, i)
    run.queried[i]! |= 1 << index
    head.replicaEpoch = route.replicaEpoch
    head.partition = route.partition
    head.key = run.reads[i]!.key
    head.isHeadOnly = fetchesHeads(this.#deps, run.reads[i]!)
    head.hasLeaf = run.offers[i] === offer.headAndLeaf
    head.leaf[0] = head.leaf[2] = run.leaves[2 * i]!
    head.leaf[1] = head.leaf[3] = run.leaves[2 * i + 1]!
    this.#blocks.add(route.members[index]!, run, i, head, offered, offered === undefined ? 0 : headBytesOf(offered))
  }

  onReply(from: MemberNumber, reply: BlockReply, now: Now): void {
    const block = this.#blocks.take(from, reply)
    if (block === undefined) return
    const { run, indexes } = block
    const { exceptions } = reply
    let isAwaited = false
    for (let at = 0, next = 0; at < indexes.length; at++) {
      const i = indexes[at]!
      const exception = next < exceptions.length && exceptions[next]!.index === at ? exceptions[next++] : undefined
      if (run.reads[i] === undefined) continue
      isAwaited = true
      const isOk = exception === undefined || exception.status === replyStatus.ok
      if (isOk && agrees(run, i, exception === undefined ? offeredRecord(run, i) : exception.record))
        this.#count(run, i, from, now)
      else this.#leave(run, i, now)
    }
    if (isAwaited && !block.isHedge) this.#gets.recordLatency(from, now.monotonicMs - run.beganAtMs)
  }

  /** Counts a replica that has the read's record durably. */
  #count(run: ReadRun, i: number, member: MemberNumber, now: Now): void {
    const read = run.reads[i]!
    const route = run.routes[i]!
    const record = run.records[i]
    if (now.monotonicMs >= read.deadlineMs) return void this.#leave(run, i, now)
    run.responded[i]! |= bitOf(route, member)
    if (!isQuorum(route.readSets, run.responded[i]!, run.needed[i]!)) return
    this.#end(run, i)
    if (read.client.found !== undefined) return void read.client.found(read.id, record, 0, now)
    this.#counts.packed++
    const repairedMs = read.isForUpdate ? 0 : undefined
    read.client.reply(
      read.id,
      resultOfRead(read, shownTo(read, record), this.#deps.merges, requestTimeOf(now), repairedMs),
    )
  }

  /**
   * Gives up the reads that are at their deadline, and queries one more replica for the others if that is due. If none is
   * left, a read waits until it is time to resend.
   */
  #wake(run: ReadRun, now: Now): void {
    const nowMs = now.monotonicMs
    const isLate = nowMs >= run.hedgeAtMs
    const isFirstHedge = isLate && !run.isHedged
    run.isHedged ||= isLate
    const resendAtMs = run.beganAtMs + this.#deps.config.resendIntervalMs
    let deadlineMs = Number.POSITIVE_INFINITY
    let hasHedged = false
    for (const [i, read] of run.reads.entries()) {
      if (read === undefined) continue
      if (isFirstHedge) this.#reportLate(run, i, nowMs - run.beganAtMs)
      const hasUnqueried = run.queried[i] !== run.routes[i]!.membersMask
      if (nowMs >= read.deadlineMs || (!hasUnqueried && nowMs >= resendAtMs)) {
        this.#leave(run, i, now)
        continue
      }
      deadlineMs = Math.min(deadlineMs, read.deadlineMs)
      if (!isLate || !hasUnqueried) continue
      hasHedged = true
      this.#gets.hedges++
      this.#queryBest(run, i)
    }
    if (isLate) run.hedgeAtMs = Math.ceil(hasHedged ? nowMs + this.#gets.hedgeDelayMs : resendAtMs)
    run.wakeAtMs = Math.min(run.hedgeAtMs, Math.ceil(deadlineMs))
  }

  #reportLate({ routes, queried, responded }: ReadRun, i: number, waitedMs: number): void {
    for (const [index, member] of routes[i]!.members.entries())
      if (queried[i]! & ~responded[i]! & (1 << index)) this.#deps.peers.of(member)?.onLate(waitedMs)
  }

  #end(run: ReadRun, i: number): void {
    invariant(run.reads[i] !== undefined, 'read %s of a run must end only once', i)
    // An unanswered block still refers to the run.
    run.reads[i] = run.records[i] = undefined
    run.size--
    this.size--
  }

  #leave(run: ReadRun, i: number, now: Now): void {
    const read = run.reads[i]!
    this.#end(run, i)
    this.#startGeneral(read, now)
  }

  onDurable(now: Now): void {
    const { store, self } = this.#deps
    for (const run of this.#runs) {
      const { unsynced } = run
      if (unsynced === undefined) continue
      run.unsynced = unsynced.filter(([, lsn]) => lsn > store.durableTicket)
      for (const [i, lsn] of unsynced)
        if (lsn <= store.durableTicket && run.reads[i] !== undefined) this.#count(run, i, self, now)
    }
  }

  /** Gives up the reads whose partition has a new replica set. */
  onTopology(now: Now): void {
    this.#leaveIf(now, ({ partition, replicaEpoch }) => this.#deps.routes.replicaEpochOf(partition) !== replicaEpoch)
  }

  onDisconnected(member: MemberNumber, now: Now): void {
    this.#leaveIf(now, (route, awaited) => (bitOf(route, member) & awaited) !== 0)
  }

  #leaveIf(now: Now, test: (route: Route, awaited: number) => boolean): void {
    for (const run of this.#runs)
      for (const [i, read] of run.reads.entries())
        if (read !== undefined && test(run.routes[i]!, run.queried[i]! & ~run.responded[i]!)) this.#leave(run, i, now)
  }

  /** Ends a turn: queues its blocks, and computes `wakeAtMs`. */
  flush(now: Now): void {
    const runs = this.#runs
    let wakeAtMs = this.#queued.length > 0 ? 0 : Number.POSITIVE_INFINITY
    let kept = 0
    for (const run of runs) {
      if (run.size === 0) continue
      runs[kept++] = run
      if (run.wakeAtMs < wakeAtMs) wakeAtMs = run.wakeAtMs
    }
    // Unlike setting `length`, `pop` keeps the array's capacity.
    while (runs.length > kept) runs.pop()
    this.wakeAtMs = wakeAtMs
    this.#blocks.flush(now.monotonicMs)
  }
}

/** Returns the record that a replica has if it returns none. */
const offeredRecord = ({ offers, records }: ReadRun, i: number): Uint8Array | undefined =>
  offers[i] === offer.nothing ? undefined : records[i]

/** Whether all replicas so far have shown this record. The first one is kept. */
function agrees({ records }: ReadRun, i: number, record: Uint8Array | undefined): boolean {
  const first = records[i]
  if (first === unseen) records[i] = record
  return (
    first === unseen || record === first || (record !== undefined && first !== undefined && sameBytes(record, first))
  )
}
