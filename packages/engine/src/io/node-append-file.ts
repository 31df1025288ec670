import fs from 'node:fs'
import { CaskadeError } from '../errors/errors.js'
import { Descriptor } from './descriptor.js'
import type { AppendFile } from './storage.js'

/** An `AppendFile` that writes with pwrite, and truncates the partial data of a failed append. */
export class NodeAppendFile implements AppendFile {
  readonly #file: Descriptor
  #length: number

  private constructor(file: Descriptor, length: number) {
    this.#file = file
    this.#length = length
  }

  static create(path: string): NodeAppendFile {
    const { O_WRONLY, O_CREAT, O_EXCL } = fs.constants
    return new NodeAppendFile(new Descriptor('create', path, O_WRONLY | O_CREAT | O_EXCL), 0)
  }

  static append(path: string, length: number): NodeAppendFile {
    const file = new Descriptor('open', path, fs.constants.O_RDWR)
    try {
      const size = file.size()
      if (size < length) {
        throw new CaskadeError(
          'CASKADE_IO',
          `cannot append to ${path}, because it has ${size} bytes instead of at least ${length}. ` +
            'It was truncated: restore it from a backup',
        )
      }
      if (size > length) file.truncate(length)
      return new NodeAppendFile(file, length)
    } catch (error) {
      file.close()
      throw error
    }
  }

  get path(): string {
    return this.#file.path
  }

  get length(): number {
    return this.#length
  }

  append(bytes: Uint8Array): void {
    try {
      this.#file.write(bytes, 0, bytes.length, this.#length)
    } catch (error) {
      this.#truncateTail()
      throw error
    }
    this.#length += bytes.length
  }

  sync(): void {
    this.#file.sync()
  }

  syncLater(): Promise<void> {
    return this.#file.syncLater()
  }

  close(): void {
    this.#file.close()
  }

  /**
   * Truncates the partial data of a failed write. If truncation fails too, the next append still starts at `length`.
   */
  #truncateTail(): void {
    try {
      this.#file.truncate(this.#length)
    } catch {
      // Ignore this error, so that the caller gets the original write error.
    }
  }
}
