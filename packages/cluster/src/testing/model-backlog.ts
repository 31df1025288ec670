import { StoreError } from '../store/store-error.js'
import type { BacklogChunk } from '../strong/journal/backlog-format.js'
import { type BacklogStorage, chunksOf, type StoredChunk } from '../strong/journal/backlog-storage.js'
import type { JournalSpan } from '../strong/journal/partition-journal.js'

/**
 * An in-memory test double of `BacklogStorage`, the store for log entries that absent replicas have missed. For size
 * limits, each entry counts as one byte. Each call of `copied` writes half of the remaining chunks, and
 * the next one after the last fsyncs them.
 */
export class ModelBacklog implements BacklogStorage {
  bytesMax: number = Number.POSITIVE_INFINITY
  /** If true, `copied` and `read` throw an I/O error. */
  isFailing = false
  /** Number of chunks that were read for replicas. */
  reads = 0
  readonly #chunks = new Map<number, BacklogChunk>()
  readonly #damagedOffsets = new Set<number>()
  #copying: { readonly chunks: BacklogChunk[]; readonly written: StoredChunk[] } | undefined
  #end = 0
  #syncedEnd = 0

  stored(): StoredChunk[] {
    return [...this.#chunks].flatMap(([offset, chunk]) =>
      this.#damagedOffsets.has(offset) ? [] : { ...chunk, offset },
    )
  }

  copy(spans: readonly JournalSpan[], chunkBytes: number): void {
    this.#copying = { chunks: spans.flatMap((span) => [...chunksOf(span, chunkBytes)]), written: [] }
  }

  copied(): StoredChunk[] | undefined {
    this.#throwIfFailing()
    const { chunks, written } = this.#copying!
    if (chunks.length > 0) {
      for (const chunk of chunks.splice(0, Math.ceil(chunks.length / 2)))
        written.push({ ...chunk, offset: this.append(chunk) })
      return undefined
    }
    this.#syncedEnd = this.#end
    return written
  }

  #throwIfFailing(): void {
    if (this.isFailing) throw new StoreError('CASKADE_IO', 'the backlog fails')
  }

  append(chunk: BacklogChunk): number {
    this.#chunks.set(this.#end, chunk)
    return this.#end++
  }

  read(offset: number): BacklogChunk {
    this.#throwIfFailing()
    if (this.#damagedOffsets.has(offset))
      throw new StoreError('CASKADE_CORRUPTION', `the chunk at ${offset} is damaged`)
    this.reads++
    return this.#chunks.get(offset)!
  }

  /**
   * Corrupts the chunk at the relative position `at`, from 0 to 1. As in `LogBacklog`, reading the chunk throws, and a
   * restart skips it.
   */
  damage(at: number): void {
    const offset = [...this.#chunks.keys()][Math.floor(at * this.#chunks.size)]
    if (offset !== undefined) this.#damagedOffsets.add(offset)
  }

  /** Simulates a power loss, which drops the unsynced chunks. */
  crash(): void {
    while (this.#end > this.#syncedEnd) this.#chunks.delete(--this.#end)
  }

  dropBefore(end: number): void {
    for (const offset of this.#chunks.keys()) if (offset < end) this.#chunks.delete(offset)
  }

  clear(): void {
    this.#chunks.clear()
  }

  get bytes(): number {
    return [...this.#chunks.values()].reduce((sum, { entries }) => sum + entries.length, 0)
  }

  hasFreeSpace(): boolean {
    return this.bytes < this.bytesMax
  }
}
