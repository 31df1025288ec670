// Escapes control characters, with which untrusted text could make a terminal move the cursor, hide text or write to
// the clipboard.
import type { Output } from '../command-context.js'

/** Control characters, plus Unicode's line separators and text direction controls. */
const controls = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu
const controlsInLines = new RegExp(`(?![\\n\\t]|\\r\\n)${controls.source}`, 'gu')

const hex = (character: string, digits: number) => character.charCodeAt(0).toString(16).padStart(digits, '0')

/** Escapes all control characters, including newlines and tabs, so that the text stays on one line. */
export const printable = (text: string): string =>
  text.replace(controls, (character) => {
    if (character === '\n') return '\\n'
    if (character === '\t') return '\\t'
    return character <= '\xff' ? `\\x${hex(character, 2)}` : `\\u${hex(character, 4)}`
  })

/**
 * Escapes control characters other than newlines and tabs. Those that are legal in JSON strings get JSON escapes, so
 * JSON output keeps its meaning.
 */
const escaped = (text: string) =>
  text.replace(controlsInLines, (character) =>
    character < ' ' ? `\\x${hex(character, 2)}` : `\\u${hex(character, 4)}`,
  )

/** Wraps `out` so that control characters are escaped if it is a terminal. A write must not split a UTF-8 character. */
export function escapingOutput(out: Output): Output {
  if (out.isTTY !== true) return out
  return {
    isTTY: true,
    get columns() {
      return out.columns
    },
    write: (data) => out.write(escaped(typeof data === 'string' ? data : Buffer.from(data).toString())),
    once: (event, listener) => out.once(event, listener),
  }
}

export function warn(err: Parameters<typeof escapingOutput>[0], messages: readonly string[]): void {
  for (const message of messages) escapingOutput(err).write(`warning: ${message}\n`)
}
