import { isPassing } from '../errors.js'
import type { Storage } from '../io/storage.js'
import type { Job, JobRunner } from '../jobs/job-runner.js'
import type { VerifyReport } from '../store.js'
import { manifestVersion } from './manifest-format.js'
import type { ManifestLog } from './manifest-log.js'
import type { ManifestEdit } from './manifest-state.js'

/** Removes files that the manifest no longer lists, after a sync of the manifest. */
export interface RemoveJob extends Job<void> {
  type: 'remove'
  manifest: string
  files: readonly string[]
}

export function runRemove(storage: Storage, { manifest, files }: RemoveJob): void {
  storage.syncFile(manifest)
  for (const file of files) storage.remove(file)
}

/** With so many files a removal is a small job. */
const filesOfSmallJob = 4
/** Up to so many files are removed in small jobs, which need no thread. */
const filesInSmallJobs = 32

/**
 * The set of live files: the manifest on disk, and the removal of files that it no longer lists. A file is removed
 * only after the edit that drops it is on disk: else a power cut could bring back a manifest whose files are gone.
 */
export class LiveFiles {
  readonly manifest: ManifestLog
  readonly #remover: JobRunner
  readonly #onFailure: (error: unknown) => void
  #obsolete: string[] = []
  #removing = false
  #isHalted = false
  #pins = 0
  #drained: (() => void)[] = []

  constructor(manifest: ManifestLog, remover: JobRunner, onFailure: (error: unknown) => void) {
    this.manifest = manifest
    this.#remover = remover
    this.#onFailure = onFailure
    manifest.watchFiles(onFailure)
  }

  /**
   * One atomic change of the live files, and the files that it makes obsolete. New files must be durable already. If it
   * throws, nothing has changed.
   */
  apply(edit: ManifestEdit, obsolete: readonly string[] = []): void {
    this.manifest.append(edit)
    this.#obsolete.push(...obsolete)
    this.#removeObsolete()
  }

  /** See `ManifestLog.raiseFormat`. With a full disk or without descriptors it can be called again later. */
  raiseFormat(version = 2): void {
    if (!Number.isInteger(version) || version > manifestVersion)
      throw new RangeError(`this release knows the format versions up to ${manifestVersion}, not ${version}`)
    try {
      this.manifest.raiseFormat(version)
    } catch (error) {
      if (!isPassing(error)) this.#onFailure(error)
      throw error
    }
  }

  /** Verifies CURRENT and the manifest. If one is damaged, it writes both anew. Blocks. */
  checkManifest(): VerifyReport['errors'] {
    const damage = this.manifest.findDamage()
    if (damage === undefined) return []
    const { file, offset, message } = damage
    if (this.#isHalted) return [{ file, offset, message }]
    try {
      this.manifest.rewrite()
      return [{ file, offset, message: `${file} was damaged at offset ${offset}, and is written anew`, isHealed: true }]
    } catch (error) {
      if (!isPassing(error)) this.#onFailure(error)
      return [{ file, offset, message: `${message}; it cannot be written anew: ${(error as Error).message}` }]
    }
  }

  /** Keeps every file until the returned function is called: for a job that opens files by name. */
  pin(): () => void {
    this.#pins++
    return () => {
      this.#pins--
      this.#removeObsolete()
    }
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
        // No thread or no descriptor: the next change tries again, or the next open.
        this.#obsolete.unshift(...files)
      } else this.#onFailure(error)
      this.#endDrain()
    })
  }

  /**
   * Removes no file any more. Call it after a failure: if a sync of the manifest has failed, a later one would succeed,
   * but the files may still be listed on disk.
   */
  halt(): void {
    this.#isHalted = true
  }

  #endDrain(): void {
    for (const resolve of this.#drained.splice(0)) resolve()
  }

  /** Handles finished removals without the event loop. */
  pump(): void {
    this.#remover.pump()
  }

  /** Resolves when every change is on disk. */
  sync(): Promise<void> {
    return this.manifest.syncLater()
  }

  /**
   * Resolves when every change is on disk and obsolete files are removed, except if files are pinned or cannot be
   * removed now.
   */
  async drain(): Promise<void> {
    await this.manifest.syncLater()
    await this.removed()
  }

  /** As `drain`, but changes that make no file obsolete need not be on disk. */
  async removed(): Promise<void> {
    this.#remover.pump()
    this.#removeObsolete()
    if (this.#pins === 0 && this.#removing) await new Promise<void>((resolve) => this.#drained.push(resolve))
  }

  /** Call `drain` first, or files are left for the next open to remove. */
  async close(): Promise<void> {
    await this.#remover.stop()
    this.manifest.close()
  }
}
