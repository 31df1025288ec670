import { keyText } from '../../src/admin/live/update.js'

/** Matches runs of characters that are invisible or reorder the text, and spaces at either end. */
const hiddenInText = /(^ +| +$|(?:(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}])+)/u
const hiddenInBytes = /(^ +| +$|[^ -~]+)/

const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

function escapeOf(character: string, isBytes: boolean): string {
  const code = character.codePointAt(0)!
  const hex = code.toString(16).padStart(2, '0')
  return shortEscapes[character] ?? (!isBytes && code > 127 ? `\\u{${hex}}` : `\\x${hex}`)
}

/** Splits the text into unchanged parts at the even indexes, and escape sequences at the odd ones. */
const partsOf = (text: string, isBytes: boolean): string[] =>
  text
    .split(isBytes ? hiddenInBytes : hiddenInText)
    .map((part, i) => (i % 2 === 0 ? part : Array.from(part, (each) => escapeOf(each, isBytes)).join('')))

/** Like `VisibleText`, for places that take only a string. */
export const visibleText = (text: string): string => partsOf(text, false).join('')

/**
 * Shows text that clients have chosen, with invisible characters escaped. Escape sequences are highlighted, to
 * distinguish them from backslashes in the data. With `isBytes`, each character stands for one byte.
 */
export const VisibleText = ({ text, isBytes = false }: { text: string; isBytes?: boolean }) => (
  <bdi dir="ltr">{partsOf(text, isBytes).map((part, i) => (i % 2 === 0 ? part : <mark key={i}>{part}</mark>))}</bdi>
)

/** Shows a percent-encoded key. */
export const KeyText = ({ of }: { of: string }) => <VisibleText text={keyText(of)} />
