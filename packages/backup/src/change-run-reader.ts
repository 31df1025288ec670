import { Buffer } from 'node:buffer'
import { type FileHandle, open, rm } from 'node:fs/promises'
import { lengthBytes, openRunBlock, rangesOfRunStart } from './change-run-format.js'
import { BackupError } from './errors.js'
import { type DeletedRange, type MergeWindow, rangesWithin } from './record-merge.js'
import { SortedStreams } from './sorted-streams.js'
import type { DumpPage } from './source.js'

/**
 * Reads several sorted run files of changes in parallel, and cuts them into key ranges that can be merged independently
 * (`MergeWindow`), with one layer per run.
 */
export class ChangeRunReader implements AsyncDisposable {
  /** The range tombstones of each sorted run file. */
  readonly ranges: DeletedRange[][] = []
  bytes = 0
  bytesRead = 0
  readonly #files: FileHandle[] = []
  #streams: SortedStreams | undefined

  /** Opens the run files, given oldest first, and skips keys up to `after`. Call it only once. */
  async open(paths: readonly string[], key: Uint8Array, after: Uint8Array): Promise<void> {
    const reads: (() => Promise<DumpPage>)[] = []
    for (const path of paths) {
      const read = await this.#openFile(path, key)
      this.ranges.push(rangesOfRunStart(await read()))
      reads.push(read)
    }
    this.#streams = new SortedStreams(reads, after)
  }

  async #openFile(path: string, key: Uint8Array): Promise<() => Promise<DumpPage>> {
    const file = await open(path, 'r')
    this.#files.push(file)
    const { size } = await file.stat()
    this.bytes += size
    let position = 0
    const next = async (length: number): Promise<Buffer> => {
      const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(length), position })
      position += bytesRead
      this.bytesRead += bytesRead
      return buffer
    }
    // Each read also fetches the next block's length prefix, so that a block takes a single read.
    let bytes = await next(lengthBytes)
    return async () => {
      bytes = await next(Math.min(bytes.readUInt32LE(bytes.length - lengthBytes), size - position) + lengthBytes)
      const page = openRunBlock(bytes.subarray(0, -lengthBytes), key)
      if (page !== undefined) return page
      await rm(path, { force: true })
      throw new BackupError('CASKADE_CORRUPTION', `the temporary file ${path} is damaged: run the restore again`)
    }
  }

  /**
   * Returns the records of the next key range to merge, as `SortedStreams.take` does. The result has one layer of
   * records per sorted run file, and each layer also gets the range tombstones of its file.
   */
  async take(bytesMax: number, limit?: Uint8Array): Promise<MergeWindow> {
    const window = await this.#streams!.take(bytesMax, limit)
    const layers = window.layers.map(({ lists }, run) => ({ lists, ranges: rangesWithin(this.ranges[run]!, window) }))
    return { ...window, layers }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#streams?.[Symbol.asyncDispose]()
    for (const file of this.#files) await file.close()
  }
}
