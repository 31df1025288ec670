import { closeSync, openSync, readSync } from 'node:fs'
import { bytesText } from '../number-text.js'
import { ConfigError } from './config-error.js'

/** Returns the encoding that the byte order mark of a text names, or else UTF-8. */
export function encodingOf(start: Buffer): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const mark = start.toString('hex', 0, 2)
  return mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
}

/**
 * Decodes UTF-8 text, or UTF-16 with a byte order mark, as Windows PowerShell writes it. Removes byte order marks,
 * converts line endings to `\n`, and replaces invalid bytes with U+FFFD.
 */
export function decodeText(bytes: Buffer): string {
  // Remove a byte order mark at the start of any line, because concatenated files each bring their own.
  return new TextDecoder(encodingOf(bytes))
    .decode(bytes)
    .replace(/\r\n?/g, '\n')
    .replace(/^\uFEFF/gm, '')
}

/** Maximum file size by kind. A PEM bundle of all public CAs has about 250 KiB. */
const bytesMaxOf = { 'UTF-8': 1 << 20, PEM: 4 << 20 }

/** Reads up to `count` bytes from the start of a file. It also works on pipes and devices, which have no size. */
function firstBytes(path: string, count: number): Buffer {
  const file = openSync(path, 'r')
  try {
    const parts: Buffer[] = []
    for (let left = count; left > 0 && parts.at(-1)?.length !== 0; left -= parts.at(-1)!.length) {
      const part = Buffer.allocUnsafe(Math.min(left, 16_384))
      parts.push(part.subarray(0, readSync(file, part)))
    }
    return Buffer.concat(parts)
  } finally {
    closeSync(file)
  }
}

/**
 * Reads a small text file, or throws a `ConfigError`. `what` names the file in error messages, and `form` is its
 * expected format, which determines the size limit.
 */
export function readTextFile(path: string, what: string, form: keyof typeof bytesMaxOf = 'UTF-8'): string {
  const bytesMax = bytesMaxOf[form]
  let bytes: Buffer
  try {
    bytes = firstBytes(path, bytesMax + 1)
  } catch (error) {
    throw new ConfigError(`cannot read ${what}: ${(error as Error).message}`)
  }
  const text = decodeText(bytes)
  if (bytes.length > bytesMax)
    throw new ConfigError(
      `${path}, line ${text.split('\n').length}: the file exceeds ${bytesText(bytesMax)}, which is too long ` +
        `for ${what}: is this the right file?`,
    )
  if (text.includes('\0'))
    throw new ConfigError(`${path} contains NUL bytes, so it is binary or in an unknown encoding: save it as ${form}`)
  return text
}
