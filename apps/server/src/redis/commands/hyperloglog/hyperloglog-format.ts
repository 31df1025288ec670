import { ReplyError } from '../../record-type.js'

/* Redis's string encoding of a HyperLogLog. See docs/internals/rdb-format.md#hyperloglog-format. */

export const indexBits = 14
export const registerCount: number = 1 << indexBits
/**
 * Highest value that a HyperLogLog register can hold: the position of the lowest set bit in an element's hash, above
 * the index bits.
 */
export const rankMax: number = 64 - indexBits + 1

const magic = Buffer.from('HYLL')
const encodingAt = 4
const encoding = { dense: 0, sparse: 1 } as const
const headerBytes = 16
/** Flag in the last header byte that marks Redis's cached cardinality as stale. */
const staleBit = 0x80
const denseBytes = headerBytes + (registerCount * 6) / 8
/** Maximum size of a sparse value: the default of Redis's `hll-sparse-max-bytes`. */
const sparseBytesMax = 3000
const sparseRankMax = 32
const longZerosBit = 0x40
const ranksBit = 0x80

/** The encoding of an empty HyperLogLog. */
export const emptyValue: Uint8Array = Buffer.from([...magic, encoding.sparse, ...Buffer.alloc(11), 0x7f, 0xff])

export const damaged = (): ReplyError => new ReplyError('INVALIDOBJ Corrupted HLL object detected')

export const isDense = (value: Uint8Array): boolean => value[encodingAt] === encoding.dense

/**
 * Throws WRONGTYPE unless the value has a valid HyperLogLog header. The functions below require this check to have
 * passed.
 */
export function checkHeader(value: Uint8Array): void {
  const fits = isDense(value) ? value.length === denseBytes : value[encodingAt] === encoding.sparse
  if (!fits || value.length < headerBytes || magic.some((byte, at) => value[at] !== byte))
    throw new ReplyError('WRONGTYPE Key is not a valid HyperLogLog string value.')
}

/**
 * Returns the offset of the three-byte group that holds a register. A dense value packs four registers into each group.
 */
const groupStart = (index: number): number => headerBytes + (index >> 2) * 3
const readGroup = (value: Uint8Array, at: number): number => value[at]! | (value[at + 1]! << 8) | (value[at + 2]! << 16)

function rankIn(group: number, index: number): number {
  const rank = (group >> ((index & 3) * 6)) & 63
  if (rank > rankMax) throw damaged()
  return rank
}

export const denseRank = (value: Uint8Array, index: number): number =>
  rankIn(readGroup(value, groupStart(index)), index)

export function setDenseRank(value: Uint8Array, index: number, rank: number): void {
  const at = groupStart(index)
  const shift = (index & 3) * 6
  const group = (readGroup(value, at) & ~(63 << shift)) | (rank << shift)
  value[at] = group
  value[at + 1] = group >> 8
  value[at + 2] = group >> 16
  value[headerBytes - 1]! |= staleBit
}

/** Merges an encoded value into `registers` (one byte each), keeping the higher rank of each register. */
export function mergeValue(registers: Uint8Array, value: Uint8Array): void {
  if (isDense(value)) mergeDense(registers, value)
  else mergeSparse(registers, value)
}

function mergeDense(registers: Uint8Array, value: Uint8Array): void {
  for (let at = headerBytes, index = 0; at < denseBytes; at += 3) {
    const group = readGroup(value, at)
    for (const end = index + 4; index < end; index++) {
      const rank = rankIn(group, index)
      // Compute the maximum without a branch, which the CPU could not predict.
      const rise = rank - registers[index]!
      registers[index] = rank - (rise & (rise >> 31))
    }
  }
}

function mergeSparse(registers: Uint8Array, value: Uint8Array): void {
  let index = 0
  let at = headerBytes
  while (at < value.length && index < registerCount) {
    const code = value[at++]!
    if (code < longZerosBit) index += code + 1
    else if (code < ranksBit) index += (((code & 63) << 8) | (value[at++] ?? 0)) + 1
    else {
      const rank = ((code >> 2) & 31) + 1
      for (const last = index + (code & 3); index <= last; index++)
        if (rank > registers[index]!) registers[index] = rank
    }
  }
  if (index !== registerCount || at !== value.length) throw damaged()
}

/**
 * Encodes `registers` as the value that replaces `before`, whose header it keeps. Uses the sparse encoding if
 * `mayBeSparse` is set and the registers fit.
 */
export function encodeValue(registers: Uint8Array, before: Uint8Array, mayBeSparse: boolean): Uint8Array {
  const sparse = mayBeSparse ? encodeSparse(registers) : undefined
  const value = sparse ?? encodeDense(registers)
  value.set(before.subarray(0, headerBytes))
  value[encodingAt] = sparse === undefined ? encoding.dense : encoding.sparse
  value[headerBytes - 1]! |= staleBit
  return value
}

function encodeDense(registers: Uint8Array): Uint8Array {
  const value = Buffer.alloc(denseBytes)
  for (let index = 0; index < registerCount; index++) setDenseRank(value, index, registers[index]!)
  return value
}

function encodeSparse(registers: Uint8Array): Uint8Array | undefined {
  const value = Buffer.allocUnsafe(sparseBytesMax + 2)
  const words = new Int32Array(registers.buffer, registers.byteOffset, registerCount / 4)
  let at = headerBytes
  for (let index = 0; index < registerCount;) {
    const first = index++
    const rank = registers[first]!
    const end = rank === 0 ? registerCount : Math.min(first + 4, registerCount)
    while (index < end && registers[index] === rank) index = words[index >> 2] === 0 ? (index | 3) + 1 : index + 1
    const more = index - first - 1
    if (rank > 0) value[at++] = ranksBit | ((rank - 1) << 2) | more
    else if (more < longZerosBit) value[at++] = more
    else at = value.writeUInt16BE((longZerosBit << 8) | more, at)
    if (at > sparseBytesMax || rank > sparseRankMax) return undefined
  }
  return value.subarray(0, at)
}
