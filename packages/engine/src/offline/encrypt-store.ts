import { resolve } from 'node:path'
import { checkKeys } from '../encryption/key-check.js'
import { type FileKey, fileKeysIn, rewriteFiles } from '../encryption/rewrite-run.js'
import { CaskadeError } from '../errors/errors.js'
import { type EncryptionOptions, keyRingOf } from '../interface/key-ring.js'
import { openNodeStorage } from '../io/node-storage.js'
import { lockPath } from '../manifest/file-names.js'
import { storeKind } from '../open.js'
import { checkOptionsObject } from '../tools/argument-types.js'
import { hasBitcaskFiles } from './repair.js'

/**
 * Encrypts a closed LSM store or record log in place, or rotates its key. Every file that is not encrypted with the
 * first key is rewritten. Resolves to those files, with their previous key ids. If the call is interrupted, repeat it.
 *
 * @throws `CASKADE_LOCKED` if the directory is open.
 * @throws `CASKADE_WRONG_KEY` if a file is encrypted with a key that is not in `keys`.
 * @throws `CASKADE_WRONG_STORE` for a Bitcask store, which cannot be encrypted.
 * @example
 * ```ts
 * import { encryptStore, newEncryptionKey, openStore } from '@caskade/engine'
 *
 * await (await openStore('./private')).close()
 * const keys = [newEncryptionKey()] // keep the key safe: the store cannot be opened without it
 * await encryptStore('./private', { keys })
 * ```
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

/**
 * Whether the manifest describes a Bitcask store. A corrupt manifest counts as LSM, so that the store can be encrypted
 * as it is and repaired afterwards.
 */
function isBitcask(directory: string): boolean {
  try {
    return storeKind(directory) === 'bitcask'
  } catch (error) {
    if (error instanceof CaskadeError && error.code === 'CASKADE_CORRUPTION') return false
    throw error
  }
}

/**
 * Lists the files in a directory that can hold keys or values, each with the id of its encryption key. It needs no key
 * and takes no lock.
 */
export const fileKeys = (directory: string): FileKey[] =>
  fileKeysIn(openNodeStorage({ mmap: 'off' }), resolve(directory))

/**
 * Checks the encryption keys for a store or record log without opening it or changing any file.
 * @throws `CASKADE_WRONG_KEY` if a required key is missing, or a key is given for unencrypted files.
 */
export function checkEncryption(directory: string, encryption: EncryptionOptions | undefined): void {
  checkKeys(openNodeStorage({ mmap: 'off' }), resolve(directory), keyRingOf(encryption))
}
