import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { isProcessDedicated } from '../dedicated-process.js'
import { CaskadeError } from '../errors.js'
import { isCopyOnWrite } from './copy-on-write.js'
import { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'
import { mapWhole, unmap } from './map-whole.js'
import type { SegmentFile } from './storage.js'
import { attempt, storageError } from './storage-error.js'
import { readPastErrors } from './unreadable.js'
import { isUnsupported } from './unsupported.js'

/** Unmapping so many bytes takes half a millisecond. */
const releaseStepBytes = 4 << 20

/** The last close of a removed file frees its pages, which takes 0.1 ms for each MiB. From this size on, another thread does it. */
const closedLaterBytesMin = 16 << 20

/** The size of a huge page. */
const hugeBytes = 2 << 20
/** What the next huge page will be is decided so many bytes before it: few records are longer. */
const hugeDecisionLeadBytes = 64 << 10
/** A server uses huge pages only while it fills one in this time. On a virtual machine, the fault of one takes up to 10 ms. */
const hugeFillMsMax = 100

/** `map` maps segments, if it is present. `fallocate` allocates disk space without writing zeros. */
interface SegmentSyscalls {
  readonly map: MmapModule | undefined
  readonly fallocate: MmapModule | undefined
}

export function createSegmentFile(
  path: string,
  capacity: number,
  allocated: number | undefined,
  syscalls: SegmentSyscalls,
): SegmentFile {
  if (!Number.isSafeInteger(capacity) || capacity < 1) {
    throw new RangeError(`capacity must be a positive integer of bytes, not ${capacity}`)
  }
  const { O_RDWR, O_CREAT, O_EXCL } = fs.constants
  const file = new Descriptor('create', path, O_RDWR | O_CREAT | O_EXCL)
  try {
    // The size first: space is allocated in whole memory pages, but not beyond the end of the file.
    if (canAllocateLater) file.truncate(capacity)
    const space = new AllocatedSpace(file, syscalls.fallocate)
    space.allocate(canAllocateLater ? Math.min(allocated ?? capacity, capacity) : capacity)
    return new NodeSegmentFile(file, capacity, space, syscalls.map, allocated === undefined)
  } catch (error) {
    file.close()
    // An incomplete segment would take space and block the next attempt.
    fs.rmSync(path, { force: true })
    throw error
  }
}

export function resumeSegmentFile(
  path: string,
  allocated: number,
  alreadyAllocated: number | undefined,
  syscalls: SegmentSyscalls,
): SegmentFile {
  const file = new Descriptor('open', path, fs.constants.O_RDWR)
  try {
    const capacity = file.size()
    const space = new AllocatedSpace(file, syscalls.fallocate)
    const isAllocated = space.resume(canAllocateLater ? Math.min(allocated, capacity) : capacity, alreadyAllocated)
    return new NodeSegmentFile(file, capacity, space, isAllocated ? syscalls.map : undefined)
  } catch (error) {
    file.close()
    throw error
  }
}

export function openSegmentFile(
  path: string,
  syscalls: SegmentSyscalls,
  loads: boolean,
  salvages = false,
): SegmentFile {
  const file = openToReadAndSync(path)
  try {
    const segment = new NodeSegmentFile(file, file.size(), undefined, syscalls.map)
    if (loads) segment.load(salvages)
    return segment
  } catch (error) {
    file.close()
    throw error
  }
}

function openToReadAndSync(path: string): Descriptor {
  try {
    // Windows syncs only what is open for writing.
    if (process.platform === 'win32') return new Descriptor('open', path, fs.constants.O_RDWR)
  } catch {
    // A read-only store needs no sync.
  }
  return new Descriptor('open', path, fs.constants.O_RDONLY)
}

/** macOS allocates only past the end of a file, so there all of it is allocated while it grows to its size. */
const canAllocateLater = process.platform !== 'darwin'

/**
 * The part of a file that has disk blocks. Writing to a hole of a mapped file could fail later, as a signal that ends
 * the process.
 */
class AllocatedSpace {
  readonly #file: Descriptor
  readonly #mmap: MmapModule | undefined
  end = 0

  constructor(file: Descriptor, mmap: MmapModule | undefined) {
    this.#file = file
    this.#mmap = mmap
  }

  allocate(end: number): void {
    if (end <= this.end) return
    if (!this.#fallocate(end)) this.#writeZeros(end)
    this.end = end
  }

  /**
   * As `allocate`, for a file that has records, where zeros could overwrite those that another thread is writing.
   * `false`: there is no fallocate, so the file may have holes up to `end`. Then it must be written by calls: they can
   * report a full disk.
   */
  resume(end: number, alreadyAllocated = 0): boolean {
    this.end = alreadyAllocated
    const isAllocated = this.#fallocate(end)
    this.end = end
    return isAllocated
  }

  #fallocate(end: number): boolean {
    const mmap = this.#mmap
    if (mmap === undefined) return false
    try {
      mmap.fallocate(this.#file.fd, this.end, end - this.end)
      return true
    } catch (error) {
      if (error instanceof mmap.MmapError && isUnsupported(error)) return false
      throw storageError('allocate', this.#file.path, error)
    }
  }

  /** Continues to the end of a memory page, as `fallocate` does. The largest pages have 64 KiB. */
  #writeZeros(end: number): void {
    const pages = Math.ceil(end / 65_536) * 65_536
    const last = Math.max(end, Math.min(pages, this.#file.size()))
    const zeros = new Uint8Array(Math.min(last - this.end, 1024 * 1024))
    for (let at = this.end; at < last; at += zeros.length) {
      this.#file.write(zeros, 0, Math.min(zeros.length, last - at), at)
    }
  }
}

/** `bytes` are mapped, or read, on first use: allocating space does not need them. */
class NodeSegmentFile implements SegmentFile {
  readonly capacity: number
  readonly #file: Descriptor
  /** Absent: opened for reading. */
  readonly #space: AllocatedSpace | undefined
  readonly #mmap: MmapModule | undefined
  readonly #isBulkWrite: boolean
  #mapping: Mapping | undefined
  #bytes: Uint8Array | undefined
  #closed = false
  #released = 0
  #nextHuge = hugeBytes
  /** The decision on the page that is being written, and whether the file has been synced since. */
  #isHuge = false
  #isSynced = false
  #decidedAtMs = performance.now()

  constructor(
    file: Descriptor,
    capacity: number,
    space: AllocatedSpace | undefined,
    mmap: MmapModule | undefined,
    isBulkWrite = false,
  ) {
    this.#file = file
    this.capacity = capacity
    this.#space = space
    this.#mmap = mmap
    this.#isBulkWrite = isBulkWrite
  }

  get path(): string {
    return this.#file.path
  }

  get bytes(): Uint8Array {
    return this.#bytes ?? this.load()
  }

  get allocated(): number {
    return this.#space?.end ?? 0
  }

  /** `salvages`: see `Storage.salvaging`. */
  load(salvages = false): Uint8Array {
    if (this.#closed) throw new CaskadeError('CASKADE_CLOSED', `the bytes of ${this.path} are gone: it is closed`)
    const mode = this.#space === undefined ? 'read' : 'write'
    this.#mapping = this.#mmap && mapWhole(this.#mmap, this.#file, this.capacity, mode)
    // It is written front to back. Read-ahead would only load zeros and delay the writer.
    if (mode === 'write') this.#mapping?.advise('random')
    // Later reads benefit too: the pages stay in the page cache as they are.
    if (this.#isBulkWrite) this.#mapping?.advise('huge-pages')
    this.#bytes = this.#mapping?.bytes ?? attempt('buffer', this.path, () => new Uint8Array(this.capacity))
    if (mode === 'write') return this.#bytes
    if (this.#mapping !== undefined) this.#probe(this.#mapping)
    else if (salvages) readPastErrors(this.#file, this.#bytes, 0, this.capacity, 0)
    else this.#file.read(this.#bytes, 0, this.capacity, 0)
    return this.#bytes
  }

  /**
   * Reads what has disk space and is not in memory by calls, so that an unreadable sector throws. Through the mapping it
   * would end each process that replays the segment.
   */
  #probe(mapping: Mapping): void {
    try {
      // A copy-on-write file system may compress, so the number of its blocks says nothing.
      const end = Math.min(
        this.capacity,
        isCopyOnWrite(this.path) ? Infinity : 512 * fs.fstatSync(this.#file.fd).blocks,
      )
      for (let at = 0; at < end; at += hugeBytes) {
        const length = Math.min(hugeBytes, end - at)
        const { residentPages, pages } = mapping.resident(at, length)
        if (residentPages < pages) this.#file.probe(at, length)
      }
    } catch (error) {
      unmap(mapping)
      throw storageError('read', this.path, error)
    }
  }

  allocate(end: number): void {
    const space = this.#writable()
    this.#file.checkWritable()
    space.allocate(end)
  }

  /** What was written to a mapping is in the page cache already. */
  commit(start: number, end: number): void {
    this.#writable()
    if (this.#mapping === undefined) this.#file.write(this.bytes, start, end, start)
    else this.#file.checkWritable()
    if (end > this.#nextHuge - hugeDecisionLeadBytes) this.#beginHuge(end)
  }

  /**
   * Linux provides a huge page much faster than 512 small ones. But each sync then writes all of it, so a file that is
   * synced often has none. Nor does space that is not allocated: the disk may have none left for it.
   */
  #beginHuge(written: number): void {
    const start = Math.max(this.#nextHuge, Math.ceil(written / hugeBytes) * hugeBytes)
    this.#nextHuge = start + hugeBytes
    const nowMs = performance.now()
    const isWorthIt = !isProcessDedicated() || nowMs - this.#decidedAtMs < hugeFillMsMax
    this.#decidedAtMs = nowMs
    this.#isHuge = isWorthIt && this.#mapping !== undefined && !this.#isSynced && this.#nextHuge <= this.allocated
    if (this.#isHuge) this.#mapping!.advise('huge-pages', start, hugeBytes)
    this.#isSynced = false
  }

  get isSlowToSync(): boolean {
    return this.#isHuge && this.#isSynced
  }

  #writable(): AllocatedSpace {
    if (this.#space !== undefined) return this.#space
    throw new TypeError(`${this.path} was opened for reading: commit to a segment made by createSegment`)
  }

  sync(): void {
    this.#writeBack()
    this.#file.sync()
  }

  async syncLater(): Promise<void> {
    this.#writeBack()
    await this.#file.syncLater()
  }

  releasePages(end: number): boolean {
    if (this.#mapping === undefined || end - this.#released <= releaseStepBytes) return false
    try {
      this.#mapping.advise('dont-need', this.#released, releaseStepBytes)
    } catch {
      // It fails if the process has locked its memory. Then `close` releases the pages.
      return false
    }
    this.#released += releaseStepBytes
    return true
  }

  close(): void {
    this.#closed = true
    this.#bytes = undefined
    const isLarge = this.#released >= closedLaterBytesMin
    if (this.#mapping !== undefined) unmap(this.#mapping)
    this.#mapping = undefined
    // Closing a small file can wait for a busy disk too.
    this.#file.close(isLarge || isProcessDedicated())
  }

  /** On Linux fdatasync covers what was stored through mappings; POSIX promises that only of msync. */
  #writeBack(): void {
    this.#isSynced = true
    if (process.platform === 'linux') return
    try {
      this.#mapping?.sync()
    } catch (error) {
      throw this.#file.poison(error)
    }
  }
}
