import { sameSlices } from '../../bytes/bytes.js'
import { isTransactionKey, transactionKeyPrefix } from '../../keys/hidden-key-format.js'
import { RecordView } from '../../log/record.js'
import type { CensusScope } from '../../store-parts/key-census.js'
import { Pause, type Steps } from '../../store-parts/listing.js'
import { blockHeaderBytes, decodeRecord, getUint48, offsetAt } from '../table/block-layout.js'
import { newBlockRef } from '../table/block-memory.js'
import { BlockScratch } from '../table/table-blocks.js'
import type { TableReader } from '../table/table-reader.js'
import type { LiveTable } from '../version/live-table.js'
import type { PlannedTable } from './census-plan.js'
import { type KeySamples, sampleFor } from './key-sample.js'

/**
 * A table's sample is too sparse if the keys being counted make up less than this fraction of the sampled records. The
 * table may then be read in full instead.
 */
const rareDensity = 1 / 16

export interface TableSamples {
  readonly samples: KeySamples
  /**
   * Set if the table's properties show that some key expires, but sampling found no such key. The value is the table's
   * earliest expiry time. `samples` then holds non-expiring keys as stand-ins: the unseen key is assumed to be as
   * likely to be live as they are.
   */
  readonly unseenExpiry?: number
}

interface BlockSamples extends TableSamples {
  /** Fraction of the sampled records that are keys of the kind being counted: all user keys, or only expiring ones. */
  readonly density: number
  readonly hasSeenExpiry: boolean
}

export function* sampleTable(
  { table, sampledBytes, mayReadInFull }: PlannedTable<LiveTable>,
  scope: CensusScope,
): Steps<TableSamples> {
  const { reader, meta } = table
  const { blocks } = reader.index
  const count = Math.min(blocks, Math.ceil((blocks * sampledBytes) / meta.fileBytes))
  const sampled = yield* sampleBlocks(table, count, scope)
  if (count === blocks || sampled.density >= rareDensity) return sampled
  if (mayReadInFull) return yield* sampleBlocks(table, blocks, scope)
  if (scope === 'all' || sampled.hasSeenExpiry || hasTransactionRecords(reader)) return sampled
  // The table's properties show that some key has an expiry, but sampling found no such key. Sample the table's other
  // keys as stand-ins, and scale their counts down to one key in total.
  const { samples, density } = yield* sampleBlocks(table, count, 'all')
  for (const sample of samples.values()) sample.count /= density * meta.entries
  return { samples, unseenExpiry: meta.soonestExpiry }
}

/** Whether the table contains transaction records, which can have an expiry but do not count as keys. */
function hasTransactionRecords(reader: TableReader): boolean {
  const cursor = reader.cursor()
  cursor.seek(transactionKeyPrefix, 0, transactionKeyPrefix.length)
  return cursor.valid && isTransactionKey(cursor.keyBytes, cursor.keyStart, cursor.keyEnd)
}

/**
 * Samples `count` evenly spaced blocks and extrapolates the key counts to the entire table. Bypasses the block cache
 * and decompresses no values.
 */
function* sampleBlocks({ reader, meta }: LiveTable, count: number, scope: CensusScope): Steps<BlockSamples> {
  const { blocks, index, sequenceShift } = reader.contents
  const scratch = new BlockScratch(count === index.blocks ? 'sequential' : 'random')
  const [blockRef, record] = [newBlockRef(), new RecordView()]
  const samples: KeySamples = new Map()
  let [records, keys, hasSeenExpiry] = [0, 0, false]
  for (let i = 0; i < count; i++) {
    const block = Math.floor(((i + 0.5) * index.blocks) / count)
    blocks.readUncached(block, blockRef, scratch, false)
    const { bytes, start, length } = blockRef
    const entries = bytes[start]! | (bytes[start + 1]! << 8)
    const baseSequence = getUint48(bytes, start + 4) + sequenceShift
    for (let entry = 0; entry < entries; entry++) {
      const { keyStart, keyEnd } = record
      const offset = offsetAt(bytes, start + blockHeaderBytes + entries, bytes[start + 2]!, entry)
      decodeRecord(bytes, start + offset, baseSequence, 0, record)
      hasSeenExpiry ||= record.expiresAt !== 0
      const isOlderVersion =
        entry === 0
          ? index.continues(block)
          : sameSlices(bytes, keyStart, keyEnd, bytes, record.keyStart, record.keyEnd)
      if (!isOlderVersion) sampleFor(samples, record, scope)?.add(record)
    }
    records += entries
    yield new Pause(undefined, Math.ceil(length / 512))
  }
  for (const sample of samples.values()) {
    keys += sample.count
    sample.count *= meta.entries / records
  }
  return { samples, density: keys / records, hasSeenExpiry }
}
