import { constants as bufferConstants } from 'node:buffer'
import { isMainThread } from 'node:worker_threads'
import { type AddressRange, mapInPool } from './address-pool.js'
import { checkRange, regularFileSize } from './call-arguments.js'
import { errnoName, MmapError } from './mmap-error.js'
import {
  mapFixed,
  mapPrivate,
  mapShared,
  type Native,
  native,
  protectionRead,
  protectionReadWrite,
  syncAsync,
} from './native.js'
import { type PageRange, populatePages } from './page-range.js'
import { unmapWhenCollected } from './unmap-later.js'

/**
 * An access hint for `Mapping.advise` (madvise):
 * - `'normal'`, `'random'`, `'sequential'`: the expected access pattern, which controls read-ahead.
 * - `'will-need'`: starts reading the range in the background.
 * - `'dont-need'`: drops the range's pages from this process's memory.
 * - `'huge-pages'`: requests 2 MiB pages, also for data written through the mapping. This needs Linux and a file system
 *   with large folios (ext4 since Linux 6.16, XFS), and has no effect elsewhere.
 */
export type Advice = 'normal' | 'random' | 'sequential' | 'will-need' | 'dont-need' | 'huge-pages'

const adviceNumbers: Record<Advice, number> = {
  normal: 0,
  random: 1,
  sequential: 2,
  'will-need': 3,
  'dont-need': 4,
  'huge-pages': 14,
}

/** Options of `map`. */
export interface MapOptions {
  /**
   * How writes to `bytes` behave:
   * - `'read'`: they change a private copy of the page, never the file.
   * - `'write'`: they change the file immediately, for every process. The descriptor must be open for reading and
   *   writing.
   * @default 'read'
   */
  access?: 'read' | 'write'
  /**
   * Start of the mapped range in the file, in bytes. It need not be page-aligned.
   * @default 0
   */
  offset?: number
  /**
   * Length of the mapped range, in bytes. At least 1.
   * @default the rest of the file
   */
  length?: number
  /**
   * Allows `bytes` to be a slice of an ArrayBuffer that many mappings share, which avoids most of the full garbage
   * collections that V8 runs for new mappings. Use `bytes.buffer` only together with `bytes.byteOffset`, and never
   * clone or transfer that buffer. After `close`, arrays over such a slice read zeros.
   * @default false
   */
  pooled?: boolean
}

/** Options of `Mapping.close`. */
export interface CloseOptions {
  /**
   * Whether to detach the buffer, which sets the length of all arrays over `bytes` to 0. Once a thread has detached any
   * buffer, V8 adds a check to all its typed array accesses. `false` avoids that cost: the arrays read zeros instead,
   * and must not be transferred.
   *
   * Workers always detach, because they may exit before their garbage is collected. Pooled mappings never detach.
   * @default true
   */
  detach?: boolean
}

/** Reusable output array for `resident`: allocating a new one would cost more than the system call. */
const residencyScratch = new Uint8Array(256)

/**
 * A memory-mapped range of a file, as `map` returns it.
 *
 * The mapping stays valid until `close`, even after its file descriptor is closed. Garbage collection does not unmap
 * it, so close every mapping, or declare it with `using`. If the file is truncated below the mapped range, the next
 * access there kills the process with SIGBUS.
 */
export class Mapping implements Disposable {
  /** `'write'` if writes to `bytes` change the file, and `'read'` if they change only a private copy. */
  readonly access: 'read' | 'write'
  /** Length of the mapped range, in bytes. */
  readonly length: number
  /** The mapping's address range as plain data, for `populatePages` and `releasePages` in another thread. */
  readonly pageRange: PageRange
  readonly #calls: Native
  /** Page-aligned start of the mapped memory, and its length. */
  readonly #base: number
  readonly #extent: number
  readonly #isPooled: boolean
  #bytes: Uint8Array | undefined
  #isClosed = false

  /** @internal Call `map` to create a mapping. */
  constructor(
    calls: Native,
    base: number,
    pageOffset: number,
    length: number,
    access: 'read' | 'write',
    range?: AddressRange,
  ) {
    this.#calls = calls
    this.#base = base
    this.#extent = pageOffset + length
    this.length = length
    this.pageRange = { address: base + pageOffset, length }
    this.access = access
    this.#isPooled = range !== undefined
    this.#bytes = range && new Uint8Array(range.buffer, base + pageOffset - range.base, length)
  }

