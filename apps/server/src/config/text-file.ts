import { closeSync, openSync, readSync } from 'node:fs'
import { bytesText } from '../number-text.js'
import { ConfigError } from './config-error.js'

/**
 * Text in UTF-8 or, as Windows PowerShell writes it, in UTF-16. Without its byte order mark, and with `\n` for each line
 * end. Bytes that are no text become U+FFFD.
 */
export function decodeText(bytes: Buffer): string {
  const bom = bytes.toString('hex', 0, 2)
  const encoding = bom === 'fffe' ? 'utf-16le' : bom === 'feff' ? 'utf-16be' : 'utf-8'
  // Files that were joined have a mark each.
  return new TextDecoder(encoding)
    .decode(bytes)
    .replace(/\r\n?/g, '\n')
    .replace(/^\uFEFF/gm, '')
}

/** All public authorities together have about 250 KiB. */
const bytesMaxOf = { 'UTF-8': 1 << 20, PEM: 4 << 20 }

/** Also of a pipe or a device, which have no size. */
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

/** `what`: its name in an error. `form`: how it should have been saved. */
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
      `${path}, line ${text.split('\n').length}: the file goes on after ${bytesText(bytesMax)}, which is too long for ${what}: name another file`,
    )
  if (text.includes('\0'))
    throw new ConfigError(`${path} has zero bytes, so it is no text or in an unknown encoding: save it as ${form}`)
  return text
}
