import { CorruptionError } from '../../errors/errors.js'
import { type Kernel, KernelBuffer } from '../../kernel/kernel.js'
import { RecordView } from '../../log/record.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import type { Compaction } from '../compaction/compaction-run.js'
import { blockHeaderBytes, decodeRecord, offsetAt } from '../table/block-layout.js'
import { type BlockRef, newBlockRef } from '../table/block-memory.js'
import { BlockScratch } from '../table/table-blocks.js'
import { largeValueBytesMin } from '../table/table-builder.js'
import { damagedBlockOf, type TableContents } from '../table/table-cursor.js'

/**
 * Number of table bytes that a compaction copies into WebAssembly memory at a time. Each sorted input run has a buffer
 * of this size, and all those buffers together should fit into the L2 cache.
 */
const windowBytes = 64 << 10

/**
 * Copies consecutive blocks, starting at block `first`, into WebAssembly memory. Stops before a corrupt block or at
 * `windowBytes`, and returns the number of the block at which it stopped.
 *
 * If it returns `first`, that block is corrupt or larger than `windowBytes`. The caller then reads the block in
 * JavaScript, which reports any corruption in detail.
 */
function copyWindow(
  kernel: Kernel,
  { blocks, index }: TableContents,
  first: number,
  at: number,
  scratch: BlockScratch,
): number {
  const windowEnd = blocks.offsetOf(first) + windowBytes
  let end = first
  while (end < index.blocks && blocks.offsetOf(end + 1) <= windowEnd) end++
  return end === first ? first : blocks.copyToKernel(first, end, kernel, at, scratch)
}

/**
 * Verifies every block of a table in the WebAssembly kernel, and throws `CorruptionError` on failure. Before each read,
 * `beforeRead` receives the file offset up to which that read may extend.
 */
export function checkInKernel(
  kernel: Kernel,
  table: TableContents,
  buffer: KernelBuffer,
  beforeRead?: (end: number) => void,
): void {
  const scratch = new BlockScratch('random')
  for (let block = 0; block < table.index.blocks;) {
    yieldCpu()
    beforeRead?.(table.blocks.offsetOf(block + 1) + windowBytes)
    const end = copyWindow(kernel, table, block, buffer.reserve(windowBytes), scratch)
    if (end > block) block = end
    else table.blocks.readUncached(block++, newBlockRef(), scratch, false)
  }
}

/**
 * One input of a compaction in the WebAssembly kernel: a sorted run of non-overlapping tables. Only fully verified
 * blocks are passed to the merge.
 */
export class TableRun {
  readonly #kernel: Kernel
  readonly #compaction: Compaction
  readonly #tables: Iterator<TableContents, undefined>
  readonly #dictionaryId: (dictionary: Uint8Array) => number
  readonly #window: KernelBuffer
  readonly #dictionary: KernelBuffer
  /**
   * The last block that `#copySingleBlock` has read. That method handles the blocks that are too large or too damaged
   * to be copied into WebAssembly memory in bulk.
   */
  readonly #blockRef = newBlockRef()
  #table: TableContents | undefined
  #scratch!: BlockScratch
  /**
   * The current table's blocks from `#first` up to, but excluding, `#end` are in WebAssembly memory, starting at
   * address `#at`.
   */
  #first = 0
  #end = 0
  #at = 0

  constructor(
    kernel: Kernel,
    compaction: Compaction,
    tables: readonly TableContents[],
    dictionaryId: (dictionary: Uint8Array) => number,
  ) {
    this.#kernel = kernel
    this.#compaction = compaction
    this.#tables = tables.values()
    this.#dictionaryId = dictionaryId
    this.#window = new KernelBuffer(kernel)
    this.#dictionary = new KernelBuffer(kernel)
  }

  readBlocks(): boolean {
    this.#compaction.throwIfAborted()
    yieldCpu()
    while (this.#end < (this.#table?.index.blocks ?? 0) || this.#enterNextTable()) {
      const table = this.#table!
      this.#first = this.#end
      this.#at = this.#window.reserve(windowBytes)
      this.#end = copyWindow(this.#kernel, table, this.#first, this.#at, this.#scratch)
      if (this.#end === this.#first && !this.#copySingleBlock(table, this.#end++)) continue
      this.#kernel.code.setBlocks(this.#at, table.blocks.offsetOf(this.#end) - table.blocks.offsetOf(this.#first))
      return true
    }
    return false
  }

  #enterNextTable(): boolean {
    const table = this.#tables.next().value
    if (table === undefined) return false
    const { from } = this.#compaction.job
    const { dictionary, properties } = table.sections
    const at = this.#dictionary.reserve(dictionary.length)
    const { bytes, code } = this.#kernel
    bytes.set(dictionary, at)
    code.setTable(properties.baseStamp, table.sequenceShift, at, dictionary.length, this.#dictionaryId(dictionary))
    this.#table = table
    this.#scratch = new BlockScratch('once')
    this.#end = from === undefined ? 0 : table.index.locate(from, 0, from.length)
    return true
  }

  /**
   * Reads one block in JavaScript and copies it into WebAssembly memory. Returns false if the block is corrupt but may
   * be skipped.
   */
  #copySingleBlock(table: TableContents, block: number): boolean {
    const blockRef = this.#blockRef
    try {
      table.blocks.readUncached(block, blockRef, this.#scratch, false)
    } catch (error) {
      if (error instanceof CorruptionError && this.#compaction.maySkipDamaged(damagedBlockOf(table, block)))
        return false
      throw error
    }
    const copied = blockRef.bytes.subarray(blockRef.start, endWithoutLongValue(blockRef))
    this.#at = this.#window.reserve(copied.length)
    this.#kernel.bytes.set(copied, this.#at)
    return true
  }

  longValue(at: number, size: number): Uint8Array {
    const start = this.#blockRef.start + at - this.#at
    return this.#blockRef.bytes.subarray(start, start + size)
  }

  damaged(at: number, reason: string): CorruptionError {
    const { blocks } = this.#table!
    const offset = blocks.offsetOf(this.#first) + at - this.#at
    let block = this.#first
    while (blocks.offsetOf(block + 1) <= offset) block++
    return blocks.damaged(block, reason)
  }
}

/**
 * Returns the offset up to which a block is copied into WebAssembly memory. That is the block's end, unless its last
 * value has at least `largeValueBytesMin` bytes. Such a value is left out.
 */
function endWithoutLongValue({ bytes, view, start }: BlockRef): number {
  const count = view.getUint16(start, true)
  const last = new RecordView()
  decodeRecord(
    bytes,
    start + offsetAt(bytes, start + blockHeaderBytes + count, bytes[start + 2]!, count - 1),
    0,
    0,
    last,
  )
  return last.valueEnd - last.valueStart >= largeValueBytesMin ? last.valueStart : last.valueEnd
}
