import { Buffer } from 'node:buffer'
import { endianness } from 'node:os'
import { areAddressesScarce } from '../io/address-limit.js'
import { kernelBase64 } from './kernel-code.js'

/** Declared here because Node's type definitions do not include `WebAssembly`. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object
  Instance: new (module: object, imports: { host: KernelHost }) => { exports: KernelCode }
  RuntimeError: new () => Error
}

type Bit = 0 | 1

/** The exports of the WebAssembly module. Each function is documented in its source, in packages/engine/kernel. */
export interface KernelCode {
  readonly memory: { readonly buffer: ArrayBuffer }
  allocate(bytes: number): number
  reset(): void
  /** Returns the CRC-32 as a signed 32-bit integer. */
  crc32(at: number, length: number, seed: number): number
  isWellFormed(block: number, length: number): Bit
  decompress(
    dictionary: number,
    dictionaryBytes: number,
    stored: number,
    storedBytes: number,
    target: number,
    size: number,
  ): Bit
  checkFrames(start: number, length: number, position: number, salt: number, found: number): number
  beginVersions(snapshots: number, count: number, nowMs: number, droppableTo: number): void
  addDeletedRange(
    lower: number,
    lowerBytes: number,
    upper: number,
    upperBytes: number,
    sequences: number,
    count: number,
  ): void
  beginOutput(blockBytes: number, bits: number, lz4: boolean, lower: number, upper: number, boundBytes: number): void
  setCut(key: number, keyBytes: number): void
  setDictionary(at: number, length: number, id: number): void
  buildFilter(at: number, length: number, probes: number): void
  endOutput(): void
  beginMerge(runs: number, lower: number, lowerBytes: number, upper: number, upperBytes: number): void
  addRun(run: number): void
  setTable(baseStamp: number, sequenceShift: number, dictionary: number, dictionaryBytes: number, id: number): void
  setBlocks(at: number, length: number): void
  merge(records: number): Bit
  beginSort(count: number): number
  tiedGroups(): number
  sortGroups(): number
  addSegmentRecords(start: number, length: number): void
  addBatchRecords(start: number, length: number): number
}

/**
 * The JavaScript callbacks that the WebAssembly module imports. Pointer arguments are addresses in its memory.
 * Callbacks that return a number return how many more bytes fit into the current output table.
 */
export interface KernelHost {
  /**
   * Supplies the next blocks of an input run by calling `setBlocks`, preceded by `setTable` if they belong to a new
   * table. Returns false at the end of the run.
   */
  readBlocks(run: number): boolean
  /** Throws an error for the corrupt or invalid record whose key is at address `at`. `fault` is the error code. */
  refuse(run: number, at: number, fault: number): never
  /** Starts an output table with the given first key, and passes the key at which that table must end to `setCut`. */
  beginTable(key: number, keyBytes: number): number
  /**
   * Chooses the table's compression dictionary and passes it to `setDictionary`. `values` points to the address and
   * length of each sampled value.
   */
  chooseDictionary(values: number, count: number, isFull: Bit): number
  /**
   * Reports records that have an expiry. `expiries` points to two doubles per record: the expiry time and the key hash.
   */
  noteExpiries(expiries: number, count: number): void
  /**
   * Announces that the next block omits a large value, which the JavaScript side must append. `at` is the address that
   * the value would have if it had been copied into WebAssembly memory with its key.
   */
  noteLongValue(run: number, at: number, size: number): void
  writeBlock(at: number, length: number, separator: number, separatorBytes: number, continues: Bit): number
  /**
   * Finishes the current output table. `next` is the address of the next table's first key, or 0 for the last table.
   */
  endTable(counts: number, lastKey: number, lastKeyBytes: number, next: number, nextBytes: number): void
}

/**
 * An instance of the WebAssembly kernel, which runs the per-record loops of flushes, compactions, ingests and log
 * replay, and decompresses large values. See docs/internals/engine/kernel.md.
 *
 * Each thread caches one instance. Callers borrow it through `withKernel`, which frees all earlier allocations.
 */
export class Kernel {
  readonly code: KernelCode
  /** Receives the WebAssembly module's callbacks during the current job. */
  host: KernelHost | undefined
  #bytes: Uint8Array = new Uint8Array(0)
  #view: DataView = new DataView(this.#bytes.buffer)

