import { join } from 'node:path'
import type { Storage } from '../io/storage.js'
import { parseFileName } from './file-names.js'

/** All files with names of the engine, listed in the manifest or not, sorted by name. */
export function storeFiles(storage: Storage, directory: string) {
  return storage.list(directory).flatMap((name) => {
    const file = parseFileName(name)
    return file === undefined ? [] : [{ ...file, path: join(directory, name) }]
  })
}

/** Paths of manifests besides the one in force. */
export const otherManifests = (storage: Storage, directory: string, currentPath: string): string[] =>
  storeFiles(storage, directory).flatMap(({ kind, path }) =>
    kind === 'manifest' && path !== currentPath ? [path] : [],
  )
