import type { CorruptionError, OpenOptions, RecordLog, RecordLogOptions, Store } from '@caskade/engine'
import { EngineStrongStore } from './engine-strong-store.js'
import { LogJournal, type LogJournalOptions } from './log-journal.js'

export interface StrongDiskOptions extends LogJournalOptions {
  readonly partitions: number
  /** Records of the journals are damaged. The partitions go on with what is readable, or learn again from other owners. */
  readonly onDamage: (error: CorruptionError) => void
}

export interface StrongDisk extends AsyncDisposable {
  readonly storage: LogJournal
  readonly store: EngineStrongStore
  close(): Promise<void>
}

/** How the two parts are opened. */
export interface StrongDiskParts {
  /** There are records, but no journals yet. The caller closes the store. */
  readonly isAdopted?: boolean
  /** The adopted store has no records: those of other nodes will count. */
  readonly isEmpty?: boolean
  openLog(options: Pick<RecordLogOptions, 'onDamage'>): Promise<RecordLog>
  openRecords(options: Pick<OpenOptions, 'sequenceMax' | 'beforeFlush'>): Promise<Store>
}

/** Opens the journals and the records of a node's strong partitions. */
export async function openStrongDisk(parts: StrongDiskParts, options: StrongDiskOptions): Promise<StrongDisk> {
  let isDamaged = false
  const onDamage = (error: CorruptionError) => {
    isDamaged = true
    options.onDamage(error)
  }
  const log = await parts.openLog({ onDamage })
  try {
    const storage = new LogJournal(log, options)
    storage.isDamaged = isDamaged
    if (parts.isAdopted === true && parts.isEmpty !== true) storage.adoptRecords(options.partitions)
    // If the log is damaged, the records may be all that is left of some entries.
    const sequenceMax = storage.wentDown && !isDamaged ? storage.storeSequence : Number.MAX_SAFE_INTEGER
    // Whatever the store has now comes from entries that are in the log.
    storage.sequenceOf = () => Number.MAX_SAFE_INTEGER
    const records = await parts.openRecords({
      beforeFlush: () => storage.noteStore(),
      ...(sequenceMax < Number.MAX_SAFE_INTEGER && { sequenceMax }),
    })
    const store = new EngineStrongStore(records, {
      partitions: options.partitions,
      onDurable: options.onSynced,
      onSyncFailed: options.onSyncFailed,
    })
    storage.sequenceOf = () => store.sequence
    const closeRecords = async () => {
      if (parts.isAdopted !== true) await records.close()
    }
    const close = async () => {
      await closeRecords()
      await log.close()
    }
    try {
      // The journals say that the store has them on disk.
      if (parts.isAdopted === true) await records.sync()
      await storage.noteStore()
    } catch (error) {
      await closeRecords()
      throw error
    }
    return { storage, store, close, [Symbol.asyncDispose]: close }
  } catch (error) {
    await log.close()
    throw error
  }
}
