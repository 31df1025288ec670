import { CaskadeError, type OpenOptions, type RecordLog, type RecordLogOptions, type Store } from '@caskade/engine'
import type { StoreLoss } from '../strong/journal/store-loss.js'
import { EngineStrongStore } from './engine-strong-store.js'
import { LogJournal, type LogJournalOptions } from './log-journal.js'

export interface StrongDiskOptions extends LogJournalOptions {
  readonly partitions: number
  /** Records of the journals are damaged. The partitions go on with what is readable, or learn again from other owners. */
  readonly onDamage: (error: Error) => void
  /** The store lacks something that the journals say it has. */
  readonly onStoreLoss?: (loss: StoreLoss) => void
  /** The store could not remove its damage, and will be asked again. */
  readonly onDiscardFailed?: (error: unknown) => void
}

export interface StrongDisk extends AsyncDisposable {
  readonly storage: LogJournal
  readonly store: EngineStrongStore
  close(): Promise<void>
}

/** How the two parts are opened. */
export interface StrongDiskDeps {
  /** There are records, but no journals yet. The caller closes the store. */
  readonly isAdopted?: boolean
  /** The latest hybrid time that the adopted store has used. */
  readonly adoptedTime?: number | undefined
  /** The adopted store has no records: those of other nodes will count. */
  readonly isEmpty?: boolean
  /** The node was a member before this start. So an empty log has lost its records. */
  readonly wasMember?: boolean
  /** Other nodes have all of its records. So a store that cannot be opened is repaired, and learns again. */
  readonly hasOtherCopies?: boolean
  openLog(options: Pick<RecordLogOptions, 'onDamage'>): Promise<RecordLog>
  /** Moves a log away that cannot be opened. Absent: that is an error. */
  setLogAside?(): Promise<void>
  openRecords(
    options: Pick<OpenOptions, 'sequenceMax' | 'beforeFlush' | 'repairs' | 'uniqueVersions' | 'isMember'>,
  ): Promise<Store>
}

const hasCode = (error: unknown, code: CaskadeError['code']): error is CaskadeError =>
  error instanceof CaskadeError && error.code === code

/** Opens the journals and the records of a node's strong partitions, and compares them. */
export async function openStrongDisk(deps: StrongDiskDeps, options: StrongDiskOptions): Promise<StrongDisk> {
  const { log, storage } = await openJournal(deps, options)
  const isAdopted = deps.isAdopted === true
  let records: Store | undefined
  const close = async () => {
    if (!isAdopted) await records?.close()
    await log.close()
  }
  // The journal must not note a sequence of the store before the two have been compared.
  let endComparing = () => {}
  const compared = new Promise<void>((resolve) => {
    endComparing = resolve
  })
  try {
    if (isAdopted && deps.isEmpty !== true) storage.adoptRecords(options.partitions, deps.adoptedTime)
    const beforeFlush = () => compared.then(() => storage.syncStoreSequence())
    records = await openRecords(deps, storage, beforeFlush, options)
    const store = new EngineStrongStore(records, {
      partitions: options.partitions,
      onDurable: options.onSynced,
      onSyncFailed: options.onSyncFailed,
      onDiscardFailed: options.onDiscardFailed,
    })
    // The journals say that the store has them on disk, and `compare` commits them.
    if (isAdopted) await store.syncNow()
    const loss = storage.compare(store, !isAdopted && records.healing?.wasRepaired === true)
    if (loss !== undefined) options.onStoreLoss?.(loss)
    endComparing()
    // Until the journal knows of a sync, it would take a store that has gone back for one that lacks only its last writes.
    await store.syncNow()
    await storage.syncStoreSequence()
    await records.healing?.forgetRepair()
    return { storage, store, close, [Symbol.asyncDispose]: close }
  } catch (error) {
    endComparing()
    await close()
    throw error
  }
}

async function openJournal(deps: StrongDiskDeps, options: StrongDiskOptions) {
  let storage: LogJournal
  const damages = new Set<string>()
  const onDamage = (error: Error) => {
    if (!damages.has(error.message)) options.onDamage(error)
    damages.add(error.message)
  }
  const log = await deps.openLog({ onDamage }).catch(async (error: unknown) => {
    if (!hasCode(error, 'CASKADE_CORRUPTION') || deps.setLogAside === undefined) throw error
    onDamage(error)
    await deps.setLogAside()
    return deps.openLog({ onDamage })
  })
  try {
    storage = new LogJournal(log, options, damages)
  } catch (error) {
    await log.close()
    throw error
  }
  if (damages.size === 0 && deps.wasMember === true && storage.isEmpty)
    onDamage(new Error(`${log.directory} is empty, but this node is a member of a cluster`))
  storage.isDamaged = damages.size > 0
  return { log, storage }
}

async function openRecords(
  { openRecords: open, hasOtherCopies }: StrongDiskDeps,
  storage: LogJournal,
  beforeFlush: () => Promise<void>,
  { onDamage }: StrongDiskOptions,
): Promise<Store> {
  // A leap of the sequence could hide a lost tail. Records have their own versions.
  const options = {
    beforeFlush,
    isMember: true,
    uniqueVersions: false,
    ...(hasOtherCopies === true && { repairs: true }),
  }
  const sequenceMax = storage.storeSequence
  // If the log is damaged, the records may be all that is left of some entries.
  if (!storage.hadPowerLoss || storage.isDamaged || sequenceMax === Number.MAX_SAFE_INTEGER) return open(options)
  try {
    return await open({ ...options, sequenceMax })
  } catch (error) {
    if (!hasCode(error, 'CASKADE_TOO_OLD')) throw error
  }
  // A repair does that. Otherwise the journal has lost records that were synced.
  const records = await open(options)
  if (records.healing?.wasRepaired !== true) {
    storage.isDamaged = true
    onDamage(new Error('the store has records of entries that the journal lacks'))
  }
  return records
}
