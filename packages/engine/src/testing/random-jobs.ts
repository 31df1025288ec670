import { hashKey } from '../bytes/key-hash.js'
import { keyBytesMax } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { hiddenPrefix } from '../keys/hidden-key-format.js'
import { kindDelete, kindPut } from '../log/record.js'
import { RecordBatch } from '../lsm/ingest/record-batch.js'
import type { BuildJob, CompactJob, FlushJob, InputTable } from '../lsm/lsm-jobs.js'
import { Memtable } from '../lsm/memtable/memtable.js'
import type { TableOptions } from '../lsm/table/table-format.js'
import { segmentPath, tablePath } from '../manifest/file-names.js'
import { SeededRandom } from './seeded-random.js'

const directory = '/store'
const now = 1_800_000_000_000
/**
 * Key and value sizes around the implementation's boundaries: the widths of a 64-bit word and a SIMD vector, the
 * lengths at which a varint or an LZ4 literal length needs another byte, the default block size, and the maximum key
 * length.
 */
const edges = [1, 7, 8, 14, 15, 16, 17, 31, 32, 127, 128, 270, 4096, 16_383, 16_384, keyBytesMax]
const longValueSizes = [65_536, 70_000, 200_000, (1 << 20) - 1, 1 << 20, (2 << 20) + 1]

/**
 * Generates random flush, compaction and ingest jobs with all features of real stores, such as deletions, expiry,
 * snapshots and long values. The seed decides how frequent each feature is.
 */
export class RandomJobs {
  readonly random: SeededRandom
  readonly #storage: Storage
  readonly #keys: Uint8Array[]
  readonly #noise: Uint8Array
  readonly #snapshots: number[] = []
  readonly #shares: Record<'deletes' | 'expiry' | 'stamps' | 'ranges' | 'snapshots' | 'long', number>
  #sequence: number
  #files = 0

