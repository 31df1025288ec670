import fs from 'node:fs'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import { attempt, storageError } from './storage-error.js'
import { unreadableMessage } from './unreadable.js'

/**
 * Maximum bytes per read or write call. Node rejects lengths above 2^31 - 1, and Linux transfers at most 2^31 - 4096.
 */
const bytesPerCallMax = 2 ** 30

/**
 * Owns one file descriptor. The Node storage's files and locks do their system calls through it. Reads and writes
 * either transfer all bytes or throw a `CaskadeError`.
 *
 * After a failed fsync, all further writes and syncs throw. The kernel reports a lost write only once and marks its
 * pages clean, so a retried fsync would falsely succeed.
 */
export class Descriptor {
  readonly path: string
  readonly fd: number
  #open = true
  #syncFailure: CaskadeError | undefined
  /**
   * Settles when the most recent `syncLater` has finished. These fsyncs run one at a time, so that after one fails, all
   * later ones fail too.
   */
  #syncing: Promise<void> = Promise.resolve()
  /** Number of asynchronous syncs and reads in flight. */
  #pending = 0
  /** The calls of `syncLater` among `#pending`. */
  #syncsPending = 0

  /** Opens a file with open(2) `flags`, without following a symbolic link. A new file gets mode 0600. */
  constructor(operation: string, path: string, flags: number) {
    this.path = path
    this.fd = attempt(operation, path, () => fs.openSync(path, flags | (fs.constants.O_NOFOLLOW ?? 0), 0o600))
  }

  get isOpen(): boolean {
    return this.#open
  }

  /** Throws if the file is closed or an fsync has failed. */
  checkWritable(): void {
    this.#check('write')
  }

  size(): number {
    return attempt('examine', this.path, () => fs.fstatSync(this.fd).size)
  }

  /** Writes `bytes[start, end)` at file offset `position`. A failed call may leave a partial write. */
  write(bytes: Uint8Array, start: number, end: number, position: number): void {
    this.checkWritable()
    try {
      for (let done = start; done < end;) {
        const length = Math.min(end - done, bytesPerCallMax)
        const written = fs.writeSync(this.fd, bytes, done, length, position + done - start)
        if (written === 0) throw new Error(`write() made no progress: it wrote 0 of ${length} bytes`)
        done += written
      }
    } catch (error) {
      throw storageError('write', this.path, error)
    }
  }

  /** Fills `target[start, start + length)` from file offset `position`. */
  read(target: Uint8Array, start: number, length: number, position: number): void {
    this.#check('read')
    try {
      for (let done = 0; done < length;) {
        const callBytes = Math.min(length - done, bytesPerCallMax)
        const count = fs.readSync(this.fd, target, start + done, callBytes, position + done)
        if (count === 0) throw endOfFile(this.path, position, length, position + done)
        done += count
      }
    } catch (error) {
      throw this.#readError(position, error)
    }
  }

  /** Like `read`, but runs in Node's thread pool. */
  async readLater(target: Uint8Array, start: number, length: number, position: number): Promise<void> {
    this.#check('read')
    this.#pending++
    try {
      for (let done = 0; done < length;) {
        const count = await this.#readOnce(target, start + done, length - done, position + done)
        if (count === 0) throw endOfFile(this.path, position, length, position + done)
        done += count
      }
    } catch (error) {
      throw this.#readError(position, error)
    } finally {
      this.#callEnded()
    }
  }

  #readError(position: number, cause: unknown): CaskadeError {
    if ((cause as NodeJS.ErrnoException).code !== 'EIO') return storageError('read', this.path, cause)
    return new CorruptionError(this.path, position, unreadableMessage, { cause })
  }

  /** Checks that a byte range is readable by reading and discarding it. Throws the same errors as `read`. */
  probe(position: number, length: number): void {
    const chunk = Buffer.allocUnsafe(Math.min(length, 64 << 10))
    for (let done = 0; done < length; done += chunk.length)
      this.read(chunk, 0, Math.min(chunk.length, length - done), position + done)
  }

  #readOnce(target: Uint8Array, start: number, length: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const callBytes = Math.min(length, bytesPerCallMax)
      fs.read(this.fd, target, start, callBytes, position, (error, count) => (error ? reject(error) : resolve(count)))
    })
  }

  truncate(length: number): void {
    this.#check('truncate')
    attempt('truncate', this.path, () => fs.ftruncateSync(this.fd, length))
  }

  /**
   * Runs a blocking fdatasync. Do not call it while a `syncLater` is in flight: the kernel would report a lost write to
   * only one of the two.
   */
  sync(): void {
    this.#check('sync')
    try {
      fs.fdatasyncSync(this.fd)
    } catch (error) {
      throw this.poison(error)
    }
  }

  syncLater(): Promise<void> {
    if (!this.#open) return Promise.reject(this.#closedError('sync'))
    this.#pending++
    // Without an earlier fsync to wait for, begin at once, so that the disk works while the caller goes on.
    const done = this.#syncsPending++ === 0 ? this.#syncOnce() : this.#syncing.then(() => this.#syncOnce())
    this.#syncing = done
      .catch(() => {})
      .finally(() => {
        this.#syncsPending--
        this.#callEnded()
      })
    return done
  }

  #callEnded(): void {
    this.#pending--
    if (!this.#open && this.#pending === 0) fs.close(this.fd, () => {})
  }

  /**
   * Closes the file once its pending syncs and reads have finished. A second call does nothing. With `later`, the close
   * runs in the thread pool and ignores errors.
   */
  close(later = false): void {
    if (!this.#open) return
    this.#open = false
    // Keep the descriptor open while calls are in flight. Otherwise the system could reuse its number, and those calls
    // would access another file.
    if (this.#pending > 0) return
    if (later) fs.close(this.fd, () => {})
    else attempt('close', this.path, () => fs.closeSync(this.fd))
  }

  #syncOnce(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#syncFailure) reject(this.#syncFailure)
      else fs.fdatasync(this.fd, (error) => (error ? reject(this.poison(error)) : resolve()))
    })
  }

  /** Makes all later writes and syncs throw the returned error. */
  poison(cause: unknown): CaskadeError {
    this.#syncFailure ??= storageError('sync', this.path, cause)
    return this.#syncFailure
  }

  #check(operation: string): void {
    if (!this.#open) throw this.#closedError(operation)
    if (this.#syncFailure && operation !== 'read') throw this.#syncFailure
  }

  #closedError(operation: string): CaskadeError {
    return new CaskadeError('CASKADE_CLOSED', `cannot ${operation} ${this.path}: it is closed`)
  }
}

export function endOfFile(path: string, offset: number, length: number, size: number): CaskadeError {
  return new CaskadeError(
    'CASKADE_IO',
    `cannot read ${length} bytes at offset ${offset} of ${path}, because the file ends at ${size}. ` +
      'It was truncated: restore it from a backup',
  )
}
