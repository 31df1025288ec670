import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { CaskadeError } from '../errors/errors.js'
import { isProcessDedicated } from '../tools/dedicated-process.js'
import { isCopyOnWrite } from './copy-on-write.js'
import { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'
import { mapWhole, unmap } from './map-whole.js'
import { MappedResidency } from './mapped-residency.js'
import type { Residency, SegmentFile } from './storage.js'
import { attempt, storageError } from './storage-error.js'
import { readPastErrors } from './unreadable.js'
import { isUnsupported } from './unsupported.js'
import { ZeroingPolicy, zeroedPageBytes } from './zeroing-policy.js'

/** Number of bytes that one `releasePages` call unmaps, which takes about 0.5 ms. */
const releaseStepBytes = 4 << 20

/**
 * If `releasePages` has unmapped at least this many bytes of a file, the file is closed in the thread pool. The last
 * close of a deleted file frees its cached pages, which takes 0.1 ms per MiB.
 */
const closedLaterBytesMin = 16 << 20

/** The size of a huge page. */
const hugeBytes = 2 << 20
/**
 * The writer decides whether a 2 MiB range gets a huge page when it is this many bytes before the range's start. Few
 * records are longer than this, so a write rarely enters the range before that decision.
 */
const hugeDecisionLeadBytes = 64 << 10
/**
 * A server uses a huge page only if it wrote the previous 2 MiB within this time. Slower writers get small pages,
 * because a huge page fault takes up to 10 ms on a virtual machine.
 */
const hugeFillMsMax = 100

/**
 * Optional native support: `map` for mapping segments, and `fallocate` for allocating disk space without writing zeros.
 */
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
    throw new RangeError(`the capacity of a segment must be a positive integer number of bytes, got ${capacity}`)
  }
  const { O_RDWR, O_CREAT, O_EXCL } = fs.constants
  const file = new Descriptor('create', path, O_RDWR | O_CREAT | O_EXCL)
  try {
    // Set the size first, because allocation is rounded up to memory pages but stops at the end of the file.
    if (canAllocateLater) file.truncate(capacity)
    const space = new AllocatedSpace(file, syscalls.fallocate)
    space.allocate(canAllocateLater ? Math.min(allocated ?? capacity, capacity) : capacity)
    return new NodeSegmentFile(file, capacity, space, syscalls.map, allocated === undefined)
  } catch (error) {
    file.close()
    // Remove the incomplete segment, which would waste space and make a retry fail.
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
    // Windows can sync only files that are open for writing.
    if (process.platform === 'win32') return new Descriptor('open', path, fs.constants.O_RDWR)
  } catch {
    // The file cannot be opened for writing, so open it read-only. That suffices for a read-only store, which never
    // fsyncs.
  }
  return new Descriptor('open', path, fs.constants.O_RDONLY)
}

/**
 * Whether space can be allocated inside an existing file. macOS allocates only past the end of a file, so there a
 * segment is fully allocated at creation.
 */
const canAllocateLater = process.platform !== 'darwin'

/**
 * Tracks and extends the prefix of a file that has disk blocks. Writers must stay within it, because a mapped write
 * into a hole raises SIGBUS on a full disk.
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
   * Like `allocate`, for a file that already has records. It never writes zeros, which could overwrite records that
   * another thread is writing. Returns `false` if fallocate is unavailable. The file may then have holes before `end`,
   * and must be written with system calls, which can report a full disk.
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

  /**
   * Allocates by writing zeros. Like `fallocate`, it rounds up to a memory page, assuming the largest page size of 64
   * KiB.
   */
  #writeZeros(end: number): void {
    const pages = Math.ceil(end / 65_536) * 65_536
    const last = Math.max(end, Math.min(pages, this.#file.size()))
    const zeros = new Uint8Array(Math.min(last - this.end, 1024 * 1024))
    for (let at = this.end; at < last; at += zeros.length) {
      this.#file.write(zeros, 0, Math.min(zeros.length, last - at), at)
    }
  }
}

/**
 * The `SegmentFile` for real files. `bytes` is a mapping of the file, or else a buffer that `commit` writes with
 * pwrite. The mapping or buffer is created on first use, because a caller that only allocates disk space does not need
 * it.
 */
class NodeSegmentFile implements SegmentFile {
  readonly capacity: number
  residency: Residency | undefined
  readonly #file: Descriptor
  /** The file's allocated space, or `undefined` if the file is open for reading only. */
  readonly #space: AllocatedSpace | undefined
  readonly #mmap: MmapModule | undefined
  readonly #isBulkWrite: boolean
  #mapping: Mapping | undefined
  #bytes: Uint8Array | undefined
  #closed = false
  #released = 0
  #nextHuge = hugeBytes
  /** Whether the current 2 MiB range uses a huge page, and whether the file has been synced since that was decided. */
  #isHuge = false
  #isSynced = false
  #decidedAtMs = performance.now()
  readonly #zeroing = new ZeroingPolicy()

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

