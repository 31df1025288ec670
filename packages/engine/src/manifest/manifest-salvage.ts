import { join } from 'node:path'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import { readWhole } from '../io/read-whole.js'
import type { Storage } from '../io/storage.js'
import { dataPath, parseFileName, tablePath } from './file-names.js'
import { decodeManifest } from './manifest-format.js'
import { readManifest } from './manifest-log.js'
import { applyEdit, emptyState, type ManifestState } from './manifest-state.js'
import { storeFiles } from './store-files.js'

/** The result of `repairStore`. */
export interface RepairReport {
  /**
   * Every corrupt location and missing file that was found. If it is empty, the store was intact and was not changed.
   */
  damage: { file: string; offset: number; message: string }[]
  /** Paths of the corrupt files, which were moved to `lost/` for manual recovery. */
  lost: string[]
  /** Number of records copied from corrupt or rewritten files into new files. */
  recordsSalvaged: number
  /** Whether the manifest was lost and rebuilt from the data files. Deleted records may then have reappeared. */
  manifestRebuilt: boolean
}

export interface SalvagedManifest {
  state: ManifestState
  /**
   * Whether the manifest could be read up to its latest edit, so that `state` is current. Files that it lists may still
   * be missing. If false, `state` may be stale or empty.
   */
  isComplete: boolean
  /** Numbers of the files that the readable manifest edits declare obsolete. */
  dropped: ReadonlySet<number>
  damage: { file: string; offset: number; message: string }[]
}

/**
 * Determines the live files from the readable part of the manifest. Throws if the manifest has a newer format version.
 */
export function salvageManifest(storage: Storage, directory: string): SalvagedManifest {
  const damage: SalvagedManifest['damage'] = []
  const recordDamage = (file: string, error: unknown) => {
    if (!(error instanceof CorruptionError)) throw error
    damage.push({ file, offset: error.offset, message: error.message })
  }
  try {
    const read = readManifest(storage, directory)
    const { state } = read ?? { state: emptyState() }
    const missing = [
      ...[...state.tables.keys()].map((number) => tablePath(directory, number)),
      ...[...state.segments.values()].map(({ number, merged }) => dataPath(directory, number, merged ?? false)),
    ].filter((path) => storage.size(path) === undefined)
    for (const file of missing) damage.push({ file, offset: 0, message: `${file} is missing` })
    // An invalid last edit is normally a harmless torn write. But files are deleted only after the edit that drops them
    // is fsynced. If listed files are missing, the last edit must therefore have been durable, and was corrupted later.
    const torn = read !== undefined && read.tail.bytes > 0 && missing.length > 0
    if (torn)
      damage.push({
        file: read.path,
        offset: read.tail.offset,
        message: 'a manifest record does not match its checksum',
      })
    return { state, isComplete: !torn, dropped: new Set(), damage }
  } catch (error) {
    recordDamage(error instanceof CorruptionError ? error.file : directory, error)
  }
  const newest = storage.list(directory).findLast((name) => parseFileName(name)?.kind === 'manifest')
  const state = emptyState()
  const dropped = new Set<number>()
  try {
    if (newest !== undefined) {
      const path = join(directory, newest)
      const { version, edits } = decodeManifest(readWhole(storage, path), path)
      state.format = version
      for (const edit of edits) {
        applyEdit(state, edit)
        for (const number of [...(edit.dropTables ?? []), ...(edit.dropSegments ?? [])]) dropped.add(number)
        for (const { number } of [...(edit.addTables ?? []), ...(edit.addSegments ?? [])]) dropped.delete(number)
      }
    }
  } catch (error) {
    recordDamage(directory, error)
  }
  return { state, isComplete: false, dropped, damage }
}

/**
 * Returns the fields that `repairStore` carries over from the old manifest's readable state to the new manifest. The
 * file lists are not included.
 */
export const repairedStateFields = ({
  format,
  leap,
  catalog,
}: ManifestState): Pick<ManifestState, 'format' | 'leap' | 'mayBeBehind' | 'catalog'> => ({
  format,
  ...(leap && { leap }),
  ...(catalog && { catalog: { past: 'repaired', ...catalog, hasStaleIndexes: true } }),
  mayBeBehind: true,
})

/**
 * Like `salvageManifest`, but raises `nextFile` above all file numbers in the directory. Throws if there is no store.
 */
export function salvageStore(storage: Storage, directory: string): SalvagedManifest {
  const salvaged = salvageManifest(storage, directory)
  const { state } = salvaged
  const numbers = storeFiles(storage, directory).map(({ number }) => number)
  if (numbers.length === 0 && state.nextFile === 1)
    throw new CaskadeError('CASKADE_IO', `there is no store in ${directory}`)
  state.nextFile = Math.max(state.nextFile, ...numbers.map((number) => number + 1))
  return salvaged
}
