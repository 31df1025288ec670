import { CaskadeError } from '../errors/errors.js'
import type { Storage } from './storage.js'

/** Writes a new file and fsyncs it. On failure, such as a full disk, the partial file is deleted. */
export function writeWhole(storage: Storage, path: string, bytes: Uint8Array): void {
  const file = storage.create(path)
  try {
    file.append(bytes)
    file.sync()
  } catch (error) {
    removeQuietly(storage, path)
    throw error
  } finally {
    file.close()
  }
}

/**
 * Deletes a file during error cleanup, ignoring storage errors so that the original error is reported. The next open
 * deletes a leftover file.
 */
export function removeQuietly(storage: Storage, path: string): void {
  try {
    storage.remove(path)
  } catch (error) {
    if (!(error instanceof CaskadeError)) throw error
  }
}
