import { randomFillSync } from 'node:crypto'
import { CaskadeError } from '../errors/errors.js'
import type { Advice, AppendFile, ReadFile } from '../io/storage.js'
import {
  headerBytes,
  newHeader,
  type OpenedHeader,
  type PartCipher,
  partOverhead,
  type Secrets,
} from './encrypted-file-format.js'

/**
 * A table is encrypted in chunks ("parts") of this many plaintext bytes, each a separate AES-GCM message. Only the last
 * may be shorter. The fixed size lets a reader locate any byte without an index.
 */
const partBytes = 4096
const storedPartBytes = partBytes + partOverhead
/** Maximum number of 4 KiB AES-GCM messages per file read or write. */
const partsMax = 256
/**
 * Length of the magic number at the start of a table. If either copy of the encryption header is corrupt, the reader
 * returns zeros for these bytes, so that the table's own format check reports corruption.
 */
const magicBytes = 8

/** Returns the plaintext size of a table whose encrypted file has `storedBytes`. */
export function tableBytesIn(storedBytes: number): number {
  const body = Math.max(storedBytes - headerBytes, 0)
  return Math.floor(body / storedPartBytes) * partBytes + Math.max((body % storedPartBytes) - partOverhead, 0)
}

/*
 * Scratch buffers that all encrypted tables in a thread share. That is safe because no table keeps data in them after
 * its synchronous call returns.
 */
let storedScratch: Uint8Array | undefined
const plainScratch = new Uint8Array(partBytes)

function scratch(): Uint8Array {
  storedScratch ??= new Uint8Array(headerBytes + partsMax * storedPartBytes)
  return storedScratch
}

/**
 * Writes an encrypted table as fixed-size AES-GCM messages ("parts"). The first sync writes the final, shorter message.
 * After that, or after a failed write, appends throw.
 */
export class EncryptedTableWriter implements AppendFile {
  length = 0
  readonly #file: AppendFile
  readonly #header: Uint8Array
  readonly #cipher: PartCipher
  /** Plaintext that is buffered until it fills the next fixed-size AES-GCM message. */
  readonly #tail = new Uint8Array(partBytes)
  /** Number of encrypted bytes in the scratch buffer that are not written yet. */
  #pending = 0
  #isEnded = false

