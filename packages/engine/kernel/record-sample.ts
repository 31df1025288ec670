// Buffers a table's first records until its compression dictionary is chosen. Mirrors src/lsm/table/record-sample.ts.
import { copy } from './bytes'
import { allocate } from './memory'
import { keyBytesMax, longValueBytesMin, Version } from './record'

const sampleBytes: i32 = 128 << 10
const overheadBytes: i32 = 64
const recordsMax: i32 = sampleBytes / overheadBytes

@unmanaged
class Sampled extends Version {
  isNewKey: bool
}

@unmanaged
class Sample {
  count: i32
  /** Upper bound on the bytes that the buffered records will take in the table. */
  bytes: i32
  records: usize
  /** Address of an array with the address and length of each value. */
  values: usize
  /** Address of the copied keys and values. */
  data: usize
  dataEnd: usize
}

export const sample: Sample = changetype<Sample>(memory.data(offsetof<Sample>(), 8))

export function allocateSample(): void {
  sample.records = allocate(recordsMax * i32(offsetof<Sampled>()))
  sample.values = allocate(recordsMax * 8)
  sample.data = allocate(sampleBytes + keyBytesMax + longValueBytesMin)
  clearSample()
}

export function clearSample(): void {
  sample.count = 0
  sample.bytes = 0
  sample.dataEnd = sample.data
}

export function isSampleFull(): bool {
  return sample.bytes >= sampleBytes
}

export function sampledAt(i: i32): Sampled {
  return changetype<Sampled>(sample.records + i * offsetof<Sampled>())
}

/** Copies a record into the sample. `value` is the address of its uncompressed value. */
export function addToSample(record: Version, isNewKey: bool, value: usize): void {
  const i = sample.count++
  const sampled = sampledAt(i)
  memory.copy(changetype<usize>(sampled), changetype<usize>(record), offsetof<Version>())
  sampled.isNewKey = isNewKey
  sampled.key = sample.dataEnd
  const keyEnd = copy(sampled.key, record.key, record.keyBytes)
  sample.dataEnd = copy(keyEnd, value, record.size)
  store<usize>(sample.values + 8 * i, keyEnd)
  store<i32>(sample.values + 8 * i, record.size, 4)
  sample.bytes += 2 * record.keyBytes + record.size + overheadBytes
}
