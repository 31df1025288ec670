import { isPassing } from '../errors/errors.js'
import { InvariantError, invariant } from '../errors/invariant.js'
import { InvariantGuard } from '../errors/invariant-guard.js'
import type { VerifyReport } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { guardedRunner } from '../jobs/guarded-runner.js'
import type { Job, JobRunner } from '../jobs/job-runner.js'
import { yieldCpu } from '../tools/cpu-yield.js'
import { manifestVersion } from './manifest-format.js'
import type { ManifestLog } from './manifest-log.js'
import type { ManifestEdit } from './manifest-state.js'

/** Fsyncs the manifest, and then deletes files that it no longer lists. */
export interface RemoveJob extends Job<void> {
  type: 'remove'
  manifest: string
  files: readonly string[]
}

export function runRemove(storage: Storage, { manifest, files }: RemoveJob): void {
  storage.syncFile(manifest)
  for (const file of files) {
    yieldCpu()
    storage.remove(file)
  }
}

/** Maximum number of files that one deletion job may have and still run without a worker thread. */
const filesOfSmallJob = 4
/**
 * A backlog of up to this many obsolete files is deleted a few files at a time, without a worker thread. A larger
 * backlog goes to a worker thread as one job.
 */
const filesInSmallJobs = 32

/**
 * Owns the manifest of a store or record log, and deletes obsolete files in the background. Flushes, compactions and
 * merges change the set of live files through `apply`.
 *
 * A file is deleted only after the edit that drops it is fsynced. Otherwise a power loss could restore a manifest that
 * lists missing files. No deletion starts while a `pin` is held, or after `halt`.
 */
export class LiveFiles {
  /** Called before each edit, with the numbers of the log segments that it drops. */
  beforeDrop: ((segments: readonly number[]) => void) | undefined
  readonly manifest: ManifestLog
  /** Passes the broken invariants of this store or record log to `onFailure`. */
  readonly guard: InvariantGuard
  readonly #remover: JobRunner
  readonly #onFailure: (error: unknown) => void
  #obsolete: string[] = []
  #removing = false
  #isHalted = false
  #pins = 0
  #drained: (() => void)[] = []

  constructor(manifest: ManifestLog, remover: JobRunner, onFailure: (error: unknown) => void) {
    this.manifest = manifest
    this.guard = new InvariantGuard(onFailure)
    this.#remover = guardedRunner(remover, this.guard)
    this.#onFailure = onFailure
    manifest.watchFiles(onFailure)
  }

  /**
   * Appends one atomic edit, and schedules the `obsolete` files for deletion. New files must already be durable. A
   * failed call has no effect.
   */
  apply(edit: ManifestEdit, obsolete: readonly string[] = []): void {
    this.beforeDrop?.([...(edit.dropSegments ?? []), ...(edit.dropKept ?? [])])
    this.manifest.append(edit)
    this.#obsolete.push(...obsolete)
    this.#removeObsolete()
  }

  /**
   * Raises the format version (see `ManifestLog.raiseFormat`). After a transient error, such as a full disk, the call
   * can be retried.
   */
  raiseFormat(version = 2): void {
    if (!Number.isInteger(version) || version > manifestVersion)
      throw new RangeError(`the format version must be at most ${manifestVersion} in this release, got ${version}`)
    try {
      this.manifest.raiseFormat(version)
    } catch (error) {
      if (!isPassing(error)) this.#onFailure(error)
      throw error
    }
  }

  /** Verifies CURRENT and the manifest synchronously. If either is corrupt, it rewrites both from memory. */
  checkManifest(): VerifyReport['errors'] {
    const damage = this.manifest.findDamage()
    if (damage === undefined) return []
    const { file, offset, message } = damage
    if (this.#isHalted) return [{ file, offset, message }]
    try {
      this.manifest.rewrite()
      return [
        { file, offset, message: `${file} was damaged at offset ${offset}, and has been rewritten`, isHealed: true },
      ]
    } catch (error) {
      if (!isPassing(error)) this.#onFailure(error)
      return [{ file, offset, message: `${message}; it cannot be rewritten: ${(error as Error).message}` }]
    }
  }

  /** Defers file deletions until the returned function is called, for jobs that open files by name. */
  pin(): () => void {
    let isHeld = true
    this.#pins++
    return () =>
      this.guard.contain(() => {
        invariant(isHeld, 'a pin on the live files must be released only once')
        isHeld = false
        this.#pins--
        this.#removeObsolete()
      })
  }

  #removeObsolete(): void {
    if (this.#pins > 0 || this.#removing) return
    if (this.#obsolete.length === 0 || this.#isHalted) {
      this.#endDrain()
      return
    }
    this.#removing = true
    const files = this.#obsolete.splice(0, this.#obsolete.length <= filesInSmallJobs ? filesOfSmallJob : Infinity)
    const bytes = files.length <= filesOfSmallJob ? 0 : Infinity
    const job: RemoveJob = { type: 'remove', manifest: this.manifest.path, files, bytes }
    this.#remover.run(job, (error) => {
      this.#removing = false
      if (error === undefined) {
        this.#removeObsolete()
        return
      }
      if (error.code === 'CASKADE_ABORTED' || error.code === 'CASKADE_EXHAUSTED') {
        // The job was aborted, or found no free thread or file descriptor. Requeue the files, to be deleted after the
        // next manifest edit or when the store is next opened.
        this.#obsolete.unshift(...files)
      } else this.#onFailure(error)
      this.#endDrain()
    })
  }

  /**
   * Stops deleting files. Call it after a storage failure: once a manifest fsync has failed, a later one could falsely
   * succeed while the manifest on disk still lists those files. If `cause` is a broken invariant, edits stop too.
   */
  halt(cause?: unknown): void {
    this.#isHalted = true
    if (cause instanceof InvariantError) this.manifest.refuseEdits(cause)
  }

  #endDrain(): void {
    for (const resolve of this.#drained.splice(0)) resolve()
  }

  /** Handles finished deletion jobs without waiting for the event loop. */
  pump(): void {
    this.#remover.pump()
  }

  /** Resolves when all edits are fsynced. */
  sync(): Promise<void> {
    return this.manifest.syncLater()
  }

  /**
   * Resolves when all edits are fsynced and obsolete files are deleted. It does not wait for files that are pinned or
   * cannot currently be deleted.
   */
  async drain(): Promise<void> {
    await this.manifest.syncLater()
    await this.removed()
  }

  /**
   * Resolves when the obsolete files have been deleted, except those that are pinned or cannot currently be deleted.
   * Unlike `drain`, it fsyncs the manifest only if there are files to delete.
   */
  async removed(): Promise<void> {
    this.#remover.pump()
    this.#removeObsolete()
    if (this.#pins === 0 && this.#removing) await new Promise<void>((resolve) => this.#drained.push(resolve))
  }

  /**
   * Stops deleting and closes the manifest. Unless `drain` was called first, obsolete files are left for the next open.
   */
  async close(): Promise<void> {
    await this.#remover.stop()
    this.manifest.close()
  }
}
