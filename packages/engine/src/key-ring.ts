import { createHmac, randomBytes } from 'node:crypto'
import { isOptionsObject } from './argument-types.js'

/** 32 random bytes, or these as 64 hexadecimal digits. `caskade key new` prints one. */
export type EncryptionKey = Uint8Array | string

export interface EncryptionOptions {
  /** New files are encrypted with the first key. The others open files that were written before a change of keys. */
  readonly keys: readonly EncryptionKey[]
}

export interface NamedKey {
  /** 16 hexadecimal digits. It stands in files and messages, and tells nothing about the key. */
  readonly id: string
  readonly key: Uint8Array
}

/** At least one key. It is plain data, for background threads. */
export type KeyRing = readonly NamedKey[]

const keyBytes = 32

export const newEncryptionKey = (): string => randomBytes(keyBytes).toString('hex')

/** Throws a `TypeError` for wrong options. Its message never has a key. */
export function keyRingOf(options: EncryptionOptions): KeyRing
export function keyRingOf(options: EncryptionOptions | undefined): KeyRing | undefined
export function keyRingOf(options: EncryptionOptions | undefined): KeyRing | undefined {
  if (options === undefined) return undefined
  const { keys, ...others } = isOptionsObject(options) ? options : { keys: undefined }
  if (!Array.isArray(keys) || keys.length === 0 || Object.keys(others).length > 0)
    throw new TypeError('the option encryption is { keys: [key, …] }, with at least one key and nothing else')
  return Array.from(keys, (input: unknown, i) => {
    const key = bytesOf(input)
    if (key === undefined)
      throw new TypeError(
        `encryption key ${i + 1} is not ${keyBytes} bytes or ${2 * keyBytes} hexadecimal digits: make one with "caskade key new"`,
      )
    return { id: createHmac('sha256', key).update('caskade key id').digest('hex').slice(0, 16), key }
  })
}

/** A copy in memory of its own: a thread is sent all of the buffer that an array lies in. */
function bytesOf(key: unknown): Uint8Array | undefined {
  if (typeof key === 'string') return /^[0-9a-f]{64}$/i.test(key) ? new Uint8Array(Buffer.from(key, 'hex')) : undefined
  return key instanceof Uint8Array && key.length === keyBytes ? new Uint8Array(key) : undefined
}

/** The names under which files and messages speak of these keys. */
export const encryptionKeyIds = (options: EncryptionOptions): string[] => keyRingOf(options).map(({ id }) => id)
