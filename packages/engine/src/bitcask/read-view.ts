import { viewOf } from '../bytes/bytes.js'
import { brokenInvariant } from '../errors/invariant.js'
import type { SegmentBytes } from '../log/segment-record.js'
import type { ActiveFile } from './active-file.js'
import type { DataFile } from './data-file.js'
import type { FileTable } from './file-table.js'
import type { Keydir } from './keydir/keydir.js'

/**
 * The point-in-time state that a scan or snapshot reads: a snapshot of the keydir, plus references that keep the data
 * files open. Call `release` once after use, and once for each `retain`.
 *
 * A view that is opened inside an atomic batch copies the batch's records, because they may be rolled back and
 * overwritten.
 */
export class ReadView {
  readonly sequence: number
  readonly keydirView: number
  readonly #keydir: Keydir
  readonly #files: FileTable
  readonly #retained: readonly DataFile[]
  readonly #frame: { index: number; start: number; copy: SegmentBytes } | undefined
  #references = 1
  /** The buffer that holds the most recently loaded record. */
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = viewOf(this.bytes)

  constructor(keydir: Keydir, files: FileTable, active: ActiveFile, sequence: number) {
    this.sequence = sequence
    this.#keydir = keydir
    this.#files = files
    this.keydirView = keydir.openView()
    this.#retained = [...files].map((file) => file.retain())
    const start = active.openFrameStart
    if (start === 0) return
    const bytes = new Uint8Array(active.bytes.subarray(start, active.end))
    this.#frame = { index: active.data.index, start, copy: { bytes, view: viewOf(bytes) } }
  }

  /** Loads and verifies the record at `offset` of file `index`, and returns its position in `bytes`. */
  load(index: number, offset: number): number {
    const frame = this.#frame
    if (frame !== undefined && index === frame.index && offset >= frame.start) {
      this.bytes = frame.copy.bytes
      this.view = frame.copy.view
      return offset - frame.start
    }
    const file = this.#files.at(index)
    const position = file.loadVerified(offset)
    this.bytes = file.bytes
    this.view = file.view
    return position
  }

  retain(): this {
    this.#references++
    return this
  }

  release(): void {
    if (this.#references === 0) {
      this.#files.guard?.report(brokenInvariant('a read view must not be released more often than it was retained'))
      return
    }
    if (--this.#references > 0) return
    this.#keydir.closeView(this.keydirView)
    for (const file of this.#retained) this.#files.release(file)
  }
}
