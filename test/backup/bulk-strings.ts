/** The elements of a RESP array of bulk strings, such as a command. */
export function bulkStrings(encoded: Uint8Array): Buffer[] {
  const bytes = Buffer.from(encoded)
  const strings: Buffer[] = []
  for (let at = bytes.indexOf('\n') + 1; at < bytes.length;) {
    const start = bytes.indexOf('\n', at) + 1
    const end = start + Number(bytes.toString('latin1', at + 1, start))
    strings.push(bytes.subarray(start, end))
    at = end + 2
  }
  return strings
}