  constructor(file: AppendFile, secrets: Secrets, name: string) {
    this.#file = file
    ;[this.#header, this.#cipher] = newHeader(secrets, name)
  }

  get path(): string {
    return this.#file.path
  }

  append(bytes: Uint8Array): void {
    if (this.#isEnded) throw new CaskadeError('CASKADE_IO', `cannot append to ${this.path}: it has been sealed`)
    for (let at = 0; at < bytes.length;) {
      const filled = this.length % partBytes
      const chunkBytes = Math.min(partBytes - filled, bytes.length - at)
      if (chunkBytes === partBytes) this.#seal(this.length, bytes, at, partBytes)
      else {
        this.#tail.set(bytes.subarray(at, at + chunkBytes), filled)
        if (filled + chunkBytes === partBytes) this.#seal(this.length - filled, this.#tail, 0, partBytes)
      }
      at += chunkBytes
      this.length += chunkBytes
    }
    this.#write()
  }

  #seal(offset: number, source: Uint8Array, start: number, length: number): void {
    const stored = scratch()
    if (this.#pending + storedPartBytes > stored.length) this.#write()
    if (offset === 0) {
      stored.set(this.#header)
      this.#pending = headerBytes
    }
    this.#cipher.seal(offset, source, start, length, stored, this.#pending)
    this.#pending += length + partOverhead
  }

  #write(): void {
    const pending = this.#pending
    this.#pending = 0
    try {
      if (pending > 0) this.#file.append(scratch().subarray(0, pending))
    } catch (error) {
      this.#isEnded = true
      throw error
    }
  }

  #end(): void {
    const filled = this.length % partBytes
    if (!this.#isEnded && filled > 0) this.#seal(this.length - filled, this.#tail, 0, filled)
    this.#isEnded = true
    this.#write()
  }

  sync(): void {
    this.#end()
    this.#file.sync()
  }

  async syncLater(): Promise<void> {
    this.#end()
    await this.#file.syncLater()
  }

  close(): void {
    this.#cipher.close()
    this.#file.close()
  }
}

/**
 * Presents an encrypted table as its plaintext. An AES-GCM message with a wrong tag reads as random bytes, and
 * `isForged` reports it. One read can therefore span both corrupt and intact blocks, as in a plaintext file, and only
 * the corrupt blocks are rejected.
 */
export class EncryptedTable implements ReadFile {
  readonly size: number
  readonly mapping: undefined
  readonly readNow?: NonNullable<ReadFile['readNow']>
  readonly #file: ReadFile
  readonly #header: OpenedHeader | undefined
  /** Indexes of the table's AES-GCM messages whose tag was wrong when they were last read. */
  readonly #forged = new Set<number>()
  #isClosed = false

  constructor(file: ReadFile, header: OpenedHeader | undefined) {
    this.#file = file
    this.#header = header
    this.size = tableBytesIn(file.size)
    if (file.readNow !== undefined)
      this.readNow = (target, start, length, offset) => this.#read(target, start, length, offset, false)
  }

  get path(): string {
    return this.#file.path
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    this.#read(target, start, length, offset, true)
  }

  #read(target: Uint8Array, start: number, length: number, offset: number, waits: boolean): boolean {
    const stored = scratch()
    for (let at = offset, end = this.#endOf(offset, length); at < end;) {
      const to = Math.min(end, (Math.floor(at / partBytes) + partsMax) * partBytes)
      const from = storedStart(at)
      if (waits) this.#file.read(stored, 0, this.#storedEnd(to) - from, from)
      else if (!this.#file.readNow!(stored, 0, this.#storedEnd(to) - from, from)) return false
      this.#decrypt(stored, at, to, target, start + at - offset)
      at = to
    }
    return true
  }

  async readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    const end = this.#endOf(offset, length)
    const stored = new Uint8Array(this.#storedEnd(end) - storedStart(offset))
    await this.#file.readLater(stored, 0, stored.length, storedStart(offset))
    if (this.#isClosed) throw new CaskadeError('CASKADE_CLOSED', `cannot read ${this.path}: it is closed`)
    this.#decrypt(stored, offset, end, target, start)
  }

  #endOf(offset: number, length: number): number {
    if (offset + length <= this.size) return offset + length
    throw new CaskadeError(
      'CASKADE_IO',
      `cannot read ${length} bytes at ${offset} of ${this.path}: it has only ${this.size} bytes`,
    )
  }

  #storedEnd(end: number): number {
    return Math.min(headerBytes + Math.ceil(end / partBytes) * storedPartBytes, this.#file.size)
  }

  /**
   * Decrypts the plaintext range `[from, to)` into `target[start]`. `stored` starts with the AES-GCM message that
   * contains byte `from`.
   */
  #decrypt(stored: Uint8Array, from: number, to: number, target: Uint8Array, start: number): void {
    for (let part = Math.floor(from / partBytes), at = 0; part * partBytes < to; part++, at += storedPartBytes) {
      const offset = part * partBytes
      const length = Math.min(partBytes, this.size - offset)
      const isFullPart = offset >= from && offset + length <= to
      const plain = isFullPart ? target : plainScratch
      const plainAt = isFullPart ? start + offset - from : 0
      if (this.#header?.cipher.open(offset, length, stored, at, plain, plainAt) !== true) {
        randomFillSync(plain, plainAt, length)
        this.#forged.add(part)
      } else if (this.#forged.size > 0) this.#forged.delete(part)
      if (part === 0 && this.#header?.isIntact !== true) plain.fill(0, plainAt, plainAt + Math.min(length, magicBytes))
      if (!isFullPart)
        target.set(plain.subarray(Math.max(from - offset, 0), to - offset), start + Math.max(offset - from, 0))
    }
  }

  isForged(offset: number, length: number): boolean {
    if (this.#forged.size === 0) return false
    for (let part = Math.floor(offset / partBytes); part * partBytes < offset + length; part++)
      if (this.#forged.has(part)) return true
    return false
  }

  advise(offset: number, length: number, advice: Advice): void {
    const from = storedStart(offset)
    const to = this.#storedEnd(offset + length)
    if (from < to) this.#file.advise(from, to - from, advice)
  }

  close(): void {
    this.#isClosed = true
    this.#header?.cipher.close()
    this.#file.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

const storedStart = (offset: number): number => headerBytes + Math.floor(offset / partBytes) * storedPartBytes
