import { viewOf } from '../bytes/bytes.js'
import { CaskadeError } from '../errors.js'
import type { ClockPersistence } from '../expiry-clock.js'
import { readWhole } from '../io/read-whole.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import { writeWhole } from '../io/write-whole.js'
import { clockPath } from '../manifest/file-names.js'
import type { StoreEvent } from '../store.js'
import { clockFileBytes, readSlot, slotBytes, writeSlot } from './clock-format.js'

/**
 * Keeps the time of a store in the file CLOCK. Like a record in the log, a time survives the death of the process at
 * once, and without a system call if files are mapped. No record depends on the file, so its failures are warnings.
 */
export class ClockFile implements ClockPersistence {
  readonly recoveredMs: number
  readonly #storage: Storage
  readonly #directory: string
  readonly #onEvent: (event: StoreEvent) => void
  #open: { file: SegmentFile; view: DataView } | undefined
  /** The one with the earlier time. */
  #slot: number
  /** A time that could not be written. */
  #unwrittenMs = 0
  #isUnsynced = false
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
    // After a failure only `flush` tries again, not each read.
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
      this.#isUnsynced = true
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

  /** Call it regularly. With `syncs`, what was kept begins its way to the disk. */
  flush(syncs: boolean): void {
    if (this.#unwrittenMs !== 0) this.#write(this.#unwrittenMs)
    if (!syncs || !this.#isUnsynced || this.#syncing !== undefined || this.#isStopped) return
    this.#isUnsynced = false
    this.#syncing = this.#sync()
      .catch((error) => this.#warn(error))
      .finally(() => {
        this.#syncing = undefined
      })
  }

  async #sync(): Promise<void> {
    if (!this.#isNameSynced) this.#storage.syncDirectory(this.#directory)
    this.#isNameSynced = true
    await this.#open!.file.syncLater()
  }

  #warn(error: unknown): void {
    if (!(error instanceof CaskadeError)) throw error
    this.#onEvent({ level: 'warn', name: 'time-not-kept', details: { message: error.message } })
  }

  /** The directory may belong to another store now. */
  stop(): void {
    this.#isStopped = true
  }

  async close(): Promise<void> {
    await this.#syncing
    this.flush(true)
    await this.#syncing
    this.stop()
    this.#open?.file.close()
    this.#open = undefined
  }
}

/** For a checkpoint: writes and syncs a file of its own. */
export function writeClockFile(storage: Storage, directory: string, timeMs: number): void {
  const bytes = new Uint8Array(clockFileBytes)
  writeSlot(bytes, viewOf(bytes), 0, timeMs)
  writeWhole(storage, clockPath(directory), bytes)
}
