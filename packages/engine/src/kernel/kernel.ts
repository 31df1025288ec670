import { Buffer } from 'node:buffer'
import { endianness } from 'node:os'
import { areAddressesScarce } from '../io/address-limit.js'
import { kernelBase64 } from './kernel-code.js'

/** Node's types do not have it. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object
  Instance: new (module: object, imports: { host: KernelHost }) => { exports: KernelCode }
  RuntimeError: new () => Error
}

type Bit = 0 | 1

/** What packages/engine/kernel exports. Each function is described there. */
export interface KernelCode {
  readonly memory: { readonly buffer: ArrayBuffer }
  allocate(bytes: number): number
  reset(): void
  /** The result is signed. */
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

/** What the kernel calls. Those that return a number tell how many bytes the table still has room for. */
export interface KernelHost {
  /** Answers with `setBlocks`, and before that with `setTable` if they are of another table. False: the run has ended. */
  readBlocks(run: number): boolean
  /** Throws: the record whose key is at `at` is damaged. */
  refuse(run: number, at: number, fault: number): never
  /** Answers with `setCut`. */
  beginTable(key: number, keyBytes: number): number
  /** Answers with `setDictionary`. `values` has the address and the length of each. */
  chooseDictionary(values: number, count: number, isFull: Bit): number
  /** Two doubles for each record that expires: the time, and the hash of its key. */
  noteExpiries(expiries: number, count: number): void
  /** The next block lacks its value. That would be at `at` if it had been copied with its key. */
  noteLongValue(run: number, at: number, size: number): void
  writeBlock(at: number, length: number, separator: number, separatorBytes: number, continues: Bit): number
  /** `next`: the first key of the next table, or 0. */
  endTable(counts: number, lastKey: number, lastKeyBytes: number, next: number, nextBytes: number): void
}

/** An instance of the WebAssembly kernel: docs/engine/kernel.md. */
export class Kernel {
  readonly code: KernelCode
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

  /** All of its memory. Ask again after a call that may allocate: when the memory grows, the array becomes empty. */
  get bytes(): Uint8Array {
    if (this.#bytes.length === 0) this.#refreshViews()
    return this.#bytes
  }

  /** As `bytes`. */
  get view(): DataView {
    if (this.#bytes.length === 0) this.#refreshViews()
    return this.#view
  }

  #refreshViews(): void {
    this.#bytes = new Uint8Array(this.code.memory.buffer)
    this.#view = new DataView(this.code.memory.buffer)
  }

  /** Copies an array into the kernel. Returns its address and its length, or zeros if there is none. */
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

/** Memory of a kernel that is used again, and replaced when it is too small. */
export class KernelBuffer {
  readonly #kernel: Kernel
  #at = 0
  #length = -1

  constructor(kernel: Kernel) {
    this.#kernel = kernel
  }

  /** Returns the address of so many bytes. */
  reserve(length: number): number {
    if (length > this.#length) {
      this.#length = Math.max(length, 2 * this.#length)
      this.#at = this.#kernel.code.allocate(this.#length)
    }
    return this.#at
  }
}

/** The memory of an instance never shrinks, so one with more than this is not kept for the next job. */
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
    // With `node --jitless`, say, or on a processor without SIMD.
    cannotStart = true
    return undefined
  }
}

/** Lets the garbage collector free the memory of this thread's kernel. Its compiled code stays. */
export function dropKernel(): void {
  cachedKernel = undefined
}

/**
 * Lends the kernel of this thread to `work`. `undefined`: it cannot start, or has trapped, as it does when it is out of
 * memory. Then the caller does the work in JavaScript.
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
