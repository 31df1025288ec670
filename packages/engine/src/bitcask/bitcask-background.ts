import type { CaskadeError } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import type { CompactOptions } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import type { JobRunner } from '../jobs/job-runner.js'
import { BackgroundWork, type BackgroundWorkOptions } from '../log/background-work.js'
import type { StoreRunners } from '../log/log-store.js'
import type { ReadWindow } from '../log/segment-reader.js'
import { largeBytesFor, type SizingLimits } from '../log/sizing-policy.js'
import type { StoreUsage } from '../log/store-sizer.js'
import { dataPath, hintPath } from '../manifest/file-names.js'
import type { LiveFiles } from '../manifest/live-files.js'
import type { ActiveFile } from './active-file.js'
import type { FinalizeJob, MergeJob, MergeOutputFile, MergeResult } from './bitcask-jobs.js'
import { DataFile } from './data-file.js'
import { expiredBytesOf, usageOf } from './data-usage.js'
import type { FileTable } from './file-table.js'
import type { Keydir } from './keydir/keydir.js'
import type { KeydirLog } from './keydir-log.js'
import { Merge } from './merge.js'
import { outputCountMax } from './merge-outputs.js'
import {
  chooseMerge,
  chooseOwedMerge,
  firstFitting,
  type MergeCandidate,
  type MergePolicyOptions,
} from './merge-policy.js'

export interface BitcaskBackgroundOptions extends BackgroundWorkOptions, SizingLimits {
  directory: string
  storage: Storage
  window: ReadWindow
  secret: readonly [number, number]
  /** The policy for overdue and manual merges, which does not depend on the store's size. */
  policy: MergePolicyOptions
  /** Returns the policy for regular merges. */
  sizedPolicy: () => MergePolicyOptions
  dataFileBytes: number
  /** See `OpenOptions.tableMemoryBytes`. */
  tableMemoryBytes: number
  /** Maximum total size of the newest data files that are retained for `changes`, and therefore not merged. */
  changesBytes: number
  salt: () => number
  /**
   * Defers `run`, which does the next small piece of a merge's main-thread work. A write to the store may advance the
   * merge before `run` is called.
   */
  later: (run: () => void) => void
  /** Whether puts are refused because the disk is nearly full. */
  isSpaceShort: () => boolean
}

/**
 * If at least this many hint files are missing, opening the store waits until they have been written. Each killed
 * process leaves one or two data files without a hint file.
 */
const owedHints = 3
/**
 * Maximum number of data files retained for the `changes` feed. Every process that writes leaves a file, however small,
 * so a limit in bytes alone could use up the store's limited number of files.
 */
const retainedFilesMax = 1024

interface RunningMerge {
  readonly merge: Merge
  readonly done: (error: unknown) => void
  /**
   * Whether a background job is copying the merge's live records. The merge's work on the main thread is suspended
   * until that job ends.
   */
  isCopying: boolean
  /** Whether the merge's result is still wanted. False once the store was cleared, or background work has stopped. */
  isNeeded: boolean
  /** The merge's output files, while the keydir is being pointed at them. */
  repointedTo: readonly DataFile[] | undefined
  /** Input files that the keydir no longer references, and that are waiting to be closed. */
  inputsToClose: DataFile[]
  /** Allows the input files to be deleted. Set once the manifest lists the outputs in place of the inputs. */
  unpin: (() => void) | undefined
}

/**
 * Schedules a Bitcask store's background work: finalizing sealed data files (fsyncing them and writing their hint
 * files), rewriting missing hints, and merging finalized files. It starts the jobs and applies their results to the
 * manifest, the file table and the keydir. `BitcaskStore` owns it.
 *
 * At most one finalize job and one merge run at a time, and sealed files are finalized oldest first. A merge's keydir
 * work runs on the main thread in short steps, never inside an atomic batch.
 */
export class BitcaskBackground extends BackgroundWork {
  readonly #log: KeydirLog
  readonly #keydir: Keydir
  readonly #files: FileTable
  readonly #live: LiveFiles
  readonly #finalizer: JobRunner
  readonly #merger: JobRunner
  readonly #options: BitcaskBackgroundOptions
  #merging: RunningMerge | undefined
  #stepPending = false
  /** Finalized files whose hint file is missing or corrupt. */
  #unhinted: DataFile[]
  /** Number of running `compactAll` calls. While any is running, no automatic merge starts. */
  #manualCompactions = 0
  readonly counters = { finalized: 0, merges: 0, bytesMerged: 0, tombstonesDropped: 0 }