  constructor(module: object) {
    const host: KernelHost = {
      readBlocks: (...args) => this.host!.readBlocks(...args),
      refuse: (...args) => this.host!.refuse(...args),
      beginTable: (...args) => this.host!.beginTable(...args),
      chooseDictionary: (...args) => this.host!.chooseDictionary(...args),
      noteExpiries: (...args) => this.host!.noteExpiries(...args),
      noteLongValue: (...args) => this.host!.noteLongValue(...args),
      writeBlock: (...args) => this.host!.writeBlock(...args),
      endTable: (...args) => this.host!.endTable(...args),
    }
    this.code = new WebAssembly.Instance(module, { host }).exports
  }

  /**
   * The WebAssembly instance's entire memory. Read this property again after any call that may allocate, because
   * growing the memory detaches the array.
   */
  get bytes(): Uint8Array {
    if (this.#bytes.length === 0) this.#refreshViews()
    return this.#bytes
  }

  /** A `DataView` of the WebAssembly instance's entire memory. Like `bytes`, it is detached when the memory grows. */
  get view(): DataView {
    if (this.#bytes.length === 0) this.#refreshViews()
    return this.#view
  }

  #refreshViews(): void {
    this.#bytes = new Uint8Array(this.code.memory.buffer)
    this.#view = new DataView(this.code.memory.buffer)
  }

  /**
   * Copies an array into newly allocated WebAssembly memory. Returns its address and element count, or `[0, 0]` for
   * `undefined`.
   */
  copyIn(array: Uint8Array | Float64Array | undefined): [at: number, length: number] {
    if (array === undefined) return [0, 0]
    const at = this.code.allocate(array.byteLength)
    this.bytes.set(new Uint8Array(array.buffer, array.byteOffset, array.byteLength), at)
    return [at, array.length]
  }

  copyOut(at: number, length: number): Uint8Array {
    return this.bytes.slice(at, at + length)
  }
}

/** A reusable buffer in WebAssembly memory, which is reallocated when it is too small. */
export class KernelBuffer {
  readonly #kernel: Kernel
  #at = 0
  #length = -1

  constructor(kernel: Kernel) {
    this.#kernel = kernel
  }

  /** Returns the address of at least `length` bytes. A reallocation does not preserve the contents. */
  reserve(length: number): number {
    if (length > this.#length) {
      this.#length = Math.max(length, 2 * this.#length)
      this.#at = this.#kernel.code.allocate(this.#length)
    }
    return this.#at
  }
}

/** Maximum memory size of an instance that is cached for the next job. WebAssembly memory never shrinks. */
const cachedBytesMax = 128 << 20

let compiled: object | undefined
let cachedKernel: Kernel | undefined
let cannotStart: boolean | undefined

function start(): Kernel | undefined {
  cannotStart ??= endianness() !== 'LE' || areAddressesScarce()
  if (cannotStart) return undefined
  try {
    compiled ??= new WebAssembly.Module(Buffer.from(kernelBase64, 'base64'))
    return new Kernel(compiled)
  } catch {
    // WebAssembly is unavailable, for example with `node --jitless` or on a CPU without SIMD.
    cannotStart = true
    return undefined
  }
}

/**
 * Drops this thread's cached WebAssembly instance, so that the garbage collector can free its memory. The compiled
 * module is kept.
 */
export function dropKernel(): void {
  cachedKernel = undefined
}

/**
 * Runs `work` with this thread's WebAssembly instance. Returns `undefined` if the instance cannot start or traps, for
 * example when it runs out of memory. The caller must then fall back to JavaScript.
 */
export function withKernel<T>(work: (kernel: Kernel) => T): T | undefined {
  const kernel = cachedKernel ?? start()
  if (kernel === undefined) return undefined
  cachedKernel = undefined
  let hasTrapped = false
  try {
    kernel.code.reset()
    return work(kernel)
  } catch (error) {
    hasTrapped = error instanceof WebAssembly.RuntimeError
    if (hasTrapped) return undefined
    throw error
  } finally {
    kernel.host = undefined
    if (!hasTrapped && kernel.bytes.length <= cachedBytesMax) cachedKernel = kernel
  }
}
