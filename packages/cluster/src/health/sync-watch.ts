import { storeErrorOf } from '../store/store-error.js'

/** A file whose syncs are watched. */
export interface SyncSource {
  /** Rises when a sync ends. */
  synced(): number
  /** Begins a sync. Returns the value of `synced` after it. */
  sync(): number
  /** A sync is begun if none has ended for so long. A busy node syncs more often by itself, so it pays nothing. */
  readonly quietMs: number
}

/** Measures for how long a file has finished no sync although one was requested. */
export class SyncWatch {
  readonly #source: SyncSource
  #synced = 0
  #awaited = 0
  #quietMs = 0
  #waitedMs = 0

  constructor(source: SyncSource) {
    this.#source = source
  }

  /** Returns the time waited. `isUrgent` begins a sync before `quietMs` is over. */
  check(elapsedMs: number, isUrgent: boolean): number {
    const source = this.#source
    const synced = source.synced()
    const hasAdvanced = synced > this.#synced
    const isWaiting = synced < this.#awaited
    this.#synced = synced
    this.#quietMs = hasAdvanced ? 0 : this.#quietMs + elapsedMs
    this.#waitedMs = isWaiting && !hasAdvanced ? this.#waitedMs + elapsedMs : 0
    // A disk that refuses the write is full or has failed. `Refusals` handles that.
    if (!isWaiting && (isUrgent || this.#quietMs >= source.quietMs))
      storeErrorOf(() => {
        this.#awaited = source.sync()
      })
    return this.#waitedMs
  }
}
