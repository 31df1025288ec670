import { join } from 'node:path'
import { CaskadeError, isDiskFull } from '../errors.js'
import type { DiskBytes, Storage } from '../io/storage.js'
import { reserveName } from '../manifest/file-names.js'
import type { StoreEvent } from '../store.js'
import { spaceDelayPerMiB, toleratesShortage } from './space-policy.js'

/** Enough to open and close a small store, which takes a new manifest and a small segment. */
const reserveBytesMin = 64 << 10
/** For a store that has written more than a little, whose manifest may be longer. */
const reserveBytesMax = 1 << 20
/** Of a small disk, the reserve takes no more than this part. */
const reserveRatio = 1 / 8

/** What `DiskSpace` asks its store. */
export interface SpaceConsumer {
  /** What background work may come to need before it gives space back. */
  neededBytes(): number
  /** Further space that the compactions which are due would like to use. It slows writers, but does not refuse them. */
  debtBytes(): number
  writtenBytes(): number
  /** Whether a job is running that removes files at its end. */
  isFreeingSpace(): boolean
}

const withoutJobs: SpaceConsumer = {
  neededBytes: () => 0,
  debtBytes: () => 0,
  writtenBytes: () => 0,
  isFreeingSpace: () => false,
}

/**
 * Makes sure that a store on a full disk can free space again.
 *
 * Values are refused while there is less space than background work needs before it frees more. Deletions, `clear`,
 * closing and the next open use the rest. If another program has taken that too, they get the space of a reserve file.
 */
export class DiskSpace {
  /** Why values are refused now. */
  refusal: CaskadeError | undefined
  /** See `Store.keepMargin`. */
  hasMargin = false
  /** There is a `refusal`, but values are still taken. */
  isInMargin = false
  /** See `spaceDelayPerMiB`. 0 while values are refused, so that deletions run at full speed. */
  delayPerMiB = 0
  readonly #storage: Storage
  readonly #directory: string
  readonly #consumer: SpaceConsumer
  readonly #onEvent: (event: StoreEvent) => void
  #reserveBytes = 0
  /** `writtenBytes` when the present shortage began during a background job. */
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

  /** Looks at the disk. Returns whether values are refused from now on, and were not before. */
  check(): boolean {
    const disk = this.#storage.space(this.#directory)
    const { free } = disk
    const wasRefused = this.refusal !== undefined
    // Once values are refused, more space is needed to take them again: otherwise this would change every few writes.
    // And there must be space for a new reserve file, before values can fill the disk again.
    const neededMin = this.#consumer.neededBytes()
    const factor = (this.hasMargin ? 2 : 1) * (wasRefused ? 1.25 : 1)
    const needed = Math.ceil(neededMin * factor) + (wasRefused ? this.#reserveMissing(disk) : 0)
    this.isInMargin = this.hasMargin && free >= neededMin
    if (free >= needed) this.#toleratedFrom = undefined
    const accepts = free >= needed || (!wasRefused && this.#toleratesShortage(disk, needed))
    this.refusal = accepts ? undefined : refusalOf(this.#directory, free, needed)
    this.delayPerMiB = accepts ? spaceDelayPerMiB(disk, free - needed - this.#consumer.debtBytes()) : 0
    if (wasRefused) this.reserve(true)
    return this.refusal !== undefined && !wasRefused
  }

  #toleratesShortage(disk: DiskBytes, neededBytes: number): boolean {
    const written = this.#consumer.writtenBytes()
    if (this.#consumer.isFreeingSpace()) this.#toleratedFrom ??= written
    return this.#toleratedFrom !== undefined && toleratesShortage(disk, neededBytes, written - this.#toleratedFrom)
  }

  #reserveMissing(disk: DiskBytes): number {
    return Math.max(reserveBytesOn(disk) - this.#reserveBytes, 0)
  }

  /** Makes the reserve file, if there is room. `written`: the store has written more than a little. */
  reserve(written: boolean): void {
    if (this.#reserveBytes >= (written ? reserveBytesMax : reserveBytesMin) || this.refusal !== undefined) return
    const disk = this.#storage.space(this.#directory)
    const bytes = written ? reserveBytesOn(disk) : reserveBytesMin
    // A smaller reserve file stays until there is room for this one.
    if (this.#reserveBytes >= bytes || disk.free < bytes) return
    const path = join(this.#directory, reserveName)
    // Set even if it fails below: so it is not tried again at each write.
    this.#reserveBytes = bytes
    try {
      if ((this.#storage.size(path) ?? 0) >= bytes) return
      this.#storage.remove(path)
      this.#storage.createSegment(path, bytes).close()
    } catch (error) {
      if (!(error instanceof CaskadeError)) throw error
      this.#onEvent({ level: 'warn', name: 'no-reserve', details: { message: error.message } })
    }
  }

  /**
   * After a deletion, or closing, has failed with `error`: whether it should be tried again, with the space of the
   * reserve.
   */
  release(error: unknown): boolean {
    this.#reserveBytes = 0
    return releaseReserve(this.#storage, this.#directory, error, this.#onEvent)
  }
}

const reserveBytesOn = ({ total }: DiskBytes) =>
  Math.min(reserveBytesMax, Math.max(Math.floor(total * reserveRatio), reserveBytesMin))

/**
 * On a small disk, files are smaller than `wantedBytes`: compactions and merges need space for new files before they can
 * remove old ones.
 */
export const fileBytesFor = ({ total }: DiskBytes, wantedBytes: number) =>
  Math.min(wantedBytes, Math.max(Math.floor(total / 32), reserveBytesMin))

/**
 * Removes the reserve file if `error` says that the disk is full. False: it says something else, or there is no
 * reserve.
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
    `the disk of ${directory} has ${mebibytes(free)} left: values are refused until there are ${mebibytes(needed)}. ` +
      'Deletions go on and give space back',
  )
