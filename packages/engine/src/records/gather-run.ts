import { dirname } from 'node:path'
import { viewOf } from '../bytes/bytes.js'
import { SliceCopier } from '../bytes/copy-bytes.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { type Job, throwIfStopping } from '../jobs/job-runner.js'
import { firstAllocation } from '../log/allocation-policy.js'
import {
  align8,
  frameBytes,
  frameEnd,
  frameHeaderBytes,
  framesStart,
  recordHeaderBytes,
  segmentCapacityFor,
  valueLengthAt,
} from '../log/segment-format.js'
import type { SegmentExtent } from '../log/segment-jobs.js'
import { ReadWindow, truncateAfter } from '../log/segment-reader.js'
import { recordEnd } from '../log/segment-record.js'
import { nextFrame } from '../log/segment-salvage.js'
import { segmentPath } from '../manifest/file-names.js'
import { yieldCpu, yieldCpuAt } from '../tools/cpu-yield.js'
import { RecordSegment } from './record-segment.js'

/**
 * Pieces of a record log that are to be copied, in order, into records of another one. Each such record consists of
 * `prefix`, the index of its first piece (u32), their count (u32), and each piece as its length (u32) and its bytes. A
 * list without places becomes one record that is only its prefix.
 */
export interface PieceList {
  readonly prefix: Uint8Array
  /**
   * A piece is a whole record, or a part of one that begins with its length (u32). The place of a part is that of its
   * record plus a quarter of its offset.
   */
  readonly places: Float64Array
}

/** A record with `count` pieces of list number `list`, from index `first` on. */
export interface GatheredRecord {
  readonly list: number
  readonly first: number
  readonly count: number
  readonly place: number
}

export interface SourceSegment extends SegmentExtent {
  /** The place of file offset 0. */
  readonly base: number
}

/** Writes new segments of a record log, and fsyncs them. Pieces that lie in corrupt frames are left out. */
export interface GatherJob extends Job<GatherResult> {
  type: 'gather'
  sources: readonly SourceSegment[]
  lists: readonly PieceList[]
  /** A record takes no further piece once its pieces have this size. */
  recordBytes: number
  directory: string
  segmentBytes: number
  /** The number and the salt of the first new segment. Both count up for the next ones. */
  number: number
  salt: number
}

export interface GatherResult {
  readonly segments: { number: number; salt: number; end: number }[]
  readonly records: GatheredRecord[]
  /** The first piece that was left out. */
  unreadable: { path: string; offset: number } | undefined
}

const u32Bytes = 4

export function runGather(storage: Storage, job: GatherJob, stopping?: Int32Array): GatherResult {
  using output = new GatherOutput(storage, job)
  const { lists, sources } = job
  for (const [list, { prefix, places }] of lists.entries()) if (places.length === 0) output.add(prefix, list, 0, 0)
  const next = lists.map(() => 0)
  const sourceOf = (place: number): number =>
    Math.max(
      0,
      sources.findLastIndex(({ base }) => base + framesStart / 4 <= place),
    )
  // Places almost always ascend, so that each source is read once.
  for (;;) {
    const wanted = lists.flatMap(({ places }, list) =>
      next[list]! < places.length ? sourceOf(places[next[list]!]!) : [],
    )
    if (wanted.length === 0) return output.finish()
    const index = wanted.reduce((a, b) => Math.min(a, b))
    const source = new Source(storage, sources[index]!)
    const start = index === 0 ? 0 : sources[index]!.base + framesStart / 4
    const end = index + 1 < sources.length ? sources[index + 1]!.base + framesStart / 4 : Number.POSITIVE_INFINITY
    for (const [list, { places }] of lists.entries()) {
      throwIfStopping(stopping)
      let last = next[list]!
      while (last < places.length && places[last]! >= start && places[last]! < end) last++
      output.copy(source, list, next[list]!, last)
      next[list] = last
    }
  }
}

/** A segment in memory, whose frames have been verified. */
class Source {
  readonly segment: SourceSegment
  readonly bytes: Uint8Array
  /** The piece that `find` has found. */
  start = 0
  end = 0
  readonly #view: DataView
  /** The offsets of the records in valid frames. */
  readonly #records: number[] = []

  constructor(storage: Storage, segment: SourceSegment) {
    const { path, salt, end: limit } = segment
    const bytes = readWhole(forSalvage(storage), path, limit)
    const view = viewOf(bytes)
    this.segment = segment
    this.bytes = bytes
    this.#view = view
    for (let frame = framesStart; frame < limit;) {
      yieldCpu()
      const end = frameEnd(view, bytes, salt, frame)
      for (let at = frame + frameHeaderBytes; at < end; at = recordEnd(view, at)) this.#records.push(at)
      frame = end === 0 ? nextFrame({ bytes, view }, salt, frame + 8, limit) : align8(end)
    }
  }

