import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { openRecordLog, type RecordLogOptions } from '@caskade/engine'
import { type GatheringLog, InvariantError, type PieceList, type Runtime } from '@caskade/engine/internal'
import { StoreError, storeErrorCode } from '../store/store-error.js'
import {
  type BacklogChunk,
  type BacklogChunkHeader,
  headerIn,
  readChunk,
  readChunkHeader,
  writeChunk,
  writeChunkPrefix,
} from '../strong/journal/backlog-format.js'
import { type BacklogStorage, chunksOf, type StoredChunk } from '../strong/journal/backlog-storage.js'
import type { JournalSpan } from '../strong/journal/partition-journal.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'
import { diskUseOf } from './disk-use.js'

export const defaultBacklogBytesMax: number = 16 * 2 ** 30

/**
 * Segment size of the backlog, the log of entries that offline replicas have missed. Larger segments need more memory,
 * because the one being written or loaded is held there. Smaller ones need more file descriptors.
 */
const segmentBytes = 16 << 20
/**
 * Disk space that must stay free when log entries are kept for absent replicas. On small disks, a quarter of the disk
 * stays free instead.
 */
const reserveBytes = 2 ** 30
/** Number of stored chunks (runs of log entries) to load per event loop turn at startup. */
const chunksPerTurn = 32
/** Maximum time for which chunks are encoded without a pause. */
const sliceMsMax = 20
const noPlaces = new Float64Array(0)

export interface LogBacklogOptions {
  readonly directory: string
  readonly bytesMax: number
  readonly encryption: RecordLogOptions['encryption']
  readonly runtime: Runtime
  /** The log of the node's journal. */
  readonly journal: GatheringLog
  /** Whether chunks may have version 2, which needs no work on this thread. */
  readonly copiesRecords: () => boolean
  /** Called when a background load, copy or removal has finished. */
  readonly wake: () => void
  /**
   * Called if the log entries that an earlier process kept for absent replicas are unreadable. They are then removed.
   */
  readonly onUnreadable: (error: unknown) => void
}

/**
 * The `BacklogStorage` on top of an engine `RecordLog`: stores the entries that `Backlog` keeps for absent replicas.
 * Its directory exists only while a replica needs it.
 *
 * The methods never wait. Loading, copying and removing run as serialized background tasks, and the caller
 * retries after `wake`.
 */
export class LogBacklog implements BacklogStorage {
  readonly #options: LogBacklogOptions
  readonly #openLog: typeof openRecordLog
  readonly #writer = new ByteWriter()
  readonly #reader = new ByteReader()
  #log: GatheringLog | undefined
  #copied: StoredChunk[] | undefined
  #stored: StoredChunk[] | undefined = []
  /** Tail of the task queue, which serializes loading, copying and removing. */
  #tasks: Promise<void> = Promise.resolve()
  #openTasks = 0
  /** Number of calls of `clear` that have not taken effect yet. */
  #clears = 0
  #failure: Error | undefined
  #isClosed = false

