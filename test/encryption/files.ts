import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const filesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))

/** A running node may remove a file meanwhile. */
function contentOf(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0)
    throw error
  }
}

/** The files below a directory that have one of the texts. */
export const filesWith = (directory: string, ...texts: string[]): string[] =>
  filesIn(directory).filter((path) => {
    const content = contentOf(path)
    return texts.some((text) => content.includes(text))
  })

/** Changes with the name or the content of any file below a directory. */
export const fingerprintOf = (directory: string): Record<string, string> =>
  Object.fromEntries(filesIn(directory).map((path) => [path, createHash('sha1').update(contentOf(path)).digest('hex')]))
