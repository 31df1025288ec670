import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'
import { mapWhole, unmap } from './map-whole.js'
import type { MappedPages, PageLoader } from './storage.js'

/**
 * The size of a huge page. No call covers more: it holds the process's `mmap_lock`, for which the main thread waits
 * whenever it maps or frees memory.
 */
const stepBytes = 2 << 20
/** Small pages are evicted this far ahead, before the kernel's readahead gets there. */
const aheadBytes = 3 * stepBytes

/**
 * See `PageLoader`. It reads the disk through a mapping of its own that asks for huge pages. With that advice on the
 * target, each later fault on an evicted page would block its thread for a read of 4 MiB.
 */
export class NodePageLoader implements PageLoader {
  readonly #mmap: MmapModule
  readonly #target: MappedPages
  readonly #file: Descriptor
  readonly #hugeMapping: Mapping | undefined
  readonly #coldBytes: number
  #loadedTo = 0
  #evictedTo = 0
  #hasFailed = false

  constructor(mmap: MmapModule, path: string, target: MappedPages, coldBytes: number) {
    this.#mmap = mmap
    this.#target = target
    this.#coldBytes = coldBytes
    this.#file = new Descriptor('open', path, fs.constants.O_RDONLY)
    this.#hugeMapping = coldBytes < stepBytes ? undefined : mapWhole(mmap, this.#file, target.length, 'read')
    this.#hugeMapping?.advise('huge-pages')
  }

  loadNext(): number {
    const start = this.#loadedTo
    const length = Math.min(stepBytes, this.#target.length - start)
    this.#hasFailed ||=
      this.#readHuge(start, length) === false || this.#mmap.populatePages(this.#target, start, length) === false
    this.#dropUnreadable()
    this.#loadedTo += length
    return this.#loadedTo
  }

  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** Returns what `Mapping.populate` does. */
  #readHuge(start: number, length: number): boolean | undefined {
    const hugeMapping = this.#hugeMapping
    if (hugeMapping?.populate(0, 0) === undefined) return undefined
    this.#evictSmallPages(hugeMapping, Math.min(start + aheadBytes, this.#coldBytes))
    const isRead = hugeMapping.populate(start, length)
    // Otherwise `close` would unmap all pages in one long call.
    hugeMapping.advise('dont-need', start, length)
    // A page table that earlier faults have left in the target would prevent a huge entry.
    if (start + length <= this.#coldBytes) this.#mmap.releasePages(this.#target, start, length)
    return isRead
  }

  /** One small page in the cache, as a client's read leaves it, prevents the huge page around it. */
  #evictSmallPages(hugeMapping: Mapping, end: number): void {
    for (; this.#evictedTo + stepBytes <= end; this.#evictedTo += stepBytes) {
      const { residentPages, pages } = hugeMapping.resident(this.#evictedTo, stepBytes)
      if (residentPages === 0 || residentPages === pages) continue
      this.#mmap.releasePages(this.#target, this.#evictedTo, stepBytes)
      this.#mmap.dropCached(this.#file.fd, this.#evictedTo, stepBytes)
    }
  }

  /** While a huge page with one bad sector is in the cache, all of its 2 MiB are unreadable. */
  #dropUnreadable(): void {
    if (this.#hasFailed) this.#mmap.dropCached(this.#file.fd, 0, this.#file.size())
  }

  close(): void {
    try {
      if (this.#hugeMapping !== undefined) unmap(this.#hugeMapping)
      this.#dropUnreadable()
    } finally {
      this.#file.close()
    }
  }
}
