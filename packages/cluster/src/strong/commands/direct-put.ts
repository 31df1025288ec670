import { wallMsOf } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import { BlockCursor, entryHeaderBytes } from '../journal/block-format.js'
import { WriteCursor } from '../journal/write-list.js'

/** Returns a command that has the effect of a `DirectPut` at any leader. */
export type EncodePut = (key: Uint8Array, value: Uint8Array, ttlMs: number) => Uint8Array

/**
 * A command that only puts one raw value, whatever its key holds. Its leader writes it straight into a journal entry,
 * and encodes the command only if another leader must run it. See `StrongPartitions.putHere`.
 */
export interface DirectPut {
  /** The buffer with the key and the value. It must stay unchanged only during the call. */
  readonly bytes: Uint8Array
  readonly keyStart: number
  readonly keyEnd: number
  readonly valueStart: number
  readonly valueEnd: number
  /** Milliseconds from the write until the record expires, or 0 if it never does. */
  readonly ttlMs: number
  readonly encode: EncodePut
}

/** Maximum length of a `DirectPut`'s value. It is far below the size at which a command must leave the event loop. */
export const directValueBytesMax = 1 << 20

/** Encodes the command of a `DirectPut`, given the writes of its entry. The bytes of an entry are never reused. */
export function commandOfEntry(bytes: Uint8Array, start: number, end: number, encode: EncodePut): Uint8Array {
  const entry = new BlockCursor().begin(bytes, start - entryHeaderBytes, end)
  const write = new WriteCursor().begin(bytes, start, end)
  const isOnePut = entry.next() && write.next() && write.isLast && !write.isDelete
  invariant(isOnePut, 'the entry of a direct put must have no other write')
  const { keyStart, keyEnd, valueStart, valueEnd, expiresAt } = write
  const ttlMs = expiresAt === 0 ? 0 : expiresAt - wallMsOf(entry.time)
  return encode(bytes.subarray(keyStart, keyEnd), bytes.subarray(valueStart, valueEnd), ttlMs)
}
