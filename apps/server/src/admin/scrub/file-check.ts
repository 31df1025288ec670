import type { CheckedBytes } from '@caskade/cluster/internal'
import type { Store } from '@caskade/engine'
import type { Pace, TaskRound, Tasks } from '@caskade/engine/internal'

export interface CheckedFiles {
  readonly bytes: number
  check(): AsyncIterable<CheckedBytes & { readonly isHealed?: boolean | undefined }>
}

export interface FileProgress {
  readonly bytes: number
  /** Approximate total size of the files to verify. */
  readonly bytesTotal: number
  readonly damage: readonly string[]
  /** Number of corruptions that were repaired during the check. Only a standalone node sets this. */
  readonly healed?: number | undefined
  readonly isDone: boolean
  /** The error that ended the check before all files were read. */
  readonly failure?: string | undefined
}

const damagesMax = 100

/** Returns the files to verify on a standalone node. */
export const filesOf = (store: Store): CheckedFiles => ({
  bytes: store.stats().diskBytes,
  async *check() {
    const { healing } = store
    const { bytes, errors } =
      healing === undefined ? await store.verify() : { bytes: 0, errors: healing.checkManifest() }
    yield { bytes }
    for (const { message, isHealed } of errors) yield { bytes: 0, damage: message, isHealed }
    if (healing !== undefined) yield* healing.checkFiles()
  },
})

/** One background pass that verifies the checksums of this node's files. The constructor starts it. */
export class FileCheck implements FileProgress {
  bytes = 0
  readonly bytesTotal: number
  readonly damage: string[] = []
  healed: number | undefined
  isDone = false
  failure: string | undefined

  constructor(files: CheckedFiles, tasks: Tasks, pace: Pace, signal: AbortSignal) {
    this.bytesTotal = files.bytes
    tasks
      .runOnce('file-check', pace, (round) => this.#run(files, round), signal)
      .catch((error: unknown) => {
        this.failure = Error.isError(error) ? error.message : String(error)
      })
      .finally(() => {
        this.isDone = true
      })
  }

  async #run(files: CheckedFiles, round: TaskRound): Promise<void> {
    round.total = files.bytes
    await round.pause()
    for await (const { bytes, damage, isHealed } of files.check()) {
      if (isHealed === true) this.healed = (this.healed ?? 0) + 1
      round.done = this.bytes += bytes
      if (damage !== undefined && this.damage.length < damagesMax) this.damage.push(damage)
      await round.pause()
    }
  }
}
