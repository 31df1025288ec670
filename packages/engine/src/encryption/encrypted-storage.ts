import { CaskadeError } from '../errors/errors.js'
import type { KeyRing } from '../interface/key-ring.js'
import { type NewAesGcm, newAesGcm } from '../io/aes-gcm.js'
import type { AppendFile, ReadFile, SegmentFile, Storage } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { type OpenedHeader, openHeader, type Secrets } from './encrypted-file-format.js'
import { decryptManifest, EncryptedManifestWriter } from './encrypted-manifest.js'
import { type EncryptableFile, encryptableFileOf, readHeader } from './encrypted-names.js'
import { decryptedSegment, EncryptedSegment, type ResumedSegment } from './encrypted-segment.js'
import { EncryptedSegmentReader } from './encrypted-segment-reader.js'
import { EncryptedTable, EncryptedTableWriter, tableBytesIn } from './encrypted-table.js'
import { sealPartBytes, storedCapacityFor } from './segment-layout.js'

/**
 * Wraps `disk` in a `Storage` that encrypts tables, segments and manifests, and presents them as plaintext files.
 * Returns `disk` itself if there are no keys.
 *
 * Opening a store, running a background job and repairing all go through this wrapper. The layers above it need no
 * encryption logic, and see a wrong authentication tag as ordinary corruption.
 */
