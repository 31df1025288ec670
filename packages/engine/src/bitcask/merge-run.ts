import { dirname } from 'node:path'
import { viewOf } from '../bytes/bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import { slotCount, slotOfKey } from '../bytes/key-slot.js'
import { CorruptionError } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { checkReadable } from '../io/unreadable.js'
import { kindDelete, kindPut, RecordView } from '../log/record.js'
import { walkFrames } from '../log/segment-frames.js'
import { readRecord, type SegmentBytes } from '../log/segment-record.js'
import { yieldCpu, yieldCpuAt } from '../tools/cpu-yield.js'
import type { MergeInput, MergeJob, MergeResult, MovedRecords } from './bitcask-jobs.js'
import { buildHint } from './hint-builder.js'
import { HintReader } from './hint-format.js'
import { KeyedHash } from './keyed-hash.js'
import { MergeOutputs } from './merge-outputs.js'

/**
 * Runs a `MergeJob`: copies the live records to new files in input order, and verifies every checksum that it reads. On
 * return, the output files, their hint files and their directory entries are fsynced.
 *
 * A tombstone is copied too if another file has an older record of its key, because the next open would otherwise
 * resurrect that record. For the same reason, an expired record is replaced by a tombstone.
 *
 * One manifest edit later adds the outputs and drops the inputs. After a crash before that edit, the next open deletes
 * the outputs.
 */
export function runMerge(storage: Storage, job: MergeJob): MergeResult {
  // An fsync through any descriptor covers all earlier writes to the file.
  for (const path of job.logs) storage.syncFile(path)
  const plan = new MergePlan(job)
  for (const [i, input] of job.inputs.entries())
    readInput(storage, input, (segment, offset) => plan.collectTombstone(i, segment, offset))
  plan.dropTombstones(storage)
  const outputs = new MergeOutputs(storage, job)
  try {
    for (const [i, input] of job.inputs.entries())
      readInput(storage, input, (segment, offset) => plan.copy(i, segment, offset, outputs))
    const written = outputs.finish()
    // Make the outputs' directory entries durable before the manifest lists them. Otherwise the next open could report
    // corruption after a power loss.
    storage.syncDirectory(dirname(job.inputs[0]!.path))
    return {
      written,
      moved: plan.moved(),
      tombstonesDropped: plan.tombstonesDropped,
      unusableHints: plan.unusableHints,
    }
  } catch (error) {
    outputs.abandon()
    throw error
  }
}

function readInput(storage: Storage, input: MergeInput, visit: (segment: SegmentBytes, offset: number) => void): void {
  const file = storage.open(input.path)
  try {
    checkReadable(file, 0, input.end)
    // Read no further than the end of the records, because the unused space after them may be truncated concurrently.
    const bytes = file.mapping?.subarray(0, input.end) ?? new Uint8Array(input.end)
    if (file.mapping === undefined) file.read(bytes, 0, bytes.length, 0)
    const segment = { bytes, view: viewOf(bytes) }
    const walk = walkFrames(segment, input.salt, input.path, input.end, (offset) => visit(segment, offset))
    if (walk.end < input.end) throw new CorruptionError(input.path, walk.end, 'a record does not match its checksum')
  } finally {
    file.close()
  }
}

/** A record that hides older records of its key: either a deletion, or a live record that has expired. */
interface Tombstone {
  slot: number
  hash: number
  identityLow: number
  identityHigh: number
  sequence: number
  /** Numbers of the data files outside the merge that hold an older record of the deleted key. */
  pinnedBy: number[]
}

/**
 * Decides which records a merge copies, and tracks the new location of each live record. It reads the input files
 * twice: first to find the tombstones, and then to copy.
 */
class MergePlan {
  readonly #job: MergeJob
  readonly #record = new RecordView()
  readonly #hash: KeyedHash
  /**
   * The tombstones that the merge may have to copy. Each input file has one map, keyed by record offset. Only the
   * newest tombstone of each key is included.
   */
  readonly #tombstones: Map<number, Tombstone>[]
  readonly #newest = new Map<string, { input: number; offset: number; sequence: number }>()
  /** Offsets of each input's live records, ascending. */
  readonly #live: readonly Uint32Array[]
  /** The position of each input's cursor in its `#live` array. */
  readonly #next: number[]
  readonly #moves: MovedRecords
  #count = 0
  tombstonesDropped = 0
  readonly unusableHints: MergeResult['unusableHints'] = []

