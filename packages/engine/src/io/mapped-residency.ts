import fs from 'node:fs'
import type { Mapping } from '@caskade/mmap'
import { CorruptionError } from '../errors/errors.js'
import { nextTurn, sleep } from '../tools/real-timers.js'
import { Descriptor } from './descriptor.js'
import { adviseFile, inReadaheadRequests } from './file-advice.js'
import type { Residency } from './storage.js'
import { attempt } from './storage-error.js'
import { pageBytes } from './unreadable.js'

/**
 * Maximum number of loads of this thread that wait in libuv's four threads, so that others stay free for fsyncs. A
 * queued load still makes progress, because the kernel is already reading its pages.
 */
const runningMax = 2
/** A load reads, or asks the kernel for, at most this much at a time. */
const chunkBytes = 1 << 20
/** Without a descriptor for the file, a load checks every millisecond whether a chunk is there, at most this many times. */
const pollsMax = 1000
/** Bytes on each side of a range that a load requests once it reads around. */
const aroundBytes = 128 << 10
/**
 * Loads read around once they have requested a sixteenth of the file, and at least this many bytes. By then, loading
 * page by page has taken about as long as reading the entire file.
 */
const aroundAfterBytesMin = 1 << 20

let running = 0
const queued: (() => void)[] = []

/**
 * The `Residency` of a real mapping. A load asks the kernel for the pages, and then waits for them with a read in the
 * thread pool. That read opens the file again, because a mapped table holds no descriptor.
 */
export class MappedResidency implements Residency {
  /** Whether random access is advised, so that no load reads around. */
  isRandom = false
  readonly #path: string
  readonly #mapping: Mapping
  readonly #onUnreadable: (() => void) | undefined
  /** Bytes requested since the last load that was not allowed to read around. */
  #requestedBytes = 0

  constructor(path: string, mapping: Mapping, onUnreadable?: () => void) {
    this.#path = path
    this.#mapping = mapping
    this.#onUnreadable = onUnreadable
  }

  isResident(offset: number, length: number): boolean {
    const mapping = this.#mapping
    const within = Math.min(length, mapping.length - offset)
    if (mapping.closed || within <= 0) return true
    const { residentPages, pages } = attempt('examine', this.#path, () => mapping.resident(offset, within))
    return residentPages === pages
  }

  async load(offset: number, length: number, mayReadAround: boolean): Promise<boolean> {
    this.#request(offset, Math.max(length, pageBytes), mayReadAround)
    // A fast disk needs no thread. The turn also keeps a loop of such loads from starving the event loop.
    await nextTurn()
    if (this.isResident(offset, length)) return true
    if (running < runningMax) running++
    else await new Promise<void>((resolve) => queued.push(resolve))
    try {
      if (!this.isResident(offset, length)) await this.#read(offset, Math.min(length, this.#mapping.length - offset))
      return true
    } catch (error) {
      if (error instanceof CorruptionError) {
        this.#onUnreadable?.()
        return false
      }
    } finally {
      const next = queued.shift()
      if (next === undefined) running--
      else next()
    }
    // A compaction has deleted the file, or no descriptor is free. Neither affects the mapping.
    let pollsLeft = pollsMax
    for (let done = 0; done < length && pollsLeft > 0; done += chunkBytes) {
      const bytes = Math.min(chunkBytes, length - done)
      this.#advise(offset + done, offset + Math.min(length, done + 2 * chunkBytes))
      for (pollsLeft = pollsMax; pollsLeft > 0 && !this.isResident(offset + done, bytes); pollsLeft--) await sleep(1)
    }
    return true
  }

  #request(offset: number, length: number, mayReadAround: boolean): void {
    const mapping = this.#mapping
    if (mapping.closed) return
    this.#requestedBytes = mayReadAround && !this.isRandom ? this.#requestedBytes + length : 0
    const around = this.#requestedBytes > Math.max(aroundAfterBytesMin, mapping.length / 16) ? aroundBytes : 0
    this.#advise(Math.max(0, offset - around), offset + Math.min(length, chunkBytes) + around)
  }

  #advise(from: number, to: number): void {
    const mapping = this.#mapping
    if (mapping.closed) return
    inReadaheadRequests(from, Math.min(to, mapping.length) - from, (offset, length) =>
      attempt('advise on', this.#path, () => mapping.advise('will-need', offset, length)),
    )
  }

  async #read(offset: number, length: number): Promise<void> {
    const file = new Descriptor('open', this.#path, fs.constants.O_RDONLY)
    try {
      adviseFile(file, 'random')
      const chunk = Buffer.allocUnsafe(Math.min(length, chunkBytes))
      for (let done = 0; done < length; done += chunk.length)
        await file.readLater(chunk, 0, Math.min(chunk.length, length - done), offset + done)
    } finally {
      file.close()
    }
  }
}
