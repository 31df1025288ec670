import { ownedCopy } from '@caskade/engine'
import { reads as engineReads } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { BlockEntries, type BlockEntry, type BlockException, blockEntriesMax } from '../../wire/block-messages.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { requesterKind } from '../../wire/replication-messages.js'
import { hasHead, withShortValues } from '../record/read-record.js'
import { checkRecord } from '../record/record-format.js'
import type { Leaves } from '../replication/local-replica.js'
import type { Messenger } from '../replication/messenger.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { RecordPrefetch } from '../replication/record-prefetch.js'
import { checkReplicaSet, type Replica } from '../replication/replica.js'
import { replyStatus } from '../replication/reply-status.js'
import {
  bucketOfKey,
  bucketOfKeyAt,
  keyBytesMax,
  keyHeadBytes,
  leafAt,
  leafOfKeyAt,
} from '../replication/stored-key.js'
import { BlindWrites } from './blind-writes.js'

/** Limit on the records in one reply. The sender asks for further ones on the general path. */
const repliedBytesMax = 1 << 20

/** The reply to a block, while its entries are being served. */
interface Answer {
  readonly from: MemberNumber
  readonly requester: number
  readonly id: number
  readonly exceptions: BlockException[]
  recordBytes: number
  /** The LSN that must be durable before the reply is sent. */
  lsn: number
  /** Number of entries that wait for the disk, plus one while the block is being read. */
  waiting: number
}

const shownTo = ({ isHeadOnly }: BlockEntry, record: Uint8Array): Uint8Array =>
  isHeadOnly ? withShortValues(record) : record

/**
 * Serves the blocks of other nodes. An entry whose hash tree leaf is the sender's needs no lookup, and is served in
 * place. Any other is decoded and goes to `Replica`. It replies once, when all entries are served and their records are
 * durable.
 */
export class PackedReplica {
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #replica: Replica
  readonly #entries = new BlockEntries()
  readonly #blind: BlindWrites
  readonly #records: RecordPrefetch
  /** For each entry, its bucket's `n`, or 0 if the sender has sent no leaf or has another replica set. */
  readonly #replicaCounts = new Int32Array(blockEntriesMax)
  /** For each entry, the index of its leaf in `Leaves.hashes`. */
  readonly #leafAts = new Int32Array(blockEntriesMax)
  /** Keeps the reads of `#findLeaves` from being optimized away. */
  readonly #touched = new Int32Array(1)

  constructor(deps: MultiMasterDeps, messenger: Messenger, replica: Replica) {
    this.#deps = deps
    this.#messenger = messenger
    this.#replica = replica
    this.#records = new RecordPrefetch(deps)
    this.#blind = new BlindWrites(deps, replica, this.#entries)
  }

  /**
   * Serves the block at which the reader stands, and returns the number of its entries. `requester` tells reads from
   * writes.
   *
   * @throws MalformedFrameError or RecordError, in which case no entry is served
   */
  onBlock(from: MemberNumber, requester: number, reader: ByteReader, now: Now): number {
    const answer: Answer = { from, requester, id: reader.u32(), exceptions: [], recordBytes: 0, lsn: 0, waiting: 1 }
    const entries = this.#entries
    entries.read(reader)
    for (let i = 0; i < entries.count; i++) {
      const keyBytes = entries.keyEnds[i]! - entries.keyStarts[i]! - keyHeadBytes
      if (keyBytes < 1 || keyBytes > keyBytesMax)
        throw new MalformedFrameError(
          entries.keyStarts[i]!,
          `an entry has the invalid key length of ${Math.max(keyBytes, 0)} bytes`,
        )
    }
    this.#findLeaves()
    if (requester === requesterKind.minter) this.#serveWrites(answer, now)
    else this.#serveReads(answer, now)
    this.#settle(answer)
    return entries.count
  }

