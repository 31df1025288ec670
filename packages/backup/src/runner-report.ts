import type { BackupEvent, MultiMasterAge } from './backup-options.js'
import type { BackupState, Source } from './source.js'

type RunnerTask = 'backup' | 'target' | 'format' | 'prune' | 'proofs' | 'report' | 'clocks'

/**
 * The status that a running backup reports to the database and, through `onEvent`, to its caller. Successive
 * `BackupRun`s share it, so it survives their failures.
 */
export class RunnerReport {
  /** Newest recovery point, in milliseconds since the epoch, or 0 if there is none. */
  restorableAt = 0
  provenAt = 0
  multiMasterAge: MultiMasterAge | undefined
  readonly #source: Source
  readonly #onEvent: ((event: BackupEvent) => void) | undefined
  /** The error message of each task whose last attempt failed. */
  readonly #problems = new Map<RunnerTask, string>()
  #failures = 0
  #lastFailure: BackupState['lastFailure']

  constructor(source: Source, onEvent: ((event: BackupEvent) => void) | undefined) {
    this.#source = source
    this.#onEvent = onEvent
  }

  fail(task: RunnerTask, error: Error): void {
    this.#problems.set(task, error.message)
    this.#failures++
    this.#lastFailure = { at: Date.now(), reason: error.message }
    this.#onEvent?.({ type: 'failure', error })
  }

  succeed(task: RunnerTask): void {
    this.#problems.delete(task)
  }

  hasFailed(task: RunnerTask): boolean {
    return this.#problems.has(task)
  }

  /**
   * Runs work whose failure must not delay the upload of incremental backups. On failure, records the error and
   * resolves to `undefined`.
   */
  async runNonFatal<T>(
    task: RunnerTask,
    signal: AbortSignal | undefined,
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    try {
      const result = await work()
      this.succeed(task)
      return result
    } catch (error) {
      if (!signal?.aborted) this.fail(task, error as Error)
      return undefined
    }
  }

  recordClockProblem(reason: string | undefined): void {
    if (reason !== undefined && !this.hasFailed('clocks')) this.#onEvent?.({ type: 'unsure', reason })
    if (reason === undefined) this.succeed('clocks')
    else this.#problems.set('clocks', reason)
  }

  send(): Promise<void> {
    const { restorableAt, provenAt } = this
    // Omit an earlier failure to send the report: if this report arrives, reporting works.
    const problems = [...this.#problems].filter(([task]) => task !== 'report').map(([, reason]) => reason)
    const age = restorableAt === 0 ? undefined : this.multiMasterAge
    return this.#source.report({
      restorableAt,
      provenAt,
      multiMasterAt: age?.multiMasterAt.getTime(),
      unreachableNodes: age?.unreachableNodes,
      problems,
      failures: this.#failures,
      lastFailure: this.#lastFailure,
    })
  }
}