  /**
   * Maps or buffers the file, and returns `bytes`. With `salvages`, unreadable pages read as 0xff (see
   * `Storage.salvaging`).
   */
  load(salvages = false): Uint8Array {
    if (this.#closed) throw new CaskadeError('CASKADE_CLOSED', `cannot access ${this.path}: it is closed`)
    const mode = this.#space === undefined ? 'read' : 'write'
    this.#mapping = this.#mmap && mapWhole(this.#mmap, this.#file, this.capacity, mode)
    this.residency = this.#mapping && new MappedResidency(this.path, this.#mapping)
    // Disable readahead for a file that is being written. Its unwritten part holds only zeros, and loading those would
    // delay the writer.
    if (mode === 'write') this.#mapping?.advise('random')
    // Use huge pages for a bulk write. They stay in the page cache, so later reads benefit too.
    if (this.#isBulkWrite) this.#mapping?.advise('huge-pages')
    this.#bytes = this.#mapping?.bytes ?? attempt('buffer', this.path, () => new Uint8Array(this.capacity))
    if (mode === 'write') return this.#bytes
    if (this.#mapping !== undefined) this.#probe(this.#mapping)
    else if (salvages) readPastErrors(this.#file, this.#bytes, 0, this.capacity, 0)
    else this.#file.read(this.#bytes, 0, this.capacity, 0)
    return this.#bytes
  }

  /**
   * Reads with pread every part of the file that has disk blocks and is not in memory, so that an unreadable sector
   * throws an error. Accessing that sector through the mapping would raise SIGBUS, and kill every process that replays
   * the segment.
   */
  #probe(mapping: Mapping): void {
    try {
      // The file's disk block count tells how much of it must be read. On a copy-on-write file system, compression
      // makes that count meaningless, so read the entire file.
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

  /** Writes the range with pwrite, unless the file is mapped: mapped writes are already in the page cache. */
  commit(start: number, end: number): void {
    this.#writable()
    if (this.#mapping === undefined) this.#file.write(this.bytes, start, end, start)
    else this.#file.checkWritable()
    if (end > this.#nextHuge - hugeDecisionLeadBytes) this.#adviseNextHugePage(end)
  }

  /**
   * Decides whether the file's next 2 MiB use a huge page, which Linux provides much faster than 512 small pages. Small
   * pages are used if the file was fsynced recently, because each fsync writes an entire huge page. They are also used
   * if the range has no disk space allocated yet, because the disk may be full.
   */
  #adviseNextHugePage(written: number): void {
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
    throw new TypeError(`cannot write to ${this.path}: it was opened for reading`)
  }

  sync(): void {
    this.#msyncIfNeeded(false)
    this.#file.sync()
  }

  async syncLater(): Promise<void> {
    this.#msyncIfNeeded(true)
    await this.#file.syncLater()
  }

  zeroAhead(end: number): void {
    const range = this.#zeroing.afterSync(end, this.allocated, performance.now())
    // On a copy-on-write file system, the usual kind on macOS, every write changes metadata anyway.
    if (range === undefined || process.platform !== 'linux' || isCopyOnWrite(this.path)) return
    const zeros = new Uint8Array(zeroedPageBytes)
    try {
      // A longer write would get a larger page, which each fsync writes in full.
      for (let at = range.from; at < range.to; at += zeros.length) this.#file.write(zeros, 0, zeros.length, at)
    } catch {
      // No record depends on the zeros. If the disk has failed, the next write or fsync reports that.
    }
  }

  releasePages(end: number): boolean {
    if (this.#mapping === undefined || end - this.#released <= releaseStepBytes) return false
    try {
      this.#mapping.advise('dont-need', this.#released, releaseStepBytes)
    } catch {
      // `madvise` fails if the process has locked its memory. The pages then stay mapped until `close`.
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
    // A server closes even small files in the thread pool, because a close can block on a busy disk.
    this.#file.close(isLarge || isProcessDedicated())
  }

  /**
   * Calls msync before an fsync, as POSIX requires for mapped writes. Linux needs no msync, because its fdatasync
   * covers them. With `background`, msync only queues the writes, and the fsync waits for them.
   */
  #msyncIfNeeded(background: boolean): void {
    this.#isSynced = true
    if (process.platform === 'linux') return
    try {
      this.#mapping?.sync(0, this.#mapping.length, { background })
    } catch (error) {
      throw this.#file.poison(error)
    }
  }
}
