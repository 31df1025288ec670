import { lacksEntries, type Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { StrongParts } from './strong-parts.js'

/** Pause after a failed checkpoint, as a multiple of `pieceRetryMs`. */
const retryPatience = 5

/**
 * Saves a checkpoint of the store before an owner erases records that may be the last copy of acknowledged writes
 * (rule 43). One checkpoint serves every partition that has applied no entry since.
 *
 * What is saved is only known in memory. After a crash the records are still there, and the node saves them again.
 */
export class RecordKeeper {
  /** All members understand the message `keep`. */
  isOn = false
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #owners: () => Iterable<Owner>
  #isRunning = false
  #failure: { readonly reason: string; readonly retriesAtMs: number } | undefined

  constructor(parts: StrongParts, data: OwnerData, owners: () => Iterable<Owner>) {
    this.#parts = parts
    this.#data = data
    this.#owners = owners
  }

  /** Why partitions wait. It expires when none of them asks for another attempt. */
  get obstacle(): string | undefined {
    const failure = this.#failure
    if (failure === undefined || this.#parts.now.monotonicMs > failure.retriesAtMs + this.#pauseMs) return undefined
    return `it must save its records before they are replaced, and cannot: ${failure.reason}`
  }

  get #pauseMs(): number {
    return retryPatience * this.#parts.config.pieceRetryMs
  }

  /** Whether the owner may erase its records. */
  isKept({ checkpoint, commit }: Owner): boolean {
    return this.#parts.store.keep === undefined || (checkpoint?.commit === commit && checkpoint.progress.isDurable)
  }

  /** As `isKept`, but it also starts a checkpoint if one is needed. Call it again until it returns true. */
  keep(owner: Owner): boolean {
    const mayStart = !this.#isRunning && this.#parts.now.monotonicMs >= (this.#failure?.retriesAtMs ?? 0)
    if (mayStart && !this.isKept(owner)) this.#start()
    return this.isKept(owner)
  }

  #start(): void {
    const { store, sink } = this.#parts
    const progress = { isDurable: false }
    for (const owner of this.#owners()) {
      if (owner.partial || this.isKept(owner)) continue
      // Acknowledged writes may be only in the journal, which is given up with the records.
      const { journal, commit, committedBefore, appliedBefore } = owner
      this.#data.restoreEntries(owner, lacksEntries(owner) ? journal.last : Math.min(committedBefore, appliedBefore))
      owner.checkpoint = { commit, progress }
    }
    this.#isRunning = true
    store.keep!(this.#parts.now.wallMs, (result) => {
      this.#isRunning = false
      progress.isDurable = 'directory' in result
      const retriesAtMs = this.#parts.now.monotonicMs + this.#pauseMs
      this.#failure = 'failure' in result ? { reason: result.failure, retriesAtMs } : undefined
      sink.kept?.(result)
    })
  }
}