export function withEncryption(disk: Storage, keys: KeyRing | undefined, newCipher: NewAesGcm = newAesGcm): Storage {
  if (keys === undefined) return disk
  const files = new EncryptedFiles(disk, { keys, newCipher })
  return {
    mapped: false,
    encryptedOn: disk,
    salvaging: () => withEncryption(forSalvage(disk), keys, newCipher),
    bootTime: disk.bootTime,
    witnesses: disk.witnesses,
    makeDirectory: (path) => disk.makeDirectory(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    space: (directory) => disk.space(directory),
    identify: (path) => disk.identify(path),
    every: (intervalMs, run, atExit) => disk.every(intervalMs, run, atExit),
    list: (directory) => disk.list(directory),
    remove: (path) => disk.remove(path),
    removeLater: (path) => disk.removeLater(path),
    rename: (from, to) => disk.rename(from, to),
    link: (from, to) => disk.link(from, to),
    syncFile: (path) => disk.syncFile(path),
    syncDirectory: (directory) => disk.syncDirectory(directory),
    syncDirectoryLater: (directory) => disk.syncDirectoryLater(directory),
    lock: (path, mode) => disk.lock(path, mode),
    size: (path) => files.size(path),
    create: (path) => files.create(path),
    append: (path, length) => files.append(path, length),
    open: (path, mapped) => files.open(path, mapped),
    createSegment: (path, capacity, allocated) => files.createSegment(path, capacity, allocated),
    resumeSegment: (path, allocated, alreadyAllocated) => files.resumeSegment(path, allocated, alreadyAllocated),
    openSegment: (path) => files.openSegment(path),
  }
}

/**
 * Implements the `Storage` calls that depend on file contents. Files that are never encrypted go straight to `disk`.
 */
class EncryptedFiles {
  readonly #disk: Storage
  readonly #secrets: Secrets

  constructor(disk: Storage, secrets: Secrets) {
    this.#disk = disk
    this.#secrets = secrets
  }

  /**
   * Returns a table's plaintext size. For a segment or manifest it returns the size on disk, which includes the
   * encryption overhead.
   */
  size(path: string): number | undefined {
    const size = this.#disk.size(path)
    return size !== undefined && encryptableFileOf(path)?.kind === 'table' ? tableBytesIn(size) : size
  }

  create(path: string): AppendFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.create(path)
    if (encryptable.kind === 'segment') throw unsupported('create', path)
    const Writer = encryptable.kind === 'table' ? EncryptedTableWriter : EncryptedManifestWriter
    return new Writer(this.#disk.create(path), this.#secrets, encryptable.name)
  }

  /**
   * Truncates a file and opens it for appending. Among encrypted files, it supports only log segments, which it
   * truncates after the last write that starts before `length`. Appending to them throws.
   */
  append(path: string, length: number): AppendFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.append(path, length)
    if (encryptable.kind !== 'segment') throw unsupported('append to', path)
    const { at } = using(this.#segmentReader(path, encryptable), (reader) => reader.positionOf(length))
    const file = this.#disk.append(path, Math.min(Math.max(at, length), this.#disk.size(path)!))
    const append = () => {
      throw unsupported('append to', path)
    }
    return {
      path,
      length,
      append,
      sync: () => file.sync(),
      syncLater: () => file.syncLater(),
      close: () => file.close(),
    }
  }

  open(path: string, mapped?: boolean): ReadFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.open(path, mapped)
    if (encryptable.kind === 'segment') return this.#segmentReader(path, encryptable)
    const [file, header] = this.#open(path, encryptable)
    if (encryptable.kind === 'table') return new EncryptedTable(file, header)
    try {
      return fileOf(path, decryptManifest(file, header))
    } finally {
      header?.cipher.close()
      file.close()
    }
  }

  #open(path: string, encryptable: EncryptableFile): [ReadFile, OpenedHeader | undefined] {
    const file = this.#disk.open(path, false)
    try {
      return [file, openHeader(this.#secrets, readHeader(file, encryptable), encryptable.name, path)]
    } catch (error) {
      file.close()
      throw error
    }
  }

  #segmentReader(path: string, encryptable: EncryptableFile): EncryptedSegmentReader {
    return new EncryptedSegmentReader(...this.#open(path, encryptable))
  }

  createSegment(path: string, capacity: number, allocated?: number): SegmentFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.createSegment(path, capacity, allocated)
    if (encryptable.kind !== 'segment') throw unsupported('create', path)
    const file = this.#disk.createSegment(path, storedCapacityFor(capacity), allocated ?? capacity)
    return new EncryptedSegment(file, this.#secrets, encryptable.name, allocated ?? capacity)
  }

  resumeSegment(path: string, allocated: number, alreadyAllocated?: number): SegmentFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.resumeSegment(path, allocated, alreadyAllocated)
    if (encryptable.kind !== 'segment') throw unsupported('open', path)
    // A caller that passes `alreadyAllocated` only wants to allocate more disk space, and will not write. The segment's
    // encryption header then need not be read.
    const resumed = alreadyAllocated === undefined ? this.#resumed(path, encryptable) : undefined
    try {
      // Ciphertext is longer than plaintext, so extend the allocated size to cover all existing ciphertext. Later
      // allocations may write zeros beyond that size, which would destroy data.
      const stored = resumed === undefined ? allocated : resumed.positionOf(allocated).at + sealPartBytes
      const file = this.#disk.resumeSegment(path, Math.max(stored, allocated), alreadyAllocated)
      return new EncryptedSegment(file, this.#secrets, encryptable.name, allocated, resumed)
    } catch (error) {
      resumed?.close()
      throw error
    }
  }

  /**
   * Reads the state of an existing segment. Returns `undefined` if the segment is blank, or if both copies of its
   * encryption header are corrupt.
   */
  #resumed(path: string, encryptable: EncryptableFile): ResumedSegment | undefined {
    const [file, header] = this.#open(path, encryptable)
    if (header === undefined) {
      file.close()
      return undefined
    }
    const reader = new EncryptedSegmentReader(file, header)
    return { ...header, positionOf: (offset) => reader.positionOf(offset), close: () => reader.close() }
  }

  openSegment(path: string): SegmentFile {
    const encryptable = encryptableFileOf(path)
    if (encryptable === undefined) return this.#disk.openSegment(path)
    const bytes = using(this.#segmentReader(path, encryptable), (reader) => {
      const plain = new Uint8Array(reader.size)
      reader.readIntoZeros(plain, 0)
      return plain
    })
    return decryptedSegment(this.#disk.openSegment(path, false), bytes)
  }
}

function using<F extends { close(): void }, T>(file: F, use: (file: F) => T): T {
  try {
    return use(file)
  } finally {
    file.close()
  }
}

function fileOf(path: string, bytes: Uint8Array): ReadFile {
  const read: ReadFile['read'] = (target, start, length, offset) =>
    target.set(bytes.subarray(offset, offset + length), start)
  const readLater: ReadFile['readLater'] = async (...args) => read(...args)
  return {
    path,
    size: bytes.length,
    mapping: undefined,
    read,
    readLater,
    advise() {},
    close() {},
    [Symbol.dispose]() {},
  }
}

const unsupported = (operation: string, path: string): CaskadeError =>
  new CaskadeError('CASKADE_IO', `cannot ${operation} ${path}: encrypted files do not support this operation`)
