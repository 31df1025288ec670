import { CaskadeError, isDiskFull } from '../errors/errors.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import type { JobRunner } from '../jobs/job-runner.js'
import { segmentPath } from '../manifest/file-names.js'
import type { ManifestLog } from '../manifest/manifest-log.js'
import { allocationBytesMin, firstAllocation, nextAllocation, segmentCapacity } from './allocation-policy.js'
import type { AllocateJob, CreateJob } from './segment-jobs.js'

export interface PreallocatorHost {
  manifest: Pick<ManifestLog, 'allocateFile' | 'append' | 'beginIfDue' | 'path' | 'sync'>
  /** Called if syncing the directory or manifest fails, which leaves the state on disk unknown. */
  onFailure(error: unknown): void
  /** Called if preallocation fails. The writer then creates the segment or allocates the space itself. */
  onWarning(error: CaskadeError): void
  /** Growth factor from one segment's capacity to the next. See the `segmentGrowth` option. */
  growth?: number | undefined
  /** Returns a random number in [0, 1). Present only if the `staggersFlushes` option is set. */
  stagger?: (() => number) | undefined
}

/**
 * If the next log segment is still being created in the background, the writer waits for `waitMs` up to `waitsMax`
 * times. After those two seconds, it creates a segment itself.
 */
const waitMs = 100
const waitsMax = 20
/** To keep replicas from flushing at the same time, one segment is shortened by a random multiple of this size. */
const staggerBytes = 1 << 20

interface NextSegment {
  number: number
  path: string
  capacity: number
  allocated: number
  ready: boolean
}

/**
 * Creates the log segments of a store or `RecordLog`. It moves two slow operations to background jobs: allocating disk
 * space ahead of the writer, and creating the next segment. Syncing the directory alone takes 0.2 to 300 ms on a busy
 * ext4.
 *
 * If space is not ready in time, the writer allocates it. If the next segment is not ready, the writer waits for up to
 * two seconds, because creating another would normally take longer.
 *
 * Crash safety: a pre-created segment is blank and not in the manifest, so the next open deletes it. It is never used
 * after a segment with a higher number, so segment numbers always follow the write order.
 */
export class SegmentPreallocator {
  readonly #storage: Storage
  readonly #directory: string
  /** Maximum capacity of new segments. */
  capacityMax: number
  /** Maximum disk space that the next segment gets before it is used. */
  aheadBytesMax = Infinity
  readonly #runner: JobRunner
  readonly #host: PreallocatorHost
  #next: NextSegment | undefined
  /** Number of segments that were created ahead of time in the background and then used. */
  #usedCount = 0
  /**
   * The value of `capacityMax` when a segment was last shortened by a random amount, to keep replicas from flushing at
   * the same time. Another one is shortened only once `capacityMax` exceeds that value.
   */
  #staggered = 0
  /** The most recent background allocation request: the segment's path, and the requested end offset. */
  #ahead = { path: '', allocated: 0 }

  constructor(storage: Storage, directory: string, capacityMax: number, runner: JobRunner, host: PreallocatorHost) {
    this.#storage = storage
    this.#directory = directory
    this.capacityMax = capacityMax
    this.#runner = runner
    this.#host = host
  }