  #findLeaves(): void {
    const { routes } = this.#deps
    const entries = this.#entries
    const { source, count, partitions, keyStarts, replicaEpochs } = entries
    const replicaCounts = this.#replicaCounts
    const leafAts = this.#leafAts
    for (let i = 0; i < count; i++) {
      const partition = partitions[i]!
      const bucket = routes.bucketByNumber(bucketOfKeyAt(source, keyStarts[i]!))
      const isComparable =
        entries.hasLeaf(i) && checkReplicaSet(this.#deps, bucket, partition, replicaEpochs[i]!, true) === replyStatus.ok
      replicaCounts[i] = isComparable ? bucket!.n : 0
      leafAts[i] = leafAt(partition, leafOfKeyAt(source, keyStarts[i]!))
    }
    // Load the leaves in a loop of their own, so that their cache misses overlap.
    let touched = 0
    for (let i = 0; i < count; i++) touched ^= this.#leavesOf(i)?.hashes[leafAts[i]!] ?? 0
    this.#touched[0] = touched
  }

  /** Returns the leaves for the entry, if they are known. An earlier entry may have found its partition damaged. */
  #leavesOf(i: number): Leaves | undefined {
    const n = this.#replicaCounts[i]!
    return n === 0 ? undefined : this.#deps.local.leavesOf(this.#entries.partitions[i]!, n)
  }

  /** Returns the entry's leaves if its own has the sender's hash, so that this node has the record that the sender had. */
  #sameLeaves(i: number): Leaves | undefined {
    const leaves = this.#leavesOf(i)
    const at = this.#leafAts[i]!
    const sent = this.#entries.leaves
    if (leaves === undefined) return undefined
    return leaves.hashes[at] === sent[4 * i] && leaves.hashes[at + 1] === sent[4 * i + 1] ? leaves : undefined
  }

  /** Confirms the reads whose leaves are the sender's without decoding them, and then looks up the others. */
  #serveReads(answer: Answer, now: Now): void {
    const { local } = this.#deps
    const entries = this.#entries
    const { source } = entries
    const others: number[] = []
    for (let i = 0; i < entries.count; i++) {
      const partition = entries.partitions[i]!
      const keyStart = entries.keyStarts[i]!
      if (this.#sameLeaves(i) !== undefined && !this.#replica.isUnverified(partition, bucketOfKeyAt(source, keyStart)))
        answer.lsn = Math.max(answer.lsn, local.lsnOfLeaf(partition, leafOfKeyAt(source, keyStart)))
      else others.push(i)
    }
    for (let at = 0, prefetchedTo = 0; at < others.length; at++) {
      // Most reads offer a head, with which their record is only compared: see `#read`.
      if (at === prefetchedTo) prefetchedTo = this.#prefetch(others, at, entries.hasRecord(others[at]!))
      this.#serve(answer, entries.decode(others[at]!, answer.requester), now)
    }
  }

  /** Serves the writes in their order. Adjacent ones whose leaves are the sender's are stored in one batch. */
  #serveWrites(answer: Answer, now: Now): void {
    const entries = this.#entries
    const blind = this.#blind
    const records: Uint8Array[] = []
    for (let i = 0; i < entries.count; i++) checkRecord(records[records.push(entries.record(i)) - 1]!)
    for (let i = 0, prefetchedTo = 0; i < entries.count; i++) {
      if (blind.isFull) this.#commitBlind(answer, now)
      const leaves = this.#sameLeaves(i)
      if (leaves !== undefined && blind.add(i, records[i]!, leaves, now)) continue
      this.#commitBlind(answer, now)
      if (i >= prefetchedTo) prefetchedTo = this.#prefetch(undefined, i, false)
      this.#serve(answer, this.#entries.decode(i, answer.requester), now)
    }
    this.#commitBlind(answer, now)
  }

  #commitBlind(answer: Answer, now: Now): void {
    const { first, count } = this.#blind
    if (count === 0) return
    const status = this.#blind.commit()
    if (status === replyStatus.ok) answer.lsn = this.#deps.store.ticket
    // On a full disk, a deletion may still use the reserved space.
    else if (status === replyStatus.diskFull)
      for (let i = first; i < first + count; i++) this.#serve(answer, this.#entries.decode(i, answer.requester), now)
    else for (let i = first; i < first + count; i++) this.#refuse(answer, i, status)
  }

  /**
   * Prefetches the records for one batch of the entries with these `indexes`, or of all, beginning at `from`. Returns
   * where the batch ends.
   */
  #prefetch(indexes: readonly number[] | undefined, from: number, arePlain: boolean): number {
    const { source, count, partitions, keyStarts, keyEnds } = this.#entries
    const end = indexes?.length ?? count
    let at = from
    for (let hasCapacity = true; hasCapacity && at < end; at++) {
      const i = indexes?.[at] ?? at
      hasCapacity = this.#records.add(partitions[i]!, 0, source, keyStarts[i]!, keyEnds[i]!)
    }
    this.#records.run(arePlain)
    return at
  }

  #serve(answer: Answer, entry: BlockEntry, now: Now): void {
    const isWrite = entry.requester === requesterKind.minter
    // Only the general path counts the answers of unverified replicas.
    if ((!isWrite || entry.replacesAll) && this.#replica.isUnverified(entry.partition, bucketOfKey(entry.key))) {
      this.#refuse(answer, entry.id, replyStatus.unpacked)
      return
    }
    const isServed = isWrite ? this.#write(answer, entry, now) : this.#read(answer, entry)
    if (isServed) return
    // The entry's bytes point into the network receive buffer.
    const kept = { ...entry, key: new Uint8Array(entry.key), record: entry.record && new Uint8Array(entry.record) }
    answer.waiting++
    this.#deps.loads.postpone(kept.key, kept.record?.length ?? 0, Number.POSITIVE_INFINITY, (later) => {
      this.#serve(answer, kept, later)
      this.#settle(answer)
    })
  }

  /** Compares the local record with the offered head, and returns it if they differ. False means that it is on disk. */
  #read(answer: Answer, entry: BlockEntry): boolean {
    const { local } = this.#deps
    const { partition, key, record: head } = entry
    const werePlain = engineReads.arePlain
    // A record that is only compared needs no checksum.
    engineReads.arePlain = head !== undefined
    let status: number | undefined
    try {
      status = this.#replica.read(entry)
    } finally {
      engineReads.arePlain = werePlain
    }
    if (status === undefined) return false
    const isSame =
      head === undefined
        ? status === replyStatus.absent
        : status === replyStatus.ok && hasHead(shownTo(entry, local.record!), head)
    if (!isSame && head !== undefined && status === replyStatus.ok) status = local.read(partition, key)
    if (status !== replyStatus.ok && status !== replyStatus.absent) this.#refuse(answer, entry.id, status)
    else if (isSame) this.#confirm(answer, entry)
    else this.#return(answer, entry, local.record && shownTo(entry, local.record))
    return true
  }

  #write(answer: Answer, entry: BlockEntry, now: Now): boolean {
    const replicated = { hintFor: 0, record: entry.record!, replacesAll: entry.replacesAll, isRewrite: entry.isRewrite }
    const status = this.#replica.write(entry, replicated, now)
    if (status === undefined) return false
    const competing = status === replyStatus.ok ? this.#replica.competingRecord(entry, replicated) : undefined
    // Only the general path returns the record that makes this replica refuse a rewrite.
    if (status !== replyStatus.ok)
      this.#refuse(answer, entry.id, status === replyStatus.condition ? replyStatus.unpacked : status)
    else if (competing === undefined) this.#confirm(answer, entry)
    else this.#return(answer, entry, competing)
    return true
  }

  #confirm(answer: Answer, { partition, key }: BlockEntry): void {
    answer.lsn = Math.max(answer.lsn, this.#deps.local.lsnOf(partition, key))
  }

  #return(answer: Answer, entry: BlockEntry, record: Uint8Array | undefined): void {
    if (answer.recordBytes + (record?.length ?? 0) > repliedBytesMax) {
      this.#refuse(answer, entry.id, replyStatus.unpacked)
      return
    }
    answer.recordBytes += record?.length ?? 0
    answer.exceptions.push({
      index: entry.id,
      status: replyStatus.ok,
      record: record && ownedCopy(record, 0, record.length),
    })
    this.#confirm(answer, entry)
  }

  #refuse(answer: Answer, index: number, status: number): void {
    answer.exceptions.push({ index, status, record: undefined })
  }

  #settle(answer: Answer): void {
    if (--answer.waiting > 0) return
    if (answer.exceptions.length > 1) answer.exceptions.sort((a, b) => a.index - b.index)
    this.#messenger.blockReply(answer.from, answer, answer.lsn)
  }
}
