import { CaskadeError, type OpenOptions, type RecordLog, type RecordLogOptions, type Store } from '@caskade/engine'
import type { StoreLoss } from '../strong/journal/store-loss.js'
import { EngineStrongStore } from './engine-strong-store.js'
import { LogJournal, type LogJournalOptions } from './log-journal.js'

export interface StrongDiskOptions extends LogJournalOptions {
  readonly partitions: number
  /**
   * Called when journal records are corrupt. The partitions continue with what is readable, or fetch their data from
   * other replicas.
   */
  readonly onDamage: (error: Error) => void
  /** Called when the store is missing writes that the journal says it has. */
  readonly onStoreLoss?: (loss: StoreLoss) => void
  /** Called when the store could not remove its corrupt data. The removal is retried later. */
  readonly onDiscardFailed?: (error: unknown) => void
}

export interface StrongDisk extends AsyncDisposable {
  readonly storage: LogJournal
  readonly store: EngineStrongStore
  close(): Promise<void>
}

/** How to open the journal and the record store. */
export interface StrongDiskDeps {
  /**
   * Whether a formerly standalone node is bringing in its record store, which is already open and has no journal yet.
   * If so, the caller remains responsible for closing that store.
   */
  readonly isAdopted?: boolean
  /**
   * The latest hybrid time that the record store used while its node was standalone. Applies only if `isAdopted` is
   * set.
   */
  readonly adoptedTime?: number | undefined
  /**
   * Whether the record store of a formerly standalone node is empty, so that the node gets its records from other
   * nodes. Applies only if `isAdopted` is set.
   */
  readonly isEmpty?: boolean
  /** Whether the node was a member before this start. If so, an empty journal means that its content was lost. */
  readonly wasMember?: boolean
  /**
   * Whether other nodes have all of this node's records. If so, a store that cannot be opened is repaired, and its
   * records are then fetched from those nodes again.
   */
  readonly hasOtherCopies?: boolean
  openLog(options: Pick<RecordLogOptions, 'onDamage'>): Promise<RecordLog>
  /** Moves a corrupt log that cannot be opened out of the way. If absent, such a log is an error. */
  setLogAside?(): Promise<void>
  openRecords(
    options: Pick<OpenOptions, 'sequenceMax' | 'beforeFlush' | 'repairs' | 'uniqueVersions' | 'isMember'>,
  ): Promise<Store>
}

const hasCode = (error: unknown, code: CaskadeError['code']): error is CaskadeError =>
  error instanceof CaskadeError && error.code === code

/** Opens the journal and the record store of a node's strong partitions, and compares them to detect lost writes. */
export async function openStrongDisk(deps: StrongDiskDeps, options: StrongDiskOptions): Promise<StrongDisk> {
  const { log, storage } = await openJournal(deps, options)
  const isAdopted = deps.isAdopted === true
  let records: Store | undefined
  const close = async () => {
    if (records !== undefined) records.isJournaled = false
    if (!isAdopted) await records?.close()
    await log.close()
  }
  // Hold back memtable flushes until the store has been compared with the journal. A flush logs the store's sequence
  // number in the journal, which must not happen before that comparison.
  const { promise: compared, resolve: endComparing } = Promise.withResolvers<void>()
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
    // The new journal states that the records of the formerly standalone store are durable. So fsync the store before
    // the journal's first commit.
    if (isAdopted) await store.syncNow()
    const loss = storage.compare(store, !isAdopted && records.healing?.wasRepaired === true)
    if (loss !== undefined) options.onStoreLoss?.(loss)
    endComparing()
    // Log the store's fsynced sequence number right away. Without it, the next start could not tell a store that lost
    // fsynced writes from one that lost only its newest, unsynced ones.
    await store.syncNow()
    await storage.syncStoreSequence()
    await records.healing?.forgetRepair()
    records.isJournaled = true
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
    onDamage(
      new Error(`${log.directory} is empty, but this node is a member of a cluster, so its journal has been lost`),
    )
  storage.isDamaged = damages.size > 0
  return { log, storage }
}

async function openRecords(
  { openRecords: open, hasOtherCopies }: StrongDiskDeps,
  storage: LogJournal,
  beforeFlush: () => Promise<void>,
  { onDamage }: StrongDiskOptions,
): Promise<Store> {
  // Disable `uniqueVersions`: it skips sequence numbers at each open, which could hide that the store has lost its
  // newest writes. The records carry their own versions.
  const options = {
    beforeFlush,
    isMember: true,
    uniqueVersions: false,
    ...(hasOtherCopies === true && { repairs: true }),
  }
  const sequenceMax = storage.storeSequence
  // After a power loss, roll the store back to the sequence number that the journal has logged for it. Do not roll back
  // if the journal is corrupt, because the store may then have the only local copy of some entries' writes.
  if (!storage.hadPowerLoss || storage.isDamaged || sequenceMax === Number.MAX_SAFE_INTEGER) return open(options)
  try {
    return await open({ ...options, sequenceMax })
  } catch (error) {
    if (!hasCode(error, 'CASKADE_TOO_OLD')) throw error
  }
  // The store could not be rolled back to the sequence number that the journal has logged, because later writes are
  // already in its SSTables. Either a repair of the store put them there, or the journal has lost fsynced records.
  const records = await open(options)
  if (records.healing?.wasRepaired !== true) {
    storage.isDamaged = true
    onDamage(new Error('the journal has been lost or truncated: the store contains writes that are missing from it'))
  }
  return records
}
