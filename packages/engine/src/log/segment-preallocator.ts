import { CaskadeError, isDiskFull } from '../errors.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import type { JobRunner } from '../jobs/job-runner.js'
import { segmentPath } from '../manifest/file-names.js'
import type { ManifestLog } from '../manifest/manifest-log.js'
import { allocationBytesMin, firstAllocation, nextAllocation, segmentCapacity } from './allocation-policy.js'
import type { AllocateJob, CreateJob } from './segment-jobs.js'

export interface PreallocatorHost {
  manifest: Pick<ManifestLog, 'allocateFile' | 'append' | 'beginIfDue' | 'path' | 'sync'>
  /** The directory or the manifest could not be synced: it is unknown what is on disk. */
  onFailure(error: unknown): void
  /** Preparing failed. The writer will create or allocate by itself. */
  onWarning(error: CaskadeError): void
  /** See the option `segmentGrowth`. */
  growth?: number | undefined
  /** See the option `staggersFlushes`. Gives a random number from 0 up to 1. */
  stagger?: (() => number) | undefined
}

/** After two seconds in all, the writer creates a segment by itself. */
const waitMs = 100
const waitsMax = 20
/** A staggered segment has a multiple of so many bytes. */
const staggerBytes = 1 << 20

interface NextSegment {
  number: number
  path: string
  capacity: number
  allocated: number
  ready: boolean
}

/**
 * Prepares in a background job what takes the disk long: disk space ahead of the writer, and the next segment.
 * (Syncing the directory alone takes 0.2 to 300 ms on a busy ext4.) If space is not ready in time, the writer
 * allocates it. If the next segment is not ready, the writer waits for it: creating another would take longer.
 *
 * Crash window: a prepared segment is blank and not listed, and the next open removes it as a stray. It is used
 * before any segment with a higher number, or never.
 */
export class SegmentPreallocator {
  readonly #storage: Storage
  readonly #directory: string
  /** Of segments that are created from now on. */
  capacityMax: number
  readonly #runner: JobRunner
  readonly #host: PreallocatorHost
  #next: NextSegment | undefined
  /** Number of prepared segments that were used. */
  #usedCount = 0
  /** The last `capacityMax` of which one segment was made smaller. */
  #staggered = 0
  /** The last allocation that was requested. */
  #ahead = { path: '', allocated: 0 }

  constructor(storage: Storage, directory: string, capacityMax: number, runner: JobRunner, host: PreallocatorHost) {
    this.#storage = storage
    this.#directory = directory
    this.capacityMax = capacityMax
    this.#runner = runner
    this.#host = host
  }

  /** Call regularly while the active segment is written; its frames end at `end`. */
  prepare({ path, allocated, capacity }: SegmentFile, end: number): void {
    if (this.#runner.busy) return
    const ahead = this.#ahead.path === path ? Math.max(this.#ahead.allocated, allocated) : allocated
    const next = nextAllocation(ahead, capacity, 0)
    if (ahead < capacity && end > ahead - (next - ahead) / 2) this.#allocateAhead(path, allocated, next)
    else if (this.#next === undefined && end > capacity / 4) {
      const nextCapacity = this.#capacityAfter(capacity)
      // A writer that fills one segment will use much of the next, and more of the one after.
      this.#createNext(nextCapacity, nextCapacity >>> (this.#usedCount === 0 ? 3 : 1))
    }
  }

  /**
   * Call before a rotation that is meant to free disk space. Replaces the prepared segment by one with little space allocated.
   * Once it has resolved, the rotation does not wait for an fsync.
   */
  prepareSmall(usedBytes: number): Promise<void> {
    this.discardPrepared()
    return new Promise((resolve) => this.#createNext(this.#capacityAfter(usedBytes), 0, resolve))
  }

  /** Frees the space of the prepared segment. One that is not ready yet is removed when its job ends. */
  discardPrepared(): void {
    if (this.#next?.ready === true) this.#remove(this.#next)
    this.#next = undefined
  }

  /** One segment of a random size is enough: stores that get the same writes stay apart from then on. */
  #capacityAfter(usedBytes: number): number {
    const { growth, stagger } = this.#host
    const capacity = segmentCapacity(usedBytes, this.capacityMax, growth)
    if (stagger === undefined || capacity < this.capacityMax || capacity === this.#staggered) return capacity
    this.#staggered = capacity
    return capacity - staggerBytes * Math.floor((0.75 * capacity * stagger()) / staggerBytes)
  }

  /** The writer allocates the same space later, which then costs nothing. */
  #allocateAhead(path: string, from: number, allocated: number): void {
    this.#ahead = { path, allocated }
    const job: AllocateJob = { type: 'allocate', path, from, allocated }
    this.#runner.run(job, (error) => {
      if (error !== undefined && !this.#isRemoved(path)) this.#warn(error)
    })
  }

  /** Whether the segment has been flushed and removed meanwhile. */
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
   * Begins a segment that the manifest lists, with space for `capacityMin` bytes. `usedBytes` were written to the one
   * before it. Throws with nothing changed.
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

  /** The prepared segment, if there is one that is large enough, with `capacityMin` bytes allocated. */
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

  /** If the disk has no space for `capacityMin` bytes, removes the segment and throws. */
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
   * Creates a segment with at least `capacityMin` bytes allocated. `usedBytes` were written to the segment before it.
   */
  create(capacityMin: number, usedBytes = 0): { number: number; file: SegmentFile } {
    const { manifest } = this.#host
    try {
      // See `CreateJob`.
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
      // Before the manifest lists it: a listed file that is missing after a power cut would count as damage.
      this.#storage.syncDirectory(this.#directory)
      return { number, file }
    } catch (error) {
      file.close()
      this.#storage.remove(path)
      throw error
    }
  }

  /** On a nearly full disk, with as little space as possible. */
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

  /** Call after the runner has stopped. */
  close(): void {
    if (this.#next !== undefined) this.#remove(this.#next)
    this.#next = undefined
  }

  /** If it cannot be removed now, the next open does. */
  #remove({ path }: NextSegment): void {
    try {
      this.#storage.remove(path)
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#host.onWarning(error)
    }
  }
}
