import { resolve } from 'node:path'
import { checkOptionsObject } from './argument-types.js'
import { checkKeys } from './encryption/key-check.js'
import { type FileKey, fileKeysIn, rewriteFiles } from './encryption/rewrite-run.js'
import { CaskadeError } from './errors.js'
import { openNodeStorage } from './io/node-storage.js'
import { type EncryptionOptions, keyRingOf } from './key-ring.js'
import { lockPath } from './manifest/file-names.js'
import { storeKind } from './open.js'
import { hasBitcaskFiles } from './repair.js'

/**
 * Encrypts a store or record log in place, or changes its key: each file that is not encrypted with the first key is written
 * anew. Returns these files, as they were. It must not be open (`LockedError`). If it is interrupted, call it again.
 */
export async function encryptStore(directory: string, encryption: EncryptionOptions): Promise<FileKey[]> {
  checkOptionsObject('encryptStore', encryption)
  const keys = keyRingOf(encryption)
  const disk = openNodeStorage({ mmap: 'off' })
  const path = resolve(directory)
  if (hasBitcaskFiles(disk, path) || isBitcask(path))
    throw new CaskadeError(
      'CASKADE_WRONG_STORE',
      `${path} holds a bitcask store, which cannot be encrypted: turn it into an lsm store with "caskade convert"`,
    )
  const lock = disk.lock(lockPath(path), 'exclusive')
  try {
    return await rewriteFiles(openNodeStorage(), path, keys)
  } finally {
    lock.release()
  }
}

/** A damaged store is encrypted as it is, and can be repaired afterwards. */
function isBitcask(directory: string): boolean {
  try {
    return storeKind(directory) === 'bitcask'
  } catch (error) {
    if (error instanceof CaskadeError && error.code === 'CASKADE_CORRUPTION') return false
    throw error
  }
}

/** The key of each file in a directory that can have keys or values. It needs no key, and takes no lock. */
export const fileKeys = (directory: string): FileKey[] =>
  fileKeysIn(openNodeStorage({ mmap: 'off' }), resolve(directory))

/** Throws what opening the store or record log would throw for a wrong or missing key. Changes no file. */
export function checkEncryption(directory: string, encryption: EncryptionOptions | undefined): void {
  checkKeys(openNodeStorage({ mmap: 'off' }), resolve(directory), keyRingOf(encryption))
}
