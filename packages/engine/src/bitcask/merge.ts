import { slotCount } from '../bytes/key-slot.js'
import type { MovedRecords } from './bitcask-jobs.js'
import type { DataFile } from './data-file.js'
import type { Keydir } from './keydir/keydir.js'

/**
 * Limits on the keydir entries that one `Merge.step` call handles: while it collects the live records, and while it
 * points entries at their copies. Either kind of call takes one or two milliseconds.
 */
const collectedPerStep = 10_000
const movedPerStep = 4000

/**
 * The caller's next action after `Merge.step`:
 * - `step`: call `step` again.
 * - `copy`: the inputs' live records are collected. Copy them to new files, then call `beginRepointing`.
 * - `release`: the keydir no longer points at the inputs. Close them.
 */
export type MergeAction = 'step' | 'copy' | 'release'

/**
 * The main-thread part of a merge, which `BitcaskBackground` runs in steps short enough to fit between writes.
 *
 * It first collects the offsets of the inputs' live records from the keydir. After a job has copied those records, it
 * points their entries at the copies. An entry that no longer points at an input is left alone, because its key was
 * written or deleted in the meantime.
 */
export class Merge {
  readonly inputs: readonly DataFile[]
  readonly #keydir: Keydir
  /** The offsets of the live records found so far in each input file, indexed by the file's `index`. */
  readonly #live: (OffsetList | undefined)[] = []
  /** The next Redis hash slot whose keydir entries are scanned for live records. */
  #slot = 0
  #copies: { moved: MovedRecords; written: readonly DataFile[]; next: number } | undefined

  constructor(inputs: readonly DataFile[], keydir: Keydir) {
    this.inputs = inputs
    this.#keydir = keydir
    for (const { index } of inputs) this.#live[index] = new OffsetList()
  }

  /**
   * Does the next small piece of the merge's keydir work. Do not call it inside an atomic batch, because rolling back
   * the batch would undo the merge's keydir changes.
   */
  step(): MergeAction {
    return this.#copies === undefined ? this.#collect() : this.#repoint(this.#copies)
  }

  #collect(): MergeAction {
    for (let seen = 0; seen < collectedPerStep;) {
      const slot = this.#keydir.nextSlot(this.#slot, 1, 0)
      this.#slot = slot + 1
      if (slot >= slotCount) return 'copy'
      seen += this.#keydir.visit(slot, this.#collectOne)
    }
    return 'step'
  }

  readonly #collectOne = (file: number, offset: number): void => this.#live[file]?.add(offset)

  /** Returns the offsets of an input's live records. Call it once per input. */
  takeLive({ index }: DataFile): Uint32Array[] {
    return this.#live[index]!.take()
  }

  /**
   * Starts the merge's second phase, in which `step` points keydir entries at the copied records. Call it once the
   * manifest lists the output files, `written`.
   */
  beginRepointing(moved: MovedRecords, written: readonly DataFile[]): void {
    this.#copies = { moved, written, next: 0 }
  }

  #repoint(copies: { moved: MovedRecords; written: readonly DataFile[]; next: number }): MergeAction {
    const { moved, written } = copies
    const end = Math.min(copies.next + movedPerStep, moved.slots.length)
    for (let i = copies.next; i < end; i++) this.#repointOne(moved, i, written)
    copies.next = end
    return end === moved.slots.length ? 'release' : 'step'
  }

  #repointOne(
    { slots, hashes, inputs, oldOffsets, outputs, offsets, sizes }: MovedRecords,
    i: number,
    written: readonly DataFile[],
  ): void {
    const keydir = this.#keydir
    const input = this.inputs[inputs[i]!]!
    let found = keydir.find(slots[i]!, hashes[i]!)
    while (found && !(keydir.file === input.index && keydir.offset === oldOffsets[i])) found = keydir.findNext()
    if (!found) return
    const output = outputs[i]!
    if (output < 0) keydir.remove()
    else {
      const file = written[output]!
      keydir.replace(file.index, offsets[i]!)
      file.liveBytes += sizes[i]!
    }
  }
}

/**
 * Maximum number of offsets per allocation. Zeroing the memory for all records of a file in one go would block the
 * event loop.
 */
const offsetsPerChunkMax = 1 << 15

/** A growable, unsorted list of record offsets in shared memory. The merge job sorts them on its own thread. */
class OffsetList {
  readonly #chunks: Uint32Array[] = []
  #last: Uint32Array = new Uint32Array(0)
  #length = 0

  add(offset: number): void {
    if (this.#length === this.#last.length) this.#grow()
    this.#last[this.#length++] = offset
  }

  #grow(): void {
    const length = Math.min(Math.max(2 * this.#last.length, 64), offsetsPerChunkMax)
    this.#last = new Uint32Array(new SharedArrayBuffer(4 * length))
    this.#chunks.push(this.#last)
    this.#length = 0
  }

  take(): Uint32Array[] {
    return this.#chunks.map((chunk) => (chunk === this.#last ? chunk.subarray(0, this.#length) : chunk))
  }
}
