import { hashKey } from '../bytes/key-hash.js'
import { slotOfKey } from '../bytes/key-slot.js'
import { kindPut, type RecordFields, RecordView } from '../log/record.js'
import type { SegmentChainHost } from '../log/segment-chain.js'
import { align8, frameHeaderBytes } from '../log/segment-format.js'
import { SegmentLog } from '../log/segment-log.js'
import { readRecord, recordEnd, recordKeyEquals } from '../log/segment-record.js'
import { type ActiveFile, recordFrameBytes } from './active-file.js'
import type { DataFile } from './data-file.js'
import { addToSummary } from './data-summary.js'
import type { FileTable } from './file-table.js'
import type { Keydir } from './keydir/keydir.js'

/** The state needed to roll back one write of an uncommitted atomic batch. */
interface UndoRecord {
  slot: number
  hash: number
  offset: number
  /** File index of the key's previous record, or -1 if it had none. */
  file: number
  fileOffset: number
  /**
   * Size of the key's previous record. It is saved in the undo log, because reading it from the data file during a
   * rollback could fail.
   */
  fileSize: number
  /** The active file's expiry statistics (see `DataSummary`) before the write, which a rollback restores. */
  expiringBytes: number
  expiresFrom: number
  expiresBy: number
}

/**
 * The write path of a Bitcask store. It appends each record to the active log segment, which later becomes a data file,
 * and updates the keydir and the files' statistics. `BitcaskStore` writes through it, and `BitcaskBackground` removes
 * sealed segments once they are finalized.
 *
 * The keydir always points at each key's newest record, and a deleted key has no entry. Writes in an atomic batch are
 * applied immediately, and an undo log reverts them if the batch aborts.
 */
export class KeydirLog extends SegmentLog<ActiveFile> {
  readonly #keydir: Keydir
  readonly #files: FileTable
  /** The undo log, with one entry per write of the uncommitted atomic batch, in write order. */
  #undo: UndoRecord[] = []
  #sequenceBefore = 0
  /** The sequence shared by all records of the running ingest, or 0 if no ingest is running. */
  #ingestSequence = 0

  constructor(
    host: SegmentChainHost<ActiveFile>,
    keydir: Keydir,
    files: FileTable,
    active: ActiveFile,
    sequence: number,
  ) {
    super(host, active, [], sequence)
    this.#keydir = keydir
    this.#files = files
  }

  /** Whether the keydir contains the key. If so, the keydir's cursor is left on its entry, and its record is loaded. */
  #find(slot: number, hash: number, source: Uint8Array, start: number, end: number): boolean {
    const keydir = this.#keydir
    if (!keydir.find(slot, hash, 0)) return false
    do {
      const file = this.#files.at(keydir.file)
      if (recordKeyEquals(file, file.load(keydir.offset), source, start, end)) return true
    } while (keydir.findNext())
    return false
  }

  /** Assigns the record a sequence, appends it, and updates the keydir. Returns the sequence. */
  write(slot: number, hash: number, record: RecordFields): number {
    const bytes = recordFrameBytes(record)
    if (!this.active.hasRoom(bytes)) this.makeRoom(bytes)
    record.sequence = this.#ingestSequence || this.nextSequence
    this.#apply(slot, hash, record)
    this.bytesWritten += bytes
    this.sequence = record.sequence
    if (this.onWrite !== undefined) this.notifyWrite()
    return record.sequence
  }

  #apply(slot: number, hash: number, record: RecordFields): void {
    const keydir = this.#keydir
    const { active } = this
    const { data } = active
    const found = this.#find(slot, hash, record.keyBytes, record.keyStart, record.keyEnd)
    const oldFile = found ? keydir.file : -1
    const oldOffset = found ? keydir.offset : 0
    const oldSize = found ? sizeOf(this.#files.at(oldFile), oldOffset) : 0
    const offset = active.appendRecord(record, active.openFrameStart)
    if (found) this.#files.at(oldFile).liveBytes -= oldSize
    if (record.kind === kindPut) {
      if (found) keydir.replace(data.index, offset)
      else keydir.insert(slot, hash, data.index, offset)
      data.liveBytes += sizeOf(data, offset)
    } else if (found) keydir.remove()
    if (this.inAtomic) {
      const { expiringBytes, expiresFrom, expiresBy } = data.summary
      this.#undo.push({
        slot,
        hash,
        offset,
        file: oldFile,
        fileOffset: oldOffset,
        fileSize: oldSize,
        expiringBytes,
        expiresFrom,
        expiresBy,
      })
    }
    addToSummary(data.summary, record.sequence, record.kind !== kindPut, recordFrameBytes(record), record.expiresAt)
  }

  override atomic<T>(apply: () => T): T {
    if (this.inAtomic) return super.atomic(apply)
    this.#sequenceBefore = this.nextSequence - 1
    try {
      return super.atomic(apply)
    } finally {
      this.#undo = []
    }
  }

  /**
   * Runs a bulk ingest as an atomic batch whose records all share one sequence number. Call `rotate` afterwards, so
   * that no later write goes to the same file. The `changes` feed detects an ingest by its file having more records
   * than sequence numbers.
   */
  ingest(apply: () => void): void {
    this.rotate()
    this.#ingestSequence = this.nextSequence
    try {
      this.atomic(apply)
    } finally {
      this.#ingestSequence = 0
    }
  }

  protected override rollBack(keptCount: number): void {
    const { active } = this
    const { summary } = active.data
    const undone = this.#undo.splice(keptCount)
    for (const { slot, hash, offset, file: oldFile, fileOffset, fileSize } of undone.reverse()) {
      this.#restore(slot, hash, offset, oldFile, fileOffset)
      summary.records--
      summary.bytes -= sizeOf(active.data, offset)
      if (oldFile >= 0) this.#files.at(oldFile).liveBytes += fileSize
    }
    summary.largestSequence =
      this.#sequenceBefore + (this.#ingestSequence === 0 ? this.#undo.length : Math.min(this.#undo.length, 1))
    if (summary.records === 0) summary.smallestSequence = summary.largestSequence = 0
    const first = undone.at(-1)
    if (first === undefined) return
    summary.expiringBytes = first.expiringBytes
    summary.expiresFrom = first.expiresFrom
    summary.expiresBy = first.expiresBy
    active.truncateFrame(first.offset, keptCount)
  }

  #restore(slot: number, hash: number, offset: number, oldFile: number, oldOffset: number): void {
    const keydir = this.#keydir
    const { data } = this.active
    let found = keydir.find(slot, hash)
    while (found && !(keydir.file === data.index && keydir.offset === offset)) found = keydir.findNext()
    if (!found) {
      // The write being undone was a delete, which has no keydir entry.
      data.summary.tombstones--
      if (oldFile >= 0) keydir.insert(slot, hash, oldFile, oldOffset)
      return
    }
    data.liveBytes -= sizeOf(data, offset)
    if (oldFile >= 0) keydir.replace(oldFile, oldOffset)
    else keydir.remove()
  }

  protected override rewriteRecord(from: ActiveFile, offset: number): void {
    const record = new RecordView()
    readRecord(from, offset, record)
    const { keyBytes, keyStart, keyEnd } = record
    this.#apply(slotOfKey(keyBytes, keyStart, keyEnd), hashKey(keyBytes, keyStart, keyEnd), record)
  }
}

/** Returns the size of the record at `offset`, as computed by `recordFrameBytes`. */
function sizeOf(file: DataFile, offset: number): number {
  const position = file.load(offset)
  return align8(frameHeaderBytes + recordEnd(file.view, position) - position)
}
