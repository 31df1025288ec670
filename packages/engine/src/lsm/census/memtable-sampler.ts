import { CorruptionError } from '../../errors/errors.js'
import { RecordView } from '../../log/record.js'
import { align8, frameHeaderBytes, framesStart, previousAt } from '../../log/segment-format.js'
import { readRecord, recordEnd } from '../../log/segment-record.js'
import type { CensusScope } from '../../store-parts/key-census.js'
import { Pause, type Steps } from '../../store-parts/listing.js'
import type { Memtable } from '../memtable/memtable.js'
import { type KeySamples, sampleFor } from './key-sample.js'

const recordsPerPause = 1024

/**
 * Samples the keys of one memtable for a key count estimate. It reads each record once, in log order and only on
 * demand, which keeps the sampling off the write path.
 */
export class MemtableSampler {
  readonly samples: KeySamples = new Map()
  #offset = framesStart
  #frameEnd = framesStart;

  /** Samples the records written since the last call. Concurrent calls are allowed. */
  *catchUp(memtable: Memtable, scope: CensusScope): Steps<void> {
    const { committedEnd } = memtable
    while (this.#readSome(memtable, scope, committedEnd)) yield new Pause(undefined, recordsPerPause / 8)
  }

  /** Samples up to `recordsPerPause` records. Returns whether more records may remain before `end`. */
  #readSome(memtable: Memtable, scope: CensusScope, end: number): boolean {
    const { view } = memtable
    const record = new RecordView()
    for (let i = 0; i < recordsPerPause; i++) {
      if (this.#offset === this.#frameEnd) {
        const start = align8(this.#frameEnd)
        if (start >= end) return false
        this.#offset = start + frameHeaderBytes
        this.#frameEnd = this.#offset + view.getUint32(start + 4, true)
        // An empty frame is the seal that ends the segment.
        if (this.#offset === this.#frameEnd) return false
      }
      const offset = this.#offset
      const previous = view.getUint32(offset + previousAt, true)
      const next = recordEnd(view, offset)
      if (previous >= offset || next <= offset || next > this.#frameEnd || this.#frameEnd > memtable.committedEnd)
        throw new CorruptionError(memtable.file.path, offset, 'a record extends beyond its frame')
      if (previous !== 0 && this.samples.size > 0) {
        readRecord(memtable, previous, record)
        sampleFor(this.samples, record, scope)?.remove(record)
      }
      readRecord(memtable, offset, record)
      sampleFor(this.samples, record, scope)?.add(record)
      this.#offset = next
    }
    return true
  }
}
