import type { ReadCounts } from '@caskade/bench'

/**
 * The interface through which the benchmarks use a store. If a store lacks an operation, its method is absent: the
 * workload uses another one (`getMany` instead of a synchronous get) or is left out. Puts return, or resolve, when they
 * survive `kill -9`; they need not survive a power cut.
 */
export interface PeerStore {
  put(key: Uint8Array, value: Uint8Array): Promise<unknown> | undefined
  putBatch(keys: readonly Uint8Array[], values: readonly Uint8Array[]): Promise<unknown> | undefined
  /** The pause that the store requests after a put. It counts as time of the put. */
  pressure?(): Promise<unknown> | undefined
  /** Returns a copy of the value. */
  get?(key: Uint8Array): Uint8Array | undefined
  /** Reads a value without a copy. Returns its length, or -1 if there is no record. */
  getBorrowed?(key: Uint8Array): number
  getMany?(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | null | undefined)[]>
  /** Reads every record. Returns their number. */
  scan(): Promise<number>
  /** Reads up to `limit` records without a copy. Returns their number. */
  scanBorrowed?(limit: number): number
  /** Reads up to `count` records in order, from `key` on. Returns their number. */
  scanFrom?(key: Uint8Array, count: number): Promise<number> | number
  /** Only Caskade has it. */
  readCounts?(): ReadCounts
  /** Compacts the files as far as the store can. */
  compact(): Promise<void>
  close(): Promise<void>
}

/** A store whose puts resolve when they survive a power cut. */
export interface DurablePeerStore {
  put(key: Uint8Array, value: Uint8Array): Promise<unknown>
  close(): Promise<void>
}

export interface Peer {
  /** For the report. */
  settings: string
  open(directory: string): Promise<PeerStore>
  /** Absent: the store has no put that survives a power cut. */
  openDurable?(directory: string): Promise<DurablePeerStore>
}
