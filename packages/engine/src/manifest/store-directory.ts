import { join } from 'node:path'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import type { StoreKind } from '../interface/store.js'
import type { Storage } from '../io/storage.js'
import { refuseUnfinished } from './checkpoint-run.js'
import { dataPath, hintPath, keydirPath, parseFileName, segmentPath, tablePath } from './file-names.js'
import { type LoadedManifest, ManifestLog, readManifest } from './manifest-log.js'
import { emptyState, type ManifestState } from './manifest-state.js'

export interface DirectoryState {
  state: ManifestState
  isNew: boolean
  /** Path of the manifest, or `undefined` if the store is new or the manifest has a torn tail. */
  manifest: string | undefined
}

type DirectoryKind = StoreKind | 'record log'

/** Returns the kind of store or log that a manifest describes. */
export function kindOf({ bitcask, recordLog }: ManifestState): DirectoryKind {
  if (recordLog !== undefined) return 'record log'
  return bitcask === undefined ? 'lsm' : 'bitcask'
}

/**
 * Loads a directory's manifest, and checks that the directory is of the expected kind and contains all listed files.
 */
export function readDirectory(
  storage: Storage,
  directory: string,
  kind: DirectoryKind,
  readOnly: boolean,
): DirectoryState {
  refuseUnfinished(storage, directory)
  const read = readManifest(storage, directory)
  if (read === undefined) {
    if (!readOnly) return { state: emptyState(), isNew: true, manifest: undefined }
    throw new CaskadeError('CASKADE_IO', `there is no store in ${directory}: to create one, open it without readOnly`)
  }
  const actual = kindOf(read.state)
  if (actual !== kind) throw wrongKind(directory, actual, kind)
  requireFiles(storage, directory, read)
  return { state: read.state, isNew: false, manifest: read.tail.bytes === 0 ? read.path : undefined }
}

function wrongKind(directory: string, actual: DirectoryKind, expected: DirectoryKind): CaskadeError {
  const descriptions = { lsm: 'an lsm store', bitcask: 'a bitcask store', 'record log': 'a record log' }
  const open = actual === 'record log' ? 'openRecordLog' : `store '${actual}'`
  const convert =
    actual === 'record log' || expected === 'record log'
      ? ''
      : `, or turn it into ${descriptions[expected]} with "caskade convert"`
  return new CaskadeError(
    'CASKADE_WRONG_STORE',
    `${directory} holds ${descriptions[actual]}: open it with ${open}${convert}`,
  )
}

/**
 * Throws if a file that the manifest lists is missing or has the wrong size.
 *
 * Files are deleted only after the edit that drops them is fsynced. So if a file is missing and the manifest's last
 * edit is invalid, that edit was once durable. It is reported as corrupt, not as torn by a crash.
 */
function requireFiles(storage: Storage, directory: string, { state, path, tail }: LoadedManifest): void {
  const missing: string[] = []
  const check = (file: string, bytes: number, isExact: boolean) => {
    const size = storage.size(file)
    if (size === undefined) missing.push(file)
    else if (isExact ? size !== bytes : size < bytes)
      throw new CorruptionError(
        file,
        size,
        `it has ${size} bytes, but the manifest says ${bytes}: it was truncated, restore it`,
      )
  }
  for (const { number, fileBytes } of state.tables.values()) check(tablePath(directory, number), fileBytes, true)
  for (const { number, end = 0, merged = false } of state.segments.values())
    check(dataPath(directory, number, merged), end, false)
  if (missing.length === 0) return
  if (tail.bytes > 0) throw new CorruptionError(path, tail.offset, 'a manifest record does not match its checksum')
  throw new CorruptionError(path, tail.offset, `files it lists are missing: ${missing.join(', ')}`)
}

/** Returns the segments that were created shortly before a crash, and that the manifest does not list yet. */
export function unlistedSegments(storage: Storage, directory: string, { nextFile }: ManifestState): number[] {
  return storage
    .list(directory)
    .map(parseFileName)
    .filter((file) => file?.kind === 'segment' && file.number >= nextFile)
    .map((file) => file!.number)
}

/** Returns the segments to replay, oldest first: those listed without an end offset, and those not listed yet. */
export function segmentsWithoutEnd(storage: Storage, directory: string, state: ManifestState): number[] {
  const listed = [...state.segments.values()].filter(({ end }) => end === undefined).map(({ number }) => number)
  return [...new Set([...listed, ...unlistedSegments(storage, directory, state)])].sort((a, b) => a - b)
}

/**
 * Writes a manifest with the recovered state, and then deletes orphaned files.
 *
 * `unchanged` is the path of an existing manifest that already has this state. If it is given and there are no orphans,
 * the new manifest is deferred until the first edit. The existing one needs no fsync: the store was closed cleanly, and
 * closing fsyncs the last edit before it deletes the last log segment.
 */
export function beginManifest(
  storage: Storage,
  directory: string,
  state: ManifestState,
  unchanged: string | undefined,
): ManifestLog {
  const numbers = storage.list(directory).map((name) => parseFileName(name)?.number ?? 0)
  state.nextFile = Math.max(state.nextFile, ...numbers.map((number) => number + 1))
  const isClean = unchanged !== undefined && strayFiles(storage, directory, state, unchanged).length === 0
  // Omit the snapshot of Bitcask's in-memory index (keydir) from the next manifest, because new writes make it stale.
  delete state.keydir
  if (isClean) return ManifestLog.resume(storage, directory, state, unchanged)
  const manifest = ManifestLog.begin(storage, directory, state)
  try {
    for (const path of strayFiles(storage, directory, state, manifest.path)) storage.remove(path)
    return manifest
  } catch (error) {
    manifest.close()
    throw error
  }
}

function strayFiles(storage: Storage, directory: string, state: ManifestState, manifestPath: string): string[] {
  const live = new Set([manifestPath])
  if (state.keydir !== undefined) live.add(keydirPath(directory, state.keydir.number))
  for (const number of state.tables.keys()) live.add(tablePath(directory, number))
  for (const number of state.kept.keys()) live.add(segmentPath(directory, number))
  for (const { number, merged = false } of state.segments.values()) {
    live.add(dataPath(directory, number, merged))
    live.add(hintPath(directory, number))
  }
  return storage
    .list(directory)
    .filter((name) => parseFileName(name) !== undefined)
    .map((name) => join(directory, name))
    .filter((path) => !live.has(path))
}
