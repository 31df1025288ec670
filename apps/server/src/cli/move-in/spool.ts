import { closeSync, ftruncateSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const chunkBytes = 256 << 10

/** Bytes that wait in a temporary file, first in, first out. The file has no name, so it goes with the process. */
export class Spool {
  readonly descriptor: number
  /** Of the file. */
  size = 0
  #taken = 0

  constructor() {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-import-'))
    this.descriptor = openSync(join(directory, 'spool'), 'w+', 0o600)
    rmSync(directory, { recursive: true })
  }

  add(bytes: Buffer): void {
    for (let at = 0; at < bytes.length; ) at += writeSync(this.descriptor, bytes, at, bytes.length - at, this.size + at)
    this.size += bytes.length
  }

  /** The next bytes, at least `wanted` if so many wait. Empty: none do. */
  take(wanted = 0): Buffer {
    const bytes = Buffer.allocUnsafe(Math.min(Math.max(wanted, chunkBytes), this.size - this.#taken))
    const read = readSync(this.descriptor, bytes, 0, bytes.length, this.#taken)
    this.#taken += read
    if (this.#taken === this.size && read > 0) {
      ftruncateSync(this.descriptor)
      this.size = this.#taken = 0
    }
    return bytes.subarray(0, read)
  }

  close(): void {
    closeSync(this.descriptor)
  }
}