  /**
   * The mapped memory. See `CloseOptions` for what happens to this array when the mapping is closed. V8 counts an
   * unpooled mapping as memory only from the first use of this property.
   * @throws `EBADF` if the mapping is closed.
   */
  get bytes(): Uint8Array {
    if (this.#isClosed) throw closedError('bytes')
    this.#bytes ??= new Uint8Array(this.#calls.view(this.pageRange.address, this.length))
    return this.#bytes
  }

  /**
   * Fills `target` with the bytes from `start` on. Unlike a use of `bytes`, this makes V8 count only that range.
   * @throws `EINVAL` if the range is outside the mapping.
   * @throws `EBADF` if the mapping is closed.
   */
  copyTo(target: Uint8Array, start: number): void {
    const { length } = target
    if (this.#isClosed) throw closedError('copyTo')
    checkRange('copyTo', start, length, this.length, 'mapping')
    if (this.#bytes !== undefined) target.set(this.#bytes.subarray(start, start + length))
    else if (length > 0) target.set(new Uint8Array(this.#calls.view(this.pageRange.address + start, length)))
  }

  /** Whether `close` has been called. */
  get closed(): boolean {
    return this.#isClosed
  }

  /**
   * Gives the kernel an access hint (madvise) for the pages that overlap the bytes `[start, start + length)`, by
   * default the entire mapping. Does not wait for I/O.
   * @throws `EINVAL` if the advice is unknown, or the range is outside the mapping.
   * @throws `EBADF` if the mapping is closed.
   */
  advise(advice: Advice, start = 0, length = this.length - start): void {
    const number = adviceNumbers[advice]
    if (number === undefined) throw new MmapError('madvise', 'EINVAL', `unknown madvise hint ${JSON.stringify(advice)}`)
    const [address, extent] = this.#pages('madvise', start, length)
    if (advice === 'huge-pages') {
      if (extent > 0 && process.platform === 'linux') this.#calls.madvise(address, extent, number)
    } else if (extent > 0 && this.#calls.madvise(address, extent, number) === -1) throw this.#failure('madvise')
  }

  /**
   * Writes the dirty pages in the bytes `[start, start + length)` to disk (msync), by default for the entire mapping.
   * The call blocks until they are written, unless `background` is `true`. It has no effect on a `'read'` mapping.
   * @throws `EINVAL` if the range is outside the mapping.
   * @throws `EBADF` if the mapping is closed.
   */
  sync(start = 0, length = this.length - start, options?: { background?: boolean }): void {
    const [address, extent] = this.#pages('msync', start, length)
    const flags = options?.background ? syncAsync : this.#calls.constants.syncBlocking
    if (extent > 0 && this.#calls.msync(address, extent, flags) === -1) throw this.#failure('msync')
  }

  /**
   * Loads the pages in the bytes `[start, start + length)`, by default the entire mapping, and blocks until they are in
   * memory. Returns `true` on success, and `false` if a page cannot be read, so that accessing it would kill the
   * process with SIGBUS. Returns `undefined` if the result is unknown, as on systems other than Linux 5.14 or later.
   * @throws `EINVAL` if the range is outside the mapping.
   * @throws `EBADF` if the mapping is closed.
   */
  populate(start = 0, length = this.length - start): boolean | undefined {
    if (this.#isClosed) throw closedError('madvise')
    return populatePages(this.pageRange, start, length)
  }

  /**
   * Counts the pages that overlap the bytes `[start, start + length)`, by default the entire mapping, and how many of
   * them are in memory (mincore).
   * @throws `EINVAL` if the range is outside the mapping.
   * @throws `EBADF` if the mapping is closed.
   */
  resident(start = 0, length = this.length - start): { residentPages: number; pages: number } {
    const [address, extent] = this.#pages('mincore', start, length)
    const pages = Math.ceil(extent / this.#calls.pageSize)
    const residency = pages <= residencyScratch.length ? residencyScratch : new Uint8Array(pages)
    if (extent > 0 && this.#calls.mincore(address, extent, residency) === -1) throw this.#failure('mincore')
    let residentPages = 0
    for (let page = 0; page < pages; page++) residentPages += residency[page]! & 1
    return { residentPages, pages }
  }

  /**
   * Unmaps the file. Closing again does nothing. Do not close a mapping while an asynchronous Node operation, such as
   * `fs.write` or `zlib.deflate`, uses `bytes` in another thread.
   */
  close(options?: CloseOptions): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#bytes === undefined) return void this.#calls.munmap(this.#base, this.#extent)
    const buffer = this.#bytes.buffer as ArrayBuffer
    this.#bytes = undefined
    // Length 0 means that the buffer was transferred. Another buffer then still points to the memory, so it must not be
    // unmapped.
    if (this.#isPooled || buffer.byteLength === 0) this.#replaceByZeros()
    else if (options?.detach === false && isMainThread && this.#replaceByZeros())
      unmapWhenCollected(this.#calls, buffer, this.#base, this.#extent)
    else if (detach(buffer)) this.#calls.munmap(this.#base, this.#extent)
    else this.#replaceByZeros()
  }

  /** Closes the mapping at the end of a `using` scope. */
  [Symbol.dispose](): void {
    this.close()
  }

  /** Maps zeros in place of the file, so that remaining arrays cannot crash the process. Returns `false` on failure. */
  #replaceByZeros(): boolean {
    const { anonymous, noReserve } = this.#calls.constants
    const flags = mapPrivate | mapFixed | anonymous | noReserve
    return this.#calls.mmap(this.#base, this.#extent, protectionReadWrite, flags, -1, 0) !== -1
  }

  #pages(syscall: string, start: number, length: number): [address: number, extent: number] {
    if (this.#isClosed) throw closedError(syscall)
    checkRange(syscall, start, length, this.length, 'mapping')
    const { pageSize } = this.#calls
    const first = this.#base + this.#extent - this.length + start
    const address = first - (first % pageSize)
    return [address, length === 0 ? 0 : first + length - address]
  }

  #failure(syscall: string): MmapError {
    return new MmapError(syscall, errnoName(this.#calls.errno()), `failed on a mapping of ${this.length} bytes`)
  }
}

/**
 * Maps a range of a regular file into memory (mmap), by default the entire file. The descriptor may be closed
 * afterwards. Errors are `MmapError`s.
 * @throws `EINVAL` if the range is empty or extends past the end of the file, where an access would cause SIGBUS.
 * @throws `EBADF` if the descriptor is not open.
 * @throws `EACCES` if the descriptor is not open for the requested `access`.
 * @throws `ENODEV` if the descriptor is not a regular file.
 * @throws `EOVERFLOW` if the range is longer than the largest typed array.
 * @throws `ENOMEM` if the process has too many mappings, or no address space is left.
 * @throws `ENOSYS` if this package is unavailable.
 * @example
 * ```ts
 * import { closeSync, openSync } from 'node:fs'
 * import { map } from '@caskade/mmap'
 *
 * const fd = openSync(process.execPath, 'r')
 * const mapping = map(fd, { length: 4096 })
 * closeSync(fd)
 * console.log(mapping.bytes.subarray(0, 4))
 * mapping.close()
 * ```
 */
export function map(fd: number, options: MapOptions = {}): Mapping {
  const calls = native('mmap')
  const { access = 'read', offset = 0 } = options
  if (access !== 'read' && access !== 'write') {
    throw new MmapError('mmap', 'EINVAL', `access must be 'read' or 'write', got ${JSON.stringify(access)}`)
  }
  const fileSize = regularFileSize('mmap', fd)
  const length = options.length ?? fileSize - offset
  checkRange('mmap', offset, length, fileSize, 'file')
  if (length === 0)
    throw new MmapError('mmap', 'EINVAL', `an empty range cannot be mapped (the file has ${fileSize} bytes)`)
  if (length > bufferConstants.MAX_LENGTH) {
    throw new MmapError(
      'mmap',
      'EOVERFLOW',
      `cannot map ${length} bytes: this Node.js version limits a buffer to ${bufferConstants.MAX_LENGTH} bytes`,
    )
  }
  const pageOffset = offset % calls.pageSize
  const extent = pageOffset + length
  // Map outside the pool first, even for a pooled mapping: an unmappable file must fail here, where it leaves no hole
  // in the pool.
  const base = mapPages(calls, fd, offset - pageOffset, extent, access)
  const mapAt = (address: number): boolean =>
    calls.mmap(address, extent, protectionReadWrite, flagsFor(calls, access) | mapFixed, fd, offset - pageOffset) !== -1
  let unpooled: Mapping | undefined
  try {
    const slot = options.pooled ? mapInPool(calls, extent, mapAt) : undefined
    if (slot !== undefined) return new Mapping(calls, slot.address, pageOffset, length, access, slot.range)
    unpooled = new Mapping(calls, base, pageOffset, length, access)
    return unpooled
  } finally {
    if (unpooled === undefined) calls.munmap(base, extent)
  }
}

const flagsFor = (calls: Native, access: 'read' | 'write'): number =>
  access === 'write' ? mapShared : mapPrivate | calls.constants.noReserve

function mapPages(calls: Native, fd: number, offset: number, length: number, access: 'read' | 'write'): number {
  // Make the pages writable even for `read` access, because a write to read-only memory would crash the process.
  let base = calls.mmap(0, length, protectionReadWrite, flagsFor(calls, access), fd, offset)
  // Fall back to read-only pages, which are exempt from limits on writable memory (vm.overcommit_memory=2, ulimit -d).
  if (base === -1 && access === 'read' && errnoName(calls.errno()) === 'ENOMEM') {
    base = calls.mmap(0, length, protectionRead, mapShared, fd, offset)
  }
  if (base !== -1) return base
  const code = errnoName(calls.errno())
  throw new MmapError('mmap', code, `cannot map ${length} bytes of descriptor ${fd} for ${access}${hints[code] ?? ''}`)
}

const hints: Record<string, string> = {
  EACCES: ": open the file for reading ('r') or, to write, for both ('r+')",
  ENOMEM: ': too many mappings (vm.max_map_count), or no address space is left',
}

function closedError(what: string): MmapError {
  return new MmapError(what, 'EBADF', 'the mapping is closed')
}

/**
 * Detaches `buffer`, so that every array over it has length 0. Returns `false` if this runtime cannot detach it; the
 * arrays then still reach the memory.
 */
function detach(buffer: ArrayBuffer): boolean {
  try {
    buffer.transfer(0)
  } catch {
    // Ignore the error: the `byteLength` check below shows whether the buffer was detached.
  }
  return buffer.byteLength === 0
}
