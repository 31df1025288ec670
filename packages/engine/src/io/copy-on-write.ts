import fs from 'node:fs'
import { dirname } from 'node:path'

/** The `f_type` values that statfs(2) reports on Linux for copy-on-write file systems. */
const copyOnWriteTypes = { btrfs: 0x9123683e, zfs: 0x2fc12fc1, bcachefs: 0xca451a4e }

/**
 * Whether a statfs(2) `f_type` value denotes a copy-on-write file system. Only the low 32 bits are compared, because a
 * 32-bit kernel reports a signed value.
 */
export const isCopyOnWriteType = (type: bigint): boolean =>
  Object.values(copyOnWriteTypes).includes(Number(BigInt.asUintN(32, type)))

/**
 * Whether `path`, which need not exist yet, is on a copy-on-write file system. There, every write needs new blocks
 * despite preallocation. Files must then be written with system calls, because a mapped write on a full disk would
 * raise SIGBUS.
 */
export function isCopyOnWrite(path: string): boolean {
  if (process.platform !== 'linux') return false
  try {
    return isCopyOnWriteType(fs.statfsSync(path, { bigint: true }).type)
  } catch {
    return dirname(path) !== path && isCopyOnWrite(dirname(path))
  }
}