  constructor(
    deps: { log: KeydirLog; keydir: Keydir; files: FileTable; live: LiveFiles },
    { flusher, compactor }: StoreRunners,
    unhinted: DataFile[],
    options: BitcaskBackgroundOptions,
  ) {
    super(options)
    this.#log = deps.log
    this.#keydir = deps.keydir
    this.#files = deps.files
    this.#live = deps.live
    this.#finalizer = flusher
    this.#merger = compactor
    this.#unhinted = unhinted
    this.#options = options
  }

  /** Turns read-around off while the store exceeds its memory, where it would only evict other records. */
  adviseAccess(): void {
    let bytes = this.#keydir.byteLength
    for (const { end } of this.#files) bytes += end
    const exceedsMemory = bytes > (this.#options.tableMemoryBytes || Infinity)
    for (const file of this.#files) file.setRandom(exceedsMemory)
  }

  override schedule(): void {
    this.adviseAccess()
    if (this.isHalted) return
    this.#finalizeNext()
    const now = this.#options.clock()
    this.wakeAt(this.#nextExpiry(now), now)
    const { allowedCompactions } = this
    if (allowedCompactions === 'none' || this.#merging !== undefined || this.#manualCompactions > 0) return
    const sized = this.#options.sizedPolicy()
    const owed = { ...this.#options.policy, smallBytes: sized.smallBytes }
    const chosen =
      allowedCompactions === 'all'
        ? chooseMerge(this.#candidates(), this.#fitted(sized))
        : chooseOwedMerge(this.#candidates(), this.#fitted(owed), this.counters.bytesMerged)
    if (chosen.length > 0) this.#beginMerge(chosen, () => {})
  }

  protected override get hasManySmallFiles(): boolean {
    const { smallBytes, smallFiles } = this.#options.sizedPolicy()
    return this.#candidates().filter(({ bytes }) => bytes < smallBytes).length >= smallFiles
  }

  protected override async finishOwed(): Promise<void> {
    const owesHints = this.#unhinted.length >= owedHints
    this.schedule()
    while (this.awaitsOwed && (this.#merging !== undefined || (owesHints && this.#finalizer.busy)))
      await this.progress()
    await this.#live.removed()
  }

  /**
   * Adjusts a policy to the free disk space, of which a merge may copy at most half. On a nearly full disk, files with
   * few dead bytes are merged too.
   */
  #fitted(policy: MergePolicyOptions): MergePolicyOptions {
    const { storage, directory, isSpaceShort } = this.#options
    const copyBytesMax = Math.min(policy.copyBytesMax, storage.space(directory).free / 2)
    return isSpaceShort() ? { ...policy, copyBytesMax, totalDeadRatioMax: 0 } : { ...policy, copyBytesMax }
  }

  /**
   * Returns the earliest time after `now` at which all expiring records of some file will have expired, or `Infinity`
   * if there is none.
   */
  #nextExpiry(now: number): number {
    let next = Infinity
    for (const { summary } of this.#finalized()) if (summary.expiresBy > now) next = Math.min(next, summary.expiresBy)
    return next
  }

  /** Handles finished background jobs, and does the next small piece of the current merge's main-thread work. */
  override pump(): void {
    this.#finalizer.pump()
    this.#merger.pump()
    this.#step()
  }

  override wait(timeoutMs: number): void {
    if (this.#merging?.isCopying === true) this.#merger.wait(timeoutMs)
    else if (this.#merging === undefined && this.#finalizer.busy) this.#finalizer.wait(timeoutMs)
    this.pump()
  }

  /** Resolves when all currently sealed files have been finalized. */
  override async flushed(): Promise<void> {
    const { sealed } = this.#log
    while (sealed.some((active) => this.#log.sealed.includes(active))) await this.progress()
  }

  /** Merges all files that are not retained for `changes`, in batches, oldest first. */
  async compactAll({ signal, onProgress }: CompactOptions = {}): Promise<void> {
    this.#manualCompactions++
    try {
      while (this.#merging !== undefined) await this.progress()
      let remaining = new Set([...this.#finalized()].map(({ number }) => number))
      for (let totalBytes = 0; ;) {
        while (this.#merging !== undefined) await this.progress()
        signal?.throwIfAborted()
        const candidates = this.#candidates().filter(({ number }) => remaining.has(number))
        const bytesLeft = candidates.reduce((sum, { bytes }) => sum + bytes, 0)
        totalBytes ||= bytesLeft
        onProgress?.({ doneBytes: totalBytes - bytesLeft, totalBytes })
        const chosen = firstFitting(candidates, this.#fitted(this.#options.policy).copyBytesMax)
        remaining = new Set(candidates.map(({ number }) => number).filter((number) => !chosen.includes(number)))
        if (chosen.length === 0) return
        await new Promise<void>((resolve, reject) => {
          this.#beginMerge(chosen, (error) => (error === undefined ? resolve() : reject(error)))
        })
        if (this.failure !== undefined) throw this.failure
      }
    } finally {
      this.#manualCompactions--
    }
  }

  /** Abandons the current work after the store was cleared. The results of running jobs will be discarded. */
  onCleared(): void {
    this.#unhinted = []
    this.#endMerge()
  }

  override async stop(): Promise<void> {
    this.halt()
    await Promise.all([this.#finalizer.stop(), this.#merger.stop()])
    this.#endMerge()
    this.changed()
  }

  /**
   * The total size of the records in finalized data files (`bytes`), and the size of those still needed (`live`). The
   * ratio of the two determines how much writers are throttled. `bytes` excludes dead records in files that are
   * retained for the `changes` feed, because no merge can free them.
   */
  get debt(): { bytes: number; live: number } {
    let bytes = 0
    let live = 0
    for (const file of this.#finalized()) {
      bytes += file.summary.bytes
      live += file.liveBytes + file.pinnedBytes
    }
    if (this.#options.changesBytes > 0)
      for (const { summary, liveBytes } of this.retainedFiles()) bytes -= Math.max(summary.bytes - liveBytes, 0)
    return { bytes, live }
  }

  /** Whether a running job is behind the writers, so that slowing them lets it catch up. */
  get isCatchingUp(): boolean {
    return this.#merging !== undefined || (this.#finalizer.busy && this.#log.sealed.length > 1)
  }

  get usage(): StoreUsage {
    const { segments } = this.#live.manifest.state
    const { changesBytes, clock } = this.#options
    // Until the keydir points at a merge's outputs, their live bytes are incomplete, so the inputs stand in for them.
    const outputs = this.#merging?.repointedTo ?? []
    const inputs = this.#merging?.repointedTo === undefined ? [] : this.#merging.merge.inputs
    const listed = [...this.#files].filter((file) => segments.has(file.number) && !outputs.includes(file))
    return usageOf(
      [...listed, ...inputs],
      changesBytes > 0 ? this.retainedFiles() : [],
      clock(),
      largeBytesFor(this.#options),
    )
  }

  *#finalized(): IterableIterator<DataFile> {
    const { segments } = this.#live.manifest.state
    for (const file of this.#files) if (file.isFinalized && segments.has(file.number)) yield file
  }

  /** Returns the newest finalized log files, which are retained for `changes` and therefore not merged. */
  retainedFiles(): DataFile[] {
    let bytes = 0
    const logs = [...this.#finalized()].filter(({ merged }) => !merged).sort((a, b) => b.number - a.number)
    const firstUnretained = logs.findIndex(({ end }, i) => {
      bytes += end
      return bytes > this.#options.changesBytes || i >= retainedFilesMax
    })
    return firstUnretained < 0 ? logs : logs.slice(0, firstUnretained)
  }

  /** Returns the files that may be merged, oldest first. */
  #candidates(): MergeCandidate[] {
    const now = this.#options.clock()
    const segments = this.#live.manifest.state.segments
    const retained = new Set(this.retainedFiles())
    return [...this.#finalized()]
      .filter((file) => !retained.has(file))
      .sort((a, b) => a.summary.smallestSequence - b.summary.smallestSequence)
      .map((file) => {
        const { number, summary, liveBytes, pinnedBytes, pinnedBy } = file
        const pinned = pinnedBy.some((other) => segments.has(other)) ? pinnedBytes : 0
        const dead = Math.max(summary.bytes - liveBytes - pinned, 0)
        const deadBytes = Math.min(dead + expiredBytesOf(file, now), summary.bytes)
        return { number, bytes: summary.bytes, deadBytes, largestSequence: summary.largestSequence }
      })
  }

  // Finalizing sealed files: fsyncing them and writing their hints

  #finalizeNext(): void {
    if (this.#finalizer.busy) return
    const oldest = this.#log.sealed[0]
    if (oldest !== undefined) this.#finalize(oldest.data, oldest)
    else {
      const file = this.#unhinted.shift()
      if (file !== undefined) this.#finalize(file, undefined)
    }
  }

  /** Starts a finalize job. If `active` is `undefined`, the file is already finalized and only needs a new hint. */
  #finalize(file: DataFile, active: ActiveFile | undefined): void {
    const { directory, secret, storage } = this.#options
    const { number, salt, end, path } = file
    const hint = hintPath(directory, number)
    const job: FinalizeJob = { type: 'finalize', data: { path, number, salt, end }, hint, secret, bytes: end }
    this.#finalizer.run(job, (error) => {
      const isNeeded =
        active === undefined ? this.#live.manifest.state.segments.has(number) : this.#log.sealed.includes(active)
      this.#reportingErrors(() => {
        if (!isNeeded) {
          if (error !== undefined) this.#reportObsoleteJobFailure(error)
          storage.remove(hint)
        } else if (error !== undefined && active === undefined) this.onJobError(error)
        else if (error !== undefined) throw error
        else if (active !== undefined) {
          const source = storage.open(path)
          try {
            this.#live.apply({ addSegments: [{ number, salt, end }] })
          } catch (failure) {
            source.close()
            throw failure
          }
          file.finalize(source)
          this.#closeRetired(file)
          this.#log.drop([active])
          this.counters.finalized++
        }
      })
      if (error !== undefined && active === undefined && isNeeded && this.failure === undefined)
        this.#unhinted.push(file)
      this.changed()
    })
  }

  /**
   * Closes a finalized file's writable segment, unmapping it in small steps. Doing that in one call would block the
   * event loop for milliseconds.
   */
  #closeRetired(file: DataFile): void {
    this.#options.later(() => {
      if (file.releaseRetiredPages()) this.#closeRetired(file)
      else file.closeRetired()
    })
  }

  // Merging finalized files to drop their dead records

  #beginMerge(numbers: readonly number[], done: (error: unknown) => void): void {
    const chosen = new Set(numbers)
    const inputs = [...this.#finalized()].filter(({ number }) => chosen.has(number))
    try {
      invariant(this.#merging === undefined, 'a merge must not start while another one runs')
      invariant(
        inputs.length > 0 && inputs.length === numbers.length,
        'the inputs of a merge must be live and finalized, but only %s of %s are',
        inputs.length,
        numbers.length,
      )
    } catch (error) {
      this.onError(error)
      done(error)
      return
    }
    const merge = new Merge(inputs, this.#keydir)
    this.#merging = {
      merge,
      done,
      isCopying: false,
      isNeeded: true,
      repointedTo: undefined,
      inputsToClose: [],
      unpin: undefined,
    }
    this.#stepLater()
  }

  #stepLater(): void {
    if (this.#stepPending) return
    this.#stepPending = true
    this.#options.later(() => {
      this.#stepPending = false
      if (this.failure !== undefined) this.#endMerge()
      else this.#step()
      if (this.#merging?.isCopying === false) this.#stepLater()
    })
  }

  #step(): void {
    const merging = this.#merging
    if (merging === undefined || merging.isCopying || this.#log.inAtomic) return
    if (merging.inputsToClose.length > 0) this.#releaseInput(merging)
    else {
      const next = merging.merge.step()
      if (next === 'copy') this.#copy(merging)
      else if (next === 'release') {
        merging.repointedTo = undefined
        merging.inputsToClose = [...merging.merge.inputs]
      }
    }
  }

  /**
   * Ends the current merge early. If the manifest already lists the merge's output files, the merge is completed
   * immediately instead, because its remaining work only changes memory.
   */
  #endMerge(): void {
    const merging = this.#merging
    if (merging === undefined) return
    merging.isNeeded = false
    if (merging.isCopying) return
    if (merging.unpin === undefined) this.#finishMerge(merging, undefined)
    else while (this.#merging === merging) this.#step()
  }

  #finishMerge({ done }: RunningMerge, error: unknown, isJobError = false): void {
    this.#merging = undefined
    if (error !== undefined && isJobError) this.onJobError(error)
    else if (error !== undefined) this.onError(error)
    done(error)
    this.changed()
  }

  #copy(merging: RunningMerge): void {
    const { merge } = merging
    let job: MergeJob
    try {
      job = this.#mergeJob(merge)
    } catch (error) {
      this.#finishMerge(merging, error)
      return
    }
    merging.isCopying = true
    this.#merger.run(job, (error, result) => {
      merging.isCopying = false
      for (const details of result?.unusableHints ?? [])
        this.#options.onEvent({ level: 'warn', name: 'hint-unusable', details })
      if (!merging.isNeeded || result === undefined) {
        this.#discard(job.outputs)
        if (!merging.isNeeded && error !== undefined) this.#reportObsoleteJobFailure(error)
        this.#finishMerge(merging, merging.isNeeded ? error : undefined, true)
        return
      }
      // Defer deleting the inputs until they have been unmapped in steps. Deleting a mapped file would block the event
      // loop for 10 ms.
      const unpin = this.#live.pin()
      try {
        merging.repointedTo = this.#installOutputs(result, merge.inputs)
        merge.beginRepointing(result.moved, merging.repointedTo)
        merging.unpin = unpin
      } catch (failure) {
        unpin()
        this.#discard(job.outputs)
        this.#finishMerge(merging, failure)
        return
      }
      this.#stepLater()
    })
  }

  #releaseInput(merging: RunningMerge): void {
    const input = merging.inputsToClose[0]!
    if (input.releasePages()) return
    this.#files.release(input)
    merging.inputsToClose.shift()
    if (merging.inputsToClose.length > 0) return
    merging.unpin?.()
    this.#finishMerge(merging, undefined)
  }

  #discard(outputs: readonly MergeOutputFile[]): void {
    if (this.failure !== undefined) return
    for (const { path, hint } of outputs) {
      this.#reportingErrors(() => {
        this.#options.storage.remove(path)
        this.#options.storage.remove(hint)
      })
    }
  }

  #mergeJob(merge: Merge): MergeJob {
    const { directory, dataFileBytes, clock, secret, salt } = this.#options
    const { inputs } = merge
    const bytes = inputs.reduce((sum, { summary }) => sum + summary.bytes, 0)
    const merged = new Set(inputs)
    const others = [...this.#finalized()].filter((file) => !merged.has(file))
    return {
      type: 'merge',
      inputs: inputs.map((input) => {
        const { path, number, salt, end } = input
        return { path, number, salt, end, live: merge.takeLive(input) }
      }),
      others: others.map(({ number, salt, end, path, summary }) => ({
        data: { number, salt, end, path },
        hint: hintPath(directory, number),
        smallestSequence: summary.smallestSequence,
      })),
      outputs: Array.from({ length: outputCountMax(bytes, dataFileBytes) }, () => {
        const number = this.#live.manifest.allocateFile()
        return { number, salt: salt(), path: dataPath(directory, number, true), hint: hintPath(directory, number) }
      }),
      bytes,
      outputBytes: dataFileBytes,
      secret,
      now: clock(),
      logs: [...this.#log.sealed, this.#log.active].filter(({ isEmpty }) => !isEmpty).map(({ file }) => file.path),
    }
  }

  #installOutputs({ written, tombstonesDropped }: MergeResult, inputs: readonly DataFile[]): DataFile[] {
    const { storage, directory, window } = this.#options
    const opened: DataFile[] = []
    try {
      for (const { number, salt, end, summary, pinnedBytes, pinnedBy } of written) {
        const index = this.#files.reserve()
        let file: DataFile
        try {
          const source = storage.open(dataPath(directory, number, true))
          file = new DataFile({ number, index, merged: true, salt }, source, window, { end })
          // The merge job has already verified the file's frames.
          file.markVerified()
        } catch (error) {
          this.#files.free(index)
          throw error
        }
        Object.assign(file, { summary, pinnedBytes, pinnedBy, isFinalized: true })
        this.#files.add(file)
        opened.push(file)
      }
      this.#live.apply(
        {
          // The merge may have dropped every input record, but their sequences must never be reused.
          sequence: Math.max(...inputs.map(({ summary }) => summary.largestSequence)),
          dropSegments: inputs.map(({ number }) => number),
          addSegments: written.map(({ number, salt, end }) => ({ number, salt, end, merged: true })),
        },
        inputs.flatMap(({ path, number }) => [path, hintPath(directory, number)]),
      )
    } catch (error) {
      for (const file of opened) this.#files.release(file)
      throw error
    }
    this.counters.merges++
    this.counters.tombstonesDropped += tombstonesDropped
    for (const { end } of written) this.counters.bytesMerged += end
    return opened
  }

  /** Reports the failure of a job whose result is no longer needed, because the error may indicate a failing disk. */
  #reportObsoleteJobFailure({ message }: CaskadeError): void {
    if (this.failure !== undefined) return
    this.#options.onEvent({ level: 'warn', name: 'cleared-work-failed', details: { message } })
  }

  #reportingErrors(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.onError(error)
    }
  }
}
