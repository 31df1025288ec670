import { RdbError } from './rdb-format.js'
import type { RdbInput } from './rdb-input.js'

/* Skips the RDB data for which Caskade has no type: module data and arrays. */

function skipModuleFields(input: RdbInput): void {
  for (let kind = input.length(); kind !== 0; kind = input.length()) {
    if (kind <= 2) input.number()
    else if (kind <= 4) input.bytes(kind === 3 ? 4 : 8)
    else if (kind === 5) input.string(0)
    else throw new RdbError('the data of a module is damaged')
  }
}

/** Skips a module's data, and returns the name of its type: the first nine characters of the module id in base64url. */
export function skipModuleData(input: RdbInput): string {
  const id = Buffer.alloc(8)
  id.writeBigUInt64BE(input.number())
  skipModuleFields(input)
  return id.toString('base64url').slice(0, 9)
}

/** Skips the metadata that modules have attached to the next key. Each item begins with a four-byte id. */
export function skipKeyMetadata(input: RdbInput): void {
  for (let left = input.length(); left > 0; left--) {
    input.skip(4)
    skipModuleFields(input)
  }
}

const elementKind = { string: 0, integer: 1, float: 2, shortString: 3 } as const

/**
 * Skips an array value: its element count, the optional index of the next ARINSERT, and each element with its index and
 * kind.
 */
export function skipArray(input: RdbInput): void {
  const count = input.length()
  if (input.length() !== 0) input.number()
  for (let left = count; left > 0; left--) {
    input.number()
    const kind = input.length()
    if (kind === elementKind.integer || kind === elementKind.float) input.skip(8)
    else if (kind === elementKind.string || kind === elementKind.shortString) input.string(0)
    else throw new RdbError('a value of the Redis type array is damaged')
  }
}
