import type { RecordLog } from '@caskade/engine'
import { isShortage } from '../store/store-error-policy.js'
import type { Entry, EntryId } from '../strong/journal/entry.js'
import {
  journalVersion,
  readEntry,
  replayRecord,
  writeEntry,
  writePowerLoss,
  writeReserved,
  writeState,
  writeStoreSequence,
  writeTimeFloor,
  writeVersion,
} from '../strong/journal/journal-format.js'
import { JournalReplay } from '../strong/journal/journal-replay.js'
import type { JournalStorage, PartitionState, StoredPartition } from '../strong/journal/journal-storage.js'
import { PartitionJournal } from '../strong/journal/partition-journal.js'
import { recordStoreLoss, type StoreLoss, storeLossOf } from '../strong/journal/store-loss.js'
import { JournalRecords, offsetAfter } from './journal-records.js'

export interface LogJournalOptions {
  /** Called when `syncedLsn` has advanced. */
  readonly onSynced: () => void
  /** Called after a failed fsync. No further write becomes durable, and the log accepts no more records. */
  readonly onSyncFailed: (error: unknown) => void
}

/** The store's latest sequence number, and the one up to which it is fsynced. */
export interface StoreSequences {
  readonly sequence: number
  readonly syncedSequence: number
}

/**
 * The `JournalStorage` on top of an engine `RecordLog`: one log holds the journals of all strong partitions on this
 * node. `openStrongDisk` creates it, and the replication code writes to it.
 *
 * After a power loss, the store may contain writes whose entries the log has lost. The log therefore records the
 * store's sequence number with each commit, and before the store flushes its own write-ahead log (`syncStoreSequence`).
 * Recovery rolls the store back to `storeSequence`, and reapplies the entries after the last saved state. The same
 * sequence records reveal when the store has lost writes (`compare`).
 */
export class LogJournal implements JournalStorage {
  readonly hadPowerLoss: boolean
  reservedTime: number
  timeFloorMs: number
  /** The format version of the log. `compare` raises it, or `markRecovered` if the log is corrupt. */
  version: number
  /**
   * Whether the journal contained neither a partition's state nor a sequence number of the record store when it was
   * opened.
   */
  readonly isEmpty: boolean
  committedLsn = 0
  /** Whether the log was found corrupt at startup. `openStrongDisk` sets it after the replay. */
  isDamaged = false
  /** Error messages of the corruptions found in the log so far. */
  readonly damages: ReadonlySet<string>
  readonly #log: RecordLog
  readonly #options: LogJournalOptions
  #stored: readonly StoredPartition[]
  readonly #records: JournalRecords
  #begin = 0
  #syncing = 0
  /** The record store's sequence number, as last written to the journal. */
  #sequence: number
  #syncedSequence: number
  /**
   * The record store whose sequence numbers this journal logs. It is `undefined` until `compare` has checked the store
   * for lost writes, or, if the journal is corrupt, until `markRecovered` is called.
   */
  #store: StoreSequences | undefined
  /**
   * Holds the record store in place of `#store` while the journal is corrupt, so that the store's sequence numbers are
   * not logged yet. `markRecovered` moves it to `#store` once the partitions are marked as damaged in the journal.
   */
  #heldStore: StoreSequences | undefined

  constructor(log: RecordLog, options: LogJournalOptions, damages: ReadonlySet<string> = new Set()) {
    this.damages = damages
    this.#log = log
    this.#options = options
    const replay = new JournalReplay(this)
    this.#records = new JournalRecords(log)
    this.#records.replay((reader, offset) => replayRecord(reader, offset, replay))
    this.version = replay.version
    this.#sequence = replay.storeSequence ?? 0
    this.reservedTime = replay.reservedTime
    this.timeFloorMs = replay.timeFloorMs
    this.hadPowerLoss = log.lostUnsynced || replay.hadPowerLoss
    // Append a power loss record now, so that the first commit includes it. After that commit, the log itself
    // (`log.lostUnsynced`) would not report the power loss to the next start.
    if (log.lostUnsynced) this.#recordPowerLoss(true)
    this.#stored = [...replay.result()]
    this.isEmpty = this.#stored.length === 0 && replay.storeSequence === undefined
    // A version 1 journal may not record up to which sequence number the record store was fsynced. In that case, count
    // all of the store's writes as fsynced, or none if there was a power loss.
    this.#syncedSequence = replay.syncedSequence ?? (this.hadPowerLoss ? 0 : this.#reachedSequence)
  }

