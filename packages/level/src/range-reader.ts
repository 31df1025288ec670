import { type Entry, type KeyRange, type Scan, type Snapshot, type Store, textOf, withoutHead } from '@caskade/engine'
import { kindOf, threadTurn } from '@caskade/engine/internal'
import { LevelError, toLevelError } from './level-error.js'
import { type Encoded, encodedKey, type LevelRange, rangeFrom, storedRange } from './level-range.js'
import type { LevelSnapshot } from './level-snapshot.js'
import { levelKey } from './stored-key.js'

type Format = 'utf8' | 'buffer' | 'view'

/** An iterator's options as abstract-level passes them to the implementation, with encoded bounds. */
export interface ReaderOptions extends LevelRange {
  reverse: boolean
  keys?: boolean
  values?: boolean
  keyEncoding: Format
  valueEncoding: Format
  snapshot?: LevelSnapshot
  signal?: AbortSignal
  highWaterMarkBytes?: number
}

/** Number of entries after which `all()` yields to the event loop. */
const entriesPerPage = 1000
const highWaterMarkBytesDefault = 16 << 10
interface ScanCursor extends Pick<Scan, 'prepareStep'> {
  readonly entries: Iterator<Entry, undefined>
}
const endedScan: ScanCursor = { entries: { next: () => ({ done: true, value: undefined }) } }

function inFormat(bytes: Uint8Array, format: Format): Encoded {
  if (format === 'utf8') return textOf(bytes, 0, bytes.length)
  if (format === 'view' || Buffer.isBuffer(bytes)) return bytes
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/**
 * Reads a key range from a snapshot, for the iterators in `level-iterators.ts`. `toItem` converts an entry to the
 * iterator's result.
 *
 * It owns the current scan, and also the snapshot unless the caller has supplied one. `next` and `nextv` return a
 * promise only if they must yield to the event loop first, or have an abort signal.
 */
export class RangeReader<Item> {
  readonly #store: Store
  readonly #options: ReaderOptions
  readonly #toItem: (key: Encoded | undefined, value: Encoded | undefined) => Item
  readonly #range: KeyRange
  readonly #snapshot: Snapshot
  readonly #keys: boolean
  readonly #values: boolean
  readonly #highWaterMarkBytes: number
  #scan: ScanCursor | undefined

  constructor(
    store: Store,
    options: ReaderOptions,
    toItem: (key: Encoded | undefined, value: Encoded | undefined) => Item,
  ) {
    this.#store = store
    this.#options = options
    this.#toItem = toItem
    this.#keys = options.keys !== false
    this.#values = options.values !== false
    this.#highWaterMarkBytes = options.highWaterMarkBytes ?? highWaterMarkBytesDefault
    this.#range = storedRange(options)
    // Always read from a snapshot, so that the new scan after a seek sees the same state.
    this.#snapshot = options.snapshot?.snapshot ?? store.snapshot()
  }

  next(): Item | undefined | Promise<Item | undefined> {
    const turn = threadTurn.spend(1)
    return this.#isImmediate(turn) ? this.#readOne() : this.#readAsync(turn, () => this.#readOne())
  }

  nextv(size: number): Item[] | Promise<Item[]> {
    const turn = threadTurn.spend(Math.min(size, entriesPerPage))
    const page = () => this.#readPage(size, this.#highWaterMarkBytes)
    return this.#isImmediate(turn) ? page() : this.#readAsync(turn, page)
  }

  /** Reads all remaining entries, up to `limit`. */
  async all(limit: number): Promise<Item[]> {
    const items: Item[] = []
    for (;;) {
      const size = Math.min(entriesPerPage, limit - items.length)
      const page = await this.#readAsync(threadTurn.spend(size), () => this.#readPage(size, Number.POSITIVE_INFINITY))
      for (const item of page) items.push(item)
      if (page.length < entriesPerPage) return items
    }
  }

  #isImmediate(turn: Promise<void> | undefined): turn is undefined {
    return turn === undefined && this.#options.signal === undefined && this.#prepareStep()
  }

  /**
   * Yields to the event loop as needed, then reads. With a signal, every read takes this path, so that it can be
   * aborted.
   */
  async #readAsync<T>(turn: Promise<void> | undefined, read: () => T): Promise<T> {
    await turn
    while (!this.#options.signal?.aborted && !this.#prepareStep()) await threadTurn.spend(Number.POSITIVE_INFINITY)
    if (this.#options.signal?.aborted) throw abortError(this.#options.signal.reason)
    return read()
  }

  seek(target: Encoded): void {
    this.#scan?.entries.return?.()
    const { reverse } = this.#options
    const rest = rangeFrom(this.#range, encodedKey(target), reverse)
    this.#scan = rest === undefined ? endedScan : this.#scanOf(rest)
  }

  close(): void {
    this.#scan?.entries.return?.()
    this.#scan = endedScan
    if (this.#options.snapshot === undefined) this.#snapshot.close()
  }

  #scanOf(range: KeyRange): ScanCursor {
    const { reverse } = this.#options
    const scan = this.#store.scan({ ...range, reverse, keysOnly: !this.#values, snapshot: this.#snapshot })
    return { ...scan, entries: scan[Symbol.iterator]() }
  }

  #readOne(): Item | undefined {
    const step = this.#step()
    return step.done ? undefined : this.#item(step.value)
  }

  /** Reads up to `size` entries, but stops after the entry that takes their total size above `bytesMax`. */
  #readPage(size: number, bytesMax: number): Item[] {
    const items: Item[] = []
    let bytes = 0
    while (items.length < size) {
      const step = this.#step()
      if (step.done) break
      const { key, value } = step.value
      items.push(this.#item(step.value))
      bytes += (this.#keys ? key.length : 0) + value.length
      if (bytes > bytesMax) break
    }
    return items
  }

  #step(): IteratorResult<Entry, undefined> {
    try {
      this.#scan ??= this.#scanOf(this.#range)
      let step = this.#scan.entries.next()
      while (step.value !== undefined && kindOf(step.value.tag) === 'page') step = this.#scan.entries.next()
      return step
    } catch (error) {
      throw toLevelError(error)
    }
  }

  #prepareStep(): boolean {
    try {
      this.#scan ??= this.#scanOf(this.#range)
      return this.#scan.prepareStep?.() ?? true
    } catch (error) {
      throw toLevelError(error)
    }
  }

  #item(entry: Entry): Item {
    const { key, value } = withoutHead(entry)
    const { keyEncoding, valueEncoding } = this.#options
    return this.#toItem(
      this.#keys ? inFormat(levelKey(key), keyEncoding) : undefined,
      this.#values ? inFormat(value, valueEncoding) : undefined,
    )
  }
}

function abortError(cause: unknown): LevelError {
  const error = new LevelError('LEVEL_ABORTED', 'Operation has been aborted', { cause })
  // Use the name that web APIs give to abort errors.
  Object.defineProperty(error, 'name', { value: 'AbortError' })
  return error
}
