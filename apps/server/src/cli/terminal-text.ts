// A terminal obeys the control characters in a text: they move the cursor, hide text, or write to the clipboard.
import type { Output } from './command-context.js'

/** With the characters that end a line or turn the direction of the text. */
const controls = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu
const controlsInLines = new RegExp(`(?![\\n\\t]|\\r\\n)${controls.source}`, 'gu')

const hex = (character: string, digits: number) => character.charCodeAt(0).toString(16).padStart(digits, '0')

/** For a text that must stay in one line. */
export const printable = (text: string): string =>
  text.replace(controls, (character) =>
    character === '\n' ? '\\n' : character === '\t' ? '\\t' : `\\x${hex(character, 2)}`,
  )

/** Lines and tabs stay. What JSON may have in a string gets an escape of JSON, so that JSON stays what it was. */
const escaped = (text: string) =>
  text.replace(controlsInLines, (character) =>
    character < ' ' ? `\\x${hex(character, 2)}` : `\\u${hex(character, 4)}`,
  )

/** Escapes control characters if `out` is a terminal. Bytes must be whole characters. */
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
