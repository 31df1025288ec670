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
import { isOversized, resetKeyOf, resetWrite, stateWrite, visibleKeys } from './published-state.js'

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

/** A key of a running batch. */
interface BatchKey {
  readonly key: Uint8Array
  readonly leaf: number
  /** `undefined` for the key of a reset, which needs no read. */
  readonly bucket: Bucket | undefined
  requests: QueuedKey[] | undefined
  record: Uint8Array | undefined
  hasFailed: boolean
}

/** The keys that become one journal entry. It is the client of their reads, whose ids are indexes in `keys`. */
class Batch {
  readonly keys: BatchKey[] = []
  bytes = 0
  pendingReads = 0
  readonly partition: number
  readonly term: number
  readonly #onRead: (batch: Batch) => void

  constructor(partition: number, term: number, onRead: (batch: Batch) => void) {
    this.partition = partition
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

/** Tells a member that the history has the record with this hash. */
export type Confirm = (member: MemberNumber, cell: number, high: number, low: number) => void

/**
 * The leader's part of publication (docs/cluster/bucket-changes.md). It reads each queued key from a majority, commits
 * the results to the partition's history, and confirms them to the replicas.
 *
 * A partition has one batch at a time, and a batch commits only if this node has led since before its reads began. So
 * each state of a key in the history is at least as new as the one before. Nothing here is durable, and nothing is
 * retried: the marks do both.
 */
export class Publisher {
  /** Number of states that this node has committed. */
  published = 0
  readonly #deps: MultiMasterDeps
  readonly #reads: PackedReads
  readonly #confirm: Confirm
  /** The waiting keys of each partition. A partition with a queue is in `#waiting` or `#ready`, or has a batch. */
  readonly #queues: (QueuedKey[] | undefined)[]
  #queuedBytes = 0
  /** The partitions that wait for the next round. */
  #waiting: number[] = []
  /** The partitions that wait only for other batches to end. */
  readonly #ready: number[] = []
  /** The batches whose reads have ended. */
  #read: Batch[] = []
  #roundAtMs = 0
  #pendingReads = 0
  #batchBytes = 0
  #isVisible: (key: Uint8Array) => boolean

  constructor(deps: MultiMasterDeps, reads: PackedReads, confirm: Confirm) {
    this.#deps = deps
    this.#reads = reads
    this.#confirm = confirm
    this.#queues = new Array(deps.routes.topology.partitions).fill(undefined)
    this.#isVisible = visibleKeys(deps.routes.topology)
  }

  adopt(): void {
    this.#isVisible = visibleKeys(this.#deps.routes.topology)
  }

  /** Whether the history gets this stored key. A replica decides that by its own topology, which may be newer. */
  publishes(key: Uint8Array): boolean {
    return this.#isVisible(key) || isResetKey(key)
  }

  leaderOf(partition: number): MemberNumber {
    return this.#deps.routes.topology.rows[partition]!.at(-1)!.leader
  }

  /** Queues a key, unless too many are waiting. */
  add({ partition, key, high, low, bytes }: MarkedRecord, requester: MemberNumber): QueuedKey | undefined {
    if (this.#queuedBytes > queuedBytesMax) return undefined
    this.#queuedBytes += queuedOverheadBytes + key.length
    const queued = { partition, key, high, low, bytes, requester, isDone: false }
    if (this.#queues[partition] === undefined) this.#waiting.push(partition)
    this.#queues[partition] ??= []
    this.#queues[partition].push(queued)
    return queued
  }

  get wakeAtMs(): number {
    if (this.#read.length > 0 || (this.#ready.length > 0 && this.#hasCapacity)) return 0
    return this.#waiting.length > 0 ? this.#roundAtMs : Number.POSITIVE_INFINITY
  }

  get #hasCapacity(): boolean {
    return this.#pendingReads < readsMaxOf(this.#deps) && this.#batchBytes < readBytesMax
  }

  onTimer(now: Now, journal: HistoryJournal): void {
    if (this.#waiting.length > 0 && now.monotonicMs >= this.#roundAtMs) {
      this.#roundAtMs = now.monotonicMs + roundMs
      this.#ready.push(...this.#waiting)
      this.#waiting = []
    }
    let begun = 0
    while (begun < this.#ready.length && this.#hasCapacity) this.#begin(this.#ready[begun++]!, now, journal)
    if (begun > 0) this.#ready.splice(0, begun)
    if (this.#read.length === 0) return
    const read = this.#read
    this.#read = []
    for (const batch of read) this.#commit(batch, now, journal)
  }

  #begin(partition: number, now: Now, journal: HistoryJournal): void {
    const queue = this.#queues[partition]!
    const term = journal.leadsSince(partition)
    if (term === 0) {
      // A leader that is not serving yet keeps its queue.
      if (this.leaderOf(partition) !== this.#deps.self) for (const queued of queue.splice(0)) this.#dequeue(queued)
      this.#next(partition, false)
      return
    }
    const batch = new Batch(partition, term, this.#onRead)
    this.#fill(batch, queue)
    this.#batchBytes += batch.bytes
    this.#pendingReads += batch.pendingReads
    if (batch.pendingReads === 0) this.#read.push(batch)
    for (const [id, { key, bucket }] of batch.keys.entries())
      if (bucket !== undefined) this.#reads.start(majorityRead(batch, id, bucket, key, now), now)
  }

  /** Moves keys from the queue into the batch. It skips those without a majority, which would only delay the others. */
  #fill(batch: Batch, queue: QueuedKey[]): void {
    const deps = this.#deps
    const keysMax = Math.min(batchKeysMax, deps.config.pageRecordsMax, readsMaxOf(deps))
    let readable: Bucket | undefined
    let taken = 0
    for (; taken < queue.length && batch.keys.length < keysMax && batch.bytes < batchBytesMax; taken++) {
      const queued = queue[taken]!
      const { key, isDone } = queued
      this.#dequeue(queued)
      if (isDone || !this.publishes(key)) continue
      let each = batch.find(key)
      if (each === undefined) {
        const bucket = deps.routes.bucketByNumber(bucketOfKey(key))
        if (bucket !== undefined && bucket !== readable && !hasMajority(deps, batch.partition, bucket)) continue
        readable = bucket
        each = { key, leaf: leafOfKey(key), bucket, requests: undefined, record: undefined, hasFailed: false }
        batch.keys.push(each)
        batch.bytes += key.length + queued.bytes
        if (bucket !== undefined) batch.pendingReads++
      }
      if (queued.requester !== 0) each.requests = [...(each.requests ?? []), queued]
    }
    queue.splice(0, taken)
  }

  #dequeue(queued: QueuedKey): void {
    queued.isDone = true
    this.#queuedBytes -= queuedOverheadBytes + queued.key.length
  }

  readonly #onRead = (batch: Batch): void => {
    invariant(batch.pendingReads > 0, 'each read of a batch must end once')
    this.#pendingReads--
    if (--batch.pendingReads === 0) this.#read.push(batch)
  }

  #commit(batch: Batch, now: Now, journal: HistoryJournal): void {
    const writes: HistoryWrite[] = []
    let bytes = 0
    for (const each of batch.keys) {
      // The records may be larger than the replicas' own, so the others must wait for another entry.
      each.hasFailed ||= bytes > readBytesMax
      const write = each.hasFailed ? undefined : this.#writeOf(each, now)
      if (write === undefined) continue
      writes.push(write)
      bytes += write.value.length
    }
    const done = (isCommitted: boolean): void => {
      this.#batchBytes -= batch.bytes
      if (isCommitted) this.published += writes.length
      if (isCommitted) for (const each of batch.keys) if (!each.hasFailed) this.#confirmKey(batch.partition, each)
      this.#next(batch.partition, batch.bytes >= batchBytesMax || batch.keys.length >= batchKeysMax)
    }
    if (writes.length === 0) done(true)
    else journal.appendHistory(batch.partition, batch.term, writes, now, done)
  }

  #writeOf({ key, record, requests }: BatchKey, now: Now): HistoryWrite | undefined {
    const { topology } = this.#deps.routes
    if (isResetKey(key)) return resetWrite(topology, key)
    if (!this.#isVisible(key)) return undefined
    if (isOversized(record)) return resetWrite(topology, resetKeyOf(topology, bucketOfKey(key)))
    // The leader's own new write may just not have reached the majority that answered. A requester has checked its own.
    return record === undefined && requests === undefined ? undefined : stateWrite(key, record, now.wallMs)
  }

  #confirmKey(partition: number, { key, bucket, record, requests }: BatchKey): void {
    const cell = cellOf(partition, key)
    if (requests !== undefined)
      for (const { requester, high, low } of requests) this.#confirm(requester, cell, high, low)
    if (record === undefined) return
    hashRecord(key, record)
    const [high, low] = [hash[0]!, hash[1]!]
    for (const member of this.#deps.routes.route(partition, bucket!.n).members) this.#confirm(member, cell, high, low)
  }

  #next(partition: number, isBehind: boolean): void {
    if (this.#queues[partition]!.length === 0) this.#queues[partition] = undefined
    else if (isBehind) this.#ready.push(partition)
    else this.#waiting.push(partition)
  }
}
