import type { Database } from '@caskade/backup'
import type { ClockSteps, StoreHistory, StoreIndexes } from '@caskade/engine'
import type { StoredRecords } from '../support/stored-records.js'
import type { Copies } from './copies.js'
import type { Operation, Route } from './operations.js'

/** `refused` has changed nothing. `unknown` has done all or nothing, but a range may be deleted in part. */
export type Outcome = 'done' | 'refused' | 'unknown'

/** It strikes while writes are under way, and resolves when the database works again. */
export interface Fault {
  /** What it may cause. `loss` includes a reset, and is of writes since `prepare`. */
  readonly allows?: 'reset' | 'loss'
  prepare?(): Promise<void>
  strike(): Promise<void>
}

/** A database under test. Its calls stay valid across faults, during which they may fail with a code that `isPassing` knows. */
export interface Deployment extends AsyncDisposable {
  readonly routes: readonly Route[]
  readonly faults: Readonly<Record<string, Fault>>
  readonly history: StoreHistory
  readonly indexes: StoreIndexes
  /** For a backup. If it is another one after a fault, `beforeEnd` was awaited. */
  readonly database: Database
  /** A backup can be restored into it while it runs. */
  readonly takesRestores?: boolean
  beforeEnd?: () => Promise<void>
  run(operation: Operation): Promise<Outcome>
  /** The values at one moment. */
  read(keys: readonly string[]): Promise<(string | undefined)[]>
  records(): Promise<StoredRecords>
  deleteAll(): Promise<void>
  /** Copies all files. The result puts them back. */
  copyFiles(): Promise<() => Promise<void>>
  /** Makes the copies that this ground has. No writes may follow. */
  copy(copies: Copies): Promise<void>
  /** For all clocks, or for some. 0 sets all right. */
  setClockError(ms: number): void
  readonly clockSteps: ClockSteps
}

export const isPassing = (error: unknown): boolean =>
  /^CASKADE_(CLOSED|UNAVAILABLE|INDEX_NOT_READY|UNKNOWN_INDEX)$/.test((error as { code?: string }).code ?? '')