  constructor(storage: Storage, seed: number) {
    const random = new SeededRandom(seed)
    storage.makeDirectory(directory)
    this.random = random
    this.#storage = storage
    this.#noise = new Uint8Array(1 << 16).map(() => random.below(256))
    this.#sequence = random.pick([0, 2 ** 32 - 100, 2 ** 47])
    this.#shares = {
      deletes: random.pick([0, 0.05, 0.6]),
      expiry: random.pick([0, 0.1, 1]),
      stamps: random.pick([0, 0.5, 1]),
      ranges: random.pick([0, 0, 0.001, 0.01]),
      snapshots: random.pick([0, 0.001, 0.05]),
      long: random.pick([0, 0, 0.001]),
    }
    const kinds = Array.from({ length: 3 }, () => random.below(5))
    this.#keys = Array.from({ length: random.pick([1, 30, 1000, 20_000]) }, () => this.#newKey(random.pick(kinds)))
  }

  #bytes(length: number): Uint8Array {
    const start = this.random.below(this.#noise.length / 2)
    return Buffer.alloc(length, this.#noise.subarray(start))
  }

  #newKey(kind: number): Uint8Array {
    const { random } = this
    if (random.chance(2 * this.#shares.long))
      return Buffer.concat([Buffer.alloc(random.pick(edges) - 1, 'k'), this.#bytes(1)])
    if (kind === 0) return Buffer.from(`key:${random.below(1e6)}`)
    if (kind === 1) return this.#bytes(random.between(1, 40))
    if (kind === 2) return this.#bytes(random.between(1, 20)).map((byte) => (byte < 200 ? 0 : 255))
    if (kind === 3) return Buffer.from(String(random.below(1e5)).padStart(random.pick([16, 127, 128]), '0'))
    return Buffer.concat([hiddenPrefix(random.pick([16, 31, 32, 40, 47, 48])), this.#bytes(random.below(6))])
  }

  #newValue(kind: number): Uint8Array {
    const { random } = this
    const rareSizes = random.chance(this.#shares.long) ? longValueSizes : random.chance(0.005) ? edges : undefined
    const size = rareSizes === undefined ? random.below(200) : random.pick(rareSizes)
    if (kind === 0) return this.#bytes(size)
    if (kind === 1) return Buffer.alloc(size, this.#bytes(random.between(1, 20)))
    if (kind === 2)
      return Buffer.alloc(size, `{"id":${random.below(1e9)},"name":"a field of a record","state":"active"}`)
    return Buffer.concat([this.#bytes(size >> 1), this.#noise.subarray(0, size >> 1)])
  }

  #file(): InputTable {
    return { number: ++this.#files, path: tablePath(directory, this.#files), sequenceShift: 0 }
  }

  #tableOptions(): TableOptions {
    const { random } = this
    return {
      blockBytes: random.pick([64, 500, 4096, 4096, 4096, 65_600, 1 << 20]),
      bloomBitsPerKey: random.pick([0, 1, 10, 10, 64]),
      compression: random.chance(0.75) ? 'lz4' : 'none',
    }
  }

  /** Writes a segment of random records, and returns the job that flushes it. */
  flush(writes: number = this.random.pick([1, 40, 1500, 6000])): FlushJob {
    const { random } = this
    const kinds = [random.below(4), random.below(4)]
    const records = Array.from(
      { length: writes },
      () => [random.pick(this.#keys), this.#newValue(random.pick(kinds))] as const,
    )
    const bytes = records.reduce((sum, [key, value]) => sum + 2 * key.length + value.length + 200, 1 << 18)
    const segmentNumber = ++this.#files
    const segment = segmentPath(directory, segmentNumber)
    const file = this.#storage.createSegment(segment, bytes & ~4095)
    const memtable = Memtable.create(segmentNumber, file, random.below(2 ** 32))
    while (records.length > 0) {
      memtable.openFrame()
      for (const [key, value] of records.splice(-random.pick([1, 1, 1, 16]))) this.#write(memtable, key, value)
      if (random.chance(0.02)) memtable.rollBack(1)
      memtable.commitFrame()
    }
    memtable.seal()
    const { end, cells, rangeTombstones } = memtable
    memtable.release()
    const written = {
      segment,
      segmentNumber,
      end,
      cells,
      rangeTombstones: rangeTombstones.fragments,
      snapshots: [...this.#snapshots],
    }
    return { type: 'flush', ...written, output: this.#file(), tables: this.#tableOptions(), retainsSegment: false }
  }

  #write(memtable: Memtable, key: Uint8Array, value: Uint8Array): void {
    const { random } = this
    const shares = this.#shares
    this.#sequence += random.chance(0.001) ? 2 ** 36 : 1
    if (random.chance(shares.ranges)) {
      const other = random.pick(this.#keys)
      const upper = Buffer.compare(key, other) < 0 ? other : random.chance(0.2) ? undefined : Buffer.from([...key, 128])
      memtable.deleteRange(key, upper, this.#sequence, this.#snapshots)
    } else {
      const [kind, size] = random.chance(shares.deletes) ? [kindDelete, 0] : [kindPut, value.length]
      const [expiresAt, stamp] = this.#times()
      const hash = hashKey(key, 0, key.length)
      memtable.put(hash, key, 0, key.length, value, 0, size, kind, expiresAt, random.below(16), stamp, this.#sequence)
    }
    if (random.chance(shares.snapshots)) this.#snapshots.push(this.#sequence)
  }

  #times(): [expiresAt: number, stamp: number] {
    const { random } = this
    const { expiry, stamps } = this.#shares
    return [
      random.chance(expiry) ? random.pick([1, now, now + 1, now + random.below(1e9), 2 ** 53 - 1]) : 0,
      random.chance(stamps) ? random.pick([now, 9e14 + random.below(1e9), 2 ** 53 - 1]) : 0,
    ]
  }

  /** Returns a job that builds a table for ingestion, with one random record for each of this generator's keys. */
  build(): BuildJob {
    const { random } = this
    const kinds = [random.below(4), random.below(4)]
    const keys = this.#keys.toSorted(Buffer.compare)
    const batch = new RecordBatch()
    for (const key of keys.filter((each, i) => i === 0 || Buffer.compare(keys[i - 1]!, each) < 0)) {
      const [expiresAt, stamp] = this.#times()
      batch.add(key, this.#newValue(random.pick(kinds)), expiresAt, random.below(16), stamp)
    }
    return { type: 'build', records: batch.bytes, output: this.#file(), tables: this.#tableOptions() }
  }

  compaction(tables: readonly { number: number; sequenceShift?: number }[]): CompactJob {
    const { random } = this
    const [from, to] = [random.pick(this.#keys), random.pick(this.#keys)].sort(Buffer.compare)
    return {
      type: 'compact',
      inputs: tables.map(({ number, sequenceShift = 0 }) => ({
        number,
        path: tablePath(directory, number),
        sequenceShift,
      })),
      from: random.chance(0.15) ? from : undefined,
      to: random.chance(0.15) ? to : undefined,
      outputs: Array.from({ length: random.pick([1, 12]) }, () => this.#file()),
      tableBytes: random.pick([1, 20_000, 200_000, 32 << 20]),
      splitKeys: Array.from({ length: random.pick([0, 0, 5]) }, () => random.pick(this.#keys)).sort(Buffer.compare),
      isBottommost: random.chance(0.5),
      snapshots: this.#snapshots.filter(() => random.chance(0.7)),
      overlappingRangeTombstones: [],
      now,
      tables: this.#tableOptions(),
      rebuildsDictionaries: random.chance(0.2),
      buildsIndexes: true,
    }
  }
}
