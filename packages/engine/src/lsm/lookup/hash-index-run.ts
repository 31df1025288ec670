import { sameSlices } from '../../bytes/bytes.js'
import { keptCopy, noBytes } from '../../bytes/copy-bytes.js'
import { hashKey } from '../../bytes/key-hash.js'
import type { Storage } from '../../io/storage.js'
import { throwIfStopping } from '../../jobs/job-runner.js'
import { RecordView } from '../../log/record.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import type { HashIndexJob } from '../lsm-jobs.js'
import { openTable } from '../open-table.js'
import { BlockCache } from '../table/block-cache.js'
import { baseSequenceOf, decodeRecord, firstRecordOf } from '../table/block-layout.js'
import { newBlockRef } from '../table/block-memory.js'
import { buildHashIndex, type HashIndexData, type IndexedRecords } from '../table/hash-index.js'
import { BlockScratch } from '../table/table-blocks.js'
import type { TableContents } from '../table/table-cursor.js'

/**
 * Builds a table's hash index from blocks whose checksums it verifies. Throws `CorruptionError` at the first corrupt
 * block. It reads with `pread`, so that a bad sector cannot raise SIGBUS.
 */
export function runHashIndex(storage: Storage, job: HashIndexJob, stopping?: Int32Array): HashIndexData | undefined {
  using reader = openTable(storage, job.path, job.number, new BlockCache(0), 0, false)
  const { digest, entries } = reader.summary
  return digest === job.digest ? buildHashIndex(newestRecords(reader.contents, entries, stopping)) : undefined
}

function newestRecords(table: TableContents, entries: number, stopping: Int32Array | undefined): IndexedRecords {
  const [hashes, blocks, offsets] = [new Int32Array(entries), new Uint32Array(entries), new Uint32Array(entries)]
  const [blockRef, scratch, record] = [newBlockRef(), new BlockScratch('sequential'), new RecordView()]
  const blockBases = new Float64Array(2 * table.index.blocks)
  let count = 0
  // The versions of a key are adjacent, newest first, and may continue in the next block.
  let previous: Uint8Array = noBytes
  let [previousStart, previousEnd] = [0, 0]
  for (let block = 0; block < table.index.blocks; block++) {
    throwIfStopping(stopping)
    yieldCpu()
    table.blocks.readUncached(block, blockRef, scratch, false)
    const { bytes, start, length } = blockRef
    blockBases[2 * block] = table.blocks.offsetOf(block)
    blockBases[2 * block + 1] = baseSequenceOf(bytes, start)
    for (let at = start + firstRecordOf(blockRef); at < start + length; at = record.valueEnd) {
      decodeRecord(bytes, at, 0, 0, record)
      const { keyStart, keyEnd } = record
      const hash = hashKey(bytes, keyStart, keyEnd) | 0
      if (count > 0 && hash === hashes[count - 1])
        if (sameSlices(bytes, keyStart, keyEnd, previous, previousStart, previousEnd)) continue
      hashes[count] = hash
      blocks[count] = block
      offsets[count++] = at - start
      previous = bytes
      previousStart = keyStart
      previousEnd = keyEnd
    }
    // The next read may overwrite the block.
    previous = keptCopy(previous, previousStart, previousEnd)
    previousStart = 0
    previousEnd = previous.length
  }
  return count > entries ? tooManyRecords(table) : { count, hashes, blocks, offsets, blockBases }
}

function tooManyRecords({ blocks }: TableContents): never {
  throw blocks.damaged(0, 'the table has more records than its properties say')
}
