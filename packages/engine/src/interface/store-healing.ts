import type { VerifyReport } from './store.js'

/** The result of verifying one file, as `StoreHealing.checkFiles` yields it. */
export interface CheckedFile {
  /** Size of the verified file, in bytes. */
  readonly bytes: number
  /** Total size of all files in this check, in bytes. */
  readonly bytesTotal: number
  /** A message that describes the file's corruption, or `undefined` if every checksum matches. */
  readonly damage: string | undefined
}

/** The key ranges that discarded corrupt blocks may have held. `gte` and `lte` enclose all `ranges`. */
export interface LostKeys {
  /** Lowest key that may be affected, inclusive. */
  readonly gte: Uint8Array
  /** Highest key that may be affected, inclusive. */
  readonly lte: Uint8Array
  /**
   * The affected key ranges, sorted and disjoint. If absent, all keys from `gte` to `lte` may be affected. If empty, no
   * data block was corrupt and no record is lost. `gte` and `lte` then both hold the same arbitrary key.
   */
  readonly ranges?: readonly { readonly gte: Uint8Array; readonly lte: Uint8Array }[]
}

export type LostRange = Pick<LostKeys, 'gte' | 'lte'>

/**
 * Online repair of an LSM store, available as `store.healing`, for applications that have other replicas of their
 * records. The application is notified of corruption, discards the corrupt data while the store stays open, and then
 * rewrites the affected records.
 */
export interface StoreHealing {
  /**
   * Set this to be notified when a read, flush, compaction or `checkFiles` finds corruption, possibly several times for
   * the same damage. The callback must not call the store, and a read still throws as usual. `isInLog` is true if the
   * corruption is in the write-ahead log rather than in a table.
   *
   * Return `true` to keep the store accepting writes while the affected background work waits for `discardDamaged`.
   * Otherwise the `damagedTables` option applies.
   */
  onDamage: ((error: Error, isInLog: boolean) => boolean) | undefined
  /**
   * Makes all later reads, including `get` and `getSync`, verify records that are still in the write-ahead log, and
   * report corruption there to `onDamage`. This adds one checksum to each such read.
   */
  verifyLogReads(): void
  /**
   * Verifies the `CURRENT` file and the manifest, and returns the errors found. If either is corrupt, both are
   * rewritten from memory. No record is affected.
   */
  checkManifest(): VerifyReport['errors']
  /**
   * Verifies the checksums of the write-ahead log and the tables on a background thread, one file per iteration step.
   * Corruption is also reported to `onDamage`.
   */
  checkFiles(): AsyncIterable<CheckedFile>
  /**
   * Verifies all files, and replaces the corrupt ones with their readable parts. Afterwards, records may be missing or
   * stale, and deleted records may reappear. Before calling it, durably record that the store's data cannot be trusted.
   */
  discardDamaged(): Promise<void>
  /**
   * Replaces corrupt write-ahead log files with their readable parts, and leaves corrupt tables unchanged. Afterwards,
   * records may be missing or stale, and deleted records may reappear.
   */
  discardDamagedLog(): Promise<void>
  /**
   * Replaces the tables that were reported to `onDamage` with their readable parts, without reading any other file.
   * Resolves to the key ranges whose records may have changed, including through earlier calls that failed.
   *
   * Resolves to `undefined` if the write-ahead log is corrupt or no corruption is known. In that case, call
   * `discardDamaged`.
   */
  discardDamagedBlocks(): Promise<LostKeys | undefined>
  /**
   * Whether a repair has changed the store, so that records may be missing or stale, or deleted ones may have
   * reappeared. The flag persists until `forgetRepair` is called.
   */
  readonly wasRepaired: boolean
  /** Durably clears `wasRepaired`. Call it once the store's records have been restored from other replicas. */
  forgetRepair(): Promise<void>
}
