import { compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import { CorruptionError } from '../../errors/errors.js'
import type { ReadFile } from '../../io/storage.js'
import { kindDelete } from '../../log/record.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import type { BlockIndex } from './block-index.js'
import { blockHeaderBytes, decodeRecord, fingerprintOf, getUint48, offsetAt } from './block-layout.js'
import { newBlockRef } from './block-memory.js'
import { filterMayContain } from './bloom-filter.js'
import { extendChecksum } from './checksum.js'
import { BlockScratch, type TableBlocks } from './table-blocks.js'
import { checksumBytes, headerBytes } from './table-format.js'
import { indexColumns, readPart, readSections } from './table-sections.js'
import { ValueDecoder } from './value-decoder.js'

/**
 * Verifies all of a table's checksums, its record order, and the consistency of its redundant data: each key's
 * fingerprint, filter bits and index entry, and all counts in the properties.
 */
export function verifyTable(
  file: ReadFile,
  fileNumber: number,
  index: BlockIndex,
  blocks: TableBlocks,
): { records: number; bytes: number } {
  const sections = readSections(file, fileNumber)
  const { properties, dictionary, filter, filterOffset } = sections
  const columns = indexColumns(file.path, sections)
  blocks.distrust()
  const blockRef = newBlockRef()
  const scratch = new BlockScratch('once')
  const decoder = new ValueDecoder(dictionary)
  const record = {
    keyBytes: blockRef.bytes,
    keyStart: 0,
    keyEnd: 0,
    valueBytes: blockRef.bytes,
    valueStart: 0,
    valueEnd: 0,
    sequence: 0,
    kind: 0,
    expiresAt: 0,
    tag: 0,
    stamp: 0,
  }
  let lastKey: Uint8Array = new Uint8Array(0)
  let lastSequence = 0
  const computed = {
    entries: 0,
    tombstones: 0,
    smallestSequence: Number.POSITIVE_INFINITY,
    largestSequence: 0,
    keyBytes: 0,
    valueBytes: 0,
    soonestExpiry: 0,
    baseStamp: 0,
    digest: 0,
  }
  const addToDigest = (checksumOffset: number) => {
    computed.digest = extendChecksum(computed.digest, readPart(file, checksumOffset, checksumBytes)) >>> 0
  }
  for (const { sequences } of properties.rangeTombstones.fragments) {
    computed.largestSequence = Math.max(computed.largestSequence, sequences[0]!)
    computed.smallestSequence = Math.min(computed.smallestSequence, sequences.at(-1)!)
  }
  if (dictionary.length > 0) addToDigest(headerBytes + dictionary.length)
  for (let block = 0; block < index.blocks; block++) {
    yieldCpu()
    const fail = (reason: string): never => {
      throw new CorruptionError(file.path, blocks.offsetOf(block), reason)
    }
    blocks.readUncached(block, blockRef, scratch, false)
    addToDigest(blocks.offsetOf(block) + blocks.storedBytes(block))
    const { bytes, start } = blockRef
    const count = bytes[start]! | (bytes[start + 1]! << 8)
    for (let entry = 0; entry < count; entry++) {
      const offset = offsetAt(bytes, start + blockHeaderBytes + count, bytes[start + 2]!, entry)
      const size = decodeRecord(bytes, start + offset, getUint48(bytes, start + 4), properties.baseStamp, record)
      if (size !== 0 && !decoder.decompressRecord(record, blockRef.view, size))
        fail(`the value of record ${entry} is malformed`)
      const { keyStart, keyEnd, sequence } = record
      const hash = hashKey(bytes, keyStart, keyEnd)
      const order = compareSlices(lastKey, 0, lastKey.length, bytes, keyStart, keyEnd)
      if (order > 0 || (order === 0 && sequence >= lastSequence)) fail(`record ${entry} of the block is out of order`)
      if (bytes[start + blockHeaderBytes + entry] !== fingerprintOf(hash))
        fail(`record ${entry} has a wrong fingerprint`)
      if (properties.filterProbes !== 0 && !filterMayContain(filter, properties.filterProbes, hash)) {
        fail(`the filter excludes the key of record ${entry}`)
      }
      if (order !== 0 && index.locate(bytes, keyStart, keyEnd) !== block)
        fail(`the index points to the wrong block for record ${entry}`)
      if (order === 0 && entry === 0 && !index.continuesWith(block, bytes, keyStart, keyEnd)) {
        fail('the index does not say that the block continues the one before')
      }
      if (order !== 0) lastKey = keptCopy(bytes, keyStart, keyEnd)
      lastSequence = sequence
      computed.entries++
      if (record.kind === kindDelete) computed.tombstones++
      computed.smallestSequence = Math.min(computed.smallestSequence, sequence)
      computed.largestSequence = Math.max(computed.largestSequence, sequence)
      computed.keyBytes += keyEnd - keyStart
      computed.valueBytes += record.valueEnd - record.valueStart
      if (record.expiresAt !== 0 && (computed.soonestExpiry === 0 || record.expiresAt < computed.soonestExpiry)) {
        computed.soonestExpiry = record.expiresAt
      }
      computed.baseStamp ||= record.stamp
      if (
        computed.entries === 1 &&
        compareSlices(properties.smallestKey, 0, properties.smallestKey.length, bytes, keyStart, keyEnd) !== 0
      ) {
        fail('the smallest key in the properties does not match the blocks')
      }
    }
  }
  const blocksEnd = blocks.offsetOf(index.blocks)
  const fail = (reason: string): never => {
    throw new CorruptionError(file.path, blocksEnd, reason)
  }
  const filterEnd = filterOffset + filter.length
  addToDigest(filterEnd)
  addToDigest(filterEnd + checksumBytes + columns.bytes.length)
  for (const name of Object.keys(computed) as (keyof typeof computed)[]) {
    if (properties[name] !== computed[name])
      fail(`${name} is ${properties[name]} in the properties, but ${computed[name]} in the blocks`)
  }
  if (Buffer.compare(lastKey, properties.largestKey) !== 0)
    fail('the largest key in the properties does not match the blocks')
  if (readPart(file, blocksEnd, filterOffset - blocksEnd).some((byte) => byte !== 0)) fail('the padding is not zero')
  return { records: computed.entries, bytes: file.size }
}