  /**
   * Starts preallocating more space or the next segment, if either is due. Call it regularly while writing, with the
   * active segment's current `end`.
   */
  prepare({ path, allocated, capacity }: SegmentFile, end: number): void {
    if (this.#runner.busy) return
    const ahead = this.#ahead.path === path ? Math.max(this.#ahead.allocated, allocated) : allocated
    const next = nextAllocation(ahead, capacity, 0)
    if (ahead < capacity && end > ahead - (next - ahead) / 2) this.#allocateAhead(path, allocated, next)
    else if (this.#next === undefined && end > capacity / 4) {
      const nextCapacity = this.#capacityAfter(capacity)
      // Preallocate 1/8 of the next segment's capacity, or half of it if a pre-created segment has been used before. In
      // that case the writer has already filled a segment, and is likely to keep writing.
      this.#createNext(
        nextCapacity,
        Math.floor(Math.min(nextCapacity >>> (this.#usedCount === 0 ? 3 : 1), this.aheadBytesMax)),
      )
    }
  }

  /**
   * Discards the pre-created next log segment, and creates one with minimal disk space in the background. Call it
   * before rotating the log in order to free disk space. Once the promise has resolved, that rotation need not wait for
   * an fsync.
   */
  prepareSmall(usedBytes: number): Promise<void> {
    this.discardPrepared()
    return new Promise((resolve) => this.#createNext(this.#capacityAfter(usedBytes), 0, resolve))
  }

  /** Deletes the prepared segment to free its space. If it is still being created, it is deleted when that job ends. */
  discardPrepared(): void {
    if (this.#next?.ready === true) this.#remove(this.#next)
    this.#next = undefined
  }

  /** Deletes the prepared segment if it takes far more space than `aheadBytesMax`. */
  discardOversized(): void {
    if ((this.#next?.allocated ?? 0) > 2 * this.aheadBytesMax) this.discardPrepared()
  }

  /**
   * Returns the next log segment's capacity. With the `staggersFlushes` option, one full-size segment is shortened by a
   * random amount. Replicas that get the same writes then fill and flush their segments at different times.
   */
  #capacityAfter(usedBytes: number): number {
    const { growth, stagger } = this.#host
    const capacity = segmentCapacity(usedBytes, this.capacityMax, growth)
    if (stagger === undefined || capacity < this.capacityMax || capacity <= this.#staggered) return capacity
    this.#staggered = capacity
    return capacity - staggerBytes * Math.floor((0.75 * capacity * stagger()) / staggerBytes)
  }

  /**
   * Allocates disk space for a segment in a background job. The writer later repeats the allocation for the same range,
   * which then takes almost no time.
   */
  #allocateAhead(path: string, from: number, allocated: number): void {
    this.#ahead = { path, allocated }
    const job: AllocateJob = { type: 'allocate', path, from, allocated }
    this.#runner.run(job, (error) => {
      if (error !== undefined && !this.#isRemoved(path)) this.#warn(error)
    })
  }

  /** Whether the segment has already been flushed and deleted. */
  #isRemoved(path: string): boolean {
    try {
      return this.#storage.size(path) === undefined
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      return false
    }
  }

  #createNext(capacity: number, allocatedMin: number, onEnd?: () => void): void {
    const { manifest } = this.#host
    const number = manifest.allocateFile()
    const next = {
      number,
      path: segmentPath(this.#directory, number),
      capacity,
      allocated: Math.max(firstAllocation(capacity), allocatedMin),
      ready: false,
    }
    this.#next = next
    const { path, allocated } = next
    const job: CreateJob = { type: 'create', manifest: manifest.path, path, capacity, allocated }
    this.#runner.run(job, (error) => {
      onEnd?.()
      next.ready = error === undefined
      if (next.ready && this.#next === next) return
      if (this.#next === next) this.#next = undefined
      if (error?.code !== 'CASKADE_ABORTED') this.#remove(next)
      this.#warn(error)
      if (error?.code === 'CASKADE_IO') this.#host.onFailure(error)
    })
  }

  #warn(error: CaskadeError | undefined): void {
    if (error !== undefined && error.code !== 'CASKADE_ABORTED') this.#host.onWarning(error)
  }

  /**
   * Starts a segment with at least `capacityMin` bytes allocated, and lists it in the manifest. `usedBytes` is the
   * amount written to the previous segment. A failed call has no effect.
   */
  begin<S>(
    capacityMin: number,
    usedBytes: number | undefined,
    newSalt: () => number,
    make: (number: number, file: SegmentFile, salt: number) => S,
  ): S {
    const { manifest } = this.#host
    manifest.beginIfDue()
    const { number, file } = this.take(capacityMin) ?? this.create(capacityMin, usedBytes)
    try {
      const salt = newSalt()
      const segment = make(number, file, salt)
      manifest.append({ addSegments: [{ number, salt }] })
      return segment
    } catch (error) {
      file.close()
      this.#storage.remove(file.path)
      throw error
    }
  }

  /**
   * Returns the prepared segment with at least `capacityMin` bytes allocated, or `undefined` if none is ready or it is
   * too small.
   */
  take(capacityMin: number): { number: number; file: SegmentFile } | undefined {
    for (let waits = 0; this.#next?.ready === false && waits < waitsMax; waits++) this.#runner.wait(waitMs)
    const next = this.#next
    if (next === undefined) return undefined
    this.#next = undefined
    if (!next.ready) return undefined
    if (capacityMin <= next.capacity) {
      this.#usedCount++
      return { number: next.number, file: this.#open(next, capacityMin) }
    }
    this.#remove(next)
    return undefined
  }

  /**
   * Opens the prepared segment and allocates `capacityMin` bytes. On failure, as on a full disk, it deletes the segment
   * and throws.
   */
  #open(next: NextSegment, capacityMin: number): SegmentFile {
    let file: SegmentFile | undefined
    try {
      file = this.#storage.resumeSegment(next.path, next.allocated)
      file.allocate(capacityMin)
      return file
    } catch (error) {
      file?.close()
      this.#remove(next)
      throw error
    }
  }

  /**
   * Creates a segment synchronously, with at least `capacityMin` bytes allocated. `usedBytes` is the amount written to
   * the previous segment.
   */
  create(capacityMin: number, usedBytes = 0): { number: number; file: SegmentFile } {
    const { manifest } = this.#host
    try {
      // Fsync the manifest, which lists the previous segment, before creating a new one. Otherwise a power loss could
      // keep the new segment and lose the previous one (see `CreateJob`).
      manifest.sync()
    } catch (error) {
      this.#host.onFailure(error)
      throw error
    }
    const number = manifest.allocateFile()
    const path = segmentPath(this.#directory, number)
    const capacity = Math.max(capacityMin, this.#capacityAfter(usedBytes))
    const file = this.#createFile(path, capacity, capacityMin)
    try {
      // Sync the directory before the manifest lists the file: a listed file that is missing after a power loss counts
      // as corruption.
      this.#storage.syncDirectory(this.#directory)
      return { number, file }
    } catch (error) {
      file.close()
      this.#storage.remove(path)
      throw error
    }
  }

  /** Creates the segment file. If the disk is full, it retries with the smallest possible allocation. */
  #createFile(path: string, capacity: number, capacityMin: number): SegmentFile {
    const allocated = Math.max(firstAllocation(capacity), capacityMin)
    const allocatedMin = Math.max(allocationBytesMin, capacityMin)
    try {
      return this.#storage.createSegment(path, capacity, allocated)
    } catch (error) {
      if (!isDiskFull(error) || allocated <= allocatedMin) throw error
      return this.#storage.createSegment(path, capacity, allocatedMin)
    }
  }

  /** Deletes the preallocated next segment. Call it after the background job runner has stopped. */
  close(): void {
    if (this.#next !== undefined) this.#remove(this.#next)
    this.#next = undefined
  }

  /** Deletes a prepared segment. A failure is only a warning, because the next open deletes the file. */
  #remove({ path }: NextSegment): void {
    try {
      this.#storage.remove(path)
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#host.onWarning(error)
    }
  }
}
