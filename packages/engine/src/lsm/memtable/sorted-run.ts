import { buildLayers, KeyLayers } from '../../bytes/key-layers.js'
import { keyLengthAt } from '../../log/segment-format.js'
import { compareRecordKey, recordKeyStart } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-verifier.js'

/**
 * A sorted run's search index (`KeyLayers`) contains every n-th key, where n is at least `strideMin`. A long run uses a
 * larger n, so that the index has at most `samplesMax` keys. Indexing that many takes about 1 ms.
 */
const strideMin = 4
const samplesMax = 8192
/**
 * A sorted run builds its search index (`KeyLayers`) only after many searches: `searchesMin`, plus one for every
 * `samplesPerSearch` keys that the index would hold. By then, searching without the index has cost about as much as
 * building it. Most runs are merged before that, and never need an index.
 */
const samplesPerSearch = 8
const searchesMin = 32

/**
 * An immutable list of a log segment's record offsets, in the order of `sortRecords`. A frequently searched run builds
 * a search index (`KeyLayers`) over a sample of its keys to speed up seeks.
 */
export class SortedRun {
  readonly segment: MemtableBytes
  readonly offsets: Uint32Array
  readonly #stride: number
  #searchesLeft: number
  #layers: KeyLayers | undefined

  constructor(segment: MemtableBytes, offsets: Uint32Array) {
    this.segment = segment
    this.offsets = offsets
    this.#stride = Math.max(strideMin, Math.ceil(offsets.length / samplesMax))
    this.#searchesLeft = searchesMin + Math.floor(offsets.length / this.#stride / samplesPerSearch)
  }

  get byteLength(): number {
    return this.offsets.byteLength + (this.#layers?.byteLength ?? 0)
  }

  /**
   * Returns the position of the first record whose key is >= `source[start, end)`. The binary search verifies no
   * checksums. If a corrupt key misleads it, that key ends up at the returned position or just before it, so the caller
   * need verify only those two records.
   */
  lowerBound(source: Uint8Array, start: number, end: number): number {
    const { length } = this.offsets
    if (this.#layers === undefined && --this.#searchesLeft < 0) this.#layers = this.#buildLayers()
    const layers = this.#layers
    if (layers !== undefined) {
      const less = layers.find(source, start, end)
      const low = Math.max(0, (less - 1) * this.#stride)
      const high = Math.min(length, (less + layers.tied) * this.#stride + 1)
      const position = this.#search(low, high, source, start, end)
      // If the result lies on the edge of the range that the search index (`KeyLayers`) gave, that index was built from
      // a corrupt key. In that case, search the entire run instead.
      if ((position > low || low === 0) && (position < high || high === length)) return position
    }
    return this.#search(0, length, source, start, end)
  }

  #search(from: number, to: number, source: Uint8Array, start: number, end: number): number {
    const { segment, offsets } = this
    let low = from
    for (let high = to; low < high;) {
      const middle = (low + high) >>> 1
      if (compareRecordKey(segment, offsets[middle]!, source, start, end) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  #buildLayers(): KeyLayers {
    const { bytes, view } = this.segment
    const starts = new Uint32Array(Math.ceil(this.offsets.length / this.#stride))
    const ends = new Uint32Array(starts.length)
    for (let i = 0; i < starts.length; i++) {
      const offset = this.offsets[i * this.#stride]!
      starts[i] = recordKeyStart(view, offset)
      ends[i] = starts[i]! + view.getUint16(offset + keyLengthAt, true)
    }
    return new KeyLayers(buildLayers({ bytes, starts, ends }))
  }
}
