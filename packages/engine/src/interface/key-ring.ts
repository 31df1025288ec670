import { createHmac, randomBytes } from 'node:crypto'
import { isUint8Array } from 'node:util/types'
import { isOptionsObject } from '../tools/argument-types.js'

/**
 * An encryption key: 32 random bytes, or their 64 hexadecimal digits. Generate one with `newEncryptionKey()` or
 * `caskade key new`.
 */
export type EncryptionKey = Uint8Array | string

/** Keys for encryption at rest. */
export interface EncryptionOptions {
  /**
   * One or more keys. New files are encrypted with the first. The others decrypt files written before a key rotation.
   */
  readonly keys: readonly EncryptionKey[]
}

export interface NamedKey {
  /** Key id of 16 hexadecimal digits, which appears in files and messages. It reveals nothing about the key. */
  readonly id: string
  readonly key: Uint8Array
}

/** A non-empty list of keys, newest first. It is plain data, so that it can be sent to background threads. */
export type KeyRing = readonly NamedKey[]

const keyBytes = 32

/** Generates a random 256-bit encryption key, as 64 hexadecimal digits. */
export const newEncryptionKey = (): string => randomBytes(keyBytes).toString('hex')

/**
 * Validates the encryption options and derives each key's id. Throws a `TypeError`, whose message never contains a key.
 */
export function keyRingOf(options: EncryptionOptions): KeyRing
export function keyRingOf(options: EncryptionOptions | undefined): KeyRing | undefined
export function keyRingOf(options: EncryptionOptions | undefined): KeyRing | undefined {
  if (options === undefined) return undefined
  const { keys, ...others } = isOptionsObject(options) ? options : { keys: undefined }
  if (!Array.isArray(keys) || keys.length === 0 || Object.keys(others).length > 0)
    throw new TypeError('the option encryption must be { keys: [key, …] }, with at least one key and no other property')
  return Array.from(keys, (input: unknown, i) => {
    const key = bytesOf(input)
    if (key === undefined)
      throw new TypeError(
        `encryption key ${i + 1} must be ${keyBytes} bytes or ${2 * keyBytes} hexadecimal digits: ` +
          'create one with "caskade key new"',
      )
    return { id: createHmac('sha256', key).update('caskade key id').digest('hex').slice(0, 16), key }
  })
}

/**
 * Copies a key into a buffer of its own, because sending a view to a thread would copy the entire underlying buffer.
 * Returns `undefined` for an invalid key.
 */
function bytesOf(key: unknown): Uint8Array | undefined {
  if (typeof key === 'string') return /^[0-9a-f]{64}$/i.test(key) ? new Uint8Array(Buffer.from(key, 'hex')) : undefined
  return isUint8Array(key) && key.length === keyBytes ? new Uint8Array(key) : undefined
}

/**
 * Returns the id of each key, as it appears in file headers and error messages. An id reveals nothing about its key.
 */
export const encryptionKeyIds = (options: EncryptionOptions): string[] => keyRingOf(options).map(({ id }) => id)
