import { randomBytes } from 'node:crypto'
import { join, resolve } from 'node:path'
import { bitcaskDefaults } from '../bitcask/bitcask-store.js'
import { repairBitcask } from '../bitcask/repair/repair-run.js'
import { withEncryption } from '../encryption/encrypted-storage.js'
import { checkKeys } from '../encryption/key-check.js'
import { CaskadeError } from '../errors/errors.js'
import { keyRingOf } from '../interface/key-ring.js'
import type { OpenOptions } from '../interface/store.js'
import { openNodeStorage } from '../io/node-storage.js'
import type { Storage } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { lsmDefaults } from '../lsm/lsm-store.js'
import { repairDirectory } from '../lsm/repair/repair-run.js'
import {
  clockName,
  lockName,
  lockPath,
  lostPath,
  parseFileName,
  reserveName,
  unfinishedName,
} from '../manifest/file-names.js'
import { currentName } from '../manifest/manifest-format.js'
import { type RepairReport, salvageManifest } from '../manifest/manifest-salvage.js'
import { memberRefusal } from '../manifest/member-directory.js'
import { checkKnownOptions } from '../open-options.js'
import { mappingFor } from '../store-parts/mapping-policy.js'

/**
 * Repairs a corrupt store offline, so that it can be opened again, and resolves to a report of the damage. It reads all
 * files, keeps every record whose checksum matches, and moves corrupt files to `lost/`. No file is overwritten, so the
 * disk needs space for the copies. Where records were lost, older values or deleted keys may reappear.
 *
 * @throws `CASKADE_LOCKED` if the store is open.
 * @throws `CASKADE_WRONG_KEY` if an encryption key is wrong or missing.
 * @throws `CASKADE_WRONG_STORE` if the directory holds a record log, which cannot be repaired.
 * @throws `CASKADE_NEWER_FORMAT` if a newer release wrote the directory.
 * @throws `CASKADE_IO` if the directory does not exist or holds no store, or file I/O fails.
 * @throws `CASKADE_DISK_FULL` if there is no space for the copies.
 * @example
 * ```ts
 * import { repairStore } from '@caskade/engine'
 *
 * await store.close()
 * const { damage, lost } = await repairStore(store.directory)
 * for (const { message } of damage) console.warn(message)
 * console.log('corrupt files were moved to', lost)
 * ```
 */
export async function repairStore(
  directory: string,
  options: Pick<OpenOptions, 'mmap' | 'encryption'> = {},
): Promise<RepairReport> {
  checkKnownOptions('repairStore', options)
  const disk = openNodeStorage({ mmap: mappingFor(options.mmap) })
  const salt = () => randomBytes(4).readUInt32LE()
  const path = requireDirectory(disk, resolve(directory))
  const keys = keyRingOf(options.encryption)
  checkKeys(disk, path, keys, true)
  const storage = withEncryption(disk, keys)
  const { bitcask, recordLog } = salvageManifest(forSalvage(storage), path).state
  if (recordLog !== undefined)
    throw new CaskadeError(
      'CASKADE_WRONG_STORE',
      `${path} holds a record log (such as a node's journal) instead of a store, and cannot be repaired: ` +
        'restore or remove it',
    )
  if (bitcask !== undefined || hasBitcaskFiles(storage, path))
    return repairBitcask(storage, path, { dataFileBytes: bitcaskDefaults.dataFileBytes, salt })
  const { tables, tableBytes } = lsmDefaults
  return repairDirectory(storage, path, { tables, tableBytes, salt })
}

/**
 * Whether the directory has files that only Bitcask creates. A Bitcask store that has lost its manifest and has only
 * log segments is treated as an LSM store, because both backends use the same segment format.
 */
export function hasBitcaskFiles(storage: Storage, directory: string): boolean {
  return storage.list(directory).some((name) => /\.(hint|data|keydir)$/.test(name))
}

/**
 * Deletes a store's files, and its directory if that is then empty. If a crash interrupts the call, `openStore` rejects
 * the directory until you call this again.
 *
 * @throws `CASKADE_LOCKED` if the store is open.
 * @throws `CASKADE_READ_ONLY` if the directory belongs to a cluster member.
 * @throws `CASKADE_IO` if the directory does not exist.
 */
export async function destroyStore(directory: string): Promise<void> {
  const storage = openNodeStorage({ mmap: 'off' })
  const refusal = memberRefusal(storage, resolve(directory))
  if (refusal !== undefined) throw refusal
  await destroyDirectory(storage, requireDirectory(storage, resolve(directory)))
}

export async function destroyDirectory(storage: Storage, directory: string): Promise<void> {
  const lock = storage.lock(lockPath(directory), 'exclusive')
  try {
    // Delete CURRENT first, so that a partly deleted store cannot be opened: an open rejects data files without
    // CURRENT.
    storage.remove(join(directory, currentName))
    storage.syncDirectory(directory)
    const lost = lostPath(directory)
    for (const path of storage.list(directory).includes('lost') ? [lost, directory] : [directory]) {
      for (const name of storage.list(path)) {
        const file = parseFileName(name.replace(path === lost ? /\.\d+$/ : /$^/, ''))
        const isOwn = file !== undefined || [unfinishedName, reserveName, clockName].includes(name)
        if (isOwn) await storage.removeLater(join(path, name))
      }
      if (path === lost) storage.removeDirectory(lost)
    }
    storage.remove(join(directory, lockName))
  } finally {
    lock.release()
  }
  storage.removeDirectory(directory)
}

/** Throws if there is no such directory. Without this check, taking the lock would create it. */
function requireDirectory(storage: Storage, directory: string): string {
  try {
    storage.list(directory)
    return directory
  } catch (error) {
    throw new CaskadeError('CASKADE_IO', `there is no directory ${directory}`, { cause: error })
  }
}
