import { ownedCopy } from '@caskade/engine'
import { reads as engineReads, withPlainReads } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { type BlockEntry, type BlockException, readEntry } from '../../wire/block-messages.js'
import type { ByteReader } from '../../wire/byte-reader.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { requesterKind } from '../../wire/replication-messages.js'
import { hasHead } from '../record/read-record.js'
import { checkRecord } from '../record/record-format.js'
import type { Messenger } from '../replication/messenger.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { checkTopology, type Replica } from '../replication/replica.js'
import { replyStatus } from '../replication/reply-status.js'
import { keyBytesMax, keyHeadBytes } from '../replication/stored-key.js'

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

/**
 * Serves the blocks of other nodes, each entry by the rules of `Replica`. It replies once, when all entries are served
 * and their records are durable.
 */
export class PackedReplica {
  readonly #deps: MultiMasterDeps
  readonly #messenger: Messenger
  readonly #replica: Replica

  constructor(deps: MultiMasterDeps, messenger: Messenger, replica: Replica) {
    this.#deps = deps
    this.#messenger = messenger
    this.#replica = replica
  }

  /**
   * Serves the block at which the reader stands, and returns the number of its entries. `requester` tells reads from
   * writes.
   *
   * @throws MalformedFrameError or RecordError, in which case no entry is served
   */
  onBlock(from: MemberNumber, requester: number, reader: ByteReader, now: Now): number {
    const answer: Answer = { from, requester, id: reader.u32(), exceptions: [], recordBytes: 0, lsn: 0, waiting: 1 }
    const entries: BlockEntry[] = []
    while (reader.remaining > 0) {
      const entry = readEntry(reader, requester, entries.length)
      const keyBytes = entry.key.length - keyHeadBytes
      if (keyBytes < 1 || keyBytes > keyBytesMax)
        throw new MalformedFrameError(
          reader.position,
          `an entry has the invalid key length of ${Math.max(keyBytes, 0)} bytes`,
        )
      if (requester === requesterKind.minter) checkRecord(entry.record ?? new Uint8Array(0))
      entries.push(entry)
    }
    for (let i = 0, prefetchedTo = 0; i < entries.length; i++) {
      if (i === prefetchedTo) prefetchedTo = this.#prefetch(entries, i)
      this.#serve(answer, entries[i]!, now)
    }
    this.#settle(answer)
    return entries.length
  }

  /** Prefetches the records for one batch of entries, and returns the index at which it ends. */
  #prefetch(entries: readonly BlockEntry[], from: number): number {
    const { store, local } = this.#deps
    if (store.announce === undefined) return entries.length
    const isForWrites = entries[from]!.requester === requesterKind.minter
    let needsRecords = false
    let i = from
    for (let hasCapacity = true; hasCapacity && i < entries.length; i++) {
      const entry = entries[i]!
      const needsRecord = !(isForWrites ? local.canPutBlindly(entry) : local.hasLeaf(entry))
      needsRecords ||= needsRecord
      if (needsRecord || isForWrites) hasCapacity = store.announce(entry.partition, entry.key, 0, entry.key.length)
    }
    // Most reads offer a head, with which their record is only compared: see `#read`.
    withPlainReads(!isForWrites && entries[from]!.record !== undefined, () => store.prefetch!(!needsRecords))
    return i
  }

  #serve(answer: Answer, entry: BlockEntry, now: Now): void {
    const isWrite = entry.requester === requesterKind.minter
    // Only the general path counts the answers of unverified replicas.
    if ((!isWrite || entry.replacesAll) && this.#replica.isUnverified(entry)) {
      this.#refuse(answer, entry, replyStatus.unpacked)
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
    if (local.hasLeaf(entry) && checkTopology(this.#deps, entry, true) === replyStatus.ok) {
      this.#confirm(answer, entry)
      return true
    }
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
      head === undefined ? status === replyStatus.absent : status === replyStatus.ok && hasHead(local.record!, head)
    if (!isSame && head !== undefined && status === replyStatus.ok) status = local.read(partition, key)
    if (status !== replyStatus.ok && status !== replyStatus.absent) this.#refuse(answer, entry, status)
    else if (isSame) this.#confirm(answer, entry)
    else this.#return(answer, entry, local.record)
    return true
  }

  #write(answer: Answer, entry: BlockEntry, now: Now): boolean {
    const replicated = { hintFor: 0, record: entry.record!, replacesAll: entry.replacesAll, isRewrite: entry.isRewrite }
    const status = this.#replica.write(entry, replicated, now)
    if (status === undefined) return false
    const competing = status === replyStatus.ok ? this.#replica.competingRecord(entry, replicated) : undefined
    // Only the general path returns the record that makes this replica refuse a rewrite.
    if (status !== replyStatus.ok)
      this.#refuse(answer, entry, status === replyStatus.condition ? replyStatus.unpacked : status)
    else if (competing === undefined) this.#confirm(answer, entry)
    else this.#return(answer, entry, competing)
    return true
  }

  #confirm(answer: Answer, { partition, key }: BlockEntry): void {
    answer.lsn = Math.max(answer.lsn, this.#deps.local.lsnOf(partition, key))
  }

  #return(answer: Answer, entry: BlockEntry, record: Uint8Array | undefined): void {
    if (answer.recordBytes + (record?.length ?? 0) > repliedBytesMax) {
      this.#refuse(answer, entry, replyStatus.unpacked)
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

  #refuse(answer: Answer, { id: index }: BlockEntry, status: number): void {
    answer.exceptions.push({ index, status, record: undefined })
  }

  #settle(answer: Answer): void {
    if (--answer.waiting > 0) return
    if (answer.exceptions.length > 1) answer.exceptions.sort((a, b) => a.index - b.index)
    this.#messenger.blockReply(answer.from, answer, answer.lsn)
  }
}
