import type { Storage } from '../../io/storage.js'
import { RecordView } from '../../log/record.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import type { SampledRecord, SampleJob } from '../lsm-jobs.js'
import { openTable } from '../open-table.js'
import { BlockCache } from '../table/block-cache.js'
import { blockHeaderBytes, decodeRecord, getUint48, offsetAt } from '../table/block-layout.js'
import { type BlockRef, newBlockRef } from '../table/block-memory.js'
import { BlockScratch } from '../table/table-blocks.js'

/**
 * Runs a sample job: reads the table's records that lie at `count` evenly spaced file offsets. A record's chance of
 * being chosen is thus proportional to its size, so a few large values among many small ones get their correct share of
 * the samples.
 */
export function runSample(storage: Storage, { input, count }: SampleJob): SampledRecord[] {
  using reader = openTable(storage, input.path, input.number, new BlockCache(0), input.sequenceShift, false)
  const { blocks, index } = reader.contents
  const start = blocks.offsetOf(0)
  const stride = (blocks.offsetOf(index.blocks) - start) / count
  const [blockRef, scratch] = [newBlockRef(), new BlockScratch('random')]
  const samples = new Map<number, SampledRecord>()
  for (let i = 0, block = -1; i < count; i++) {
    yieldCpu()
    // The jitter prevents the samples from aligning with a periodic pattern in the keys.
    const position = start + stride * (i + (((i + input.number) * Math.SQRT2) % 1))
    const before = block
    while (block + 1 < index.blocks && blocks.offsetOf(block + 1) <= position) block++
    if (block !== before) blocks.readUncached(block, blockRef, scratch, false)
    const blockStart = blocks.offsetOf(block)
    const offset = recordOffsetAt(blockRef, (position - blockStart) / (blocks.offsetOf(block + 1) - blockStart))
    const sample = samples.get(blockStart + offset) ?? sampleAt(blockRef, offset, input.sequenceShift)
    samples.set(blockStart + offset, { ...sample, bytes: sample.bytes + reader.summary.fileBytes / count })
  }
  return [...samples.values()]
}

/** Returns the in-block offset of the record that lies at `fraction` of the block's record bytes. */
function recordOffsetAt({ bytes, view, start, length }: BlockRef, fraction: number): number {
  const count = view.getUint16(start, true)
  const offsetOf = (entry: number): number =>
    offsetAt(bytes, start + blockHeaderBytes + count, bytes[start + 2]!, entry)
  const position = offsetOf(0) + fraction * (length - offsetOf(0))
  let entry = 0
  while (entry + 1 < count && offsetOf(entry + 1) <= position) entry++
  return offsetOf(entry)
}

function sampleAt({ bytes, start }: BlockRef, offset: number, sequenceShift: number): SampledRecord {
  const record = new RecordView()
  decodeRecord(bytes, start + offset, getUint48(bytes, start + 4) + sequenceShift, 0, record)
  const { keyStart, keyEnd, valueEnd, sequence, kind, expiresAt } = record
  const key = new Uint8Array(bytes.subarray(keyStart, keyEnd))
  return { key, sequence, kind, expiresAt, recordBytes: valueEnd - start - offset, bytes: 0 }
}
