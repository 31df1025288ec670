import { tagBytes } from '../io/aes-gcm.js'
import { bytesInUse } from '../io/bytes-in-use.js'
import type { Storage } from '../io/storage.js'
import type { Job } from '../jobs/job-runner.js'
import { yieldCpu } from '../tools/cpu-yield.js'

/** Copies the first `bytes` of a file. */
export interface CopyJob extends Job<void> {
  type: 'copy'
  from: string
  to: string
  bytes: number
}

const chunkBytes = 1 << 20

/** Copies a prefix of a file to a new file, and fsyncs the copy. The caller must fsync the directory. */
export function runCopy(storage: Storage, { from, to, bytes }: CopyJob): void {
  const disk = storage.encryptedOn
  if (disk === undefined) copyBytes(storage, from, storage, to, bytes)
  // Copy an encrypted file without decrypting it, so that any corruption is preserved exactly. `bytes` counts
  // plaintext, so more than that must be copied.
  else
    copyBytes(disk, from, disk, to, Math.min(disk.size(from)!, Math.max(bytes, bytesInUse(disk, from, 0) + tagBytes)))
}

export function copyBytes(storage: Storage, from: string, targetStorage: Storage, to: string, bytes: number): void {
  using source = storage.open(from)
  const target = targetStorage.create(to)
  try {
    const chunk = new Uint8Array(Math.min(chunkBytes, bytes))
    for (let at = 0; at < bytes; at += chunk.length) {
      yieldCpu()
      const length = Math.min(chunk.length, bytes - at)
      source.read(chunk, 0, length, at)
      target.append(chunk.subarray(0, length))
    }
    target.sync()
  } finally {
    target.close()
  }
}
