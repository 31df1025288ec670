const separatorStart = Buffer.of(0xe2, 0x80)

/**
 * Escapes U+2028 and U+2029 in JSON for a stream of lines. JSON allows them unescaped, but readers such as Node's
 * `readline` end a line there.
 */
export function escapeLineSeparators(json: Buffer): Buffer {
  if (!json.includes(separatorStart)) return json
  const text = json.toString('latin1').replaceAll('\xe2\x80\xa8', '\\u2028').replaceAll('\xe2\x80\xa9', '\\u2029')
  return Buffer.from(text, 'latin1')
}