  constructor(job: MergeJob) {
    this.#job = job
    this.#hash = new KeyedHash(job.secret)
    this.#tombstones = job.inputs.map(() => new Map())
    this.#next = job.inputs.map(() => 0)
    this.#live = job.inputs.map(({ live }) => concatChunks(live).sort())
    this.#moves = allocateMoves(this.#live.reduce((sum, { length }) => sum + length, 0))
  }

  #isExpired(): boolean {
    const { kind, expiresAt } = this.#record
    return kind === kindPut && expiresAt !== 0 && expiresAt <= this.#job.now
  }

  /**
   * First pass: remembers the record if it is the newest tombstone of its key seen so far. An expired live record
   * counts as a tombstone.
   */
  collectTombstone(input: number, segment: SegmentBytes, offset: number): void {
    const record = this.#record
    readRecord(segment, offset, record)
    const { keyBytes, keyStart, keyEnd, sequence } = record
    const live = this.#isLive(input, offset)
    if (live && !this.#isExpired()) return
    // An overwritten or deleted put needs no tombstone, because a newer record of its key already hides the older
    // records.
    if (record.kind === kindPut && !live) return
    const key = Buffer.from(keyBytes.buffer, keyBytes.byteOffset + keyStart, keyEnd - keyStart).toString('latin1')
    const previous = this.#newest.get(key)
    if (previous !== undefined) {
      this.tombstonesDropped++
      if (previous.sequence > sequence) return
      this.#tombstones[previous.input]!.delete(previous.offset)
    }
    this.#newest.set(key, { input, offset, sequence })
    this.#hash.update(keyBytes, keyStart, keyEnd)
    this.#tombstones[input]!.set(offset, {
      slot: slotOfKey(keyBytes, keyStart, keyEnd),
      hash: hashKey(keyBytes, keyStart, keyEnd),
      identityLow: this.#hash.low,
      identityHigh: this.#hash.high & 0xffff,
      sequence,
      pinnedBy: [],
    })
  }

  /**
   * Whether the record at `offset` is live. This takes amortised constant time, because each pass visits offsets in
   * ascending order.
   */
  #isLive(input: number, offset: number): boolean {
    const live = this.#live[input]!
    let next = this.#next[input]!
    if (next > 0 && live[next - 1]! >= offset) next = 0
    while (next < live.length && live[next]! < offset) next++
    this.#next[input] = next
    return live[next] === offset
  }

  /**
   * Drops the tombstones whose keys have no older record in files outside the merge. It finds that out from those
   * files' hints.
   */
  dropTombstones(storage: Storage): void {
    this.#newest.clear()
    const all = this.#tombstones.flatMap((tombstones) => [...tombstones.values()])
    if (all.length === 0) return
    const bySlot = new Map<number, Tombstone[]>()
    for (const tombstone of all) {
      bySlot.getOrInsert(tombstone.slot, []).push(tombstone)
    }
    const newest = all.reduce((max, { sequence }) => Math.max(max, sequence), 0)
    for (const { data, hint: path, smallestSequence } of this.#job.others) {
      if (smallestSequence === 0 || smallestSequence > newest) continue
      const hint = readHint(storage, path, data, this.#job.secret, this.unusableHints)
      for (let i = 0; i < hint.count; i++) {
        yieldCpuAt(i)
        for (const tombstone of bySlot.get(hint.slot(i)) ?? []) {
          if (hint.hash(i) !== tombstone.hash || hint.identityLow(i) !== tombstone.identityLow) continue
          if (hint.identityHigh(i) !== tombstone.identityHigh || hint.sequence(i) >= tombstone.sequence) continue
          if (tombstone.pinnedBy.at(-1) !== data.number) tombstone.pinnedBy.push(data.number)
        }
      }
    }
    for (const tombstones of this.#tombstones) {
      for (const [offset, { pinnedBy }] of tombstones) {
        if (pinnedBy.length > 0) continue
        tombstones.delete(offset)
        this.tombstonesDropped++
      }
    }
  }

  /** Second pass: copies the record if it is live, or if it is a tombstone that is still needed. */
  copy(input: number, segment: SegmentBytes, offset: number, outputs: MergeOutputs): void {
    const live = this.#isLive(input, offset)
    const tombstone = this.#tombstones[input]!.get(offset)
    if (!live && tombstone === undefined) return
    const record = this.#record
    readRecord(segment, offset, record)
    const { keyBytes, keyStart, keyEnd } = record
    const expired = this.#isExpired()
    if (tombstone !== undefined) {
      record.kind = kindDelete
      record.expiresAt = 0
      record.valueEnd = record.valueStart
    }
    if (tombstone !== undefined || !expired) outputs.add(record, tombstone?.pinnedBy)
    if (!live) return
    const i = this.#count++
    this.#moves.slots[i] = slotOfKey(keyBytes, keyStart, keyEnd)
    this.#moves.hashes[i] = hashKey(keyBytes, keyStart, keyEnd)
    this.#moves.inputs[i] = input
    this.#moves.oldOffsets[i] = offset
    this.#moves.outputs[i] = expired ? -1 : outputs.index
    this.#moves.offsets[i] = expired ? 0 : outputs.offset
    this.#moves.sizes[i] = expired ? 0 : outputs.size
  }

  /** Returns the new locations of the live records, sorted by Redis hash slot. */
  moved(): MovedRecords {
    const starts = new Uint32Array(slotCount + 1)
    const { slots } = this.#moves
    const count = this.#count
    // The keydir would keep pointing into a deleted file for each record that is missing here.
    invariant(count === slots.length, 'a merge must visit all %s live records, but it found %s', slots.length, count)
    for (let i = 0; i < count; i++) starts[slots[i]! + 1]!++
    for (let slot = 1; slot < starts.length; slot++) starts[slot]! += starts[slot - 1]!
    const order = new Uint32Array(count)
    for (let i = 0; i < count; i++) order[starts[slots[i]!]!++] = i
    const target = allocateMoves(count)
    for (const name of Object.keys(target) as (keyof MovedRecords)[]) {
      yieldCpu()
      const from = this.#moves[name]
      const to = target[name]
      for (let i = 0; i < count; i++) to[i] = from[order[i]!]!
    }
    return target
  }
}

