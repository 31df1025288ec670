import { invariant } from '@caskade/engine/internal'
import type { HistoryJournal, HistoryWrite } from '../../port/history-journal.js'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { Bucket } from '../../port/topology.js'
import { hashRecord } from '../convergence/hash-tree.js'
import type { PackedReads } from '../packed/packed-reads.js'
import { hash } from '../record/bytes-hash.js'
import { sameBytes } from '../record/merge-records.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { bucketOfKey, leafOfKey } from '../replication/stored-key.js'
import { hasMajority, majorityRead, readBytesMax, readsMaxOf } from './majority-read.js'
import { cellOf, isResetKey, type MarkedRecord } from './mark-format.js'
import { isBeingCopied, isOversized, resetKeyOf, resetWrite, stateWrite, visibleKeys } from './published-state.js'
import { SharedBudget } from './shared-budget.js'
import { groupIdOf } from './spilled-marks.js'

/** Minimum interval between two rounds. Within it, writes to a key merge, and a partition's keys share an entry. */
const roundMs = 100
const batchKeysMax = 256
const batchBytesMax = 1 << 20
/** Beyond this much memory for waiting keys, further ones are dropped. Their marks ask again. */
const queuedBytesMax = 16 << 20
const queuedOverheadBytes = 128

/** A key that waits to be published. */
export interface QueuedKey extends MarkedRecord {
  /** The member that waits for a confirmation of its own hash, or 0 if none does. */
  readonly requester: MemberNumber
  /** Whether the key's read has begun, or is no longer needed. */
  isDone: boolean
}

/** The waiting keys of one partition and bucket. */
interface KeyQueue {
  readonly partition: number
  readonly bucket: number
  readonly keys: QueuedKey[]
}

/** A key of a running batch. */
interface BatchKey {
  readonly key: Uint8Array
  readonly leaf: number
  requests: QueuedKey[] | undefined
  record: Uint8Array | undefined
  hasFailed: boolean
}

/** The keys of a queue that are read together. It is the client of their reads, whose ids are indexes in `keys`. */
class Batch {
  readonly keys: BatchKey[] = []
  bytes = 0
  pendingReads = 0
  readonly queue: KeyQueue
  /** `undefined` for resets, which need no read. */
  readonly bucket: Bucket | undefined
  readonly term: number
  readonly #onRead: (batch: Batch) => void

  constructor(queue: KeyQueue, bucket: Bucket | undefined, term: number, onRead: (batch: Batch) => void) {
    this.queue = queue
    this.bucket = bucket
    this.term = term
    this.#onRead = onRead
  }

  found(id: number, record: Uint8Array | undefined): void {
    this.keys[id]!.record = record
    this.#onRead(this)
  }

  reply(id: number): void {
    this.keys[id]!.hasFailed = true
    this.#onRead(this)
  }

  find(key: Uint8Array): BatchKey | undefined {
    const leaf = leafOfKey(key)
    for (const each of this.keys) if (each.leaf === leaf && sameBytes(each.key, key)) return each
    return undefined
  }
}

/** The batches that become one journal entry. */
interface Entry {
  readonly partition: number
  readonly term: number
  readonly batches: Batch[]
  readonly writes: HistoryWrite[]
  bytes: number
}

/** Tells a member that the history has the record with this hash. */
export type Confirm = (member: MemberNumber, cell: number, high: number, low: number) => void

/**
 * The leader's part of publication (docs/internals/cluster/publication.md). It reads each queued key from a majority,
 * commits the results to the partition's history, and confirms them to the replicas.
 *
 * A partition has one batch at a time for each bucket, and a batch commits only if this node has led since before its
 * reads began. So each state of a key in the history is at least as new as the one before, and no bucket waits for the
 * reads of another. Nothing here is durable, and nothing is retried: the marks do both.
 */
export class Publisher {
  /** Number of states that this node has committed. */
  published = 0
  readonly #deps: MultiMasterDeps
  readonly #reads: PackedReads
  readonly #confirm: Confirm
  /** The queues by `groupIdOf`. Each is in `#waiting` or `#ready`, or has a batch. */
  readonly #queues = new Map<number, KeyQueue>()
  readonly #queuedBytes = new SharedBudget(queuedBytesMax)
  /** The queues that wait for the next round. */
  #waiting: KeyQueue[] = []
  /** For each bucket, the queues that wait only for other batches to end. */
  readonly #ready = new Map<number, KeyQueue[]>()
  /** The batches whose reads have ended. */
  #read: Batch[] = []
  #roundAtMs = 0
  readonly #pendingReads: SharedBudget
  readonly #batchBytes = new SharedBudget(readBytesMax)
  #isVisible: (key: Uint8Array) => boolean

