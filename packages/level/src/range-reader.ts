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

const highWaterMarkBytesDefault = 16 << 10
interface ScanCursor extends Pick<Scan, 'loadStep'> {
  readonly entries: Iterator<Entry, undefined>
}
const endedScan: ScanCursor = { entries: { next: () => ({ done: true, value: undefined }) } }

/** The result of one read. It is complete with `size` items, or after the entry that makes `bytesLeft` negative. */
interface Page<Item> {
  readonly items: Item[]
  readonly size: number
  bytesLeft: number
}

const newPage = <Item>(size: number, bytesMax: number): Page<Item> => ({
  items: [],
  size,
  bytesLeft: Math.max(0, bytesMax),
})

function inFormat(bytes: Uint8Array, format: Format): Encoded {
  if (format === 'utf8') return textOf(bytes, 0, bytes.length)
  if (format === 'view' || Buffer.isBuffer(bytes)) return bytes
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/**
 * Reads a key range from a snapshot, for the iterators in `level-iterators.ts`. `toItem` converts an entry to the
 * iterator's result.
 *
 * It owns the current scan, and also the snapshot unless the caller has supplied one. Its reads return a
 * promise only if they must wait for the disk or yield to the event loop, or have an abort signal.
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
    if (turn === undefined && this.#options.signal === undefined && this.#loadStep() === true) return this.#readOne()
    return this.#readAsync(turn, newPage<Item>(1, 0)).then(([item]) => item)
  }

  nextv(size: number): Item[] | Promise<Item[]> {
    return this.#read(newPage(size, this.#highWaterMarkBytes))
  }

  /** Reads all remaining entries, up to `limit`. */
  all(limit: number): Item[] | Promise<Item[]> {
    return this.#read(newPage(limit, Number.POSITIVE_INFINITY))
  }

  #read(page: Page<Item>): Item[] | Promise<Item[]> {
    const turn = threadTurn.spend(1)
    if (this.#options.signal !== undefined) return this.#readAsync(turn, page)
    const wait = turn ?? this.#fill(page)
    return wait === undefined ? page.items : this.#readAsync(wait, page)
  }

  /** Awaits `first`, and fills a page. With a signal, every read takes this path, so that it can be aborted. */
  async #readAsync(first: Promise<void> | undefined, page: Page<Item>): Promise<Item[]> {
    let wait = first
    do {
      await wait
      if (this.#options.signal?.aborted) throw abortError(this.#options.signal.reason)
      wait = this.#fill(page)
    } while (wait !== undefined)
    return page.items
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

  /** Reads the entry for which `#loadStep` has returned true. */
  #readOne(): Item | undefined {
    const entry = this.#nextEntry()
    return entry && this.#item(entry)
  }

  /** Adds entries until the page is complete. Returns a promise if it must first wait for the disk or for a turn. */
  #fill(page: Page<Item>): Promise<void> | undefined {
    const { items } = page
    while (items.length < page.size && page.bytesLeft >= 0) {
      const isReady = this.#loadStep()
      if (isReady !== true) return isReady || threadTurn.spend(Number.POSITIVE_INFINITY)
      const entry = this.#nextEntry()
      if (entry === undefined) break
      items.push(this.#item(entry))
      page.bytesLeft -= (this.#keys ? entry.key.length : 0) + entry.value.length
      const turn = threadTurn.spend(1)
      if (turn !== undefined) return turn
    }
    return undefined
  }

  #nextEntry(): Entry | undefined {
    try {
      const { entries } = this.#scan!
      let step = entries.next()
      while (step.value !== undefined && kindOf(step.value.tag) === 'page') step = entries.next()
      return step.value
    } catch (error) {
      throw toLevelError(error)
    }
  }

  #loadStep(): boolean | Promise<void> {
    try {
      this.#scan ??= this.#scanOf(this.#range)
      return this.#scan.loadStep?.() ?? true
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
