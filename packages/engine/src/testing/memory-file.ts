import { CaskadeError } from '../errors/errors.js'
import type { AppendFile, ReadFile } from '../io/storage.js'

/** An append-only file in memory. */
export class MemoryAppendFile implements AppendFile {
  readonly path: string
  readonly #chunks: Uint8Array[] = []
  length = 0

  constructor(path: string) {
    this.path = path
  }

  append(bytes: Uint8Array): void {
    this.#chunks.push(new Uint8Array(bytes))
    this.length += bytes.length
  }

  bytes(): Uint8Array {
    return new Uint8Array(Buffer.concat(this.#chunks))
  }

  sync(): void {}

  async syncLater(): Promise<void> {}

  close(): void {}
}

/**
 * A file in memory. If it is `mapped`, readers use its bytes in place. Otherwise each read copies them, as pread does.
 */
export class MemoryReadFile implements ReadFile {
  readonly path: string
  readonly mapping: Uint8Array | undefined
  readonly #bytes: Uint8Array

  constructor(path: string, bytes: Uint8Array, mapped: boolean) {
    this.path = path
    this.#bytes = bytes
    this.mapping = mapped ? bytes : undefined
  }

  get size(): number {
    return this.#bytes.length
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    if (offset < 0 || offset + length > this.#bytes.length) {
      throw new CaskadeError('CASKADE_IO', `${this.path} ends before ${offset + length}`)
    }
    if (start + length > target.length) throw new RangeError('the target is too small')
    target.set(this.#bytes.subarray(offset, offset + length), start)
  }

  async readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    this.read(target, start, length, offset)
  }

  advise(): void {}

  close(): void {}

  [Symbol.dispose](): void {
    this.close()
  }
}
