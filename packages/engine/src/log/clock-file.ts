import { viewOf } from '../bytes/bytes.js'
import { CaskadeError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import { writeWhole } from '../io/write-whole.js'
import { clockPath } from '../manifest/file-names.js'
import type { ClockPersistence } from '../store-parts/expiry-clock.js'
import { clockFileBytes, readSlot, slotBytes, writeSlot } from './clock-format.js'

/**
 * Persists the time of the store's `ExpiryClock`, which decides whether records have expired, in the CLOCK file.
 * `LogStore` flushes the file every second and closes it.
 *
 * Once written, a time survives a process crash, as a log record does. Writing it needs no system call if files are
 * mapped. No record depends on this file, so write failures are only reported as warnings.
 */
export class ClockFile implements ClockPersistence {
  readonly recoveredMs: number
  readonly #storage: Storage
  readonly #directory: string
  readonly #onEvent: (event: StoreEvent) => void
  #open: { file: SegmentFile; view: DataView } | undefined
  /** Which of the file's two slots to write next: the one with the older time. */
  #slot: number
  /** The time still to be written after a failed write, or 0. */
  #unwrittenMs = 0
  #writtenMs = 0
  /** The time that the latest fsync covers. */
  #syncedMs = 0
  #isNameSynced = false
  #syncing: Promise<void> | undefined
  #isStopped: boolean

  constructor(storage: Storage, directory: string, readOnly: boolean, onEvent: (event: StoreEvent) => void) {
    this.#storage = storage
    this.#directory = directory
    this.#onEvent = onEvent
    this.#isStopped = readOnly
    const path = clockPath(directory)
    const bytes = storage.identify(path) === undefined ? new Uint8Array() : readWhole(storage, path)
    const [first, second] = [readSlot(bytes, 0), readSlot(bytes, 1)]
    this.recoveredMs = Math.max(first, second)
    this.#slot = first > second ? 1 : 0
  }

  persist(timeMs: number): void {
    // After a failed write, leave retries to the periodic `flush`. Reading an expired record also calls this method,
    // and not every such read should retry the write.
    if (this.#unwrittenMs === 0) this.#write(timeMs)
    else this.#unwrittenMs = timeMs
  }

  #write(timeMs: number): void {
    if (this.#isStopped) return
    try {
      this.#open ??= this.#openFile()
      const { file, view } = this.#open
      const start = this.#slot * slotBytes
      writeSlot(file.bytes, view, this.#slot, timeMs)
      file.commit(start, start + slotBytes)
      this.#slot ^= 1
      this.#writtenMs = timeMs
      this.#unwrittenMs = 0
    } catch (error) {
      if (this.#unwrittenMs === 0) this.#warn(error)
      this.#unwrittenMs = timeMs
    }
  }

  #openFile(): { file: SegmentFile; view: DataView } {
    const storage = this.#storage
    const path = clockPath(this.#directory)
    const isIntact = storage.size(path) === clockFileBytes
    if (!isIntact) storage.remove(path)
    const file = isIntact
      ? storage.resumeSegment(path, clockFileBytes)
      : storage.createSegment(path, clockFileBytes, clockFileBytes)
    try {
      return { file, view: viewOf(file.bytes) }
    } catch (error) {
      file.close()
      throw error
    }
  }

  /**
   * Retries a failed write, and starts an asynchronous fsync unless an earlier one covers `neededMs`. Call it
   * periodically.
   */
  flush(neededMs: number): void {
    if (this.#unwrittenMs !== 0) this.#write(this.#unwrittenMs)
    if (Math.min(neededMs, this.#writtenMs) <= this.#syncedMs || this.#syncing !== undefined || this.#isStopped) return
    this.#syncedMs = this.#writtenMs
    this.#syncing = this.#sync()
      .catch((error) => this.#warn(error))
      .finally(() => {
        this.#syncing = undefined
      })
  }

  async #sync(): Promise<void> {
    if (!this.#isNameSynced) await this.#storage.syncDirectoryLater(this.#directory)
    this.#isNameSynced = true
    await this.#open!.file.syncLater()
  }

  #warn(error: unknown): void {
    if (!(error instanceof CaskadeError)) throw error
    this.#onEvent({ level: 'warn', name: 'time-not-kept', details: { message: error.message } })
  }

  /** Stops all writes, for example because the directory may belong to another store by now. */
  stop(): void {
    this.#isStopped = true
  }

  async close(): Promise<void> {
    await this.#syncing
    this.flush(Infinity)
    await this.#syncing
    this.stop()
    this.#open?.file.close()
    this.#open = undefined
  }
}

/** Writes and fsyncs a new CLOCK file for a checkpoint. */
export function writeClockFile(storage: Storage, directory: string, timeMs: number): void {
  const bytes = new Uint8Array(clockFileBytes)
  writeSlot(bytes, viewOf(bytes), 0, timeMs)
  writeWhole(storage, clockPath(directory), bytes)
}
