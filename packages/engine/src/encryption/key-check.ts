import { join } from 'node:path'
import { CaskadeError, WrongKeyError } from '../errors/errors.js'
import type { KeyRing } from '../interface/key-ring.js'
import type { Storage } from '../io/storage.js'
import { forSalvage } from '../io/unreadable.js'
import { checkKeyIsGiven } from './encrypted-file-format.js'
import { type EncryptableFile, encryptableFileOf, type FileStart, readStart } from './encrypted-names.js'
import { withEncryption } from './encrypted-storage.js'

export interface ProbedFile extends EncryptableFile, FileStart {
  readonly path: string
  readonly bytes: number
}

/** Yields a directory's encryptable files, manifests first. Files that are deleted during the iteration are skipped. */
export function* encryptableFilesIn(
  disk: Storage,
  directory: string,
  kind?: EncryptableFile['kind'],
): Generator<ProbedFile> {
  const names = unlessMissing(() => disk.list(directory)) ?? []
  // The names are sorted with manifests last, so reversing them puts manifests first.
  for (const name of names.reverse()) {
    const encryptable = encryptableFileOf(name)
    if (encryptable === undefined || name.endsWith('.tmp') || (kind ?? encryptable.kind) !== encryptable.kind) continue
    const path = join(directory, name)
    const file = unlessMissing(() => forSalvage(disk).open(path, false))
    if (file === undefined) continue
    let start: FileStart
    try {
      start = readStart(file, encryptable)
    } finally {
      file.close()
    }
    yield { ...encryptable, ...start, path, bytes: file.size }
  }
}

/**
 * Throws `WrongKeyError` if the directory's files do not match `keys`, where `undefined` means no encryption. It takes
 * no lock and changes no file. Without keys it checks only manifests, unless `checksAllFiles` is set.
 */
export function checkKeys(disk: Storage, directory: string, keys: KeyRing | undefined, checksAllFiles = false): void {
  const kind = keys === undefined && !checksAllFiles ? 'manifest' : undefined
  try {
    for (const { path, header, isPlain } of encryptableFilesIn(disk, directory, kind)) {
      if (isPlain && keys !== undefined) throw WrongKeyError.plain(path)
      checkKeyIsGiven(keys, header, path)
    }
  } catch (error) {
    // If no keys were given and only manifests are checked, a read error can be ignored. The subsequent open reads the
    // manifest itself, and fails if it is unreadable or encrypted.
    if (kind === undefined || error instanceof WrongKeyError) throw error
  }
}

/**
 * Returns the storage through which to inspect one file, which may be plaintext even though keys are given. Throws if
 * the file is encrypted and its key is missing.
 */
export function storageOfFile(disk: Storage, path: string, keys: KeyRing | undefined): Storage {
  const encryptable = encryptableFileOf(path)
  if (encryptable === undefined) return disk
  using file = disk.open(path, false)
  const { header, isPlain } = readStart(file, encryptable)
  checkKeyIsGiven(keys, header, path)
  return isPlain ? disk : withEncryption(disk, keys)
}

function unlessMissing<T>(call: () => T): T | undefined {
  try {
    return call()
  } catch (error) {
    const code = error instanceof CaskadeError ? (error.cause as NodeJS.ErrnoException | undefined)?.code : undefined
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw error
  }
}
