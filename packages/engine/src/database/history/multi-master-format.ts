import { Buffer } from 'node:buffer'
import { u32At, writeU32 } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'
import type { HistorySibling, MultiMasterState } from '../../interface/store-history.js'

/*
 * The state of a multi-master key, as the value of a write in the history. See
 * docs/internals/engine/history.md#multi-master-format.
 *
 *   state:   context length u32 | context | siblings, the latest first
 *   sibling: timestamp u48 | expires at u48 | value length u32 | tag u8 | value
 */
const siblingHeaderBytes = 17

const u48At = (bytes: Uint8Array, at: number): number =>
  u32At(bytes, at) + (bytes[at + 4]! | (bytes[at + 5]! << 8)) * 2 ** 32

function writeU48(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / 2 ** 32)
  writeU32(bytes, at, value >>> 0)
  bytes[at + 4] = high
  bytes[at + 5] = high >> 8
}

export function multiMasterStateBytes({ context, siblings }: MultiMasterState): number {
  let size = 4 + context.length
  for (const { value } of siblings) size += siblingHeaderBytes + value.length
  return size
}

export function encodeMultiMasterState(state: MultiMasterState): Uint8Array {
  const { context, siblings } = state
  const bytes = Buffer.allocUnsafe(multiMasterStateBytes(state))
  writeU32(bytes, 0, context.length)
  let at = copyBytes(context, 0, context.length, bytes, 4)
  for (const { value, tag, expiresAt, timestampMs } of siblings) {
    writeU48(bytes, at, timestampMs)
    writeU48(bytes, at + 6, expiresAt)
    writeU32(bytes, at + 12, value.length)
    bytes[at + 16] = tag
    at = copyBytes(value, 0, value.length, bytes, at + siblingHeaderBytes)
  }
  return bytes
}

/** Decodes the state in `bytes[start, end)`. The context and the values are views of `bytes`. */
export function decodeMultiMasterState(bytes: Uint8Array, start: number, end: number): MultiMasterState {
  const contextEnd = start + 4 + u32At(bytes, start)
  const siblings: HistorySibling[] = []
  for (let at = contextEnd; at < end;) {
    const valueEnd = at + siblingHeaderBytes + u32At(bytes, at + 12)
    siblings.push({
      value: bytes.subarray(at + siblingHeaderBytes, valueEnd),
      tag: bytes[at + 16]!,
      expiresAt: u48At(bytes, at + 6),
      timestampMs: u48At(bytes, at),
    })
    at = valueEnd
  }
  return { context: bytes.subarray(start + 4, contextEnd), siblings }
}
