import { readFileSync } from 'node:fs'
import { ConfigError } from './config-error.js'

/**
 * Text in UTF-8 or, as Windows PowerShell writes it, in UTF-16. Without its byte order mark, and with `\n` for each line
 * end. Bytes that are no text become U+FFFD.
 */
export function decodeText(bytes: Buffer): string {
  const mark = bytes.toString('hex', 0, 2)
  const encoding = mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
  // Files that were joined have a mark each.
  return new TextDecoder(encoding)
    .decode(bytes)
    .replace(/\r\n?/g, '\n')
    .replace(/^\uFEFF/gm, '')
}

/** `what`: its name in an error. `form`: how it should have been saved. */
export function readTextFile(path: string, what: string, form = 'UTF-8'): string {
  let text: string
  try {
    text = decodeText(readFileSync(path))
  } catch (error) {
    throw new ConfigError(`cannot read ${what}: ${(error as Error).message}`)
  }
  if (text.includes('\0'))
    throw new ConfigError(`${path} has zero bytes, so it is no text or in an unknown encoding: save it as ${form}`)
  return text
}
