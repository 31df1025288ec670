import { CorruptionError } from '../errors/errors.js'
import type { SegmentFile, Storage } from '../io/storage.js'
import { allocationBytesMin } from '../log/allocation-policy.js'
import type { RecordView } from '../log/record.js'
import {
  align8,
  frameHeaderBytes,
  framesStart,
  recordBytes,
  segmentCapacityFor,
  timeFlags,
} from '../log/segment-format.js'
import { walkFrames } from '../log/segment-frames.js'
import { SegmentWriter } from '../log/segment-writer.js'
import type { MergedFile, MergeJob, MergeOutputFile } from './bitcask-jobs.js'
import { writeHint } from './finalize-run.js'
import { HintBuilder } from './hint-builder.js'

/** Bytes that an output file needs besides its records: the file header, one frame header and the end marker (seal). */
const outputOverhead = framesStart + 2 * frameHeaderBytes + 16

/**
 * Returns an upper bound on the number of output files for `bytes` of records. A file is closed early if the next
 * record does not fit, so the bound assumes that files are only half full on average.
 */
export function outputCountMax(bytes: number, outputBytes: number): number {
  return 2 * Math.ceil(bytes / Math.max(outputBytes - outputOverhead - 8, 1)) + 1
}

/**
 * Approximate size of a frame (a group of records with one checksum) in a merge's output file. Grouping records saves
 * an eighth of the space, compared with one frame per record. Frames stay small because a record's first read verifies
 * its entire frame.
 */
const targetFrameBytes = 1024

export type OutputPlan = Pick<MergeJob, 'outputs' | 'outputBytes' | 'secret'>

/** Writes the new data files of a merge or a repair, with their hint files. */
export class MergeOutputs {
  readonly #storage: Storage
  readonly #plan: OutputPlan
  readonly #written: MergedFile[] = []
  readonly #started: MergeOutputFile[] = []
  #file: OutputFile | undefined
  /** Index of the output file that received the last record. `offset` and `size` are that record's offset and size. */
  index = 0
  offset = 0
  size = 0

  constructor(storage: Storage, plan: OutputPlan) {
    this.#storage = storage
    this.#plan = plan
  }

  add(record: RecordView, pinnedBy: readonly number[] | undefined): void {
    const { keyStart, keyEnd, valueStart, valueEnd, expiresAt, stamp } = record
    const bytes = recordBytes(keyEnd - keyStart, valueEnd - valueStart, timeFlags(expiresAt, stamp))
    if (this.#file !== undefined && !this.#file.hasRoom(align8(frameHeaderBytes + bytes))) this.#finishFile()
    this.#file ??= this.#begin(bytes)
    this.index = this.#written.length
    this.size = align8(frameHeaderBytes + bytes)
    this.offset = this.#file.add(record, bytes, pinnedBy)
  }

  #begin(bytes: number): OutputFile {
    const output = this.#plan.outputs[this.#started.length]!
    this.#started.push(output)
    const needed = Math.max(segmentCapacityFor(align8(frameHeaderBytes + bytes)), allocationBytesMin)
    const capacity = Math.max(needed, this.#plan.outputBytes)
    // Allocate only the minimum up front: a nearly full disk may have space for the records, but not for a full-size
    // file.
    const segment = this.#storage.createSegment(output.path, capacity, needed)
    try {
      return new OutputFile(segment, output)
    } catch (error) {
      segment.close()
      throw error
    }
  }

  #finishFile(): void {
    if (this.#file === undefined) return
    this.#written.push(this.#file.finish(this.#storage, this.#plan.secret))
    this.#file = undefined
  }

  finish(): MergedFile[] {
    this.#finishFile()
    return this.#written
  }

  abandon(): void {
    this.#file?.file.close()
    for (const { path, hint } of this.#started) {
      this.#storage.remove(path)
      this.#storage.remove(hint)
    }
  }
}

class OutputFile extends SegmentWriter {
  readonly #output: MergeOutputFile
  #pinnedBytes = 0
  readonly #pinnedBy = new Set<number>()

  constructor(segment: SegmentFile, output: MergeOutputFile) {
    super(output.number, segment, output.salt)
    this.writeHeader()
    this.#output = output
  }

  /**
   * Appends a record that takes `bytes` bytes, and returns its file offset. For a tombstone, `pinnedBy` lists the files
   * that still hold older records of its key.
   */
  add(record: RecordView, bytes: number, pinnedBy: readonly number[] | undefined): number {
    if (this.openFrameStart !== 0 && this.end - this.openFrameStart + bytes > targetFrameBytes) this.commitFrame()
    if (this.openFrameStart === 0) this.openFrame()
    if (pinnedBy !== undefined) {
      this.#pinnedBytes += align8(frameHeaderBytes + bytes)
      for (const number of pinnedBy) this.#pinnedBy.add(number)
    }
    return this.appendRecord(record, this.openFrameStart)
  }

  finish(storage: Storage, secret: readonly [number, number]): MergedFile {
    if (this.openFrameStart !== 0) this.commitFrame()
    this.seal()
    this.file.sync()
    const { number, salt, end } = this
    const { path, hint } = this.#output
    const builder = new HintBuilder(secret)
    const walk = walkFrames(this, salt, path, end, (offset) => builder.add(this, offset, offset))
    if (walk.end < end) throw new CorruptionError(path, walk.end, 'a record does not match its checksum')
    writeHint(storage, hint, builder.finish({ number, salt, end }))
    this.file.close()
    storage.append(path, end).close()
    const summary = builder.summary
    return { number, salt, end, summary, pinnedBytes: this.#pinnedBytes, pinnedBy: [...this.#pinnedBy] }
  }
}
