import type { MemberNumber } from '../../port/identity.js'
import { storeErrorCode } from '../../store/store-error.js'
import { type Healing, isHealing } from './healing.js'
import type { StrongDeps } from './strong-deps.js'

/** For so long after a refusal, a disk is taken for full. */
const refusalMs = 5000

/** Which nodes take no writes now, and what follows when the disk of this one refuses. */
export class Refusals {
  /** The process is about to end, so this node should not lead. */
  isStopping = false
  /** Passes over the store pause until then, because one has met damage that stays. */
  passesResumeAtMs = 0
  readonly #deps: StrongDeps
  readonly #healing: Healing
  #isFull = false
  /** When the disk of this node, or that of a follower, has refused a write, as far as is known. */
  readonly #refusedAtMs = new Map<MemberNumber, number>()

  constructor(deps: StrongDeps, healing: Healing) {
    this.#deps = deps
    this.#healing = healing
  }

  /** Whether the disk of the member refuses writes or is damaged, or it is about to stop, as far as this node knows. */
  refuses(member: MemberNumber): boolean {
    if (member === this.#deps.self && (this.isStopping || isHealing(this.#deps.store) || this.#isFull)) return true
    if (this.#refusedAtMs.size === 0) return false
    return this.#deps.now.monotonicMs - (this.#refusedAtMs.get(member) ?? Number.NEGATIVE_INFINITY) < refusalMs
  }

  /** What a follower says of itself. */
  setRefuses(member: MemberNumber, refuses: boolean): void {
    if (refuses) this.#refusedAtMs.set(member, this.#deps.now.monotonicMs)
    else this.#refusedAtMs.delete(member)
  }

  /** Values are refused before they are in a journal: one that no store can take would hold up the deletions behind it. */
  fullError(): Error | undefined {
    const error = this.#deps.store.fullError()
    if (error !== undefined && !this.#isFull) this.#deps.sink.storageFailed(error)
    this.#isFull = error !== undefined
    return error
  }

  /** A write that the disk refuses costs much more than one that works. So after a refusal, work that is repeated anyway pauses. */
  get isPausing(): boolean {
    if (this.#refusedAtMs.size === 0) return false
    const { self, now, config } = this.#deps
    return now.monotonicMs - (this.#refusedAtMs.get(self) ?? Number.NEGATIVE_INFINITY) < config.retryMs
  }

  /** What the storage refuses has changed nothing. Returns whether it has worked. */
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
    if (storeErrorCode(error) === undefined) throw error
    if (storeErrorCode(error) === 'CASKADE_CORRUPTION' && (this.#dropDamagedEntries() || isHealing(this.#deps.store)))
      return
    const { self, now, sink, store, config } = this.#deps
    if (storeErrorCode(error) === 'CASKADE_CORRUPTION' && store.damage !== undefined) {
      // A sole owner keeps its damage. Its disk still takes writes.
      this.passesResumeAtMs = now.monotonicMs + config.chunkRetryMs
      return
    }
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
