import { basename, dirname, join } from 'node:path'
import { CaskadeError } from '../errors/errors.js'
import type { Storage } from '../io/storage.js'
import { currentName } from './manifest-format.js'

/** Names of the stores in the `cluster` folder of a cluster member's data directory. */
const memberStoreNames = ['node', 'journal']

/** Whether `folder` is the `cluster` folder of a cluster member's data directory. */
export function isMemberFolder(storage: Storage, folder: string): boolean {
  const has = (...path: string[]): boolean => storage.identify(join(folder, ...path)) !== undefined
  // Also check for the member's stores, because the MEMBER marker is written shortly after joining, and not by all
  // releases.
  return has('MEMBER') || memberStoreNames.every((storeName) => has(storeName, currentName))
}

/**
 * Returns the error for writing to a directory that holds a cluster member's records, state or journal, or `undefined`
 * for any other directory. Only the member's node may write there, because other writes would not be replicated.
 */
export function memberRefusal(storage: Storage, directory: string): CaskadeError | undefined {
  const isMemberStore = memberStoreNames.includes(basename(directory)) && basename(dirname(directory)) === 'cluster'
  const folders = [join(directory, 'cluster'), ...(isMemberStore ? [dirname(directory)] : [])]
  if (!folders.some((folder) => isMemberFolder(storage, folder))) return undefined
  return new CaskadeError(
    'CASKADE_READ_ONLY',
    `${directory} belongs to a member of a cluster, and only that node may write there: ` +
      'start the node and connect to caskade://HOST:7379, or make a standalone copy with "caskade backup"',
  )
}
