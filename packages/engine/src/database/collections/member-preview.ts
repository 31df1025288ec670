import { isUtf8 } from 'node:buffer'
import type { CollectionType } from './collection.js'
import { entryParts, readEntry, scoreAt, scoreBytes } from './collection-format.js'
import { decodeStreamId, streamIdText } from './stream.js'
import type { TreeCursor } from './tree-cursor.js'

export const previewBytesMax = 1024
export const previewFieldsMax = 100

/**
 * A possibly truncated value: `text` if the bytes are valid UTF-8, otherwise `base64`. `totalBytes` is the full length,
 * and is present only after truncation.
 */
export type BytesPreview = ({ text: string } | { base64: string }) & { totalBytes?: number }

/** A member as JSON of bounded size. */
export interface MemberPreview {
  /** The field name. Present only for hashes. */
  field?: BytesPreview
  /** The member, or a hash field's value. Present for all types except streams. */
  value?: BytesPreview
  /** The member's score. Present only for sorted sets. */
  score?: number | 'inf' | '-inf'
  /** The entry's id. Present only for streams, as are `fields` and `hasMoreFields`. */
  id?: string
  fields?: { field: BytesPreview; value: BytesPreview }[]
  hasMoreFields?: true
}

/** Converts a score for JSON, which cannot represent infinite numbers. */
export const scoreJson = (score: number): number | 'inf' | '-inf' =>
  Number.isFinite(score) ? score : score > 0 ? 'inf' : '-inf'

const isContinuationByte = (byte: number): boolean => (byte & 0xc0) === 0x80

function previewBytes(source: Uint8Array, start: number, end: number): BytesPreview {
  const bytes = Buffer.from(source.buffer, source.byteOffset + start, end - start)
  const isShortened = bytes.length > previewBytesMax
  let length = Math.min(bytes.length, previewBytesMax)
  // Truncate at a character boundary, so that valid UTF-8 stays valid.
  while (isShortened && length > previewBytesMax - 3 && isContinuationByte(bytes[length]!)) length--
  const shown = bytes.subarray(0, length)
  const preview = isUtf8(shown) ? { text: shown.toString() } : { base64: shown.toString('base64') }
  return isShortened ? { ...preview, totalBytes: bytes.length } : preview
}

function previewStreamEntry({ bytes, keyStart, keyEnd, end }: TreeCursor): MemberPreview {
  const fields: MemberPreview['fields'] = []
  let at = keyEnd
  while (at < end && fields.length < previewFieldsMax) {
    at = readEntry(bytes, at)
    fields.push({
      field: previewBytes(bytes, entryParts.keyStart, entryParts.keyEnd),
      value: previewBytes(bytes, entryParts.keyEnd, at),
    })
  }
  return { id: streamIdText(decodeStreamId(bytes, keyStart)), fields, ...(at < end && { hasMoreFields: true }) }
}

/**
 * Builds a size-limited JSON preview of the member that the cursor `entry` is on. `nameAt`, the offset of the name
 * within a B-tree key, applies only to hashes and sets.
 */
export function previewMember(type: CollectionType, entry: TreeCursor, nameAt: number): MemberPreview {
  const { bytes, view, keyStart, keyEnd, end } = entry
  switch (type) {
    case 'hash':
      return { field: previewBytes(bytes, keyStart + nameAt, keyEnd), value: previewBytes(bytes, keyEnd, end) }
    case 'list':
      return { value: previewBytes(bytes, keyEnd, end) }
    case 'set':
      return { value: previewBytes(bytes, keyStart + nameAt, keyEnd) }
    case 'zset':
      return { value: previewBytes(bytes, keyStart + scoreBytes, keyEnd), score: scoreJson(scoreAt(view, keyStart)) }
    case 'stream':
      return previewStreamEntry(entry)
  }
}
