import { join } from 'node:path'
import { CaskadeError, isDiskFull } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import type { DiskBytes, Storage } from '../io/storage.js'
import { reserveName } from '../manifest/file-names.js'
import { spaceDelayPerMiB, toleratesShortage } from './space-policy.js'

/**
 * Minimum size of the reserve file, a placeholder that is deleted to free space on a full disk. It covers the new
 * manifest and small segment needed to open and close a small store.
 */
const reserveBytesMin = 64 << 10
/**
 * Size of the reserve file (a placeholder that is deleted on a full disk) once the store has written a significant
 * amount, and so may have a larger manifest.
 */
const reserveBytesMax = 1 << 20
/** The reserve file, a placeholder that is deleted when the disk is full, takes at most this fraction of the disk. */
const reserveRatio = 1 / 8

/** The statistics that `DiskSpace` needs from its store. */
export interface SpaceConsumer {
  /** Temporary disk space that background work may need before it frees any. */
  neededBytes(): number
  /**
   * Additional disk space that pending compactions would use. It is counted when deciding to throttle writers, but not
   * when deciding to reject puts.
   */
  debtBytes(): number
  writtenBytes(): number
  /** Whether a running job will delete files when it finishes. */
  isFreeingSpace(): boolean
}

const withoutJobs: SpaceConsumer = {
  neededBytes: () => 0,
  debtBytes: () => 0,
  writtenBytes: () => 0,
  isFreeingSpace: () => false,
}

/**
 * Admission control that lets a store on a full disk free space again. Each `LogStore` owns one, and calls `check` as
 * it writes. A `RecordLog` (a standalone write-ahead log) uses this class only for the RESERVE file.
 *
 * Puts are rejected while free space is below what background work needs temporarily. The remaining space is left for
 * deletes, `clear`, closing and the next open. If another program has taken that space too, this class frees some for
 * those operations by deleting RESERVE, a placeholder file that it maintains.
 */
export class DiskSpace {
  /** The error with which puts are currently rejected, or `undefined` if there is enough space. */
  refusal: CaskadeError | undefined
  /**
   * Whether `refusal`, the disk-full error, is set early as a warning: once free space falls below twice what
   * background work needs. See `Store.keepMargin`.
   */
  hasMargin = false
  /**
   * Whether `refusal`, the disk-full error, is at most an early warning (see `hasMargin`). Free space then still covers
   * what background work needs, so the store accepts puts even if `refusal` is set.
   */
  isInMargin = false
  /**
   * Write delay in milliseconds per MiB, from `spaceDelayPerMiB`. It is 0 while puts are rejected, so that deletes run
   * at full speed.
   */
  delayPerMiB = 0
  readonly #storage: Storage
  readonly #directory: string
  readonly #consumer: SpaceConsumer
  readonly #onEvent: (event: StoreEvent) => void
  #reserveBytes = 0
  #lackedDescriptor = false
  /**
   * If free space runs short while a background job is about to free some, puts are still accepted for a limited number
   * of bytes. This is the store's `writtenBytes` at the start of that grace period, or `undefined` if there is none.
   */
  #toleratedFrom: number | undefined

  constructor(
    storage: Storage,
    directory: string,
    onEvent: (event: StoreEvent) => void,
    consumer: SpaceConsumer = withoutJobs,
  ) {
    this.#storage = storage
    this.#directory = directory
    this.#consumer = consumer
    this.#onEvent = onEvent
  }

