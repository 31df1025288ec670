import { fnvHash64 } from './fnv.js'

const hexDigits = Buffer.from('0123456789abcdef')

/** Writes `value` as `digits` lower-case hexadecimal digits; exact up to 2^53. */
export function writeHex(bytes: Uint8Array, at: number, value: number, digits: number): void {
  let word = value >>> 0
  let left = 8
  for (let i = at + digits - 1; i >= at; i--) {
    if (left === 0) {
      word = Math.floor(value / 2 ** 32) >>> 0
      left = 8
    }
    bytes[i] = hexDigits[word & 15]!
    word >>>= 4
    left--
  }
}

/** Parses the digits written by `writeHex`. Returns -1 if a byte is not a lower-case hexadecimal digit. */
export function readHex(bytes: Uint8Array, at: number, digits: number): number {
  let value = 0
  for (let i = at; i < at + digits; i++) {
    const byte = bytes[i]!
    let digit: number
    if (byte >= 48 && byte <= 57) digit = byte - 48
    else if (byte >= 97 && byte <= 102) digit = byte - 87
    else return -1
    value = value * 16 + digit
  }
  return value
}

/**
 * Maps record numbers to the load generator's keys. A key is the prefix followed by the FNV hash of the number, as 16
 * hexadecimal digits. Records are therefore not inserted in key order, as with YCSB's `insertorder=hashed`. Prefix
 * scans rely on the digits being evenly distributed.
 */
export class KeyCodec {
  /** Prefix of every key. */
  readonly prefix: string
  /** Length of every key in bytes, prefix included. */
  readonly keyBytes: number
  readonly #prefixBytes: Buffer
  readonly #hash = new Uint32Array(2)

  constructor(prefix: string) {
    this.prefix = prefix
    this.#prefixBytes = Buffer.from(prefix, 'latin1')
    this.keyBytes = this.#prefixBytes.length + 16
  }

  /** Writes the key of record number `record` into `bytes`, at offset `at`. */
  write(bytes: Uint8Array, at: number, record: number): void {
    const prefix = this.#prefixBytes
    for (let i = 0; i < prefix.length; i++) bytes[at + i] = prefix[i]!
    fnvHash64(record, this.#hash)
    writeHex(bytes, at + prefix.length, this.#hash[0]!, 8)
    writeHex(bytes, at + prefix.length + 8, this.#hash[1]!, 8)
  }

  /** Returns the key of record number `record`. */
  keyOf(record: number): string {
    const bytes = Buffer.allocUnsafe(this.keyBytes)
    this.write(bytes, 0, record)
    return bytes.toString('latin1')
  }
}
