import { storeErrorOf } from '../store/store-error.js'

/** A file or store whose fsyncs are monitored for stalls. */
export interface SyncSource {
  /** Returns a counter that increases whenever an fsync completes. */
  synced(): number
  /** Starts an fsync. Returns the value that `synced` will reach when it completes. */
  sync(): number
  /**
   * If no fsync has completed for this long, an extra fsync is started to test the disk. A busy node fsyncs more often
   * anyway, and needs no extra ones.
   */
  readonly quietMs: number
}

/** Detects disk stalls by measuring how long a requested fsync has been pending while none completed. */
export class SyncWatch {
  readonly #source: SyncSource
  #synced = 0
  #awaited = 0
  #quietMs = 0
  #waitedMs = 0

  constructor(source: SyncSource) {
    this.#source = source
  }

  /**
   * Returns how long the pending fsync has been waiting, and starts a probe fsync if one is due. `isUrgent` starts the
   * probe without waiting for `quietMs`.
   */
  check(elapsedMs: number, isUrgent: boolean): number {
    const source = this.#source
    const synced = source.synced()
    const hasAdvanced = synced > this.#synced
    const isWaiting = synced < this.#awaited
    this.#synced = synced
    this.#quietMs = hasAdvanced ? 0 : this.#quietMs + elapsedMs
    this.#waitedMs = isWaiting && !hasAdvanced ? this.#waitedMs + elapsedMs : 0
    // Ignore store errors, which mean a full or failed disk. The `Refusals` class handles such disks.
    if (!isWaiting && (isUrgent || this.#quietMs >= source.quietMs))
      storeErrorOf(() => {
        this.#awaited = source.sync()
      })
    return this.#waitedMs
  }
}
