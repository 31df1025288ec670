import type { BytesPreview } from '@caskade/engine/internal'
import { countOf } from '../../src/number-text.js'
import { VisibleText } from '../parts/visible-text.js'

/** Shows arbitrary bytes as visible text. */
export function MemberText({ bytes }: { bytes: BytesPreview }) {
  const isText = 'text' in bytes
  const text = isText ? bytes.text : atob(bytes.base64)
  if (text === '') return <i class="hint">(empty)</i>
  return (
    <>
      <VisibleText text={text} isBytes={!isText} />
      {bytes.totalBytes !== undefined && <i class="hint">… (shortened from {countOf(bytes.totalBytes, 'byte')})</i>}
    </>
  )
}
