export interface Latencies {
  p50Us: number
  p99Us: number
  p999Us: number
  /** The longest stall. No operation took longer, also of those that were not timed. */
  maxUs: number
}

/** On average one operation in so many is timed, because reading the clock costs as much as a fast get. */
const sampleEvery = 16
const pieceBits = 15
const pieceLength = 1 << pieceBits

/**
 * Measures latencies, but reads the clock only twice for 16 operations. The percentiles are those of the timed
 * operations, which are chosen at random: with a fixed step, something that a store does every so many records could be
 * missed. The maximum covers all operations: it is the longest time between any two readings of the clock, and every
 * operation lies between two. So it may contain up to 31 normal operations besides the slowest one.
 */
export class OperationTimer {
  /** Samples in pieces: doubling one array would cause the longest stall itself, 80 ms at 4 million samples. */
  readonly #pieces: Float64Array[] = []
  #count = 0
  #longest = 0
  #latest: number
  #left = 1
  #state = 2463534242
  readonly #clock: () => number

  /** `clock` in milliseconds. */
  constructor(clock: () => number = () => performance.now()) {
    this.#clock = clock
    this.#latest = clock()
  }

  /** Call it once for each operation. True: time this one with `begin` and `end`. */
  due(): boolean {
    if (--this.#left > 0) return false
    this.#state ^= this.#state << 13
    this.#state ^= this.#state >>> 17
    this.#state ^= this.#state << 5
    this.#left = 1 + ((this.#state >>> 0) % (2 * sampleEvery - 1))
    return true
  }

  begin(): number {
    return this.mark()
  }

  end(begun: number): void {
    this.#add(this.mark() - begun)
  }

  /** Instead of `end`, for an operation that ran at the same time as others. */
  endOfMany(begun: number): void {
    this.#add(this.#clock() - begun)
  }

  /** Reads the clock. Call it when an operation has ended. Returns the time. */
  mark(): number {
    const now = this.#clock()
    const gap = now - this.#latest
    if (gap > this.#longest) this.#longest = gap
    this.#latest = now
    return now
  }

  latencies(): Latencies {
    const microseconds = new Float64Array(this.#count)
    for (let i = 0; i < this.#count; i++)
      microseconds[i] = this.#pieces[i >>> pieceBits]![i & (pieceLength - 1)]! * 1000
    return { ...percentiles(microseconds), maxUs: rounded(this.#longest * 1000) }
  }

  #add(milliseconds: number): void {
    if (milliseconds > this.#longest) this.#longest = milliseconds
    const at = this.#count++ & (pieceLength - 1)
    if (at === 0) this.#pieces.push(new Float64Array(pieceLength))
    this.#pieces[this.#pieces.length - 1]![at] = milliseconds
  }
}

/** The percentiles of the samples; 0 if there are none. */
export function percentiles(samples: Float64Array): Omit<Latencies, 'maxUs'> {
  const sorted = samples.toSorted()
  const at = (quantile: number) => rounded(sorted[Math.max(0, Math.ceil(quantile * sorted.length) - 1)] ?? 0)
  return { p50Us: at(0.5), p99Us: at(0.99), p999Us: at(0.999) }
}

const rounded = (microseconds: number) => Number(microseconds.toFixed(2))
