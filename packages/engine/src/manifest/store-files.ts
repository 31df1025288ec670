import { join } from 'node:path'
import type { Storage } from '../io/storage.js'
import { parseFileName } from './file-names.js'

/** Returns all files with engine file names, sorted by name, whether or not the manifest lists them. */
export function storeFiles(storage: Storage, directory: string) {
  return storage.list(directory).flatMap((name) => {
    const file = parseFileName(name)
    return file === undefined ? [] : [{ ...file, path: join(directory, name) }]
  })
}

/** Returns the paths of all manifests except the current one. */
export const otherManifests = (storage: Storage, directory: string, currentPath: string): string[] =>
  storeFiles(storage, directory).flatMap(({ kind, path }) =>
    kind === 'manifest' && path !== currentPath ? [path] : [],
  )
