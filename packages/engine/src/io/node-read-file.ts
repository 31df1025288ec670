import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import { type OpenFile, openFiles } from './allocated-bytes.js'
import { Descriptor, endOfFile } from './descriptor.js'
import { adviseFile, inReadaheadRequests } from './file-advice.js'
import type { MmapModule } from './load-mmap.js'
import { mapWhole, unmap } from './map-whole.js'
import { MappedResidency } from './mapped-residency.js'
import type { ReadNow } from './read-now.js'
import type { Advice, MappedPages, ReadFile } from './storage.js'
import { attempt } from './storage-error.js'
import { checkReadable, pageBytes, readPastErrors } from './unreadable.js'

/**
 * Opens a file for reading: mapped if `mmap` is given and the mapping succeeds, and otherwise with pread. A mapped file
 * holds no descriptor.
 */
export function openReadFile(path: string, mmap: MmapModule | undefined, readNow: ReadNow, salvages = false): ReadFile {
  const file = new Descriptor('open', path, fs.constants.O_RDONLY)
  try {
    const size = file.size()
    const mapping = mmap && mapWhole(mmap, file, size, 'read')
    if (!mapping) return new (salvages ? SalvagedFile : PreadFile)(file, size, readNow)
    file.close()
    return new MappedReadFile(path, mapping)
  } catch (error) {
    file.close()
    throw error
  }
}

/**
 * A memory-mapped `ReadFile`. Accessing a bad sector through the mapping would raise SIGBUS, so each page is first
 * loaded with a system call, which reports an error instead.
 */
class MappedReadFile implements ReadFile {
  readonly path: string
  readonly size: number
  readonly residency: MappedResidency
  readonly #mapping: Mapping
  readonly #listed: OpenFile
  /** One bit for each page that `isReadable` has loaded. */
  readonly #loaded: Uint8Array

  constructor(path: string, mapping: Mapping) {
    this.path = path
    this.size = mapping.length
    this.#mapping = mapping
    this.#listed = { path, size: this.size }
    openFiles.add(this.#listed)
    this.residency = new MappedResidency(path, mapping, () => this.setLoaded(false))
    this.#loaded = new Uint8Array(Math.ceil(this.size / pageBytes / 8))
  }

  get mapping(): Uint8Array | undefined {
    return this.#mapping.closed ? undefined : this.#mapping.bytes
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    if (this.#mapping.closed) throw new CaskadeError('CASKADE_CLOSED', `cannot read ${this.path}: it is closed`)
    if (offset + length > this.size) throw endOfFile(this.path, offset, length, this.size)
    checkReadable(this, offset, length)
    this.#mapping.copyTo(target.subarray(start, start + length), offset)
  }

  async readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    this.read(target, start, length, offset)
  }

  get pages(): MappedPages {
    return this.#mapping.pageRange
  }

  setLoaded(isLoaded: boolean): void {
    this.#loaded.fill(isLoaded ? 0xff : 0)
  }

  isLoaded(offset: number, length: number): boolean {
    const end = Math.min(offset + length, this.size)
    return this.#firstUnloaded(offset, end) * pageBytes >= end
  }

  /** Returns the first page of `[offset, end)` that `isReadable` has not loaded, or else the page after the range. */
  #firstUnloaded(offset: number, end: number): number {
    const loaded = this.#loaded
    let page = Math.floor(offset / pageBytes)
    while (page * pageBytes < end && (loaded[page >>> 3]! & (1 << (page & 7))) !== 0) page++
    return page
  }

  isReadable(offset: number, length: number): boolean {
    const end = Math.min(offset + length, this.size)
    let page = this.#firstUnloaded(offset, end)
    const start = page * pageBytes
    if (start >= end || this.#mapping.closed) return true
    if (!(this.#mapping.populate(start, end - start) ?? this.#isReadableByCall(start, end - start))) return false
    for (; page * pageBytes < end; page++) this.#loaded[page >>> 3]! |= 1 << (page & 7)
    return true
  }

  /** Checks readability with pread, on systems that cannot populate a mapping. */
  #isReadableByCall(offset: number, length: number): boolean {
    if (this.residency.isResident(offset, length)) return true
    let file: Descriptor | undefined
    try {
      file = new Descriptor('open', this.path, fs.constants.O_RDONLY)
      file.probe(offset, length)
      return true
    } catch (error) {
      // Only a `CorruptionError` (EIO) shows that the range is unreadable. Other errors, such as a deleted file or a
      // lack of descriptors, do not affect the mapping.
      return !(error instanceof CorruptionError)
    } finally {
      file?.close()
    }
  }

  advise(offset: number, length: number, advice: Advice): void {
    const within = Math.min(length, this.size - offset)
    const request = (from: number, bytes: number): void =>
      attempt('advise on', this.path, () => this.#mapping.advise(advice, from, bytes))
    if (advice === 'will-need') inReadaheadRequests(offset, within, request)
    else if (within > 0) request(offset, within)
    if (advice === 'random' || advice === 'normal') this.residency.isRandom = advice === 'random'
  }

  close(): void {
    openFiles.delete(this.#listed)
    unmap(this.#mapping)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

export class PreadFile implements ReadFile {
  readonly size: number
  readonly mapping: undefined
  readonly #file: Descriptor
  readonly #readNow: ReadNow
  readonly #listed: OpenFile

  constructor(file: Descriptor, size: number, readNow: ReadNow) {
    this.#readNow = readNow
    this.#file = file
    this.size = size
    this.#listed = { path: file.path, size }
    openFiles.add(this.#listed)
  }

  get path(): string {
    return this.#file.path
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    this.#file.read(target, start, length, offset)
  }

  readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    return this.#file.readLater(target, start, length, offset)
  }

  readNow(target: Uint8Array, start: number, length: number, offset: number): boolean {
    return this.#readNow(this.#file, target.subarray(start, start + length), offset)
  }

  advise(offset: number, length: number, advice: Advice): void {
    if (advice === 'random') adviseFile(this.#file, advice, offset, length)
    else if (advice === 'will-need')
      inReadaheadRequests(offset, length, (from, bytes) => adviseFile(this.#file, advice, from, bytes))
  }

  close(): void {
    openFiles.delete(this.#listed)
    this.#file.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/** A file whose unreadable pages read as 0xff instead of throwing. See `Storage.salvaging`. */
class SalvagedFile extends PreadFile {
  override read(target: Uint8Array, start: number, length: number, offset: number): void {
    readPastErrors({ read: (...args) => super.read(...args) }, target, start, length, offset)
  }
}
