import { CaskadeError } from '../errors/errors.js'
import type { StoreEvent } from '../interface/store.js'
import { readWhole } from '../io/read-whole.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import { writeWhole } from '../io/write-whole.js'
import { clockPath } from '../manifest/file-names.js'
import type { ClockPersistence, SavedTime } from '../store-parts/expiry-clock.js'
import { offsetOf } from '../tools/clock-steps.js'
import { clockFileBytes, newestSlot, slotBytes, writeSlot } from './clock-format.js'

/**
 * Persists the time of the store's `ExpiryClock`, which decides whether records have expired, in the CLOCK file.
 * `LogStore` flushes the file every second and closes it.
 *
 * Once written, a time survives a process crash, as a log record does. Writing it needs no system call if files are
 * mapped. No record depends on this file, so write failures are only reported as warnings.
 */
export class ClockFile implements ClockPersistence {
  readonly recovered: SavedTime
  readonly recoveredMs: number
  readonly #storage: Storage
  readonly #directory: string
  readonly #onEvent: (event: StoreEvent) => void
  #file: SegmentFile | undefined
  #serial: number
  /** What is still to be written after a failed write. */
  #unwritten: SavedTime | undefined
  #written: SavedTime | undefined
  /** What the latest fsync covers. */
  #syncedMs = 0
  #syncedOffsetMs: number
  #isNameSynced = false
  #syncing: Promise<void> | undefined
  #isStopped: boolean

  constructor(storage: Storage, directory: string, readOnly: boolean, onEvent: (event: StoreEvent) => void) {
    this.#storage = storage
    this.#directory = directory
    this.#onEvent = onEvent
    this.#isStopped = readOnly
    const path = clockPath(directory)
    const slot = storage.identify(path) === undefined ? undefined : newestSlot(readWhole(storage, path))
    const { timeMs = 0, serial = 0, boot, isHeld = true, steps = [] } = slot ?? {}
    const now = boot && storage.bootTime?.()
    const elapsedMs = now !== undefined && now.id === boot!.id ? now.uptimeMs - boot!.uptimeMs : -1
    this.recovered = { timeMs: timeMs + Math.max(0, elapsedMs), steps, isExact: elapsedMs >= 0, isHeld }
    this.recoveredMs = timeMs
    this.#serial = serial
    this.#syncedOffsetMs = offsetOf(steps)
  }

  persist(saved: SavedTime): void {
    // After a failed write, leave retries to the periodic `flush`. Reading an expired record also calls this method,
    // and not every such read should retry the write.
    if (this.#unwritten === undefined) this.#write(saved)
    else this.#unwritten = { ...saved, isExact: false }
  }

  #write(saved: SavedTime): void {
    if (this.#isStopped) return
    try {
      this.#file ??= this.#openFile(saved)
      const start = writeSaved(this.#storage, this.#file.bytes, saved, this.#serial + 1)
      this.#file.commit(start, start + slotBytes)
      this.#serial++
      this.#written = saved
      this.#unwritten = undefined
    } catch (error) {
      if (this.#unwritten === undefined) this.#warn(error)
      this.#unwritten = { ...saved, isExact: false }
    }
  }

  #openFile(saved: SavedTime): SegmentFile {
    const storage = this.#storage
    const path = clockPath(this.#directory)
    const size = storage.size(path)
    if (size === undefined) return storage.createSegment(path, clockFileBytes, clockFileBytes)
    if (size !== clockFileBytes) {
      // Replace a file of version 1 atomically, so that no crash loses its time.
      const next = `${path}.new`
      storage.remove(next)
      writeClockFile(storage, next, saved)
      storage.rename(next, path)
      this.#serial = 0
    }
    return storage.resumeSegment(path, clockFileBytes)
  }

  /**
   * Retries a failed write, and starts an asynchronous fsync unless an earlier one covers `neededMs` and the present
   * offset. Call it periodically.
   */
  flush(neededMs: number): void {
    if (this.#unwritten !== undefined) this.#write(this.#unwritten)
    if (this.#written === undefined || this.#syncing !== undefined || this.#isStopped) return
    const { timeMs, steps } = this.#written
    if (Math.min(neededMs, timeMs) <= this.#syncedMs && offsetOf(steps) === this.#syncedOffsetMs) return
    this.#syncedMs = timeMs
    this.#syncedOffsetMs = offsetOf(steps)
    this.#syncing = this.#sync()
      .catch((error) => this.#warn(error))
      .finally(() => {
        this.#syncing = undefined
      })
  }

  async #sync(): Promise<void> {
    if (!this.#isNameSynced) await this.#storage.syncDirectoryLater(this.#directory)
    this.#isNameSynced = true
    await this.#file!.syncLater()
  }

  #warn(error: unknown): void {
    if (!(error instanceof CaskadeError)) throw error
    this.#onEvent({ level: 'warn', name: 'time-not-kept', details: { message: error.message } })
  }

  /** Stops all writes, for example because the directory may belong to another store by now. */
  stop(): void {
    this.#isStopped = true
  }

  async close(neededMs: number): Promise<void> {
    await this.#syncing
    this.flush(neededMs)
    await this.#syncing
    this.stop()
    this.#file?.close()
    this.#file = undefined
  }
}

const writeSaved = (storage: Storage, bytes: Uint8Array, saved: SavedTime, serial: number): number =>
  writeSlot(bytes, { ...saved, serial, boot: saved.isExact ? storage.bootTime?.() : undefined })

/** Writes and fsyncs a new CLOCK file. */
export function writeClockFile(storage: Storage, path: string, saved: SavedTime): void {
  const bytes = new Uint8Array(clockFileBytes)
  writeSaved(storage, bytes, saved, 0)
  writeWhole(storage, path, bytes)
}