  offsetOf(place: number): number {
    return 4 * (place - this.segment.base)
  }

  /** Returns false unless the piece at `place` lies within a valid record. */
  find(place: number): boolean {
    const offset = this.offsetOf(place)
    const records = this.#records
    let low = 0
    for (let high = records.length; low < high;) {
      const middle = (low + high) >>> 1
      if (records[middle]! <= offset) low = middle + 1
      else high = middle
    }
    if (low === 0) return false
    const record = records[low - 1]!
    const valueEnd = record + recordHeaderBytes + this.#view.getUint32(record + valueLengthAt, true)
    this.start = offset + recordHeaderBytes + (offset === record ? 0 : u32Bytes)
    if (this.start > valueEnd) return false
    this.end = offset === record ? valueEnd : this.start + this.#view.getUint32(this.start - u32Bytes, true)
    return this.end <= valueEnd
  }
}

/** Builds the records of a job, and writes them to its segments. */
class GatherOutput implements Disposable {
  readonly #storage: Storage
  readonly #job: GatherJob
  readonly #result: GatherResult = { segments: [], records: [], unreadable: undefined }
  readonly #copier = new SliceCopier()
  #record = new Uint8Array(0)
  #view = viewOf(this.#record)
  #segment: RecordSegment | undefined

  constructor(storage: Storage, job: GatherJob) {
    this.#storage = storage
    this.#job = job
  }

  /** Copies the pieces of a list from index `from` up to `to`. */
  copy(source: Source, list: number, from: number, to: number): void {
    const { prefix, places } = this.#job.lists[list]!
    const piecesStart = prefix.length + 2 * u32Bytes
    for (let first = from; first < to;) {
      let at = piecesStart
      let next = first
      for (; next < to && at - piecesStart < this.#job.recordBytes && source.find(places[next]!); next++) {
        yieldCpuAt(next)
        const length = source.end - source.start
        this.#reserve(at + u32Bytes + length)
        this.#view.setUint32(at, length, true)
        this.#copier.copy(source.bytes, source.start, source.end, this.#record, this.#view, at + u32Bytes)
        at += u32Bytes + length
      }
      if (next === first)
        this.#result.unreadable ??= { path: source.segment.path, offset: source.offsetOf(places[next]!) }
      else {
        this.#record.set(prefix)
        this.#view.setUint32(prefix.length, first, true)
        this.#view.setUint32(prefix.length + u32Bytes, next - first, true)
        this.add(this.#record.subarray(0, at), list, first, next - first)
      }
      first = Math.max(next, first + 1)
    }
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#record.length) return
    const record = new Uint8Array(2 * bytes)
    record.set(this.#record)
    this.#record = record
    this.#view = viewOf(record)
  }

  add(record: Uint8Array, list: number, first: number, count: number): void {
    yieldCpu()
    const bytes = frameBytes(0, record.length, 0)
    if (this.#segment?.hasRoom(bytes) !== true) this.#beginSegment(bytes)
    const place = this.#segment!.add(record, 0, record.length)
    this.#segment!.commitFrame()
    this.#result.records.push({ list, first, count, place })
  }

  #beginSegment(bytes: number): void {
    const { directory, segmentBytes, number, salt } = this.#job
    const index = this.finish().segments.length
    const needed = segmentCapacityFor(bytes)
    const capacity = Math.max(segmentBytes, needed)
    const path = segmentPath(directory, number + index)
    const file = this.#storage.createSegment(path, capacity, Math.max(firstAllocation(capacity), needed))
    try {
      this.#segment = new RecordSegment(number + index, file, (salt + index) >>> 0, new ReadWindow())
    } catch (error) {
      file.close()
      throw error
    }
  }

  /** Seals the current segment, and makes it durable before any later one exists. */
  finish(): GatherResult {
    const segment = this.#segment
    if (segment === undefined) return this.#result
    segment.seal()
    const { number, salt, end, file } = segment
    file.sync()
    this[Symbol.dispose]()
    truncateAfter(this.#storage, file.path, end)
    this.#storage.syncDirectory(dirname(file.path))
    this.#result.segments.push({ number, salt, end })
    return this.#result
  }

  [Symbol.dispose](): void {
    this.#segment?.reader.release()
    this.#segment = undefined
  }
}
