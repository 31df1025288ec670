import { basename, dirname, join } from 'node:path'
import { CaskadeError } from '../errors.js'
import type { Storage } from '../io/storage.js'
import { currentName } from './manifest-format.js'

/** In the folder `cluster` of a member's data directory. */
const memberStoreNames = ['node', 'journal']

/**
 * Why nobody but its node may write to this directory: the other copies would not get the writes. `undefined`: it does not
 * have the records, the state or the journal of a member of a cluster.
 */
export function memberRefusal(storage: Storage, directory: string): CaskadeError | undefined {
  const has = (...path: string[]): boolean => storage.identify(join(...path)) !== undefined
  // The note is written a moment after the node has become a member, and not by all releases.
  const isMemberFolder = (folder: string): boolean =>
    has(folder, 'MEMBER') || memberStoreNames.every((storeName) => has(folder, storeName, currentName))
  const isMemberStore = memberStoreNames.includes(basename(directory)) && basename(dirname(directory)) === 'cluster'
  if (!isMemberFolder(join(directory, 'cluster')) && !(isMemberStore && isMemberFolder(dirname(directory))))
    return undefined
  return new CaskadeError(
    'CASKADE_READ_ONLY',
    `${directory} belongs to a member of a cluster, and only that node may write there: start it and connect to ` +
      'caskade://HOST:7379, or make a directory of your own with "caskade backup"',
  )
}
