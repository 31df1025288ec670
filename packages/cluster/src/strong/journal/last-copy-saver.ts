import { hasDamagedJournal, type Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'

/** Pause after a failed checkpoint, as a multiple of `chunkRetryMs`. */
const retryDelayFactor = 5

/**
 * Saves a checkpoint of the store before an owner erases records that may be the last copy of acknowledged writes
 * (rule 43). One checkpoint serves every partition that has applied no entry since.
 *
 * What is saved is only known in memory. After a crash the records are still there, and the node saves them again.
 */
export class LastCopySaver {
  /** All members understand the message `SaveRecords`. */
  isEnabled = false
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #replicas: () => Iterable<Replica>
  #isRunning = false
  #failure: { readonly reason: string; readonly retriesAtMs: number } | undefined

  constructor(deps: StrongDeps, data: ReplicaData, replicas: () => Iterable<Replica>) {
    this.#deps = deps
    this.#data = data
    this.#replicas = replicas
  }

  /** Why partitions wait. It expires when none of them asks for another attempt. */
  get blockedReason(): string | undefined {
    const failure = this.#failure
    if (failure === undefined || this.#deps.now.monotonicMs > failure.retriesAtMs + this.#pauseMs) return undefined
    return `it must save its records before they are replaced, and cannot: ${failure.reason}`
  }

  get #pauseMs(): number {
    return retryDelayFactor * this.#deps.config.chunkRetryMs
  }

  /** Whether the owner may erase its records. */
  isSaved({ checkpoint, commit }: Replica): boolean {
    return this.#deps.store.keep === undefined || (checkpoint?.commit === commit && checkpoint.progress.isDurable)
  }

  /** As `isSaved`, but it also starts a checkpoint if one is needed. Call it again until it returns true. */
  save(replica: Replica): boolean {
    const mayStart = !this.#isRunning && this.#deps.now.monotonicMs >= (this.#failure?.retriesAtMs ?? 0)
    if (mayStart && !this.isSaved(replica)) this.#start()
    return this.isSaved(replica)
  }

  #start(): void {
    const { store, sink } = this.#deps
    const progress = { isDurable: false }
    for (const replica of this.#replicas()) {
      if (replica.partial || this.isSaved(replica)) continue
      // Acknowledged writes may be only in the journal, which is given up with the records.
      const { journal, commit, recoveredCommit, maybeAppliedIndex } = replica
      this.#data.restoreEntries(
        replica,
        hasDamagedJournal(replica) ? journal.last : Math.min(recoveredCommit, maybeAppliedIndex),
      )
      replica.checkpoint = { commit, progress }
    }
    this.#isRunning = true
    store.keep!(this.#deps.now.wallMs, (result) => {
      this.#isRunning = false
      progress.isDurable = 'directory' in result
      const retriesAtMs = this.#deps.now.monotonicMs + this.#pauseMs
      this.#failure = 'failure' in result ? { reason: result.failure, retriesAtMs } : undefined
      sink.recordsSaved?.(result)
    })
  }
}
