import type { Entry, EntryId } from '../strong/journal/entry.js'
import type { PartitionState } from '../strong/journal/journal-storage.js'
import { keyOf } from '../strong/journal/key-ranges.js'
import { Violation } from './checked-partition.js'
import { ModelJournalStorage, ModelStrongStore } from './model-journal.js'
import { startMs } from './scripted-messages.js'
import { blockTexts, idText, keyText, partitionText, stateText, writeTexts } from './transcript.js'

/** A `ModelJournalStorage` that adds a line to a transcript for each write and fsync. */
export class TranscribedJournal extends ModelJournalStorage {
  /** Whether fsyncs are left out of the transcript. */
  hidesSyncs = false
  readonly #lines: string[]
  /** The LSN after the latest record of each entry, by the entry's name in the transcript. */
  readonly #lsns = new Map<string, number>()
  #syncingLsn = 0

  constructor(lines: string[]) {
    super()
    this.#lines = lines
  }

  override save(partition: number, state: PartitionState): void {
    super.save(partition, state)
    this.#lines.push(stateText(partition, state))
  }

  override append(partition: number, before: EntryId, entry: Entry, commit: number): number {
    const offset = super.append(partition, before, entry, commit)
    this.#log([partitionText(partition) + idText({ number: before.number + 1, term: entry.term })])
    return offset
  }

  override appendBlock(bytes: Uint8Array, start: number, end: number): number {
    const offset = super.appendBlock(bytes, start, end)
    this.#log(blockTexts(bytes, start, end))
    return offset
  }

  #log(entries: readonly string[]): void {
    for (const entry of entries) this.#lsns.set(entry, this.lsn)
    this.#lines.push(`log ${entries.join(' ')}`)
  }

  /** Throws unless the entry would survive a crash of the process. */
  checkWrittenOut(entry: string): void {
    if ((this.#lsns.get(entry) ?? 0) > this.committedLsn)
      throw new Violation(`the store is ahead of the log at ${entry}`)
  }

  override saveTimeFloor(timeMs: number): void {
    super.saveTimeFloor(timeMs)
    this.#lines.push(`time floor ${timeMs - startMs}`)
  }

  override sync(): void {
    if (this.lsn > this.syncedLsn && this.lsn !== this.#syncingLsn && !this.hidesSyncs) this.#lines.push('fsync')
    this.#syncingLsn = this.lsn
    super.sync()
  }

  override crashProcess(): void {
    super.crashProcess()
    this.#syncingLsn = 0
    for (const [entry, lsn] of this.#lsns) if (lsn > this.lsn) this.#lsns.delete(entry)
  }

  override crash(kept: number): void {
    super.crash(kept)
    this.#lsns.clear()
  }

  override trimBefore(offset: number): number {
    this.#lines.push('trim')
    return super.trimBefore(offset)
  }
}

/** A `ModelStrongStore` that adds a line to a transcript for each write and fsync. */
export class TranscribedStore extends ModelStrongStore {
  readonly #journal: TranscribedJournal
  readonly #lines: string[]

  constructor(journal: TranscribedJournal, lines: string[]) {
    super(journal)
    this.#journal = journal
    this.#lines = lines
  }

  override apply(partition: number, number: number, entry: Entry): void {
    const text = partitionText(partition) + idText({ number, term: entry.term })
    this.#journal.checkWrittenOut(text)
    super.apply(partition, number, entry)
    this.#lines.push(`apply ${text}`)
  }

  override applyBlock(bytes: Uint8Array, start: number, end: number): void {
    const { length } = this.#lines
    super.applyBlock(bytes, start, end)
    this.#lines.splice(length, this.#lines.length, `apply ${blockTexts(bytes, start, end).join(' ')}`)
  }

  override restore(writes: Uint8Array): void {
    super.restore(writes)
    if (writes.length > 0) this.#lines.push(`store ${writeTexts(writes).join(' ')}`)
  }

  override remove(key: Uint8Array, start: number, end: number): void {
    super.remove(key, start, end)
    this.#lines.push(`remove ${partitionText(key[start]!)}${keyText(keyOf(key, start, end))}`)
  }

  /** The journal's fsync, which precedes that of the store, gets no line of its own. */
  override sync(): void {
    this.#lines.push('fsync store')
    this.#journal.hidesSyncs = true
    super.sync()
    this.#journal.hidesSyncs = false
  }
}
