import { createCipheriv, randomBytes } from 'node:crypto'
import { closeSync, ftruncateSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const chunkBytes = 256 << 10
const blockBytes = 16

/**
 * A FIFO byte queue in an encrypted temporary file, which buffers snapshots and replicated writes during an import. The
 * file is unlinked immediately, and the key exists only in memory, so both disappear with the process.
 */
export class Spool {
  readonly #descriptor: number
  #key = randomBytes(32)
  /** Size of the file, in bytes. */
  size = 0
  #readOffset = 0

  constructor() {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-import-'))
    this.#descriptor = openSync(join(directory, 'spool'), 'w+', 0o600)
    rmSync(directory, { recursive: true })
  }

  /** Encrypts or decrypts the bytes at a file position. In CTR mode, both are the same operation. */
  #crypt(bytes: Buffer, position: number): Buffer {
    const counter = Buffer.alloc(blockBytes)
    counter.writeBigUInt64BE(BigInt(Math.floor(position / blockBytes)), 8)
    const cipher = createCipheriv('aes-256-ctr', this.#key, counter)
    cipher.update(Buffer.alloc(position % blockBytes))
    return cipher.update(bytes)
  }

  read(into: Buffer, position: number): number {
    const read = readSync(this.#descriptor, into, 0, into.length, position)
    return read === 0 ? 0 : this.#crypt(into.subarray(0, read), position).copy(into)
  }

  add(plain: Buffer): void {
    const bytes = this.#crypt(plain, this.size)
    for (let at = 0; at < bytes.length;) at += writeSync(this.#descriptor, bytes, at, bytes.length - at, this.size + at)
    this.size += bytes.length
  }

  /**
   * Dequeues the next bytes: at least `bytesMin`, if that many are queued. Returns an empty buffer if the queue is
   * empty.
   */
  take(bytesMin = 0): Buffer {
    const bytes = Buffer.allocUnsafe(Math.min(Math.max(bytesMin, chunkBytes), this.size - this.#readOffset))
    const read = this.read(bytes, this.#readOffset)
    this.#readOffset += read
    if (this.#readOffset === this.size && read > 0) {
      ftruncateSync(this.#descriptor)
      this.size = this.#readOffset = 0
      // Use a new key after truncation, because CTR mode must not encrypt the same position twice with one key.
      this.#key = randomBytes(32)
    }
    return bytes.subarray(0, read)
  }

  close(): void {
    closeSync(this.#descriptor)
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
