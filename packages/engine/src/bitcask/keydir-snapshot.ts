import { viewOf } from '../bytes/bytes.js'
import { CorruptionError } from '../errors/errors.js'
import type { ReadFile, Storage } from '../io/storage.js'
import type { KeydirEntry } from '../manifest/manifest-state.js'
import { nextTurn } from '../tools/real-timers.js'
import type { Keydir } from './keydir/keydir.js'
import {
  checksumBytes,
  decodeSnapshotHead,
  encodeSnapshotHead,
  type SnapshotHead,
  snapshotHeadBytes,
  snapshotHeaderBytes,
  tablesChecksum,
} from './keydir-snapshot-format.js'

/**
 * Writes a keydir snapshot, yielding to the event loop after about every 4 MiB of hash tables. The keydir must not
 * change meanwhile. The file is not fsynced, because its checksums detect any corruption from a power loss.
 */
export async function writeKeydirSnapshot(
  storage: Storage,
  path: string,
  keydir: Keydir,
  head: Omit<SnapshotHead, 'sizes'>,
): Promise<void> {
  const file = storage.create(path)
  try {
    const sizes = keydir.tableSizes()
    file.append(encodeSnapshotHead({ ...head, sizes }))
    const checksum = new Uint8Array(checksumBytes)
    let run = 0
    for (const tables of keydir.tables(sizes)) {
      if (run > 0) await nextTurn()
      const bytes = new Uint8Array(tables.buffer, tables.byteOffset, tables.byteLength)
      viewOf(checksum).setUint32(0, tablesChecksum(bytes, head.salt, run++), true)
      file.append(bytes)
      file.append(checksum)
    }
  } finally {
    file.close()
  }
}

/** Reads a keydir snapshot. Close it after use. */
export class KeydirSnapshotReader {
  readonly head: SnapshotHead
  readonly #file: ReadFile
  #at: number

  /**
   * Opens a keydir snapshot and reads its metadata. Throws `CorruptionError` if the metadata is corrupt or does not
   * match `listed`, the snapshot's manifest entry. Pass `undefined` to skip that comparison.
   */
  constructor(storage: Storage, path: string, listed: KeydirEntry | undefined) {
    const file = storage.open(path)
    try {
      const header = new Uint8Array(Math.min(snapshotHeaderBytes, file.size))
      file.read(header, 0, header.length, 0)
      const bytes = new Uint8Array(snapshotHeadBytes(header, file.size, path))
      file.read(bytes, 0, bytes.length, 0)
      this.head = decodeSnapshotHead(bytes, file.size, path)
      const { number, salt } = this.head
      if (listed !== undefined && (number !== listed.number || salt !== listed.salt))
        throw new CorruptionError(
          path,
          12,
          `it is keydir ${number} from a different store, or from a different copy of this one`,
        )
      this.#file = file
      this.#at = bytes.length
    } catch (error) {
      file.close()
      throw error
    }
  }

  /** Loads the snapshot into an empty keydir. If it throws, the keydir is left empty. */
  restore(keydir: Keydir): void {
    const file = this.#file
    const checksum = new Uint8Array(checksumBytes)
    let run = 0
    keydir.restore(this.head.sizes, (tables) => {
      const bytes = new Uint8Array(tables.buffer, tables.byteOffset, tables.byteLength)
      file.read(bytes, 0, bytes.length, this.#at)
      file.read(checksum, 0, checksumBytes, this.#at + bytes.length)
      if (viewOf(checksum).getUint32(0, true) !== tablesChecksum(bytes, this.head.salt, run++))
        throw new CorruptionError(file.path, this.#at, 'its hash tables do not match their checksum')
      this.#at += bytes.length + checksumBytes
    })
  }

  close(): void {
    this.#file.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}
