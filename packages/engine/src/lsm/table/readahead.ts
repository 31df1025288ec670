import type { ReadFile } from '../../io/storage.js'

/** Size of a scan's first read from a table. */
export const firstReadaheadBytes = 32 << 10
/** Size up to which the reads of a scan grow. */
export const readaheadBytes = 256 << 10

/** A range `[from, to)` of file offsets. */
export interface FileRange {
  readonly from: number
  readonly to: number
}

export const covers = (range: FileRange, from: number, to: number): boolean => from >= range.from && to <= range.to

/**
 * Chooses the ranges that one cursor reads from a table. Those of a scan start small and double, so that it reads in
 * proportion to its progress. They start small again after a seek.
 */
export class Readahead implements FileRange {
  from = 0
  to = 0
  /** The range that a long scan reads next. */
  #following: FileRange | undefined
  #firstBytes: number
  #bytes = 0

  /** With a `firstBytes` of 0, the ranges cover only what is asked for. */
  constructor(firstBytes: number) {
    this.#firstBytes = firstBytes
  }

  /** Moves to a range that covers `[from, to)`, and extends beyond it in the scan's direction, within `bounds`. */
  advance(from: number, to: number, bounds: FileRange, backward: boolean): void {
    const isAdjacent = from <= this.to && to >= this.from
    const bytes = isAdjacent ? Math.min(2 * this.#bytes, readaheadBytes) : this.#firstBytes
    this.#bytes = bytes
    this.from = backward ? Math.max(bounds.from, Math.min(from, to - bytes)) : from
    this.to = backward ? to : Math.min(bounds.to, Math.max(to, from + bytes))
    this.#following = undefined
    if (bytes < readaheadBytes) return
    const following = backward
      ? { from: Math.max(bounds.from, this.from - bytes), to: this.from }
      : { from: this.to, to: Math.min(bounds.to, this.to + bytes) }
    if (following.from < following.to) this.#following = following
  }

  /** In a long scan, asks the kernel to read the following range while the current one is used. */
  requestFollowing(file: Pick<ReadFile, 'advise'>): void {
    const range = this.#following
    if (range !== undefined) file.advise(range.from, range.to - range.from, 'will-need')
  }

  /** Makes all further ranges cover only what is asked for. */
  stop(): void {
    this.#firstBytes = 0
    this.#bytes = 0
  }
}
