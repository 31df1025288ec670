import type { BytesPreview } from '@caskade/engine/internal'
import { countOf } from '../../src/number-text.js'

/** Matches runs of characters that are invisible or reorder the text, and spaces at either end. */
const hiddenInText = /(^ +| +$|(?:(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}])+)/u
const hiddenInBytes = /(^ +| +$|[^ -~]+)/

const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

function escapeOf(character: string, isText: boolean): string {
  const code = character.codePointAt(0)!
  const hex = code.toString(16).padStart(2, '0')
  return shortEscapes[character] ?? (isText && code > 127 ? `\\u{${hex}}` : `\\x${hex}`)
}

/**
 * Shows arbitrary bytes as visible text. Escape sequences are highlighted, to distinguish them from backslashes in the
 * data.
 */
export function MemberText({ bytes }: { bytes: BytesPreview }) {
  const isText = 'text' in bytes
  const text = isText ? bytes.text : atob(bytes.base64)
  if (text === '') return <i class="hint">(empty)</i>
  // `split` puts the captured runs of invisible characters at the odd indexes.
  const parts = text.split(isText ? hiddenInText : hiddenInBytes)
  return (
    <>
      <bdi dir="ltr">
        {parts.map((part, i) =>
          i % 2 === 0 ? part : <mark key={i}>{Array.from(part, (each) => escapeOf(each, isText)).join('')}</mark>,
        )}
      </bdi>
      {bytes.totalBytes !== undefined && <i class="hint">… (shortened from {countOf(bytes.totalBytes, 'byte')})</i>}
    </>
  )
}
