import { crc32 as nativeCrc32 } from 'node:zlib'

/**
 * CRC-32 (IEEE 802.3, as in zlib) of a slice, optimised for records of a few hundred bytes.
 *
 * The algorithm is slicing-by-16 (Kounavis and Berry, 2005), reading words through a DataView. It takes 38 ns for 40
 * bytes and 96 ns for 140. The `crc-32` package takes 114 and 147 ns, and `zlib.crc32` 163 and 207 ns, because both
 * need a new view for each call. Long slices go to `zlib.crc32`, which is faster for them. See
 * docs/internals/design.md#the-hot-path-does-not-use-the-usual-libraries.
 */
const tables = makeTables()
const nativeBytesMin = 768

function makeTables(): Int32Array {
  const result = new Int32Array(16 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
    result[byte] = crc
  }
  for (let i = 256; i < result.length; i++) result[i] = (result[i - 256]! >>> 8) ^ result[result[i - 256]! & 255]!
  return result
}

/** Returns the unsigned CRC-32 of `bytes[start, end)`. `seed` is the CRC of the preceding bytes, or 0. */
export function crc32(bytes: Uint8Array, view: DataView, start: number, end: number, seed: number): number {
  if (end - start >= nativeBytesMin) return nativeCrc32(bytes.subarray(start, end), seed >>> 0)
  const t = tables
  let crc = ~seed
  let i = start
  for (const last = end - 15; i < last; i += 16) {
    crc ^= view.getInt32(i, true)
    const b = view.getInt32(i + 4, true)
    const c = view.getInt32(i + 8, true)
    const d = view.getInt32(i + 12, true)
    crc =
      t[3840 + (crc & 255)]! ^
      t[3584 + ((crc >>> 8) & 255)]! ^
      t[3328 + ((crc >>> 16) & 255)]! ^
      t[3072 + (crc >>> 24)]! ^
      t[2816 + (b & 255)]! ^
      t[2560 + ((b >>> 8) & 255)]! ^
      t[2304 + ((b >>> 16) & 255)]! ^
      t[2048 + (b >>> 24)]! ^
      t[1792 + (c & 255)]! ^
      t[1536 + ((c >>> 8) & 255)]! ^
      t[1280 + ((c >>> 16) & 255)]! ^
      t[1024 + (c >>> 24)]! ^
      t[768 + (d & 255)]! ^
      t[512 + ((d >>> 8) & 255)]! ^
      t[256 + ((d >>> 16) & 255)]! ^
      t[d >>> 24]!
  }
  for (const last = end - 3; i < last; i += 4) {
    crc ^= view.getInt32(i, true)
    crc = t[768 + (crc & 255)]! ^ t[512 + ((crc >>> 8) & 255)]! ^ t[256 + ((crc >>> 16) & 255)]! ^ t[crc >>> 24]!
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ t[(crc ^ bytes[i]!) & 255]!
  return ~crc >>> 0
}
