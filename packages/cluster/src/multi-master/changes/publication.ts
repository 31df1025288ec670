import { wallMsOf } from '@caskade/engine'
import type { ColdReceiver, SendCold } from '../../port/cold-messages.js'
import type { HistoryJournal } from '../../port/history-journal.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { marksPartition } from '../../store/replica-store.js'
import { storeErrorOf } from '../../store/store-error.js'
import { hashRecord } from '../convergence/hash-tree.js'
import type { PackedReads } from '../packed/packed-reads.js'
import { hash } from '../record/bytes-hash.js'
import { recordTimestampMs } from '../record/read-record.js'
import type { ChangeMarks } from '../replication/local-replica.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { replyStatus } from '../replication/reply-status.js'
import type { RoutingTable } from '../replication/route.js'
import { bucketOfKey, clientKeyOf } from '../replication/stored-key.js'
import { EarlyMarks } from './early-marks.js'
import {
  allBuckets,
  cellOf,
  decodeMarkingState,
  encodeMarkingState,
  type MarkedRecord,
  markType,
  owedResetName,
  readConfirmations,
  readMarkedRecords,
  resetKey,
  stateKey,
  writeConfirmation,
} from './mark-format.js'
import { MarkMessages } from './mark-messages.js'
import { markRecordsAfter } from './mark-scan.js'
import { MarkSender } from './mark-sender.js'
import { Marks } from './marks.js'
import { resetKeyOf } from './published-state.js'
import { Publisher } from './publisher.js'

/** Interval of the upkeep: deleting unused slots, and repeating writes that have failed. */
const upkeepMs = 1000
const answerTimeoutMs = 500

/**
 * The publication of multi-master changes on one node, from when the history is switched on until it is switched off
 * (docs/internals/cluster/publication.md). It connects the marks with their sender and the publisher, answers the
 * queries of other replicas, and keeps track of which records the marks cover.
 */
export class Publication implements ChangeMarks, ColdReceiver {
  copied: ChangeMarks['copied']
  readonly publisher: Publisher
  readonly #deps: MultiMasterDeps
  readonly #marks: Marks
  readonly #earlyMarks: EarlyMarks
  readonly #sender: MarkSender
  readonly #messages: readonly MarkMessages[]
  readonly #confirmations: MarkMessages
  readonly #answers: MarkMessages
  /** See `MarkingState`. It is Infinity until the next tick knows the time. */
  #trustedAfterMs = Number.POSITIVE_INFINITY
  #scanAfterMs: number | undefined
  #scan: Iterator<boolean> | undefined
  #isScanPaused = false
  #isStateStored = false
  /** Whether the stored marks may be damaged or incomplete. */
  #isInDoubt = false
  /** The keys of the resets that have no mark yet, because the store has failed. Each is there once, under its text. */
  readonly #owedResets = new Map<string, Uint8Array>()
  #upkeepAtMs = 0

