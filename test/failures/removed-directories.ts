import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'

/*
 * A test removes its directories before anyone knows whether it has failed. So in a process that loads this module, removing
 * a directory that `mkdtemp` has made only renames it.
 */

/** A property test makes hundreds of directories, and fails in the last ones. */
const heldMax = 8
const parents = [tmpdir(), '/dev/shm']
const { mkdtempSync, renameSync, rmSync } = fs
const { mkdtemp, rm } = fs.promises
const made = new Set<unknown>()
const held: string[] = []

const remove = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 3 })

function tracked<Path>(path: Path): Path {
  if (parents.includes(dirname(String(path)))) made.add(path)
  return path
}

/** False: the caller must remove it. */
function hold(path: fs.PathLike): boolean {
  if (!made.delete(path)) return false
  // With another beginning, since tests look for leftovers by that.
  const kept = join(dirname(String(path)), `kept-${basename(String(path))}`)
  try {
    renameSync(path, kept)
  } catch {
    return false
  }
  if (held.push(kept) > heldMax) remove(held.shift()!)
  return true
}

Object.assign(fs, {
  mkdtempSync: (...args: Parameters<typeof mkdtempSync>) => tracked(mkdtempSync(...args)),
  rmSync: (...args: Parameters<typeof rmSync>) => (hold(args[0]) ? undefined : rmSync(...args)),
})
Object.assign(fs.promises, {
  mkdtemp: async (...args: Parameters<typeof mkdtemp>) => tracked(await mkdtemp(...args)),
  rm: async (...args: Parameters<typeof rm>) => (hold(args[0]) ? undefined : rm(...args)),
})
syncBuiltinESMExports()

/** The directories that were removed last stay. Returns their paths. */
export const keepDirectories = (): string[] => held.splice(0)

export function dropDirectories(): void {
  for (const path of held.splice(0)) remove(path)
}

/** At the end of a test file: later removals are real. Returns the directories that were never removed. */
export function releaseDirectories(): string[] {
  const paths = Array.from(made, String)
  made.clear()
  return paths.filter((path) => fs.existsSync(path))
}
