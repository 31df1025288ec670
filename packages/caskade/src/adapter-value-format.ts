import { isUint8Array } from 'node:util/types'
import { deserialize, serialize } from 'node:v8'
import { isStorable } from './record-codec.js'

// The default stores of Keyv and unstorage accept any value. The adapters therefore store a value that the database
// rejects, such as a Date or a Map, as bytes: this header, then the output of `v8.serialize`. See
// docs/internals/engine/adapter-value-format.md.

const header = Buffer.from('\xffcaskade-v8\x01', 'latin1')

const hasHeader = (value: unknown): value is Uint8Array =>
  isUint8Array(value) && header.equals(value.subarray(0, header.length))

export function toStored(value: unknown): unknown {
  if (isStorable(value) && !hasHeader(value)) return value
  return Buffer.concat([header, serialize(value)])
}

export function fromStored(stored: unknown): unknown {
  return hasHeader(stored) ? deserialize(stored.subarray(header.length)) : stored
}
