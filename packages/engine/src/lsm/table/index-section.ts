import { copyBytes, keptCopy } from '../../bytes/copy-bytes.js'
import { putVarint } from './block-layout.js'

/*
 * The index section has the common prefix of all keys of the table, then for each block its stored length, its flags
 * and the separator before it, without that prefix. A separator is the shortest key that is greater than every key of
 * the block before and not greater than the block's first key. Block 0 has none.
 */
/** Flag: the block begins with an older version of the key that ends the block before. */
export const blockContinues = 1

const fixedBytes = 8

/** Collects the entries of an index, without an object for each: those would outlive several garbage collections. */
export class IndexBuilder {
  /** For each block: its stored length, its flags, and where its separator ends. */
  readonly #fields: number[] = []
  #separators = new Uint8Array(1024)
  #separatorsEnd = 0

  get blocks(): number {
    return this.#fields.length / 3
  }

  get estimatedBytes(): number {
    return 8 * this.blocks + this.#separatorsEnd
  }

  /** `storedBytes` is without the checksum. The separator has the common prefix, and is copied. */
  add(storedBytes: number, flags: number, separator: Uint8Array): void {
    const needed = this.#separatorsEnd + separator.length
    if (needed > this.#separators.length) {
      const larger = new Uint8Array(2 * needed)
      larger.set(this.#separators)
      this.#separators = larger
    }
    this.#separatorsEnd = copyBytes(separator, 0, separator.length, this.#separators, this.#separatorsEnd)
    this.#fields.push(storedBytes, flags, needed)
  }

  encode(commonPrefix: Uint8Array): Uint8Array {
    const fields = this.#fields
    const bytes = new Uint8Array(fixedBytes + commonPrefix.length + (5 + 1 + 5) * this.blocks + this.#separatorsEnd)
    const view = new DataView(bytes.buffer)
    view.setUint32(0, this.blocks, true)
    view.setUint32(4, commonPrefix.length, true)
    bytes.set(commonPrefix, fixedBytes)
    let at = fixedBytes + commonPrefix.length
    for (let i = 0; i < fields.length; i += 3) {
      const end = fields[i + 2]!
      const start = i === 0 ? end : fields[i - 1]! + commonPrefix.length
      at = putVarint(bytes, at, fields[i]!)
      bytes[at++] = fields[i + 1]!
      at = copyBytes(this.#separators, start, end, bytes, putVarint(bytes, at, end - start))
    }
    return bytes.subarray(0, at)
  }
}

/** The decoded index, one array for each field. The separators are slices of `bytes`. */
export interface IndexColumns {
  bytes: Uint8Array
  commonPrefix: Uint8Array
  /** Where each block begins in the file. The last entry is where the last block's checksum ends. */
  offsets: Float64Array
  flags: Uint8Array
  separatorStarts: Uint32Array
  separatorEnds: Uint32Array
}

/**
 * Returns `undefined` if the section is malformed. `firstOffset` is the offset of block 0. After each block lies a
 * checksum of `checksumBytes`.
 */
export function decodeIndex(bytes: Uint8Array, firstOffset: number, checksumBytes: number): IndexColumns | undefined {
  if (bytes.length < fixedBytes) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const count = view.getUint32(0, true)
  const prefixEnd = fixedBytes + view.getUint32(4, true)
  // An entry takes three bytes at least. So a wrong count cannot make this allocate too much.
  if (prefixEnd > bytes.length || count > (bytes.length - prefixEnd) / 3) return undefined
  const columns: IndexColumns = {
    bytes,
    commonPrefix: bytes.subarray(fixedBytes, prefixEnd),
    offsets: new Float64Array(count + 1),
    flags: new Uint8Array(count),
    separatorStarts: new Uint32Array(count),
    separatorEnds: new Uint32Array(count),
  }
  let at = prefixEnd
  let offset = firstOffset
  // Varints are decoded inline: Node 26.10 (V8 14.6, Maglev, on-stack replacement) miscompiles a closure that advances
  // `at`.
  for (let i = 0; i < count; i++) {
    let storedBytes = 0
    let byte = 0x80
    for (let scale = 1; byte >= 0x80 && scale < 2 ** 35; scale *= 128) {
      byte = bytes[at++] ?? 0
      storedBytes += (byte & 0x7f) * scale
    }
    columns.offsets[i] = offset
    offset += storedBytes + checksumBytes
    columns.flags[i] = bytes[at++] ?? 0
    let length = 0
    byte = 0x80
    for (let scale = 1; byte >= 0x80 && scale < 2 ** 35; scale *= 128) {
      byte = bytes[at++] ?? 0
      length += (byte & 0x7f) * scale
    }
    columns.separatorStarts[i] = at
    at += length
    if (at > bytes.length) return undefined
    columns.separatorEnds[i] = at
  }
  columns.offsets[count] = offset
  return at === bytes.length ? columns : undefined
}

/**
 * Returns the shortest key that is greater than `before` and not greater than `key[start, end)`, which must be greater
 * than `before`.
 */
export function separatorBetween(before: Uint8Array, key: Uint8Array, start: number, end: number): Uint8Array {
  let shared = 0
  while (shared < before.length && start + shared < end && before[shared] === key[start + shared]) shared++
  return keptCopy(key, start, Math.min(end, start + shared + 1))
}
