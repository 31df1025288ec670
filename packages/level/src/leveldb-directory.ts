import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LevelError } from './level-error.js'

/**
 * Whether LevelDB or RocksDB wrote the directory. Their files have the same names as the engine's, such as CURRENT and
 * MANIFEST-000001, but in the engine's CURRENT a checksum follows the name.
 */
export function isLevelDb(location: string): boolean {
  try {
    return /^MANIFEST-\d+\n$/.test(readFileSync(join(location, 'CURRENT'), 'latin1'))
  } catch {
    return false
  }
}

export function refuseLevelDb(location: string): void {
  if (!isLevelDb(location)) return
  throw new LevelError(
    'LEVEL_NOT_SUPPORTED',
    `${location} is a LevelDB directory, which @caskade/level cannot open. ` +
      `To convert it, run: npx caskade-level convert ${location} NEW_DIRECTORY`,
  )
}