function concatChunks(chunks: readonly Uint32Array[]): Uint32Array {
  const result = new Uint32Array(chunks.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const chunk of chunks) {
    result.set(chunk, at)
    at += chunk.length
  }
  return result
}

/** Allocates the arrays in shared memory, so that the result need not be copied between threads. */
function allocateMoves(count: number): MovedRecords {
  const words = () => new SharedArrayBuffer(4 * count)
  const halves = () => new SharedArrayBuffer(2 * count)
  return {
    slots: new Uint16Array(halves()),
    hashes: new Uint32Array(words()),
    inputs: new Uint16Array(halves()),
    oldOffsets: new Uint32Array(words()),
    outputs: new Int32Array(words()),
    offsets: new Uint32Array(words()),
    sizes: new Uint32Array(words()),
  }
}

function readHint(
  storage: Storage,
  path: string,
  data: MergeInput | MergeJob['others'][number]['data'],
  secret: readonly [number, number],
  unusable: MergeResult['unusableHints'],
): HintReader {
  try {
    return new HintReader(readWhole(storage, path), data, path)
  } catch (error) {
    unusable.push({ file: path, reason: (error as Error).message })
    // Rebuild the hint in memory only. The hint file may be missing or corrupt, and another job may be writing it right
    // now.
    const bytes = readWhole(storage, data.path, data.end)
    return new HintReader(buildHint({ bytes, view: viewOf(bytes) }, data, secret, data.path), data, path)
  }
}
