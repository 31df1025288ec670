/** Number of 32-bit words in a *line*: a 64-byte cache line, which is the unit of allocation. */
export const lineWords = 16
/** Number of 64-byte lines in a full-size memory chunk (4 MiB). */
const chunkLines = 65_536
/**
 * Number of 64-byte lines in the first memory chunk. Each further chunk doubles the total, until chunks reach full
 * size.
 */
const firstChunkLines = 256
/**
 * Maximum size, in 64-byte lines, of a hash table that shares a memory chunk with other tables. A larger table gets its
 * own chunk, because it could leave much of a shared one unused.
 */
const sharedLinesMax = chunkLines / 4

/** A run of consecutive hash tables that are stored contiguously in one chunk. */
export interface ChunkRun {
  first: number
  end: number
  lines: number
  /**
   * Whether the run consists of hash tables small enough to share a memory chunk. If not, it is a single large table
   * with its own chunk.
   */
  isShared: boolean
}

/** Groups hash tables into runs that each fit in one chunk. `lines` gives the size of each table. */
export function* chunkRuns(lines: ArrayLike<number>): Generator<ChunkRun> {
  let run: ChunkRun = { first: 0, end: 0, lines: 0, isShared: true }
  for (let table = 0; table < lines.length; table++) {
    const tableLines = lines[table]!
    const isShared = tableLines <= sharedLinesMax
    if (!isShared || !run.isShared || run.lines + tableLines > chunkLines) {
      if (run.lines > 0) yield run
      run = { first: table, end: table, lines: 0, isShared }
    }
    run.end = table + 1
    run.lines += tableLines
  }
  if (run.lines > 0) yield run
}

interface Chunk {
  words: Uint32Array
  lines: number
  /** Number of the chunk's 64-byte lines that hash tables currently use. */
  live: number
}

/**
 * An off-heap allocator for the keydir's hash tables, modelled on log-structured memory (Rumble et al., 2014). Each
 * `Keydir` owns one.
 *
 * Tables are bump-allocated in the newest chunk. Released lines are only counted as dead, and a chunk is dropped once
 * it has no live tables. When over a seventh of the memory is dead, `Keydir` moves the live tables out of the chunk
 * with the most dead lines, a few at a time. This bounds fragmentation, and no call has to move an entire chunk, which
 * takes 7 to 10 ms, mostly in page faults.
 *
 * A *position* identifies a line: its chunk number times 65,536, plus its index within the chunk.
 */
export class KeydirMemory {
  readonly #chunks: Chunk[] = []
  readonly #free: number[] = []
  #current = -1
  #next = 0
  /** Size of the chunk from which new hash tables are allocated, in 64-byte lines. */
  #end = 0
  #cleaning = -1
  /** Whether the current chunk is recycled memory, whose lines must be zeroed on allocation. */
  #needsZeroing = false
  #deadLines = 0
  #totalLines = 0
  /** A dropped chunk's memory, kept for the next chunk to avoid an allocation and garbage collection. */
  #pooledChunk: Uint32Array | undefined

  /** Returns the chunk that contains a position. The line starts at index `wordOf(position)` of that array. */
  words(position: number): Uint32Array {
    return this.#chunks[position >>> 16]!.words
  }

  get byteLength(): number {
    return this.#totalLines * lineWords * 4
  }

  /**
   * Allocates contiguous, zeroed 64-byte lines. Returns their position, which encodes the chunk number and the first
   * line's index.
   */
  allocate(lines: number): number {
    if (lines > sharedLinesMax) return this.#addChunk(lines) * chunkLines
    if (this.#next + lines > this.#end) this.#beginChunk(lines)
    return this.#bumpAllocate(lines)
  }

  /** Like `allocate`, for an entire group of consecutive hash tables from `chunkRuns`. */
  allocateRun({ lines, isShared }: ChunkRun): number {
    if (!isShared) return this.allocate(lines)
    this.#beginChunk(lines)
    return this.#bumpAllocate(lines)
  }

  #bumpAllocate(lines: number): number {
    const chunk = this.#chunks[this.#current]!
    const line = this.#next
    this.#next += lines
    chunk.live += lines
    if (this.#needsZeroing) chunk.words.fill(0, line * lineWords, (line + lines) * lineWords)
    return this.#current * chunkLines + line
  }

  release(position: number, lines: number): void {
    const number = position >>> 16
    const chunk = this.#chunks[number]!
    chunk.live -= lines
    this.#deadLines += lines
    if (chunk.live === 0 && number !== this.#current) this.#drop(number)
  }

  /**
   * Returns the number of the memory chunk to defragment, or -1 if none needs it. The caller must move the chunk's live
   * hash tables elsewhere and release them. The same chunk is returned until it is empty.
   */
  chunkToClean(): number {
    if (this.#cleaning < 0) this.#cleaning = this.#mostDeadChunk()
    return this.#cleaning
  }

  /** The chunk that `chunkToClean` has chosen, or -1 if there is none or it has been dropped. */
  get cleaning(): number {
    return this.#cleaning
  }

  #mostDeadChunk(): number {
    if (this.#deadLines * 7 < this.#totalLines || this.#deadLines < chunkLines) return -1
    let worst = -1
    for (const [number, chunk] of this.#chunks.entries()) {
      if (number === this.#current || chunk.live === 0) continue
      if (worst < 0 || chunk.lines - chunk.live > this.#chunks[worst]!.lines - this.#chunks[worst]!.live) worst = number
    }
    return worst
  }

  #beginChunk(linesMin: number): void {
    const old = this.#current
    // Allocation moves on to a new memory chunk, so count the unused rest of the previous chunk as dead space.
    if (old >= 0) this.#deadLines += this.#end - this.#next
    const lines = Math.min(Math.max(this.#totalLines, 2 * linesMin, firstChunkLines), chunkLines)
    const pooled = lines === chunkLines ? this.#pooledChunk : undefined
    if (pooled !== undefined) this.#pooledChunk = undefined
    this.#needsZeroing = pooled !== undefined
    this.#current = this.#addChunk(lines, pooled)
    this.#chunks[this.#current]!.live = 0
    this.#next = 0
    this.#end = lines
    if (old >= 0 && this.#chunks[old]!.live === 0) this.#drop(old)
  }

  #addChunk(lines: number, words: Uint32Array = new Uint32Array(lines * lineWords)): number {
    const number = this.#free.pop() ?? this.#chunks.length
    this.#chunks[number] = { words, lines, live: lines }
    this.#totalLines += lines
    return number
  }

  #drop(number: number): void {
    const { lines, words } = this.#chunks[number]!
    if (lines === chunkLines) this.#pooledChunk = words
    this.#deadLines -= lines
    this.#totalLines -= lines
    this.#chunks[number] = { words: noWords, lines: 0, live: 0 }
    this.#free.push(number)
    if (number === this.#cleaning) this.#cleaning = -1
  }
}

const noWords = new Uint32Array(0)

export const wordOf = (position: number) => (position & (chunkLines - 1)) * lineWords
