import { hasDamagedJournal, type Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'

/** Pause after a failed checkpoint, as a multiple of `chunkRetryMs`. */
const retryDelayFactor = 5

/**
 * Saves a checkpoint of the store before a replica erases records that may be the last copy of acknowledged writes
 * (strong.md, rule 43). `FollowerRole` and `LeaderRecovery` call it. One checkpoint serves every partition that has
 * applied no entry since.
 *
 * Which partitions are saved is tracked only in memory. After a crash, the records are still there, and the node saves
 * them again.
 */
export class LastCopySaver {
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

  /**
   * Explains why partitions are blocked: the store checkpoint that must precede erasing their records has failed.
   * Becomes `undefined` after a while if no partition retries the checkpoint.
   */
  get blockedReason(): string | undefined {
    const failure = this.#failure
    if (failure === undefined || this.#deps.now.monotonicMs > failure.retriesAtMs + this.#pauseMs) return undefined
    return `it cannot save its records, which it must do before they are replaced: ${failure.reason}`
  }

  get #pauseMs(): number {
    return retryDelayFactor * this.#deps.config.chunkRetryMs
  }

  /** Whether the replica may erase its records: a durable checkpoint has them, or the store takes no checkpoints. */
  isSaved({ checkpoint, commit }: Replica): boolean {
    return this.#deps.store.keep === undefined || (checkpoint?.commit === commit && checkpoint.progress.isDurable)
  }

  /**
   * Starts a store checkpoint as a backup of the replica's records, if it needs one. Returns whether the records may
   * now be erased. Call it repeatedly until it returns true.
   */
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
      // Acknowledged writes may exist only in the journal, which is discarded with the records, so write them to the
      // store first.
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