  constructor(options: LogBacklogOptions, openLog: typeof openRecordLog = openRecordLog) {
    this.#options = options
    this.#openLog = openLog
    if (!existsSync(options.directory)) return
    this.#stored = undefined
    this.#run(async () => {
      this.#stored = await this.#load().catch((error: unknown) => {
        options.onUnreadable(error)
        this.clear()
        return []
      })
    })
  }

  #run(task: () => Promise<void>): void {
    if (this.#isClosed) return
    this.#openTasks++
    this.#tasks = this.#tasks
      .then(task)
      .catch((error: unknown) => {
        // A member can do without its backlog, so it survives even a failed fsync here: the backlog is then dropped.
        this.#failure =
          error instanceof InvariantError ? error : new StoreError(storeErrorCode(error) ?? 'CASKADE_IO', String(error))
      })
      .then(() => {
        this.#openTasks--
        if (!this.#isClosed) this.#options.wake()
      })
  }

  async #open(): Promise<void> {
    const { directory, encryption } = this.#options
    // Disable mmap, because mapped segments would count as process memory. Skip corrupt records: each merely leaves a
    // gap in the entries that are kept for its partition.
    const options = { mmap: 'off', segmentBytes, encryption, isMember: true, onDamage: () => {} } as const
    this.#log = (await this.#openLog(directory, options)) as GatheringLog
  }

  async #load(): Promise<StoredChunk[]> {
    await this.#open()
    const chunks: StoredChunk[] = []
    for (const { place: offset, bytes, start, end } of this.#log!.records()) {
      this.#reader.reset(bytes, start, end)
      if (chunks.push({ ...readChunkHeader(this.#reader), offset }) % chunksPerTurn === 0)
        await this.#options.runtime.nextTurn()
      if (this.#isClosed || this.#clears > 0) return []
    }
    if (chunks.length === 0) this.clear()
    return chunks
  }

  stored(): readonly StoredChunk[] | undefined {
    return this.#stored?.splice(0)
  }

  copy(spans: readonly JournalSpan[], chunkBytes: number): void {
    this.#copied = undefined
    this.#run(async () => {
      if (this.#log === undefined) await this.#open()
      if (this.#isClosed) return
      this.#copied = await (this.#options.copiesRecords()
        ? this.#gather(spans, chunkBytes)
        : this.#encode(spans, chunkBytes))
    })
  }

  /** Has a background thread copy the journal's records. */
  async #gather(spans: readonly JournalSpan[], chunkBytes: number): Promise<StoredChunk[]> {
    const lists = spans.map((span) => ({ prefix: this.#encoded(writeChunkPrefix, span), places: span.offsets }))
    const records = await this.#log!.gather(this.#options.journal, lists, chunkBytes)
    return records.map(({ list, first, count, place }) => ({ ...headerIn(spans[list]!, first, count), offset: place }))
  }

  /** Encodes chunks of version 1, in up to a third of this thread's time. */
  async #encode(spans: readonly JournalSpan[], chunkBytes: number): Promise<StoredChunk[]> {
    const { runtime, journal } = this.#options
    const stored: StoredChunk[] = []
    const batch = { headers: [] as BacklogChunkHeader[], lists: [] as PieceList[], bytes: 0 }
    const write = async (): Promise<void> => {
      for (const { list, place } of await this.#log!.gather(journal, batch.lists, chunkBytes))
        stored.push({ ...batch.headers[list]!, offset: place })
      Object.assign(batch, { headers: [], lists: [], bytes: 0 })
    }
    let pausesAtMs = 0
    for (const span of spans)
      for (const chunk of chunksOf(span, chunkBytes)) {
        const prefix = this.#encoded(writeChunk, chunk)
        batch.headers.push({ partition: chunk.partition, before: chunk.before, last: chunk.last })
        batch.lists.push({ prefix, places: noPlaces })
        batch.bytes += prefix.length
        if (batch.bytes >= segmentBytes / 2) await write()
        const pausedMs = runtime.nowMs()
        if (pausedMs < pausesAtMs) continue
        await runtime.nextTurn()
        if (this.#isClosed) return []
        pausesAtMs = runtime.nowMs() + Math.min((runtime.nowMs() - pausedMs) / 2, sliceMsMax)
      }
    if (batch.bytes > 0) await write()
    return stored
  }

  #encoded<T>(write: (writer: ByteWriter, value: T) => void, value: T): Uint8Array {
    const writer = this.#writer
    writer.clear()
    write(writer, value)
    return new Uint8Array(writer.buffer.subarray(0, writer.length))
  }

  copied(): readonly StoredChunk[] | undefined {
    if (this.#openTasks > 0) return undefined
    if (this.#failure !== undefined) throw this.#failure
    return this.#copied
  }

  read(offset: number): BacklogChunk {
    const { bytes, start, end } = this.#log!.read(offset)
    this.#reader.reset(Uint8Array.prototype.slice.call(bytes, start, end))
    return readChunk(this.#reader)
  }

  dropBefore(offset: number): void {
    this.#log!.dropBefore(offset)
  }

  clear(): void {
    this.#clears++
    this.#run(async () => {
      const log = this.#log
      this.#log = this.#failure = undefined
      this.#clears--
      try {
        await log?.close()
      } finally {
        await rm(this.#options.directory, { recursive: true, force: true })
      }
    })
  }

  get bytes(): number {
    return this.#clears > 0 ? 0 : (this.#log?.bytes ?? 0)
  }

  /**
   * Whether this log of entries for offline replicas may grow. Its size must be below both `bytesMax` and the free disk
   * space minus `reserveBytes` and `addedBytes`.
   */
  hasFreeSpace(addedBytes: number): boolean {
    const { directory, bytesMax } = this.#options
    const { totalBytes, usedBytes } = diskUseOf(dirname(directory), [])
    const freeBytes = totalBytes - usedBytes - addedBytes - Math.min(reserveBytes, totalBytes / 4)
    return this.bytes < Math.min(bytesMax, totalBytes === 0 ? bytesMax : freeBytes)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    // Closing the log aborts a copy, which may be queued behind long jobs.
    await Promise.all([this.#log?.close(), this.#tasks])
    await this.#log?.close()
  }
}
