import { versionMin } from '../bytes/hybrid-time.js'
import { kindDelete, kindDeleteRange, type RecordFields } from '../log/record.js'

const shownBytes = 80

/** Formats up to 80 bytes as a quoted string, escaping all but printable ASCII. */
export function escaped(bytes: Uint8Array, start = 0, end = bytes.length): string {
  let text = ''
  for (let i = start; i < Math.min(end, start + shownBytes); i++) {
    const byte = bytes[i]!
    if (byte === 0x22 || byte === 0x5c) text += `\\${String.fromCharCode(byte)}`
    else text += byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`
  }
  return end - start > shownBytes ? `"${text}"… (${end - start} bytes)` : `"${text}"`
}

export const hex = (value: number) => (value >>> 0).toString(16).padStart(8, '0')

export const line = (offset: number, text: string) => `${String(offset).padStart(10)}  ${text}`

export function recordText(record: RecordFields): string {
  const { keyBytes, keyStart, keyEnd, valueBytes, valueStart, valueEnd, sequence, kind, expiresAt, tag, stamp } = record
  const key = escaped(keyBytes, keyStart, keyEnd)
  const value = escaped(valueBytes, valueStart, valueEnd)
  if (kind === kindDelete) return `delete ${key} sequence ${sequence}`
  if (kind === kindDeleteRange)
    return `delete range from ${key} to ${valueStart === valueEnd ? 'the end' : value} sequence ${sequence}`
  const extras = [
    tag === 0 ? '' : ` tag ${tag}`,
    expiresAt === 0 ? '' : ` expires ${expiresAt}`,
    stamp === 0 ? '' : stamp < versionMin ? ` written ${stamp}` : ` version ${stamp}`,
  ]
  return `put ${key} = ${value} sequence ${sequence}${extras.join('')}`
}