  /** `scanAfterMs` applies if this node has not been marking: it may have unmarked changes after that time. */
  constructor(deps: MultiMasterDeps, reads: PackedReads, send: SendCold, scanAfterMs: number | undefined) {
    this.#deps = deps
    const marks = new Marks(deps.store, deps.config.marksInMemoryMax)
    const queries = new MarkMessages(deps, markType.query, send)
    const requests = new MarkMessages(deps, markType.request, send)
    this.#marks = marks
    this.#earlyMarks = new EarlyMarks(marks)
    this.#confirmations = new MarkMessages(deps, markType.published, send)
    this.#answers = new MarkMessages(deps, markType.unmarked, send)
    this.#messages = [queries, requests, this.#confirmations, this.#answers]
    this.publisher = new Publisher(deps, reads, this.#confirm)
    this.#sender = new MarkSender(deps, { marks, publisher: this.publisher, reads, queries, requests })
    this.#scanAfterMs = scanAfterMs
    if (storeErrorOf(() => this.#load()) === undefined) return
    this.#isInDoubt = true
    this.#oweResets([allBuckets])
  }

  #load(): void {
    const stored = this.#deps.store.get(marksPartition, stateKey)
    const state = stored && decodeMarkingState(stored)
    if (state !== undefined) this.#scanAfterMs = state.scanAfterMs
    this.#marks.load()
    if (this.#deps.store.getMeta(owedResetName) !== undefined) {
      this.#isInDoubt = true
      this.#oweResets([allBuckets])
    }
    if (state === undefined) return
    this.#trustedAfterMs = state.trustedAfterMs
    this.#isStateStored = true
  }

  // What the local replica reports and asks

  beforeWrite(partition: number, key: Uint8Array, record: Uint8Array | undefined, mayUseReserve: boolean): void {
    const marks = this.#marks
    if (record === undefined || this.copied?.record !== record) marks.add(partition, key, record, mayUseReserve)
    else if (!this.copied.isPublished || marks.find(partition, key) !== undefined)
      marks.add(
        partition,
        key,
        record,
        mayUseReserve,
        Math.min(marks.wallMs || Number.POSITIVE_INFINITY, recordTimestampMs(record)),
      )
  }

  isUnpublished(partition: number, key: Uint8Array, record: Uint8Array): boolean {
    const stampMs = recordTimestampMs(record)
    if (this.#isInDoubt || (this.#scanAfterMs !== undefined && stampMs > this.#scanAfterMs)) return true
    // A snapshot may have missed a record from before the marks, unless all replicas have it.
    // A new replica has no repaired time, but has got the marks of its source.
    const repairedMs = this.#deps.local.watermarks.repairedMs[partition]!
    if (repairedMs > 0 && stampMs > repairedMs && stampMs <= this.#trustedAfterMs) return true
    let isMarked = true
    storeErrorOf(() => {
      isMarked = this.#marks.has(partition, key)
    })
    return isMarked
  }

  reset(buckets: readonly number[] = [allBuckets]): void {
    this.#oweResets(buckets)
    storeErrorOf(() => this.#markResets())
  }

  #oweResets(buckets: readonly number[]): void {
    for (const bucket of buckets) {
      const key = bucket === allBuckets ? resetKey : resetKeyOf(this.#deps.routes.topology, bucket)
      this.#owedResets.set(key.join(), key)
    }
  }

  #markResets(): void {
    for (const [text, key] of this.#owedResets) {
      this.#marks.add(0, key, undefined, true)
      this.#owedResets.delete(text)
    }
  }

  onDamage(hasLostWrites: boolean): void {
    this.#isInDoubt = true
    this.#upkeepAtMs = 0
    if (hasLostWrites) this.#onLostMarks()
  }

  #onLostMarks(): void {
    this.#trustedAfterMs = Number.POSITIVE_INFINITY
    this.#isStateStored = false
    this.#oweResets([...new Set(this.#marks.spilled.groups.values().map(({ bucket }) => bucket))])
  }

  // Status

  /** Returns the wall-clock time of each bucket's oldest unpublished change. Resets and a scan count as `allBuckets`. */
  oldestByBucket(): Map<number, number> {
    const oldest = this.#marks.oldestByBucket()
    const resetMs = this.#owedResets.size > 0 ? this.#marks.wallMs : Number.POSITIVE_INFINITY
    const sinceMs = Math.min(oldest.get(allBuckets) ?? Number.POSITIVE_INFINITY, this.#unscannedSinceMs, resetMs)
    return Number.isFinite(sinceMs) ? oldest.set(allBuckets, sinceMs) : oldest
  }

  /** The history needs no changes from before its beginning. */
  get #unscannedSinceMs(): number {
    const { routes, config } = this.#deps
    const historyMs = wallMsOf(routes.topology.catalog!.value.history!.since) - config.clockSkewMaxMs
    return Math.max(this.#scanAfterMs ?? Number.POSITIVE_INFINITY, historyMs)
  }

  /** Whether changes of the bucket's selected client keys may be unpublished. */
  hasMarks(bucket: number, isSelected: (key: Uint8Array) => boolean): boolean {
    const { all, spilled } = this.#marks
    return (
      this.#scanAfterMs !== undefined ||
      spilled.groups.values().some((group) => group.bucket === bucket) ||
      all.some(({ key }) => bucketOfKey(key) === bucket && isSelected(clientKeyOf(key)))
    )
  }

  // Messages

  receive(_: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member === 0) return
    if (type === markType.published) return void readConfirmations(body, this.#sender.confirm)
    if (type === markType.unmarked)
      return void readConfirmations(body, (cell, high, low) => this.#sender.noteUnmarked(member, cell, high, low))
    for (const marked of readMarkedRecords(body, this.#deps.routes.topology.partitions))
      if (type === markType.request) this.publisher.add(marked, member)
      else this.#answer(member, marked, now.monotonicMs + answerTimeoutMs)
  }

  /** Answers a query if this node has the same record, and has cleared its mark. */
  #answer(member: MemberNumber, marked: MarkedRecord, deadlineMs: number): void {
    const { loads, local } = this.#deps
    const { partition, key, high, low } = marked
    if (this.#marks.find(partition, key) !== undefined) return
    if (loads.mustWait(partition, key))
      return void loads.postpone(key, 0, deadlineMs, (now) => {
        if (now.monotonicMs < deadlineMs) this.#answer(member, marked, deadlineMs)
      })
    if (local.read(partition, key) !== replyStatus.ok) return
    const record = local.record!
    hashRecord(key, record)
    const isSame = hash[0] === high && hash[1] === low
    if (isSame && recordTimestampMs(record) > this.#trustedAfterMs && !this.isUnpublished(partition, key, record))
      writeConfirmation(this.#answers.to(member), cellOf(partition, key), high, low)
  }

  readonly #confirm = (member: MemberNumber, cell: number, high: number, low: number): void => {
    if (member === this.#deps.self) this.#sender.confirm(cell, high, low)
    else writeConfirmation(this.#confirmations.to(member), cell, high, low)
  }

  // Timers and topologies

  /** Forgets the marks in memory, so that the reads in flight end without an effect. */
  close(): void {
    for (const mark of this.#marks.all) this.#marks.clear(mark)
  }

  adopt(before: RoutingTable): void {
    this.publisher.adopt()
    this.#sender.adopt(before)
  }

  /** The time of the next `onTimer`. Without a journal, it does only the upkeep. */
  wakeAtMs(hasJournal: boolean): number {
    const needsUpkeep =
      !this.#isStateStored || this.#isInDoubt || this.#owedResets.size > 0 || this.#scanAfterMs !== undefined
    if (this.#isScanning || this.#messages.some(({ isEmpty }) => !isEmpty)) return 0
    const upkeepAtMs = needsUpkeep || this.#marks.hasUnusedSlots ? this.#upkeepAtMs : Number.POSITIVE_INFINITY
    return hasJournal ? Math.min(upkeepAtMs, this.#sender.wakeAtMs, this.publisher.wakeAtMs) : upkeepAtMs
  }

  onTimer(now: Now, journal: HistoryJournal | undefined): void {
    this.#marks.setTime(now.wallMs)
    this.#earlyMarks.onTimer(now)
    if (now.monotonicMs >= this.#upkeepAtMs) {
      this.#upkeepAtMs = now.monotonicMs + upkeepMs
      storeErrorOf(() => this.#upkeep(now))
    }
    if (this.#isScanning) this.#stepScan()
    if (journal !== undefined) {
      this.#sender.onTimer(now, journal)
      this.publisher.onTimer(now, journal)
    }
    for (const messages of this.#messages) messages.flush()
  }

  #upkeep(now: Now): void {
    const { store, config } = this.#deps
    if (this.#isInDoubt || this.#marks.spilled.isDamaged) this.#repairMarks()
    this.#markResets()
    if (!Number.isFinite(this.#trustedAfterMs) && now.guessMs === undefined)
      this.#trustedAfterMs = now.wallMs + config.clockSkewMaxMs
    if (!this.#isStateStored && Number.isFinite(this.#trustedAfterMs)) {
      const state = { trustedAfterMs: this.#trustedAfterMs, scanAfterMs: this.#scanAfterMs }
      store.putReserved(marksPartition, stateKey, encodeMarkingState(state))
      this.#isStateStored = true
    }
    if (this.#scanAfterMs !== undefined)
      this.#scan ??= markRecordsAfter(this.#deps, this.#marks, this.#scanAfterMs, this.#unscannedSinceMs, () =>
        this.reset(),
      )
    this.#isScanPaused = false
    this.#marks.cleanSlots()
  }

  /** Discards the stored marks if some are unreadable, and stores those in memory again. */
  #repairMarks(): void {
    const { store } = this.#deps
    // There may be too many spilled marks to read them at once, so their damage is found by the sweeps.
    if (storeErrorOf(() => new Marks(store, 1).load()) !== undefined || this.#marks.spilled.isDamaged) {
      this.#onLostMarks()
      // A crash before the marks are stored again would lose the resets among them.
      store.putMeta(owedResetName, new Uint8Array(0))
      store.dropPartition(marksPartition)
      this.#marks.spilled.forget()
    }
    this.#markResets()
    this.#marks.rewrite()
    store.removeMeta(owedResetName)
    this.#isInDoubt = false
  }

  get #isScanning(): boolean {
    return this.#scan !== undefined && !this.#isScanPaused
  }

  #stepScan(): void {
    const step = this.#scan!.next()
    if (step.done) [this.#scan, this.#scanAfterMs, this.#isStateStored] = [undefined, undefined, false]
    else this.#isScanPaused = !step.value
  }
}
