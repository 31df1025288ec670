/** Memory is allocated in cache lines: 64 bytes, here 16 words of 32 bits. */
export const lineWords = 16
/** Lines of a full chunk: 4 MiB. */
const chunkLines = 65_536
/** The first chunk is this small. Each further one doubles the total, until chunks are full. */
const firstChunkLines = 256
/** A table with more lines gets a chunk of its own: otherwise much of a chunk could remain unused. */
const sharedLinesMax = chunkLines / 4

/** Consecutive tables that are stored one after the other in one chunk. */
export interface ChunkRun {
  first: number
  end: number
  lines: number
  /** False: it is one table, with a chunk of its own. */
  isShared: boolean
}

/** Groups tables into runs; `lines` has the number of lines of each table. */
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
  /** Lines that tables use. */
  live: number
}

/**
 * Allocates memory for tables of many sizes, outside of the JavaScript heap. It works like a log with a cleaner (Rumble
 * et al., "Log-structured memory", 2014). Tables are allocated at the end of the newest chunk. Released lines are only
 * counted, and a chunk without live tables is dropped. When more than a seventh of the memory is dead, the owner moves
 * the live tables of the chunk with the most dead lines, a few at a time. So fragmentation is bounded, and no call has
 * to move a whole chunk, which takes 7 to 10 ms, most of it in the kernel for new pages.
 *
 * A position is the number of a line: the number of its chunk times 65,536, plus the line within the chunk.
 */
export class KeydirMemory {
  readonly #chunks: Chunk[] = []
  readonly #free: number[] = []
  #current = -1
  #next = 0
  /** Lines of the current chunk. */
  #end = 0
  #cleaning = -1
  /** The current chunk was used before, and has to be zeroed. */
  #needsZeroing = false
  #deadLines = 0
  #totalLines = 0
  /** The memory of a dropped chunk, for the next one: it need not be allocated and collected each time. */
  #pooledChunk: Uint32Array | undefined

  /** The chunk of a position. `wordOf(position)` is the index of the line's first word in it. */
  words(position: number): Uint32Array {
    return this.#chunks[position >>> 16]!.words
  }

  get byteLength(): number {
    return this.#totalLines * lineWords * 4
  }

  /** Returns the position of zeroed, consecutive lines. */
  allocate(lines: number): number {
    if (lines > sharedLinesMax) return this.#addChunk(lines) * chunkLines
    if (this.#next + lines > this.#end) this.#beginChunk(lines)
    return this.#bumpAllocate(lines)
  }

  /** The same for a run of `chunkRuns`. */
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
   * The number of the chunk to clean, or -1: allocate its live tables elsewhere, then release them here. It is the same
   * chunk until no table is left in it.
   */
  chunkToClean(): number {
    if (this.#cleaning < 0) this.#cleaning = this.#mostDeadChunk()
    return this.#cleaning
  }

  /** The chunk that `chunkToClean` has chosen. -1: there is none, or it has been dropped. */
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
    // The unused rest of the old chunk counts as dead.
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
