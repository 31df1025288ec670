import { crc32 as nativeCrc32 } from 'node:zlib'
import { viewOf } from '../../bytes/bytes.js'
import { crc32 } from '../../bytes/checksum.js'

/**
 * Minimum length for zlib's native CRC-32. Shorter inputs use the JavaScript CRC-32, which gives the same result and
 * avoids the fixed cost of a native call.
 */
const nativeBytesMin = 256

/**
 * Computes the CRC-32 of a table's parts: its header, blocks, sections and footer. Each checksum also covers the file
 * number and the part's offset and kind. A part therefore fails verification if it is at the wrong offset, in the wrong
 * file, or read as another kind.
 */
export class PartChecksum {
  readonly #context = new Uint8Array(16)
  readonly #view = new DataView(this.#context.buffer)

  constructor(fileNumber: number) {
    this.#view.setUint32(0, fileNumber, true)
    this.#view.setUint32(4, Math.floor(fileNumber / 2 ** 32), true)
  }

  /** Returns the checksum seed for a part. Pass it to `extendChecksum` with the part's bytes. */
  begin(kind: number, offset: number): number {
    this.#view.setUint32(8, offset, true)
    this.#view.setUint32(12, Math.floor(offset / 2 ** 32) | (kind << 24), true)
    return crc32(this.#context, this.#view, 0, this.#context.length, 0)
  }

  of(kind: number, offset: number, bytes: Uint8Array): number {
    return extendChecksum(this.begin(kind, offset), bytes)
  }
}

export function extendChecksum(checksum: number, bytes: Uint8Array): number {
  if (bytes.length >= nativeBytesMin) return nativeCrc32(bytes, checksum)
  return crc32(bytes, viewOf(bytes), 0, bytes.length, checksum)
}
