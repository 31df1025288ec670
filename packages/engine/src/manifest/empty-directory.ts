import { lockName } from './file-names.js'

/** What file systems, file servers and desktops put into a new volume or directory, and what keeps one in git. */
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

/** The first of the names in a directory that makes it not empty, for all that write a store into an empty one. */
export const firstContentOf = (names: readonly string[]): string | undefined =>
  // On exFAT and SMB, macOS keeps the attributes of a file NAME in `._NAME`.
  names.find((name) => !ignoredNames.has(name.replace(/^\._/, '')))
