import { lockName } from './file-names.js'

/**
 * Names that do not make a directory non-empty: the lock file, entries that file systems, file servers and desktops
 * create, and git placeholders.
 */
const ignoredNames = new Set([
  lockName,
  'lost+found',
  '.snapshot',
  '.snapshots',
  '.zfs',
  '.DS_Store',
  '.fseventsd',
  '.Spotlight-V100',
  '.TemporaryItems',
  '.Trashes',
  '$RECYCLE.BIN',
  'System Volume Information',
  'desktop.ini',
  'Thumbs.db',
  '.gitkeep',
  '.keep',
])

/**
 * Returns the first name that makes a directory non-empty, or `undefined`. Operations that write a store into an empty
 * directory use this check.
 */
export const firstContentOf = (names: readonly string[]): string | undefined =>
  // On exFAT and SMB, macOS stores the attributes of a file NAME in `._NAME`.
  names.find((name) => !ignoredNames.has(name.replace(/^\._/, '')))