  /** Measures free space, updates `refusal` and reports a change. Returns whether this call started rejecting puts. */
  check(): boolean {
    const disk = this.#storage.space(this.#directory)
    const { free } = disk
    const wasRefused = this.refusal !== undefined
    // Hysteresis: once puts are rejected, they are accepted again only with 25 % more free space, or the decision would
    // flip every few writes. There must also be room to recreate the reserve file, the placeholder that is deleted on a
    // full disk.
    const neededMin = this.#consumer.neededBytes()
    const factor = (this.hasMargin ? 2 : 1) * (wasRefused ? 1.25 : 1)
    const needed = Math.ceil(neededMin * factor) + (wasRefused ? this.#reserveMissing(disk) : 0)
    this.isInMargin = this.hasMargin && free >= neededMin
    if (free >= needed) this.#toleratedFrom = undefined
    const accepts = free >= needed || (!wasRefused && this.#toleratesShortage(disk, needed))
    this.refusal = accepts ? undefined : refusalOf(this.#directory, free, needed)
    this.delayPerMiB = accepts ? spaceDelayPerMiB(disk, free - needed - this.#consumer.debtBytes(), neededMin) : 0
    if (wasRefused) this.reserve(true)
    if (wasRefused && accepts) this.#onEvent({ level: 'info', name: 'values-accepted', details: { freeBytes: free } })
    if (wasRefused || accepts) return false
    this.#onEvent({ level: 'warn', name: 'values-refused', details: { message: this.refusal!.message } })
    return true
  }

  #toleratesShortage(disk: DiskBytes, neededBytes: number): boolean {
    const written = this.#consumer.writtenBytes()
    if (this.#consumer.isFreeingSpace()) this.#toleratedFrom ??= written
    return this.#toleratedFrom !== undefined && toleratesShortage(disk, neededBytes, written - this.#toleratedFrom)
  }

  #reserveMissing(disk: DiskBytes): number {
    return Math.max(reserveBytesOn(disk) - this.#reserveBytes, 0)
  }

  /**
   * Creates or enlarges the reserve file (a placeholder that is deleted on a full disk) if there is space. Pass
   * `written` once the store has written a significant amount: the file then gets its full size instead of the minimum.
   */
  reserve(written: boolean): void {
    if (this.#reserveBytes >= (written ? reserveBytesMax : reserveBytesMin) || this.refusal !== undefined) return
    const disk = this.#storage.space(this.#directory)
    const bytes = written ? reserveBytesOn(disk) : reserveBytesMin
    // If there is no space for a larger reserve (placeholder) file yet, keep the existing one.
    if (this.#reserveBytes >= bytes || disk.free < bytes) return
    const path = join(this.#directory, reserveName)
    // Set the size before creating the file, so that a failed creation is not retried on every write.
    this.#reserveBytes = bytes
    try {
      if ((this.#storage.size(path) ?? 0) >= bytes) return
      this.#storage.remove(path)
      this.#storage.createSegment(path, bytes).close()
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#lackedDescriptor = error.code === 'CASKADE_EXHAUSTED'
      this.#onEvent({ level: 'warn', name: 'no-reserve', details: { message: error.message } })
    }
  }

  /** Lets `reserve` create the file again if it has failed for lack of a file descriptor. Call it periodically. */
  retryReserve(): void {
    if (this.#lackedDescriptor) this.#reserveBytes = 0
    this.#lackedDescriptor = false
  }

  /**
   * Deletes the reserve file if a delete or close failed with a disk-full `error`. Returns whether the operation should
   * be retried.
   */
  release(error: unknown): boolean {
    this.#reserveBytes = 0
    return releaseReserve(this.#storage, this.#directory, error, this.#onEvent)
  }
}

const reserveBytesOn = ({ total }: DiskBytes) =>
  Math.min(reserveBytesMax, Math.max(Math.floor(total * reserveRatio), reserveBytesMin))

/**
 * Returns the target size for a store's files: `wantedBytes`, capped at 1/32 of the disk. Files must be small on a
 * small disk, because compactions and merges write new files before they can delete old ones.
 */
export const fileBytesFor = ({ total }: DiskBytes, wantedBytes: number) =>
  Math.min(wantedBytes, Math.max(Math.floor(total / 32), reserveBytesMin))

/**
 * Deletes the reserve file if `error` is a disk-full error. Returns `false` for other errors, or if there is no reserve
 * file.
 */
export function releaseReserve(
  storage: Storage,
  directory: string,
  error: unknown,
  onEvent: (event: StoreEvent) => void,
): boolean {
  if (!isDiskFull(error)) return false
  const path = join(directory, reserveName)
  if (storage.size(path) === undefined) return false
  storage.remove(path)
  onEvent({ level: 'warn', name: 'reserve-used', details: { message: error.message } })
  return true
}

const mebibytes = (bytes: number) => `${Math.round((bytes / (1 << 20)) * 10) / 10} MiB`

const refusalOf = (directory: string, free: number, needed: number) =>
  new CaskadeError(
    'CASKADE_DISK_FULL',
    `the disk of ${directory} has only ${mebibytes(free)} left: ` +
      `puts are refused until ${mebibytes(needed)} are free. ` +
      'You can still delete records to free space',
  )
