import type { VerifyReport } from './store.js'

export interface CheckedFile {
  readonly bytes: number
  /** Of all files of this check. */
  readonly bytesTotal: number
  /** Where the file is damaged. `undefined`: every checksum matches. */
  readonly damage: string | undefined
}

/** The keys that discarded blocks can have held. `gte` and `lte` enclose all `ranges`. */
export interface LostKeys {
  readonly gte: Uint8Array
  readonly lte: Uint8Array
  /**
   * Sorted and disjoint. Empty: no record is lost, because no data block is damaged; `gte` and `lte` are then one arbitrary
   * key. Absent: all keys from `gte` to `lte`.
   */
  readonly ranges?: readonly { readonly gte: Uint8Array; readonly lte: Uint8Array }[]
}

export type LostRange = Pick<LostKeys, 'gte' | 'lte'>

/**
 * For a program that has other copies of its records: it hears of damage, has it removed while the store stays open, and
 * then writes the records again.
 */
export interface StoreHealing {
  /**
   * Called when a read, a flush, a compaction or `checkFiles` meets damage, perhaps many times. It must not use the store.
   * The read throws as usual. If it returns true, background work waits for `discardDamaged`, and the store goes on taking
   * writes. Otherwise the option `damagedTables` decides. `isInLog`: it is in no table.
   */
  onDamage: ((error: Error, isInLog: boolean) => boolean) | undefined
  /**
   * From now on, plain reads also verify records that are not in a table yet, and `onDamage` hears of what reads meet there.
   * It costs one checksum for each such read.
   */
  verifyLogReads(): void
  /** Verifies CURRENT and the manifest, and writes them anew from memory if one is damaged. No record is affected. */
  checkManifest(): VerifyReport['errors']
  /** Verifies the checksums of the tables and the log, in a background thread: one file for each step. */
  checkFiles(): AsyncIterable<CheckedFile>
  /**
   * Verifies all files, and replaces the damaged ones with what is readable of them. Afterwards records may be missing or
   * old, and deleted ones may be back. So first note durably that the records cannot be trusted.
   */
  discardDamaged(): Promise<void>
  /** The same for the log alone. Damaged tables stay. */
  discardDamagedLog(): Promise<void>
  /**
   * The same for the tables of which `onDamage` has heard. It reads no other file. Only records with the returned keys have
   * changed, also by earlier calls that failed. `undefined`: the log is damaged, or no damage is known. Then call
   * `discardDamaged`.
   */
  discardDamagedBlocks(): Promise<LostKeys | undefined>
  /** A repair has changed the store, so the same may be true of its records. It stays true until `forgetRepair`. */
  readonly wasRepaired: boolean
  forgetRepair(): Promise<void>
}
