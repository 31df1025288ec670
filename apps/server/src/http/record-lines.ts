import { Buffer } from 'node:buffer'
import { copyBytes, valueTag } from '@caskade/engine'
import type { BucketEntry } from '../routing/buckets/multi-master.js'
import { pushRecordLine } from './record-json.js'

const chunkBytes = 64 << 10
/** Native functions are faster for longer records. */
const recordBytesMax = 2048
/** Of a line, without its key and value. */
const framingBytesMax = 64
const [beforeKey, beforeValue] = [Buffer.from('{"key": '), Buffer.from(', "value": ')]

/** Writes ASCII as a JSON string, and returns its end. -1: it has control characters or other bytes. */
function putString(text: Uint8Array, target: Buffer, start: number): number {
  let at = start
  target[at++] = 0x22
  for (let i = 0; i < text.length; i++) {
    const byte = text[i]!
    if (byte < 0x20 || byte > 0x7f) return -1
    if (byte === 0x22 || byte === 0x5c) target[at++] = 0x5c
    target[at++] = byte
  }
  target[at++] = 0x22
  return at
}

function putOnOneLine(json: Uint8Array, target: Buffer, start: number): number {
  for (let i = 0; i < json.length; i++) {
    const byte = json[i]!
    target[start + i] = byte === 0x0a || byte === 0x0d ? 0x20 : byte
  }
  return start + json.length
}

/** Builds a page with the lines of `pushRecordLine`. Short records of JSON or ASCII need no allocation. */
export class RecordLines {
  readonly #pieces: Buffer[] = []
  #chunk = Buffer.alloc(0)
  /** The part of the chunk that is not in `#pieces` yet. */
  #start = 0
  #end = 0

  add(entry: BucketEntry, withValue: boolean): void {
    if (withValue && this.#addShort(entry)) return
    this.#cut()
    pushRecordLine(this.#pieces, entry, withValue)
  }

  finish(): Buffer {
    this.#cut()
    return Buffer.concat(this.#pieces)
  }

  #addShort({ key, value, tag, expiresAt, siblings }: BucketEntry): boolean {
    const bytes = key.length + value.length
    if (tag >= valueTag.binary || siblings !== undefined || bytes > recordBytesMax) return false
    if (this.#end + 2 * bytes + framingBytesMax > this.#chunk.length) {
      this.#cut()
      this.#chunk = Buffer.allocUnsafe(chunkBytes)
      this.#start = this.#end = 0
    }
    const chunk = this.#chunk
    let at = putString(key, chunk, copyBytes(beforeKey, 0, beforeKey.length, chunk, this.#end))
    if (at < 0) return false
    at = copyBytes(beforeValue, 0, beforeValue.length, chunk, at)
    at = tag === valueTag.json ? putOnOneLine(value, chunk, at) : putString(value, chunk, at)
    if (at < 0) return false
    if (expiresAt !== 0) at += chunk.write(`, "expiresAt": ${expiresAt}`, at, 'latin1')
    chunk[at++] = 0x7d
    chunk[at++] = 0x0a
    this.#end = at
    return true
  }

  #cut(): void {
    if (this.#end > this.#start) this.#pieces.push(this.#chunk.subarray(this.#start, this.#end))
    this.#start = this.#end
  }
}
