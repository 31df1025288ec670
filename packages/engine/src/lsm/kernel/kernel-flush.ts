import { copyWithViews } from '../../bytes/copy-bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import type { Kernel } from '../../kernel/kernel.js'
import { areFramesValid } from '../../log/frame-windows.js'
import { keyLengthAt, valueLengthAt } from '../../log/segment-format.js'
import { recordEnd, recordKeyStart } from '../../log/segment-record.js'
import type { Flush, FlushSteps } from '../compaction/flush-run.js'
import { sortRecords } from '../memtable/memtable-sort.js'
import { largeValueBytesMin } from '../table/table-builder.js'
import { type KernelInput, KernelOutput } from './kernel-output.js'
import { bytesAfterKeys, sortInKernel } from './kernel-sort.js'

/**
 * Maximum number of records copied into WebAssembly memory at a time. Fewer are copied if they already total
 * `windowBytes`.
 */
const windowRecords = 64
const windowBytes = 64 << 10

/** Returns the flush steps that verify, sort and write the records in the WebAssembly kernel. */
export const kernelFlush = (kernel: Kernel): FlushSteps => ({
  areFramesValid: (segment, salt, end) => areFramesValid(kernel, segment, salt, end),
  write(flush, output) {
    const { job, segment, offsets, rangeTombstones } = flush
    // A flush drops neither tombstones nor expired records.
    const rules = { snapshots: job.snapshots, rangeTombstones, now: 0, droppableSequenceMax: -1 }
    const host = new KernelOutput(kernel, output, job.tables, rules)
    const records = new SegmentRun(kernel, flush)
    host.inputs.push(records)
    // The WebAssembly sort reads a few bytes past the end of each key. For the last record, those bytes normally lie in
    // the log segment's end marker. If the segment is truncated so that they are missing, sort in JavaScript instead.
    if ((offsets.length > 0 ? recordEnd(segment.view, offsets.at(-1)!) : 0) + bytesAfterKeys > segment.bytes.length)
      sortRecords(segment, offsets)
    else sortInKernel(kernel, segment, offsets)
    for (let next = 0; next < offsets.length;) next = records.addFrom(next)
    kernel.code.endOutput()
  },
})

/**
 * Copies a log segment's sorted records into WebAssembly memory a few at a time, so that a flush needs no second copy
 * of the memtable.
 */
class SegmentRun implements KernelInput {
  readonly #kernel: Kernel
  readonly #flush: Flush
  readonly #window: number
  /**
   * Index, in the flush's sorted `offsets` array, of the first of the records that are currently copied into
   * WebAssembly memory.
   */
  #first = 0
  #prefetched = 0

  constructor(kernel: Kernel, flush: Flush) {
    this.#kernel = kernel
    this.#flush = flush
    // Allocate more than `windowBytes` for the copied records, because the last record starts within that limit but may
    // extend beyond it.
    this.#window = kernel.code.allocate(windowBytes + 2 * largeValueBytesMin)
  }

  /**
   * Copies the next few records, starting at index `first`, into WebAssembly memory, and has the kernel write them to
   * the output table. Returns the index of the next record.
   */
  addFrom(first: number): number {
    const { segment, offsets } = this.#flush
    const { bytes, view } = segment
    const { bytes: memory, view: memoryView, code } = this.#kernel
    const last = Math.min(first + windowRecords, offsets.length)
    const window = this.#window
    this.#first = first
    this.#prefetch(first, last)
    let next = first
    let at = window
    for (let isLong = false; next < last && at < window + windowBytes && !isLong; next++) {
      const record = offsets[next]!
      isLong = view.getUint32(record + valueLengthAt, true) >= largeValueBytesMin
      const end = isLong
        ? recordKeyStart(view, record) + view.getUint16(record + keyLengthAt, true)
        : recordEnd(view, record)
      at = copyWithViews(bytes, view, record, end, memory, memoryView, at)
    }
    code.addSegmentRecords(window, at - window)
    return next
  }

  /** Pulls the records into the CPU cache. The loop does nothing else, so that its cache misses overlap. */
  #prefetch(first: number, last: number): void {
    const { job, segment, offsets } = this.#flush
    const { bytes } = segment
    const lastOffset = job.end - 1
    let touched = 0
    for (let i = first; i < last; i++) {
      const record = offsets[i]!
      touched ^= bytes[record]! ^ bytes[Math.min(record + 64, lastOffset)]! ^ bytes[Math.min(record + 128, lastOffset)]!
    }
    // Store the result, or the compiler would eliminate the reads.
    this.#prefetched ^= touched
  }

  readBlocks(): boolean {
    return false
  }

  longValue(at: number, size: number): Uint8Array {
    const start = this.#offsetOf(at)
    return this.#flush.segment.bytes.subarray(start, start + size)
  }

  damaged(at: number, reason: string): CorruptionError {
    return new CorruptionError(this.#flush.job.segment, this.#offsetOf(at), reason)
  }

  /**
   * Converts the address `at`, within a record copied into WebAssembly memory, to the corresponding offset in the log
   * segment. `at` must not be a record's first byte, because that address is treated as the end of the previous record.
   */
  #offsetOf(at: number): number {
    const { view } = this.#kernel
    let index = this.#first
    let record = this.#window
    for (; recordEnd(view, record) < at; record = recordEnd(view, record)) index++
    return this.#flush.offsets[index]! + at - record
  }
}
