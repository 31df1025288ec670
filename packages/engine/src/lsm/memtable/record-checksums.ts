import { isProcessDedicated } from '../../dedicated-process.js'

/** A chunk has the checksums of 256 KiB of a segment. */
const chunkShift = 18
/** Records begin at least 20 bytes apart, so each has a cell of its own. */
const cellShift = 4
const chunkCells = 1 << (chunkShift - cellShift)

/** A server reuses chunks, since V8 begins a full collection for every 64 MiB of new buffers. */
const pooledChunks: Uint16Array[] = []

/** Checksums of the records of a memtable, by their offset. 0: not known. */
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
