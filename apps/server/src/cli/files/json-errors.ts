// Locates mistakes in JSON input by line and column.
import { isUtf8 } from 'node:buffer'
import { printable } from '../output/terminal-text.js'
import type { JsonItem } from './json-items.js'
import type { BadLine } from './line-writes.js'

export const badLineText = ({ line, column, cause }: BadLine): string =>
  printable(`line ${line}, column ${column}: ${cause}`)

/** Returns the offset of the first invalid byte. `bytes` must have one. */
export function firstNotUtf8(bytes: Buffer): number {
  for (let from = 0, to = 0; ; from = to) {
    to += 65_536
    // Do not split a UTF-8 character, which has up to three continuation bytes.
    for (let more = 0; more < 3 && (bytes[to]! & 0xc0) === 0x80; more++) to++
    const part = bytes.subarray(from, to)
    if (isUtf8(part)) continue
    // Decoding and re-encoding preserves everything before the first invalid byte.
    const again = Buffer.from(part.toString())
    let at = 0
    while (part[at] === again[at]) at++
    while ((again[at]! & 0xc0) === 0x80) at--
    return from + at
  }
}

/** Hints for common JSON mistakes, matched against the text at the error's position. */
const hints: readonly (readonly [RegExp, string])[] = [
  [/^(?:\/[/*]|#)/, 'JSON does not allow comments'],
  [/^```/, 'remove the Markdown code fence'],
  [/^(?:NaN|Infinity)/, 'JSON cannot represent this number; write null'],
  [/^(?:'|\xe2\x80[\x98-\x9e])/, 'JSON strings and names must be in straight double quotes'],
  [/^,\s*$/, 'a comma after a record is allowed only inside an array'],
]

/** Describes a mistake at the offset `at` of the item. */
export function badLine({ bytes, line, column }: JsonItem, lineEnd: number, at: number, cause: string): BadLine {
  let [lines, columns] = [line, column]
  for (let i = 0; i < at; i++)
    if (bytes[i] === lineEnd) {
      lines++
      columns = 1
    } else if ((bytes[i]! & 0xc0) !== 0x80) columns++
  const rest = bytes.toString('latin1', at, at + 9)
  const hint = hints.find(([start]) => start.test(rest))?.[1]
  return { line: lines, column: String(columns), cause: hint === undefined ? cause : `${cause}: ${hint}` }
}