  /**
   * The highest sequence number that the record store is known to have written. If the journal has `MAX_SAFE_INTEGER`
   * for it, the number is unknown, and the result is 0.
   */
  get #reachedSequence(): number {
    return this.#sequence === Number.MAX_SAFE_INTEGER ? 0 : this.#sequence
  }

  /**
   * Compares the record store's sequence number with those in the journal, and returns what the store has lost. Call it
   * once after opening the store, followed by `syncStoreSequence`.
   */
  compare(store: StoreSequences, wasRepaired: boolean): StoreLoss | undefined {
    const loss = storeLossOf(
      { reached: this.#reachedSequence, synced: this.#syncedSequence },
      store.sequence,
      wasRepaired,
    )
    if (this.isDamaged) {
      // The journal is corrupt, so append nothing until the partitions have been marked as damaged in it. A record
      // appended earlier could hide the corruption, and after a crash the next start would find neither the corruption
      // nor those marks.
      this.#heldStore = store
      return loss
    }
    if (this.version < journalVersion) this.#writeVersion()
    if (loss !== undefined) this.#stored = recordStoreLoss(this, this.#stored, loss)
    this.#trackStore(store)
    return loss
  }

  #trackStore(store: StoreSequences): void {
    this.#syncedSequence = Math.min(this.#syncedSequence, store.sequence)
    this.#store = store
    this.#writeSequence(store.sequence)
  }

  #writeVersion(): void {
    writeVersion(this.#records.begin())
    this.#records.end()
    this.version = journalVersion
  }

  /** Verifies the log's checksums, yielding the size of each record in bytes. Any corruption is added to `damages`. */
  *check(): Iterable<number> {
    const last = this.lsn
    for (const { place: offset, start, end } of this.#log.records()) {
      if (offset >= last) return
      yield end - start
    }
  }

  /** Verifies the log's file structure (see `RecordLog.verifyStructure`). */
  verifyStructure(): ReturnType<RecordLog['verifyStructure']> {
    return this.#log.verifyStructure()
  }

  /**
   * Initializes a new log for a store that already has records. Each partition treats its existing records as the state
   * after log entry 1, so other replicas can get them only through a snapshot. `time` is the latest hybrid time that
   * the store has used.
   */
  adoptRecords(partitions: number, time = 0): void {
    const first = { number: 1, term: 0 }
    const state = {
      promisedTerm: 0,
      hasIntactLog: true,
      applied: first,
      commit: 1,
      time,
      last: 1,
      partial: false,
      damaged: false,
    }
    this.#stored = Array.from({ length: partitions }, (_, partition) => {
      this.save(partition, state)
      const journal = new PartitionJournal(this)
      journal.reset(first)
      return { partition, state, commit: 1, journal }
    })
  }

  markDamaged(): void {
    this.isDamaged = true
  }

  markRecovered(): void {
    if (this.version < journalVersion) this.#writeVersion()
    if (this.hadPowerLoss) this.#recordPowerLoss(false)
    if (this.#heldStore !== undefined) this.#trackStore(this.#heldStore)
    this.#heldStore = undefined
  }

  #recordPowerLoss(hadPowerLoss: boolean): void {
    writePowerLoss(this.#records.begin(), hadPowerLoss)
    this.#records.end()
  }

  /**
   * The record store's sequence number, as last written to the journal. Later writes in the store may come from entries
   * that the journal has lost.
   */
  get storeSequence(): number {
    return this.#sequence
  }

  get written(): number {
    return this.#records.written
  }

  get lsn(): number {
    return this.#log.end
  }

  get syncedLsn(): number {
    return this.#log.syncedEnd
  }

  stored(): Iterable<StoredPartition> {
    return this.#stored
  }

  save(partition: number, state: PartitionState): void {
    this.#recordSequence()
    writeState(this.#records.begin(), partition, state)
    this.#records.end()
  }

  append(partition: number, before: EntryId, entry: Entry, commit: number): number {
    writeEntry(this.#records.begin(), partition, before, entry, commit)
    return this.#records.end()
  }

  appendBlock(bytes: Uint8Array, start: number, end: number): number {
    return this.#records.appendParts(bytes, start, end)
  }

  offsetAfter(offset: number, bytes: number): number {
    return offsetAfter(offset, bytes)
  }

  reserve(time: number): void {
    writeReserved(this.#records.begin(), time)
    this.#records.end()
    this.reservedTime = time
  }

  saveTimeFloor(timeMs: number): void {
    writeTimeFloor(this.#records.begin(), timeMs)
    this.#records.end()
    this.timeFloorMs = timeMs
  }

  rewriteMetadata(): void {
    this.#writeSequence(this.#sequence)
    this.reserve(this.reservedTime)
    if (this.timeFloorMs > 0) this.saveTimeFloor(this.timeFloorMs)
    this.#writeVersion()
  }

  #recordSequence(): void {
    const store = this.#store
    if (store === undefined || (store.sequence === this.#sequence && store.syncedSequence <= this.#syncedSequence))
      return
    this.#writeSequence(store.sequence, Math.max(this.#syncedSequence, store.syncedSequence))
  }

  /**
   * Writes the record store's sequence number to the journal, ignoring transient errors such as a full disk. Such an
   * error must not prevent committing the records that are already appended.
   */
  #tryRecordSequence(): void {
    try {
      this.#recordSequence()
    } catch (error) {
      if (!isShortage(error)) throw error
    }
  }

  #writeSequence(sequence: number, synced = this.#syncedSequence): void {
    writeStoreSequence(this.#records.begin(), sequence, synced)
    this.#records.end()
    this.#syncedSequence = synced
    this.#sequence = sequence
  }

  /**
   * Writes the record store's sequence number to the journal, and fsyncs the journal. Afterwards, the journal entries
   * behind all writes that the store had at the time of the call survive a power loss.
   */
  async syncStoreSequence(): Promise<void> {
    this.#recordSequence()
    this.commit()
    await this.#log.sync()
    this.#options.onSynced()
  }

  read(offset: number): Entry {
    return readEntry(this.#records.read(offset))
  }

  commit(): void {
    // Log the record store's sequence number only if this commit has other records to write. An empty commit marks no
    // further entries as applied, so the previously logged sequence number still covers all entries that the journal
    // calls applied.
    if (this.lsn !== this.committedLsn) this.#tryRecordSequence()
    this.#log.commit()
    this.committedLsn = this.lsn
  }

  sync(): void {
    // Commit first, because the log fsyncs only committed records.
    this.commit()
    const { lsn } = this
    if (lsn <= Math.max(this.syncedLsn, this.#syncing)) return
    this.#syncing = lsn
    this.#log.sync().then(this.#options.onSynced, this.#options.onSyncFailed)
  }

  rotate(): void {
    this.commit()
    this.#log.rotate()
    this.committedLsn = this.lsn
  }

  resize(fileBytes: number): void {
    this.commit()
    this.#log.resize(fileBytes)
    this.committedLsn = this.lsn
  }

  bytesBefore(offset: number): number {
    return this.#log.bytesBefore(offset)
  }

  trimBefore(offset: number): number {
    this.#records.dropBefore(offset)
    this.#begin = Math.max(this.#begin, offset)
    return this.#begin
  }
}
