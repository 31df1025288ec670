// Encodes records into one data block at a time. Mirrors src/lsm/table/block-builder.ts.
import { copy, sharedBytes } from './bytes'
import { noteExpiries, writeBlock } from './host'
import { allocate } from './memory'
import {
  blockHeaderBytes,
  keyBytesMax,
  longValueBytesMin,
  metaCompressed,
  metaExpires,
  metaStamp,
  Version,
} from './record'
import { storeDifference, storeLength, storeVarint } from './varint'

const entriesMax: i32 = 65_535
const recordHeaderBytesMax: i32 = 35

@unmanaged
class Block {
  baseSequence: i64
  /**
   * The first `stamp` (write time or version) of a record in this table, or 0 if there is none yet. All stamps in the
   * table are stored as deltas from this base.
   */
  baseStamp: i64
  count: i32
  /** Address of the encoded records. Space for the block header, fingerprints and offsets is reserved before it. */
  records: usize
  recordsLength: i32
  /**
   * Address of an array with one u32 per record. The upper 24 bits are the record's offset from `records`, and the
   * lowest byte is its fingerprint: the lowest byte of its key hash.
   */
  entries: usize
  /** Address of an array with two doubles per expiring record: the expiry time and the key hash. */
  expiries: usize
  expiryCount: i32
  /** Address of the last key added. It stays valid until the next record is added, even after `finishBlock`. */
  lastKey: usize
  lastKeyBytes: i32
  firstKey: usize
  /** Length of the block's index separator, which is a prefix of `firstKey`. */
  separatorBytes: i32
  bytesMax: i32
  /** Whether the first record is an older version of the previous block's last key. */
  continues: bool
}

export const block: Block = changetype<Block>(memory.data(offsetof<Block>(), 8))

export function allocateBlock(blockBytes: i32): void {
  const headBytes = blockHeaderBytes + 5 * entriesMax
  const recordsBytes = max(blockBytes, recordHeaderBytesMax + keyBytesMax + longValueBytesMin)
  block.bytesMax = blockBytes
  block.records = allocate(headBytes + recordsBytes) + headBytes
  block.entries = allocate(4 * entriesMax)
  block.expiries = allocate(16 * entriesMax)
}

/** Resets the block writer at the start of each table. */
export function beginBlocks(): void {
  block.baseStamp = 0
  block.lastKeyBytes = 0
  clearBlock()
}

function clearBlock(): void {
  block.count = 0
  block.recordsLength = 0
  block.expiryCount = 0
}

/** Returns the encoded size of a block. Offsets take two bytes in a block of up to 64 KiB, and otherwise four. */
function finishedBytes(count: i32, recordsLength: i32): i32 {
  const narrow = blockHeaderBytes + 3 * count + recordsLength
  return narrow <= 65_536 ? narrow : narrow + 2 * count
}

export function blockLength(): i32 {
  return finishedBytes(block.count, block.recordsLength)
}

export function fitsIntoBlock(keyAndValueBytes: i32): bool {
  const recordsLength = block.recordsLength + recordHeaderBytesMax + keyAndValueBytes
  return block.count < entriesMax && finishedBytes(block.count + 1, recordsLength) <= block.bytesMax
}

/** Appends a record to the open block. If the address `value` is 0, the value is omitted and the host appends it. */
export function addToBlock(record: Version, isNewKey: bool, hash: u32, value: usize, storedBytes: i32): void {
  const i = block.count++
  const keyBytes = record.keyBytes
  if (i === 0) startBlock(record, isNewKey)
  store<u32>(block.entries + 4 * i, (block.recordsLength << 8) | (hash & 255))
  const lengthEnd = storeLength(block.records + block.recordsLength, keyBytes)
  const metaAt = storeLength(lengthEnd, storedBytes)
  let meta = record.kindAndTag
  let at = storeDifference(metaAt + 1, record.sequence - block.baseSequence)
  if (record.expiresAt !== 0) {
    meta |= metaExpires
    at = storeVarint(at, record.expiresAt)
    v128.store(block.expiries + 16 * block.expiryCount++, f64x2(f64(record.expiresAt), f64(hash)))
  }
  if (record.stamp !== 0) {
    meta |= metaStamp
    if (block.baseStamp === 0) block.baseStamp = record.stamp
    at = storeDifference(at, record.stamp - block.baseStamp)
  }
  if (storedBytes !== record.size) {
    meta |= metaCompressed
    at = storeLength(at, record.size)
  }
  store<u8>(metaAt, meta)
  if (i === 0) block.firstKey = at
  block.lastKey = at
  block.lastKeyBytes = keyBytes
  at = copy(at, record.key, keyBytes)
  if (value !== 0) at = copy(at, value, storedBytes)
  block.recordsLength = i32(at - block.records)
}

function startBlock(first: Version, isNewKey: bool): void {
  block.baseSequence = first.sequence
  block.continues = !isNewKey
  if (block.lastKeyBytes === 0) block.separatorBytes = 0
  else {
    const shared = sharedBytes(block.lastKey, first.key, min(block.lastKeyBytes, first.keyBytes))
    block.separatorBytes = min(shared + 1, first.keyBytes)
  }
}

/**
 * Encodes the block's header, fingerprints and offsets, and passes the block to the host. Returns how many more bytes
 * fit into the table.
 */
export function finishBlock(): f64 {
  const count = block.count
  const length = blockLength()
  const isNarrow = length <= 65_536
  const headBytes = length - block.recordsLength
  const start = block.records - headBytes
  const fingerprints = start + blockHeaderBytes
  const offsets = fingerprints + count
  const entries = block.entries
  store<u16>(start, count)
  store<i64>(start, (block.baseSequence << 16) | (isNarrow ? 2 : 4), 2)
  for (let i = 0; i < count; i++) {
    const entry = load<u32>(entries + 4 * i)
    store<u8>(fingerprints + i, entry)
    if (isNarrow) store<u16>(offsets + 2 * i, headBytes + (entry >> 8))
    else store<u32>(offsets + 4 * i, headBytes + (entry >> 8))
  }
  if (block.expiryCount > 0) noteExpiries(block.expiries, block.expiryCount)
  clearBlock()
  return writeBlock(start, length, block.firstKey, block.separatorBytes, block.continues)
}
