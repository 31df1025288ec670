import { CaskadeError, isDiskFull } from '../errors/errors.js'
import type { SegmentFile } from '../io/storage.js'
import { framesStart, sealBytes } from '../log/segment-format.js'
import { newHeader, type PartCipher, partOverhead, type Secrets } from './encrypted-file-format.js'
import {
  advancePastPart,
  capacityIn,
  firstPartPosition,
  type PartPosition,
  plainHeaderAt,
  plainHeaderBytes,
  sealPartBytes,
  watermarks,
} from './segment-layout.js'

/** The state needed to continue an encrypted segment that an earlier process wrote. */
export interface ResumedSegment {
  readonly cipher: PartCipher
  readonly capacity: number
  positionOf(offset: number): PartPosition
  close(): void
}

/**
 * An encrypted log segment that is open for writing. `bytes` is a private plaintext buffer, and `commit` encrypts one
 * frame (a write or atomic batch) from it into the file's mapping, without a system call. Frames must be committed in
 * order, one per call.
 */
export class EncryptedSegment implements SegmentFile {
  readonly capacity: number
  allocated: number
  readonly #file: SegmentFile
  readonly #secrets: Secrets
  readonly #name: string
  readonly #resumed: ResumedSegment | undefined
  #cipher: PartCipher | undefined
  #bytes: Uint8Array | undefined
  #position = firstPartPosition()
  #isClosed = false

  /**
   * `resumed` holds the cipher and write position of a segment that an earlier process began. Without it, `file` must
   * be blank.
   */
  constructor(file: SegmentFile, secrets: Secrets, name: string, allocated: number, resumed?: ResumedSegment) {
    this.#file = file
    this.#secrets = secrets
    this.#name = name
    this.#resumed = resumed
    this.#cipher = resumed?.cipher
    this.capacity = resumed?.capacity ?? capacityIn(file.capacity)
    this.allocated = Math.min(allocated, this.capacity)
  }

  get path(): string {
    return this.#file.path
  }

  get bytes(): Uint8Array {
    if (this.#isClosed) throw new CaskadeError('CASKADE_CLOSED', `cannot access ${this.path}: it is closed`)
    this.#bytes ??= new Uint8Array(this.capacity)
    return this.#bytes
  }

  /**
   * Allocates disk space up to plaintext offset `end`, plus the encryption overhead of the writes so far. If later
   * writes need more space, `commit` allocates it.
   */
  allocate(end: number): void {
    const { offset, at } = this.#position
    this.#file.allocate(Math.min(end + at - offset + 2 * partOverhead, this.#file.capacity))
    this.allocated = Math.max(this.allocated, end)
  }

  commit(start: number, end: number): void {
    if (start < framesStart) {
      this.#commitFirstPage(start, end)
      return
    }
    const file = this.#file
    if (start !== this.#position.offset) this.#moveTo(start)
    const { at } = this.#position
    const storedEnd = at + end - start + partOverhead
    const needed = end - start < sealBytes ? storedEnd : storedEnd + 4 + sealPartBytes
    if (needed > file.allocated) this.#allocateStored(needed)
    this.#cipher!.seal(start, this.bytes, start, end - start, file.bytes, at)
    file.commit(at, storedEnd)
    advancePastPart(this.#position, end - start)
  }

  /**
   * Seeks to the end of the existing writes, so that an end marker (seal) can be appended to a segment that an earlier
   * process wrote.
   */
  #moveTo(offset: number): void {
    const position = this.#resumed?.positionOf(offset)
    if (position?.offset !== offset)
      throw new CaskadeError(
        'CASKADE_IO',
        `cannot write to ${this.path} at ${offset}: an encrypted segment can only be appended to`,
      )
    this.#position = position
  }

  #allocateStored(needed: number): void {
    const file = this.#file
    if (needed > file.capacity)
      throw new CaskadeError(
        'CASKADE_IO',
        `cannot write to ${this.path}: the write would exceed the size of the segment`,
      )
    try {
      file.allocate(Math.min(needed + Math.floor(needed / 8), file.capacity))
    } catch (error) {
      if (!isDiskFull(error)) throw error
      file.allocate(needed)
    }
  }

  #commitFirstPage(start: number, end: number): void {
    const { bytes } = this
    const file = this.#file
    const { shift } = watermarks
    if (start > 0) {
      file.bytes.set(bytes.subarray(start, end), start + shift)
      file.commit(start + shift, end + shift)
      return
    }
    const [header, cipher] = newHeader(this.#secrets, this.#name, this.capacity)
    this.#cipher?.close()
    this.#cipher = cipher
    // Assemble the encryption header and the segment's own header in a buffer, and copy them to the file in one
    // operation, so that a crash leaves both or neither.
    const page = new Uint8Array(watermarks.end + shift)
    page.set(header)
    cipher.seal(0, bytes, 0, plainHeaderBytes, page, plainHeaderAt)
    page.set(bytes.subarray(watermarks.start, watermarks.end), watermarks.start + shift)
    if (file.allocated < framesStart + sealPartBytes) this.#allocateStored(framesStart + sealPartBytes)
    file.bytes.set(page)
    file.commit(0, page.length)
  }

  get isSlowToSync(): boolean {
    return this.#file.isSlowToSync === true
  }

  sync(): void {
    this.#file.sync()
  }

  syncLater(): Promise<void> {
    return this.#file.syncLater()
  }

  zeroAhead(): void {
    this.#file.zeroAhead?.(this.#position.at)
  }

  releasePages(): boolean {
    return this.#file.releasePages(this.#position.at)
  }

  close(): void {
    this.#isClosed = true
    this.#bytes = undefined
    this.#cipher?.close()
    this.#resumed?.close()
    this.#file.close()
  }
}

/**
 * Wraps the decrypted `bytes` of an earlier process's segment as a read-only `SegmentFile`. `file` is used only for
 * fsync.
 */
export function decryptedSegment(file: SegmentFile, bytes: Uint8Array): SegmentFile {
  const refuse = () => {
    throw new TypeError(`cannot write to ${file.path}: it was opened for reading`)
  }
  return {
    path: file.path,
    capacity: bytes.length,
    bytes,
    allocated: 0,
    allocate: refuse,
    commit: refuse,
    sync: () => file.sync(),
    syncLater: () => file.syncLater(),
    releasePages: () => false,
    close: () => file.close(),
  }
}
