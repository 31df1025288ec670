// K-way merge of a compaction's sorted runs. Mirrors src/lsm/merge/merge-cursor.ts.
import { decodeRecord, firstRecord } from './block-reader'
import { compare, loadUint48 } from './bytes'
import { readBlocks } from './host'
import { allocate } from './memory'
import { Version } from './record'
import { addVersion } from './versions'

const checksumBytes: i32 = 4

/** A cursor over one sorted run. The inherited fields describe its current record. */
@unmanaged
class Cursor extends Version {
  baseSequence: i64
  baseStamp: i64
  sequenceShift: i64
  recordEnd: usize
  /** Number of records after the current one in its block. */
  left: i32
  blocksEnd: usize
}

/** Address of a binary min-heap of cursors. The root has the next record to merge. */
let cursors: usize = 0
let count = 0
/** The cursor that is waiting for `readBlocks`. `setTable` and `setBlocks` apply to it. */
let reading: Cursor = changetype<Cursor>(0)
let from: usize = 0
let fromBytes = 0
let to: usize = 0
let toBytes = 0

/** Starts a merge of the keys in `[lower, upper)`. A bound with address 0 is absent. */
export function beginMerge(runs: i32, lower: usize, lowerBytes: i32, upper: usize, upperBytes: i32): void {
  cursors = allocate(4 * runs)
  count = 0
  from = lower
  fromBytes = lowerBytes
  to = upper
  toBytes = upperBytes
}

export function addRun(run: i32): void {
  const cursor = changetype<Cursor>(allocate(i32(offsetof<Cursor>())))
  cursor.run = run
  cursor.left = 0
  cursor.recordEnd = 0
  cursor.blocksEnd = 0
  do {
    if (!advance(cursor)) return
  } while (from !== 0 && compare(cursor.key, cursor.keyBytes, from, fromBytes) < 0)
  let i = count++
  for (; i > 0 && isBefore(cursor, cursorAt((i - 1) >> 1)); i = (i - 1) >> 1) setCursor(i, cursorAt((i - 1) >> 1))
  setCursor(i, cursor)
}

export function setTable(baseStamp: f64, sequenceShift: f64, dictionary: usize, dictionaryBytes: i32, id: i32): void {
  reading.baseStamp = i64(baseStamp)
  reading.sequenceShift = i64(sequenceShift)
  reading.dictionary = dictionary
  reading.dictionaryBytes = dictionaryBytes
  reading.dictionaryId = id
}

export function setBlocks(at: usize, length: i32): void {
  reading.blocksEnd = at + length
  enterBlock(reading, at)
}

/** Passes up to `records` records to `addVersion` in merged order. Returns whether any remain. */
export function merge(records: i32): bool {
  for (; count > 0 && records > 0; records--) {
    let cursor = cursorAt(0)
    if (to !== 0 && compare(cursor.key, cursor.keyBytes, to, toBytes) >= 0) return false
    addVersion(cursor)
    if (!advance(cursor)) cursor = cursorAt(--count)
    siftDown(cursor)
  }
  return count > 0
}

function enterBlock(cursor: Cursor, block: usize): void {
  cursor.left = load<u16>(block)
  cursor.baseSequence = loadUint48(block + 4) + cursor.sequenceShift
  cursor.recordEnd = firstRecord(block)
}

/** Moves the cursor to the next record. Returns false at the end of its run. */
function advance(cursor: Cursor): bool {
  if (cursor.left === 0) {
    const block = cursor.recordEnd + checksumBytes
    reading = cursor
    if (block < cursor.blocksEnd) enterBlock(cursor, block)
    else if (!readBlocks(cursor.run)) return false
  }
  cursor.left--
  cursor.recordEnd = decodeRecord(cursor.recordEnd, cursor.baseSequence, cursor.baseStamp, cursor)
  return true
}

function cursorAt(i: i32): Cursor {
  return load<Cursor>(cursors + 4 * i)
}

function setCursor(i: i32, cursor: Cursor): void {
  store<Cursor>(cursors + 4 * i, cursor)
}

function isBefore(a: Cursor, b: Cursor): bool {
  const order = compare(a.key, a.keyBytes, b.key, b.keyBytes)
  return order === 0 ? a.sequence > b.sequence : order < 0
}

/** Replaces the heap's root with `cursor`, and restores the heap order. */
function siftDown(cursor: Cursor): void {
  let i = 0
  for (let child = 1; child < count; child = 2 * i + 1) {
    if (child + 1 < count) child += i32(isBefore(cursorAt(child + 1), cursorAt(child)))
    if (!isBefore(cursorAt(child), cursor)) break
    setCursor(i, cursorAt(child))
    i = child
  }
  setCursor(i, cursor)
}
