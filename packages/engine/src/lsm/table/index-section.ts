import { copyBytes, keptCopy } from '../../bytes/copy-bytes.js'
import { yieldCpuAt } from '../../tools/cpu-yield.js'
import { putVarint } from './block-layout.js'

/*
 * The index section holds the common prefix of all the table's keys, followed by each block's stored length, flags and
 * separator (without that prefix). A separator is the shortest key that is greater than every key of the previous
 * block, and not greater than its own block's first key. If a key's versions span both blocks, the separator is that
 * key. Block 0 has none.
 */
/** Block flag: the block starts with an older version of the previous block's last key. */
export const blockContinues = 1

const fixedBytes = 8

/**
 * Builds a table's index section. Entries go into flat arrays, because one object per entry would survive several
 * garbage collections.
 */
export class IndexBuilder {
  /** Three numbers per block: its stored length, its flags, and the end of its separator in `#separators`. */
  readonly #fields: number[] = []
  #separators = new Uint8Array(1024)
  #separatorsEnd = 0

  get blocks(): number {
    return this.#fields.length / 3
  }

  get estimatedBytes(): number {
    return 8 * this.blocks + this.#separatorsEnd
  }

  /**
   * Adds a block's entry. `storedBytes` excludes the checksum. `separator` includes the common prefix, and is copied.
   */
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
      yieldCpuAt(i)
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
  /** File offset of each block. One extra element gives the end of the last block's checksum. */
  offsets: Float64Array
  flags: Uint8Array
  separatorStarts: Uint32Array
  separatorEnds: Uint32Array
}

/**
 * Decodes an index section, or returns `undefined` if it is malformed. `firstOffset` is the file offset of block 0, and
 * `checksumBytes` is the size of the checksum after each block.
 */
export function decodeIndex(bytes: Uint8Array, firstOffset: number, checksumBytes: number): IndexColumns | undefined {
  if (bytes.length < fixedBytes) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const count = view.getUint32(0, true)
  const prefixEnd = fixedBytes + view.getUint32(4, true)
  // An entry takes at least three bytes. Checking that keeps a corrupt count from causing a huge allocation.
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
  // The varints are decoded inline rather than in a local helper function. V8 miscompiles such a closure, which would
  // have to advance `at`: see CONTRIBUTING.md#a-bug-of-v8.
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
