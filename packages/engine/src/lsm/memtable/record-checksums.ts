import { isProcessDedicated } from '../../tools/dedicated-process.js'

/** Each chunk holds the checksums for 256 KiB of a segment. */
const chunkShift = 18
/**
 * The checksum array has one element per 16 bytes of the log segment. Records start at least 20 bytes apart, so no two
 * share an element.
 */
const cellShift = 4
const chunkCells = 1 << (chunkShift - cellShift)

/**
 * Checksum arrays of released memtables, which a server reuses for new memtables. Allocating new arrays would cause
 * more full garbage collections, because V8 starts one for every 64 MiB of new buffers.
 */
const pooledChunks: Uint16Array[] = []

/** In-memory 16-bit checksums of a memtable's records, indexed by record offset. 0 means that none is stored. */
export class RecordChecksums {
  readonly #chunks: (Uint16Array | undefined)[]

  constructor(segmentBytes: number) {
    this.#chunks = Array.from({ length: (segmentBytes >>> chunkShift) + 1 })
  }

  get(offset: number): number {
    return this.#chunks[offset >>> chunkShift]?.[(offset >>> cellShift) & (chunkCells - 1)] ?? 0
  }

  set(offset: number, checksum: number): void {
    const index = offset >>> chunkShift
    this.#chunks[index] ??= pooledChunks.pop()?.fill(0) ?? new Uint16Array(chunkCells)
    this.#chunks[index][(offset >>> cellShift) & (chunkCells - 1)] = checksum
  }

  clear(): void {
    if (isProcessDedicated()) for (const chunk of this.#chunks) if (chunk !== undefined) pooledChunks.push(chunk)
    this.#chunks.fill(undefined)
  }
}
