// Splits sorted records into tables and blocks. Mirrors src/lsm/table/table-builder.ts.
import { addToBlock, allocateBlock, beginBlocks, block, blockLength, finishBlock, fitsIntoBlock } from './block-writer'
import { compare, hashKey } from './bytes'
import { addHash, allocateFilter, beginFilter, hashCount } from './filter'
import { beginTable, chooseDictionary, endTable, faultValue, noteLongValue, refuse } from './host'
import { longValueBytesMin, Version } from './record'
import { addToSample, allocateSample, clearSample, isSampleFull, sample, sampledAt } from './record-sample'
import { beginCounts, countRecord, countsAsDoubles, setDerivedKeys } from './table-counts'
import { allocateCompressor, compress, compressed, plain, useDictionary } from './value-compressor'
import { decompress } from './value-decoder'

let bloomBitsPerKey: i64 = 0
let compresses = false
let hasTable = false
let isSampling = false
/** Id of the current table's compression dictionary, or -1 if none has been chosen. */
let dictionaryId = -1
/**
 * Remaining capacity of the current table, in bytes. The table is full once its unwritten data reaches this size: the
 * records buffered for choosing a compression dictionary, the open block and the Bloom filter.
 */
let room: i64 = 0
let cut: usize = 0
let cutBytes = 0

/**
 * Prepares to write a job's output tables. `bits` is the Bloom filter's bits per key, and `lower` and `upper` are
 * passed to `setDerivedKeys`.
 */
export function beginOutput(blockBytes: i32, bits: i32, lz4: bool, lower: usize, upper: usize, boundBytes: i32): void {
  bloomBitsPerKey = bits
  compresses = lz4
  hasTable = false
  setDerivedKeys(lower, upper, boundBytes)
  allocateBlock(blockBytes)
  allocateSample()
  allocateCompressor()
  allocateFilter()
}

export function endOutput(): void {
  if (hasTable) finishTable(0, 0)
}

/** Sets the split key, before which the current table must end. Address 0 means no split key. */
export function setCut(key: usize, keyBytes: i32): void {
  cut = key
  cutBytes = keyBytes
}

/** Sets the current table's compression dictionary. The host calls this from `chooseDictionary`. */
export function setDictionary(at: usize, length: i32, id: i32): void {
  useDictionary(at, length)
  dictionaryId = id
}

/**
 * Appends a record to the output, starting a new table if needed. `isNewKey` is true if no newer version of its key was
 * written.
 */
export function write(record: Version, isNewKey: bool): void {
  if (!hasTable || (isNewKey && endsBefore(record))) startTable(record)
  countRecord(record, isNewKey)
  const value = record.key + record.keyBytes
  if (record.size >= longValueBytesMin) writeLong(record, isNewKey)
  else if (record.dictionaryId === dictionaryId) append(record, isNewKey, value, record.storedBytes, false)
  else if (record.storedBytes === record.size) writePlain(record, isNewKey, value)
  else if (decompress(record.dictionary, record.dictionaryBytes, value, record.storedBytes, plain, record.size))
    writePlain(record, isNewKey, plain)
  else refuse(record.run, record.key, faultValue)
}

function endsBefore(record: Version): bool {
  if (cut !== 0 && compare(record.key, record.keyBytes, cut, cutBytes) >= 0) return true
  return i64(blockLength() + sample.bytes) + ((i64(hashCount) * bloomBitsPerKey + 7) >> 3) >= room
}

function startTable(first: Version): void {
  if (hasTable) finishTable(first.key, first.keyBytes)
  room = i64(beginTable(first.key, first.keyBytes))
  hasTable = true
  isSampling = compresses
  dictionaryId = -1
  beginBlocks()
  beginCounts()
  beginFilter()
}

function finishTable(next: usize, nextBytes: i32): void {
  if (isSampling) endSample()
  endBlock()
  endTable(countsAsDoubles(block.baseStamp), block.lastKey, block.lastKeyBytes, next, nextBytes)
}

function writePlain(record: Version, isNewKey: bool, value: usize): void {
  if (!isSampling) append(record, isNewKey, value, record.size, compresses)
  else {
    addToSample(record, isNewKey, value)
    if (isSampleFull()) endSample()
  }
}

function endSample(): void {
  isSampling = false
  room = i64(chooseDictionary(sample.values, sample.count, isSampleFull()))
  for (let i = 0; i < sample.count; i++) {
    const record = sampledAt(i)
    append(record, record.isNewKey, record.key + record.keyBytes, record.size, true)
  }
  clearSample()
}

function append(record: Version, isNewKey: bool, value: usize, valueBytes: i32, mayCompress: bool): void {
  if (!fitsIntoBlock(record.keyBytes + valueBytes)) endBlock()
  const length = mayCompress ? compress(value, valueBytes) : 0
  const storedBytes = length === 0 ? valueBytes : length
  const hash = hashOf(record, isNewKey)
  addToBlock(record, isNewKey, hash, length === 0 ? value : compressed, storedBytes)
}

function writeLong(record: Version, isNewKey: bool): void {
  if (isSampling) endSample()
  endBlock()
  addToBlock(record, isNewKey, hashOf(record, isNewKey), 0, record.size)
  noteLongValue(record.run, record.key + record.keyBytes, record.size)
  endBlock()
}

/** Returns the hash of the record's key, and adds it to the filter if the key is new. */
function hashOf(record: Version, isNewKey: bool): u32 {
  const hash = hashKey(record.key, record.keyBytes)
  if (isNewKey) addHash(hash)
  return hash
}

function endBlock(): void {
  if (block.count > 0) room = i64(finishBlock())
}
