import type { MemberNumber } from '../../port/identity.js'
import { treatmentOf } from '../../store/store-error-policy.js'
import { type Healing, isHealing } from './healing.js'
import type { StrongDeps } from './strong-deps.js'

/** How long a disk counts as full after it has refused a write. */
const refusalMs = 5000

/**
 * Tracks which nodes cannot accept writes, so that they are not chosen as leaders, and handles this node's storage
 * errors. `StrongNode` runs its storage operations through `attempt` or `onError`. A failed write briefly pauses
 * retryable work, and corruption is left to `Healing`.
 */
export class Refusals {
  /** Whether the process is shutting down, so that this node should not lead. */
  isStopping = false
  /**
   * Time until which the store scans for snapshots and deletions are paused, after a read hit corruption that will not
   * be repaired.
   */
  passesResumeAtMs = 0
  readonly #deps: StrongDeps
  readonly #healing: Healing
  #isFull = false
  /** The latest failure for lack of file descriptors or threads, and until when it counts as current. */
  #exhausted: { readonly error: Error; readonly untilMs: number } | undefined
  /** When the disk of this node or of a follower was last known to refuse a write. */
  readonly #refusedAtMs = new Map<MemberNumber, number>()

  constructor(deps: StrongDeps, healing: Healing) {
    this.#deps = deps
    this.#healing = healing
  }

  /**
   * Whether the member's disk refuses writes or is corrupt, or the member is shutting down, as far as this node knows.
   */
  refuses(member: MemberNumber): boolean {
    if (member === this.#deps.self && (this.isStopping || isHealing(this.#deps.store) || this.#isFull)) return true
    if (this.#refusedAtMs.size === 0) return false
    return this.#deps.now.monotonicMs - (this.#refusedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) < refusalMs
  }

  /** Records the status that a follower has reported in a heartbeat acknowledgement. */
  setRefuses(member: MemberNumber, refuses: boolean): void {
    if (refuses) this.#refusedAtMs.set(member, this.#deps.now.monotonicMs)
    else this.#refusedAtMs.delete(member)
  }

  /**
   * If the disk is nearly full, returns the error with which to reject commands that put values. They must be rejected
   * before they enter a journal. An entry that no replica has space to apply would block all later entries, including
   * deletions that would free space. The same applies while the node is out of file descriptors or threads.
   */
  fullError(): Error | undefined {
    const error = this.#deps.store.fullError()
    if (error !== undefined && !this.#isFull) this.#deps.sink.storageFailed(error)
    this.#isFull = error !== undefined
    if (this.#exhausted !== undefined && this.#deps.now.monotonicMs >= this.#exhausted.untilMs)
      this.#exhausted = undefined
    return error ?? this.#exhausted?.error
  }

  /**
   * Whether work that will be retried anyway should pause, because the disk has just refused a write. A refused write
   * is much more expensive than a successful one.
   */
  get isPausing(): boolean {
    if (this.#refusedAtMs.size === 0) return false
    const { self, now, config } = this.#deps
    return now.monotonicMs - (this.#refusedAtMs.get(self) ?? Number.NEGATIVE_INFINITY) < config.retryMs
  }

  /**
   * Runs `action`, handles any storage error, and returns whether the action succeeded. A write that the storage
   * refused has changed nothing.
   */
  attempt(action: () => void): boolean {
    try {
      action()
      return true
    } catch (error) {
      this.onError(error)
      return false
    }
  }

  onError(error: unknown): void {
    const treatment = treatmentOf(error)
    if (treatment === 'stop') throw error
    if (treatment === 'heal' && (this.#dropDamagedEntries() || isHealing(this.#deps.store))) return
    const { self, now, sink, store, config } = this.#deps
    if (treatment === 'heal' && store.damage !== undefined) {
      // This node is the only replica of some partition, so it does not remove the corruption. Its disk still accepts
      // writes, so pause only the store scans for snapshots and deletions.
      this.passesResumeAtMs = now.monotonicMs + config.chunkRetryMs
      return
    }
    // The failed work is retried after `retryMs`, which renews this period as long as the shortage lasts.
    if (treatment === 'exhausted')
      this.#exhausted = { error: error as Error, untilMs: now.monotonicMs + 3 * config.retryMs }
    sink.storageFailed(error)
    this.#refusedAtMs.set(self, now.monotonicMs)
  }

  #dropDamagedEntries(): boolean {
    let hasFound = false
    this.attempt(() => {
      hasFound = this.#healing.dropUnreadableEntries()
    })
    return hasFound
  }
}
