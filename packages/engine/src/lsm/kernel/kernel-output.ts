import { type Kernel, KernelBuffer, type KernelHost } from '../../kernel/kernel.js'
import { derivedKeys } from '../../keys/hidden-key-format.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import type { OpenTable, TableOutput } from '../compaction/table-output.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import { filterBytes } from '../table/bloom-filter.js'
import { TableFile } from '../table/table-file.js'
import type { TableOptions } from '../table/table-format.js'
import { chooseDictionary } from '../table/value-dictionary.js'
import { checkInKernel } from './table-run.js'

/**
 * One sorted input of a job in the WebAssembly kernel. `readBlocks` supplies more records, `longValue` returns a large
 * value that was not copied into WebAssembly memory, and `damaged` creates the error for an invalid record. For the
 * arguments, see `readBlocks`, `noteLongValue` and `refuse` in `KernelHost`.
 */
export interface KernelInput {
  readBlocks(): boolean
  longValue(at: number, size: number): Uint8Array
  damaged(at: number, reason: string): Error
}

/** The inputs that decide which record versions a flush or compaction in the WebAssembly kernel keeps. */
export interface VersionRules {
  readonly snapshots: readonly number[]
  readonly rangeTombstones: RangeTombstones
  /** The time against which expiry is evaluated. With 0, nothing has expired. */
  readonly now: number
  /** Tombstones and expired records with a sequence up to this value are dropped. */
  readonly droppableSequenceMax: number
}

/** Error messages, indexed by the fault codes in packages/engine/kernel/host.ts. */
const faults = [
  'a record is out of order',
  'a field of a record is beyond its limit',
  'a compressed value is malformed',
]
/**
 * The table properties that the kernel reports, in the order of packages/engine/kernel/table-counts.ts. They are
 * followed by `olderVersions` and `derivedKeys`.
 */
const countFields = [
  'entries',
  'tombstones',
  'smallestSequence',
  'largestSequence',
  'keyBytes',
  'valueBytes',
  'soonestExpiry',
  'baseStamp',
] as const

/**
 * Implements the WebAssembly kernel's callbacks for one flush, compaction or ingest job. It forwards requests for
 * records to `inputs`, and writes the blocks that the kernel encodes to the tables of a `TableOutput`. The constructor
 * registers the instance with the kernel.
 */
export class KernelOutput implements KernelHost {
  /**
   * The job's inputs, one per sorted run. The WebAssembly kernel's callbacks identify a run by its index in this array.
   */
  readonly inputs: KernelInput[] = []
  readonly #kernel: Kernel
  readonly #output: TableOutput
  readonly #options: TableOptions
  readonly #buffer: KernelBuffer
  readonly #dictionaryIds = new Map<Uint8Array, number>()
  #table!: OpenTable
  #file!: TableFile
  #dictionary: Uint8Array | undefined
  #longValue: Uint8Array | undefined

  constructor(kernel: Kernel, output: TableOutput, options: TableOptions, rules: VersionRules) {
    this.#kernel = kernel
    this.#output = output
    this.#options = options
    this.#buffer = new KernelBuffer(kernel)
    kernel.host = this
    const { code } = kernel
    code.beginVersions(...kernel.copyIn(Float64Array.from(rules.snapshots)), rules.now, rules.droppableSequenceMax)
    for (const { lower, upper, sequences } of rules.rangeTombstones.fragments.toReversed()) {
      const ascending = Float64Array.from(sequences).reverse()
      code.addDeletedRange(...kernel.copyIn(lower), ...kernel.copyIn(upper), ...kernel.copyIn(ascending))
    }
    const { blockBytes, bloomBitsPerKey, compression } = options
    const [derived] = kernel.copyIn(derivedKeys.gte)
    code.beginOutput(blockBytes, bloomBitsPerKey, compression === 'lz4', derived, ...kernel.copyIn(derivedKeys.lt))
  }

  /** Returns a nonzero id for a dictionary. The same array always gets the same id. */
  dictionaryId(dictionary: Uint8Array): number {
    const ids = this.#dictionaryIds
    if (!ids.has(dictionary)) ids.set(dictionary, ids.size + 1)
    return ids.get(dictionary)!
  }

