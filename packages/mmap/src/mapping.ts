import { constants as bufferConstants } from 'node:buffer'
import { isMainThread } from 'node:worker_threads'
import { type AddressRange, mapInPool } from './address-pool.js'
import { checkRange, regularFileSize } from './call-arguments.js'
import { detach } from './detach.js'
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
 * How the memory will be used. `will-need` starts reading it in the background, `dont-need` drops its pages.
 * `huge-pages` asks for pages of 2 MiB, also for data written through the mapping. It needs Linux and a file system
 * with large folios (ext4 from Linux 6.16 on, XFS), and has no effect elsewhere.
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

export interface MapOptions {
  /**
   * `read` (default): writes to `bytes` change a private copy, never the file. `write`: writes to `bytes` change the
   * file at once, for every process. Needs a descriptor that is open for reading and writing.
   */
  access?: 'read' | 'write'
  /** Position in the file; default 0. It may be any number. */
  offset?: number
  /** Number of bytes, at least 1; default: to the end of the file. */
  length?: number
  /**
   * `true`: `bytes` may be a part of a buffer that many mappings share, which spares V8 most full collections. Mind
   * `bytes.byteOffset`, and never clone or transfer that buffer. After `close`, arrays over such a part read zeros.
   */
  pooled?: boolean
}

export interface CloseOptions {
  /**
   * `true` (default): arrays over `bytes` get length 0. But once a buffer was detached, V8 checks for that at every access
   * to any typed array of the thread. `false` avoids this: the arrays read zeros instead, and must not be transferred.
   * Workers always detach, because they may end before their garbage is collected.
   */
  detach?: boolean
}

/** For `resident`: a new array would cost more than the call. */
const residencyScratch = new Uint8Array(256)

/** A mapped range of a file. It exists until `close`, also after its descriptor is closed. */
export class Mapping implements Disposable {
  readonly access: 'read' | 'write'
  readonly length: number
  readonly pageRange: PageRange
  readonly #calls: Native
  /** Page-aligned start of the mapped memory, and its length. */
  readonly #base: number
  readonly #extent: number
  readonly #isPooled: boolean
  #bytes: Uint8Array | undefined

  /** @internal Use `map`. */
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
    this.#bytes = range
      ? new Uint8Array(range.buffer, base + pageOffset - range.base, length)
      : new Uint8Array(calls.view(base + pageOffset, length))
  }

  /** The mapped memory. After `close` this throws; see `CloseOptions` for arrays over it. */
  get bytes(): Uint8Array {
    if (!this.#bytes) throw closedError('bytes')
    return this.#bytes
  }

  get closed(): boolean {
    return this.#bytes === undefined
  }

  /** Gives advice for `[start, start + length)` and the rest of its pages. Does not wait for I/O. */
  advise(advice: Advice, start = 0, length = this.length - start): void {
    const number = adviceNumbers[advice]
    if (number === undefined) throw new MmapError('madvise', 'EINVAL', `unknown advice ${JSON.stringify(advice)}`)
    const [address, extent] = this.#pages('madvise', start, length)
    if (advice === 'huge-pages') {
      if (extent > 0 && process.platform === 'linux') this.#calls.madvise(address, extent, number)
    } else if (extent > 0 && this.#calls.madvise(address, extent, number) === -1) throw this.#failure('madvise')
  }

  /**
   * Writes the changed pages of `[start, start + length)` to the disk and waits until that is done. With `background`
   * it does not wait. Does nothing for `read` access.
   */
  sync(start = 0, length = this.length - start, options?: { background?: boolean }): void {
    const [address, extent] = this.#pages('msync', start, length)
    const flags = options?.background ? syncAsync : this.#calls.constants.syncBlocking
    if (extent > 0 && this.#calls.msync(address, extent, flags) === -1) throw this.#failure('msync')
  }

  /**
   * Loads the pages of `[start, start + length)` and waits for them. `false`: one cannot be read, and an access would end
   * the process with SIGBUS. `undefined`: the system cannot tell; this needs Linux 5.14.
   */
  populate(start = 0, length = this.length - start): boolean | undefined {
    if (!this.#bytes) throw closedError('madvise')
    return populatePages(this.pageRange, start, length)
  }

  /** How many pages `[start, start + length)` touches, and how many of them are in memory. */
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
   * Unmaps the file. Calling it again does nothing. Do not call it while an asynchronous operation of Node (`fs.write`,
   * `zlib.deflate`) uses `bytes` in another thread.
   */
  close(options?: CloseOptions): void {
    if (!this.#bytes) return
    const buffer = this.#bytes.buffer as ArrayBuffer
    this.#bytes = undefined
    // Length 0 means that the buffer was transferred. Then another buffer still reaches the memory.
    if (this.#isPooled || buffer.byteLength === 0) this.#replaceByZeros()
    else if (options?.detach === false && isMainThread && this.#replaceByZeros())
      unmapWhenCollected(this.#calls, buffer, this.#base, this.#extent)
    else if (detach(buffer)) this.#calls.munmap(this.#base, this.#extent)
    else this.#replaceByZeros()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** Maps zeros in place of the file, so that the arrays that remain do not crash the process. False: it failed. */
  #replaceByZeros(): boolean {
    const { anonymous, noReserve } = this.#calls.constants
    const flags = mapPrivate | mapFixed | anonymous | noReserve
    return this.#calls.mmap(this.#base, this.#extent, protectionReadWrite, flags, -1, 0) !== -1
  }

  #pages(syscall: string, start: number, length: number): [address: number, extent: number] {
    if (!this.#bytes) throw closedError(syscall)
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
 * Maps a range of a regular file. Throws an `MmapError` with one of these codes:
 * - `EINVAL`: the range is empty or past the end of the file, where an access would end the process with SIGBUS
 * - `EBADF`: the descriptor is not open
 * - `EACCES`: the descriptor is not open for this `access`
 * - `ENODEV`: it is no regular file
 * - `ENOMEM`: the process has too many mappings, or no address space is left
 */
export function map(fd: number, options: MapOptions = {}): Mapping {
  const calls = native('mmap')
  const { access = 'read', offset = 0 } = options
  if (access !== 'read' && access !== 'write') {
    throw new MmapError('mmap', 'EINVAL', `access must be 'read' or 'write', not ${JSON.stringify(access)}`)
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
      `${length} bytes are more than the largest array of this Node.js version (${bufferConstants.MAX_LENGTH})`,
    )
  }
  const pageOffset = offset % calls.pageSize
  const extent = pageOffset + length
  // Also for a pooled mapping: a file that cannot be mapped must fail here, where it leaves no gap in the pool.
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
  // Writable also for `read`, because a write to read-only memory would end the process.
  let base = calls.mmap(0, length, protectionReadWrite, flagsFor(calls, access), fd, offset)
  // The system may limit writable memory (vm.overcommit_memory=2, ulimit -d), but not read-only memory.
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
