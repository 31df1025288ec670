import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { Descriptor } from './descriptor.js'
import type { MmapModule } from './load-mmap.js'
import { mapWhole, unmap } from './map-whole.js'
import type { MappedPages, PageLoader } from './storage.js'

/**
 * Bytes loaded per system call: one huge page. The call holds the process's `mmap_lock`, which blocks the main thread
 * whenever it maps or frees memory.
 */
const stepBytes = 2 << 20
/**
 * The loader evicts small pages from the page cache this far ahead of its position. A cached small page prevents a huge
 * page in its range, so it must be evicted before the kernel's readahead gets there.
 */
const aheadBytes = 3 * stepBytes

/**
 * The `PageLoader` for real files, which prefaults the mapping that readers use. It reads from disk through a separate
 * mapping that requests huge pages. Requesting them on the readers' mapping would make each later fault on an evicted
 * page block its thread for a 4 MiB read.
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

  /**
   * Reads a range into the page cache through the huge-page mapping. Returns `false` if a page is unreadable, and
   * `undefined` if there is no such mapping or the system cannot populate it.
   */
  #readHuge(start: number, length: number): boolean | undefined {
    const hugeMapping = this.#hugeMapping
    if (hugeMapping?.populate(0, 0) === undefined) return undefined
    this.#evictSmallPages(hugeMapping, Math.min(start + aheadBytes, this.#coldBytes))
    const isRead = hugeMapping.populate(start, length)
    // Unmap the pages that were just read. Otherwise `close` would have to unmap the entire file in one long call.
    hugeMapping.advise('dont-need', start, length)
    // Also unmap this range from `#target`, the mapping that readers use. Earlier page faults may have mapped small
    // pages there, and their page table would prevent mapping a huge page.
    if (start + length <= this.#coldBytes) this.#mmap.releasePages(this.#target, start, length)
    return isRead
  }

  /**
   * Evicts partly cached 2 MiB ranges from the page cache. A single cached small page, for example from a client's
   * read, would prevent a huge page in its range.
   */
  #evictSmallPages(hugeMapping: Mapping, end: number): void {
    for (; this.#evictedTo + stepBytes <= end; this.#evictedTo += stepBytes) {
      const { residentPages, pages } = hugeMapping.resident(this.#evictedTo, stepBytes)
      if (residentPages === 0 || residentPages === pages) continue
      this.#mmap.releasePages(this.#target, this.#evictedTo, stepBytes)
      this.#mmap.dropCached(this.#file.fd, this.#evictedTo, stepBytes)
    }
  }

  /**
   * After a read failure, drops the file from the page cache: a cached huge page with one bad sector makes all its 2
   * MiB unreadable.
   */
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