  readBlocks(run: number): boolean {
    return this.inputs[run]!.readBlocks()
  }

  refuse(run: number, at: number, fault: number): never {
    throw this.inputs[run]!.damaged(at, faults[fault]!)
  }

  beginTable(key: number, keyBytes: number): number {
    const firstKey = this.#kernel.copyOut(key, keyBytes)
    this.#table = this.#output.beginTable(firstKey)
    this.#kernel.code.setCut(...this.#kernel.copyIn(this.#table.splitKey))
    this.#file = new TableFile(this.#table.file, this.#table.number, this.#options)
    this.#file.properties.smallestKey = firstKey
    return this.#bytesLeft
  }

  get #bytesLeft(): number {
    return this.#table.bytesMax - this.#file.estimatedBytes
  }

  chooseDictionary(valueRefs: number, count: number, isFull: number): number {
    const { bytes, view, code } = this.#kernel
    const values = Array.from({ length: count }, (_, i) => {
      const start = view.getUint32(valueRefs + 8 * i, true)
      return bytes.subarray(start, start + view.getUint32(valueRefs + 8 * i + 4, true))
    })
    const dictionary = chooseDictionary(values, isFull ? this.#table.dictionaries : [])
    const at = this.#buffer.reserve(dictionary.length)
    this.#kernel.bytes.set(dictionary, at)
    code.setDictionary(at, dictionary.length, this.dictionaryId(dictionary))
    this.#dictionary = dictionary
    this.#file.addDictionary(dictionary)
    return this.#bytesLeft
  }

  noteExpiries(expiries: number, count: number): void {
    const { view } = this.#kernel
    const { expiry } = this.#table
    for (let at = expiries; at < expiries + 16 * count; at += 16)
      expiry.add(view.getFloat64(at, true), view.getFloat64(at + 8, true))
  }

  noteLongValue(run: number, at: number, size: number): void {
    this.#longValue = this.inputs[run]!.longValue(at, size)
  }

  writeBlock(at: number, length: number, separatorAt: number, separatorBytes: number, continues: number): number {
    const kernel = this.#kernel
    const file = this.#file
    const block = kernel.bytes.subarray(at, at + length)
    const separator = kernel.bytes.subarray(separatorAt, separatorAt + separatorBytes)
    if (this.#longValue !== undefined) file.addLongBlock(block, this.#longValue, separator, continues === 1)
    else file.addBlock(block, separator, continues === 1, kernel.code.crc32(at, length, file.blockSeed))
    this.#longValue = undefined
    yieldCpu()
    return this.#bytesLeft
  }

  endTable(counts: number, lastKey: number, lastKeyBytes: number, next: number, nextBytes: number): void {
    const kernel = this.#kernel
    const { properties } = this.#file
    const countAt = (i: number): number => kernel.view.getFloat64(counts + 8 * i, true)
    for (const [i, name] of countFields.entries()) properties[name] = countAt(i)
    properties.largestKey = kernel.copyOut(lastKey, lastKeyBytes)
    const olderVersions = countAt(countFields.length)
    this.#output.endTable(
      {
        dictionary: this.#dictionary,
        olderVersions,
        derivedKeys: countAt(countFields.length + 1),
        finish: (rangeTombstones) =>
          this.#file.finish(this.#filter(properties.entries - olderVersions), rangeTombstones),
        check: (reader) => checkInKernel(kernel, reader.contents, this.#buffer),
      },
      next === 0 ? undefined : kernel.copyOut(next, nextBytes),
    )
  }

  #filter(keys: number): Uint8Array {
    const { bloomBitsPerKey } = this.#options
    if (bloomBitsPerKey === 0) return new Uint8Array(0)
    const length = filterBytes(keys, bloomBitsPerKey)
    const at = this.#buffer.reserve(length)
    this.#kernel.code.buildFilter(at, length, this.#file.properties.filterProbes)
    return this.#kernel.bytes.subarray(at, at + length)
  }
}
