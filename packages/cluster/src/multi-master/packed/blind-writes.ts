import type { Now } from '../../port/now.js'
import type { RecordBatch } from '../../store/replica-store.js'
import type { BlockEntries } from '../../wire/block-messages.js'
import { latestSiblingAt } from '../record/read-record.js'
import { readStampLogical, readStampMs, siblingCountOf } from '../record/record-format.js'
import type { Leaves } from '../replication/local-replica.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import type { Replica } from '../replication/replica.js'
import { type ReplyStatus, replyStatus } from '../replication/reply-status.js'
import { bucketOfKeyAt, leafOfKeyAt } from '../replication/stored-key.js'

const batchMax = 64

/**
 * Collects adjacent writes of a block whose hash tree leaves are the sender's, and stores them in one batch without
 * reading the old records. `PackedReplica` owns it, and passes every other write to `Replica`.
 *
 * `add` changes the leaf at once, because the next write may build on it. If the batch fails, `commit` reverts that.
 */
export class BlindWrites implements RecordBatch {
  source: Uint8Array = new Uint8Array(0)
  count = 0
  /** The index in the block of the batch's first write. */
  first = 0
  readonly partitions: Int32Array = new Int32Array(batchMax)
  readonly keyStarts: Int32Array = new Int32Array(batchMax)
  readonly keyEnds: Int32Array = new Int32Array(batchMax)
  readonly records: Uint8Array[] = []
  readonly #keepsKeyEntry = new Uint8Array(batchMax)
  readonly #leaves: Leaves[] = []
  readonly #deps: MultiMasterDeps
  readonly #replica: Replica
  readonly #entries: BlockEntries

  constructor(deps: MultiMasterDeps, replica: Replica, entries: BlockEntries) {
    this.#deps = deps
    this.#replica = replica
    this.#entries = entries
  }

  get isFull(): boolean {
    return this.count === batchMax
  }

  /** Takes entry `i`, whose leaf in `leaves` is the sender's, unless `Replica` could do anything but store its record. */
  add(i: number, record: Uint8Array, leaves: Leaves, now: Now): boolean {
    const { local, loads, handshake, clock } = this.#deps
    const entries = this.#entries
    const latest = latestSiblingAt(record)
    const stampMs = readStampMs(record, latest)
    if (stampMs <= local.watermarks.fencedMs || stampMs < handshake.unreportedBelowMs) return false
    if (this.count === 0 && loads.isThrottling) return false
    if (local.indexes.mayConcern && local.indexes.concerns(entries.key(i))) return false
    if (entries.replacesAll(i) && !this.#mayReplaceAll(i, record, now)) return false
    clock.observe(stampMs, readStampLogical(record, latest), now.wallMs)
    local.onMintedElsewhere(entries.partitions[i]!, record, latest, now.monotonicMs)
    const at = this.count++
    this.first = i - at
    this.source = entries.source
    this.partitions[at] = entries.partitions[i]!
    this.keyStarts[at] = entries.keyStarts[i]!
    this.keyEnds[at] = entries.keyEnds[i]!
    this.records[at] = record
    this.#keepsKeyEntry[at] = entries.keepsKeyEntry(i) ? 1 : 0
    this.#leaves[at] = leaves
    this.#toggleLeaf(at)
    return true
  }

  /** Whether this replica may say that the key has no other sibling. */
  #mayReplaceAll(i: number, record: Uint8Array, now: Now): boolean {
    const { source, partitions, keyStarts } = this.#entries
    const replica = this.#replica
    if (siblingCountOf(record) > 1 || replica.isCheckingDisk(now)) return false
    return !replica.isUnverified(partitions[i]!, bucketOfKeyAt(source, keyStarts[i]!))
  }

  /** Applies the change of a write's leaf, or reverts it. */
  #toggleLeaf(at: number): void {
    const sent = this.#entries.leaves
    const from = 4 * (this.first + at)
    const leaf = leafOfKeyAt(this.source, this.keyStarts[at]!)
    this.#leaves[at]!.xor(this.partitions[at]!, leaf, sent[from]! ^ sent[from + 2]!, sent[from + 1]! ^ sent[from + 3]!)
  }

  /** Stores all writes of the batch or none, and empties it. */
  commit(): ReplyStatus {
    const status = this.#deps.local.putBlindly(this, this.#keepsKeyEntry)
    if (status !== replyStatus.ok) for (let at = 0; at < this.count; at++) this.#toggleLeaf(at)
    for (; this.count > 0; this.count--) this.records.pop()
    return status
  }
}