  constructor(deps: MultiMasterDeps, reads: PackedReads, confirm: Confirm) {
    this.#deps = deps
    this.#reads = reads
    this.#confirm = confirm
    this.#pendingReads = new SharedBudget(readsMaxOf(deps))
    this.#isVisible = visibleKeys(deps.routes.topology)
  }

  adopt(): void {
    this.#isVisible = visibleKeys(this.#deps.routes.topology)
  }

  /** Whether the history may get this stored key. A replica decides that by its own topology, which may be newer. */
  publishes(key: Uint8Array): boolean {
    return this.#publishesNow(key) || isBeingCopied(this.#deps.routes.topology, key)
  }

  #publishesNow(key: Uint8Array): boolean {
    return this.#isVisible(key) || isResetKey(key)
  }

  leaderOf(partition: number): MemberNumber {
    return this.#deps.routes.topology.rows[partition]!.at(-1)!.leader
  }

  /** Queues a key, unless too many of its bucket are waiting. */
  add({ partition, key, high, low, bytes }: MarkedRecord, requester: MemberNumber): QueuedKey | undefined {
    const bucket = bucketOfKey(key)
    if (!this.#queuedBytes.hasRoomFor(bucket)) return undefined
    this.#queuedBytes.add(bucket, queuedOverheadBytes + key.length)
    let queue = this.#queues.get(groupIdOf(partition, bucket))
    if (queue === undefined) {
      queue = { partition, bucket, keys: [] }
      this.#queues.set(groupIdOf(partition, bucket), queue)
      this.#waiting.push(queue)
    }
    const queued = { partition, key, high, low, bytes, requester, isDone: false }
    queue.keys.push(queued)
    return queued
  }

  get wakeAtMs(): number {
    if (this.#read.length > 0) return 0
    for (const bucket of this.#ready.keys()) if (this.#hasCapacity(bucket)) return 0
    return this.#waiting.length > 0 ? this.#roundAtMs : Number.POSITIVE_INFINITY
  }

  #hasCapacity(bucket: number): boolean {
    return this.#pendingReads.hasRoomFor(bucket) && this.#batchBytes.hasRoomFor(bucket)
  }

  onTimer(now: Now, journal: HistoryJournal): void {
    if (this.#waiting.length > 0 && now.monotonicMs >= this.#roundAtMs) {
      this.#roundAtMs = now.monotonicMs + roundMs
      for (const queue of this.#waiting) this.#makeReady(queue)
      this.#waiting = []
    }
    for (const [bucket, ready] of this.#ready) {
      let begun = 0
      while (begun < ready.length && this.#hasCapacity(bucket)) this.#begin(ready[begun++]!, now, journal)
      if (begun === ready.length) this.#ready.delete(bucket)
      else ready.splice(0, begun)
    }
    if (this.#read.length > 0) for (const entry of this.#takeEntries(now)) this.#commit(entry, now, journal)
  }

  #makeReady(queue: KeyQueue): void {
    if (this.#ready.get(queue.bucket)?.push(queue) === undefined) this.#ready.set(queue.bucket, [queue])
  }

  #begin(queue: KeyQueue, now: Now, journal: HistoryJournal): void {
    const { partition } = queue
    const term = journal.leadsSince(partition)
    const bucket = this.#deps.routes.bucketByNumber(queue.bucket)
    // A leader that is not serving yet keeps its queue. The marks of dropped keys ask again.
    const isDropped =
      term === 0
        ? this.leaderOf(partition) !== this.#deps.self
        : bucket !== undefined && !hasMajority(this.#deps, partition, bucket)
    if (isDropped) for (const queued of queue.keys.splice(0)) this.#dequeue(queued)
    if (isDropped || term === 0) return void this.#next(queue, false)
    const batch = new Batch(queue, bucket, term, this.#onRead)
    this.#fill(batch)
    this.#batchBytes.add(queue.bucket, batch.bytes)
    if (bucket === undefined || batch.keys.length === 0) return void this.#read.push(batch)
    batch.pendingReads = batch.keys.length
    this.#pendingReads.add(queue.bucket, batch.pendingReads)
    for (const [id, { key }] of batch.keys.entries()) this.#reads.start(majorityRead(batch, id, bucket, key, now), now)
  }

  /** Moves keys from the batch's queue into it. */
  #fill(batch: Batch): void {
    const deps = this.#deps
    const { keys } = batch.queue
    const keysMax = Math.min(batchKeysMax, deps.config.pageRecordsMax, readsMaxOf(deps))
    let taken = 0
    for (; taken < keys.length && batch.keys.length < keysMax && batch.bytes < batchBytesMax; taken++) {
      const queued = keys[taken]!
      const { key, isDone } = queued
      this.#dequeue(queued)
      if (isDone || !this.#publishesNow(key)) continue
      let each = batch.find(key)
      if (each === undefined) {
        each = { key, leaf: leafOfKey(key), requests: undefined, record: undefined, hasFailed: false }
        batch.keys.push(each)
        batch.bytes += key.length + queued.bytes
      }
      if (queued.requester !== 0) each.requests = [...(each.requests ?? []), queued]
    }
    keys.splice(0, taken)
  }

  #dequeue(queued: QueuedKey): void {
    queued.isDone = true
    this.#queuedBytes.add(bucketOfKey(queued.key), -(queuedOverheadBytes + queued.key.length))
  }

  readonly #onRead = (batch: Batch): void => {
    invariant(batch.pendingReads > 0, 'each read of a batch must end once')
    this.#pendingReads.add(batch.queue.bucket, -1)
    if (--batch.pendingReads === 0) this.#read.push(batch)
  }

  /** Turns the batches whose reads have ended into entries. Small batches of a partition share one. */
  #takeEntries(now: Now): Entry[] {
    const entries: Entry[] = []
    const latest = new Map<number, Entry>()
    for (const batch of this.#read) {
      const { partition } = batch.queue
      let entry = latest.get(partition)
      if (entry?.term !== batch.term || entry.bytes >= batchBytesMax) {
        entry = { partition, term: batch.term, batches: [], writes: [], bytes: 0 }
        entries.push(entry)
        latest.set(partition, entry)
      }
      entry.batches.push(batch)
      for (const each of batch.keys) {
        // The records may be larger than the replicas' own, so the others must wait for another entry.
        each.hasFailed ||= entry.bytes > readBytesMax
        const write = each.hasFailed ? undefined : this.#writeOf(each, now)
        if (write === undefined) continue
        entry.writes.push(write)
        entry.bytes += write.value.length
      }
    }
    this.#read = []
    return entries
  }

  #commit({ partition, term, batches, writes }: Entry, now: Now, journal: HistoryJournal): void {
    const done = (isCommitted: boolean): void => {
      if (isCommitted) this.published += writes.length
      for (const batch of batches) {
        this.#batchBytes.add(batch.queue.bucket, -batch.bytes)
        if (isCommitted) for (const each of batch.keys) if (!each.hasFailed) this.#confirmKey(batch, each)
        this.#next(batch.queue, batch.bytes >= batchBytesMax || batch.keys.length >= batchKeysMax)
      }
    }
    if (writes.length === 0) done(true)
    else journal.appendHistory(partition, term, writes, now, done)
  }

  #writeOf({ key, record, requests }: BatchKey, now: Now): HistoryWrite | undefined {
    const { topology } = this.#deps.routes
    if (isResetKey(key)) return resetWrite(topology, key)
    if (!this.#isVisible(key)) return undefined
    if (isOversized(record)) return resetWrite(topology, resetKeyOf(topology, bucketOfKey(key)))
    // The leader's own new write may just not have reached the majority that answered. A requester has checked its own.
    return record === undefined && requests === undefined ? undefined : stateWrite(key, record, now.wallMs)
  }

  #confirmKey({ queue: { partition }, bucket }: Batch, { key, record, requests }: BatchKey): void {
    const cell = cellOf(partition, key)
    if (requests !== undefined)
      for (const { requester, high, low } of requests) this.#confirm(requester, cell, high, low)
    if (record === undefined) return
    hashRecord(key, record)
    const [high, low] = [hash[0]!, hash[1]!]
    for (const member of this.#deps.routes.route(partition, bucket!.n).members) this.#confirm(member, cell, high, low)
  }

  #next(queue: KeyQueue, isBehind: boolean): void {
    if (queue.keys.length === 0) this.#queues.delete(groupIdOf(queue.partition, queue.bucket))
    else if (isBehind) this.#makeReady(queue)
    else this.#waiting.push(queue)
  }
}
