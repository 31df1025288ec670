import { isPassing, type RecordLog } from '@caskade/engine'
import type { Entry, EntryId } from '../strong/journal/entry.js'
import {
  journalVersions,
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
  /** Called when `syncedLsn` has risen. */
  readonly onSynced: () => void
  /** Nothing becomes synced any more, and the log takes no more records. */
  readonly onSyncFailed: (error: unknown) => void
}

/** The sequences that the store has reached, and synced. */
export interface StoreSequences {
  readonly sequence: number
  readonly syncedSequence: number
}

/**
 * The journals of a node in a log of the engine.
 *
 * After the end of the machine the store may have writes whose entries the log has lost. So the log notes the sequence of
 * the store with each commit, and before records leave the log of the store (`syncStoreSequence`). Then the store is opened without
 * what follows `storeSequence`, and the entries since the last saved ones are applied again. The same notes show when the
 * store has lost writes (`compare`).
 */
export class LogJournal implements JournalStorage {
  readonly hadPowerLoss: boolean
  reservedTime: number
  timeFloorMs: number
  version: number
  /** The log had neither a state nor a note of the store. */
  readonly isEmpty: boolean
  committedLsn = 0
  /** Set it when the log has been read. */
  isDamaged = false
  /** The damaged places of the log that are known. */
  readonly damages: ReadonlySet<string>
  readonly #log: RecordLog
  readonly #options: LogJournalOptions
  #stored: readonly StoredPartition[]
  readonly #records: JournalRecords
  #begin = 0
  #syncing = 0
  /** As noted last. */
  #sequence: number
  #syncedSequence: number
  /** `undefined` until the sequences of the store may be noted. */
  #store: StoreSequences | undefined
  /** With a damaged log, they may be noted when the partitions are saved as damaged. */
  #heldStore: StoreSequences | undefined

  constructor(log: RecordLog, options: LogJournalOptions, damages: ReadonlySet<string> = new Set()) {
    this.damages = damages
    this.#log = log
    this.#options = options
    const replay = new JournalReplay(this)
    this.#records = new JournalRecords(log)
    this.#records.replay((reader, offset) => replayRecord(reader, offset, replay))
    this.version = replay.version
    this.#records.writesBlocks = this.version > 1
    this.#sequence = replay.storeSequence ?? 0
    this.reservedTime = replay.reservedTime
    this.timeFloorMs = replay.timeFloorMs
    this.hadPowerLoss = log.lostUnsynced || replay.hadPowerLoss
    // In the same commit as the first other record, after which the log does not know it any more.
    if (log.lostUnsynced) this.#recordPowerLoss(true)
    this.#stored = [...replay.result()]
    this.isEmpty = this.#stored.length === 0 && replay.storeSequence === undefined
    // Version 1 need not note it. But a clean stop has synced everything.
    this.#syncedSequence = replay.syncedSequence ?? (this.hadPowerLoss ? 0 : this.#reachedSequence)
  }

  /** The greatest possible sequence does not tell what the store had. */
  get #reachedSequence(): number {
    return this.#sequence === Number.MAX_SAFE_INTEGER ? 0 : this.#sequence
  }

  /** Call it once when the store is open, and then `syncStoreSequence`. Returns what the store has lost. */
  compare(store: StoreSequences, wasRepaired: boolean): StoreLoss | undefined {
    const loss = storeLossOf(
      { reached: this.#reachedSequence, synced: this.#syncedSequence },
      store.sequence,
      wasRepaired,
    )
    if (this.isDamaged) {
      // Any note could hide the damage from the next start, if this process ends before the partitions are saved.
      this.#heldStore = store
      return loss
    }
    if (loss !== undefined) this.#stored = recordStoreLoss(this, this.#stored, loss)
    this.#trackStore(store)
    return loss
  }

  #trackStore(store: StoreSequences): void {
    this.#syncedSequence = Math.min(this.#syncedSequence, store.sequence)
    this.#store = store
    this.#writeSequence(store.sequence)
  }

  raiseVersion(version: number = journalVersions.blocks): void {
    writeVersion(this.#records.begin(), version)
    this.#records.end()
    this.version = version
    this.#records.writesBlocks = true
  }

  /** Verifies the checksums of the log. Yields the bytes of each record. It adds to `damages`. */
  *check(): Iterable<number> {
    const last = this.lsn
    for (const { place: offset, start, end } of this.#log.records()) {
      if (offset >= last) return
      yield end - start
    }
  }

  /** See `RecordLog.verifyStructure`. */
  verifyStructure(): ReturnType<RecordLog['verifyStructure']> {
    return this.#log.verifyStructure()
  }

  /**
   * The store has records already, and the log is new. They become those after a first entry of each partition, which
   * other owners can only get as a snapshot. `time`: the latest hybrid time that the store has used.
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

  markRecovered(): void {
    if (this.hadPowerLoss) this.#recordPowerLoss(false)
    if (this.#heldStore !== undefined) this.#trackStore(this.#heldStore)
    this.#heldStore = undefined
  }

  #recordPowerLoss(hadPowerLoss: boolean): void {
    writePowerLoss(this.#records.begin(), hadPowerLoss)
    this.#records.end()
  }

  /** What follows in the store may come from entries that are lost. */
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
    if (this.version > 1) this.raiseVersion(this.version)
  }

  #recordSequence(): void {
    const store = this.#store
    if (store === undefined || (store.sequence === this.#sequence && store.syncedSequence <= this.#syncedSequence))
      return
    this.#writeSequence(store.sequence, Math.max(this.#syncedSequence, store.syncedSequence))
  }

  /** On a full disk, what the log has taken must still be committed. */
  #tryRecordSequence(): void {
    try {
      this.#recordSequence()
    } catch (error) {
      if (!isPassing(error)) throw error
    }
  }

  #writeSequence(sequence: number, synced = this.#syncedSequence): void {
    writeStoreSequence(this.#records.begin(), sequence, synced)
    this.#records.end()
    this.#syncedSequence = synced
    this.#sequence = sequence
  }

  /** Resolves when everything that the store has now comes from entries that survive the end of the machine. */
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
    // Only new records can say that more entries were applied.
    if (this.lsn !== this.committedLsn) this.#tryRecordSequence()
    this.#log.commit()
    this.committedLsn = this.lsn
  }

  sync(): void {
    // The log syncs only what is committed.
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

  trimBefore(offset: number): number {
    this.#records.dropBefore(offset)
    this.#begin = Math.max(this.#begin, offset)
    return this.#begin
  }
}
