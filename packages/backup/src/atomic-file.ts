import { randomBytes } from 'node:crypto'
import { open, rename, rm } from 'node:fs/promises'
import { dirname } from 'node:path'

/** Matches the name of a temporary file that `writeAtomically` has not yet renamed. */
export const temporaryNamePattern = /\.[0-9a-f]{16}\.tmp$/

export async function syncDirectory(path: string): Promise<void> {
  if (process.platform === 'win32') return
  const directory = await open(path, 'r')
  await directory.sync().finally(() => directory.close())
}

type ContentWriter = (append: (bytes: Uint8Array) => Promise<void>) => Promise<void>

/** Writes a file atomically and durably: writes and fsyncs a temporary file, renames it, and fsyncs the directory. */
export async function writeAtomically(path: string, content: Uint8Array | string | ContentWriter): Promise<void> {
  const temporary = `${path}.${randomBytes(8).toString('hex')}.tmp`
  try {
    const file = await open(temporary, 'wx', 0o600)
    await (typeof content === 'function' ? content((bytes) => file.writeFile(bytes)) : file.writeFile(content))
      .then(() => file.sync())
      .finally(() => file.close())
    await rename(temporary, path)
  } catch (error) {
    await rm(temporary, { force: true })
    throw error
  }
  await syncDirectory(dirname(path))
}
