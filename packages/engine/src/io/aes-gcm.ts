import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject, randomBytes } from 'node:crypto'
import type { OpenSsl } from '@caskade/mmap'
import { installedMmap } from './load-mmap.js'

export const nonceBytes = 12
export const tagBytes = 16

/** AES-256-GCM with one key. A sealed message is the ciphertext, then the tag. Source and target must not overlap. */
export interface AesGcm {
  /** Encrypts `length` bytes, and writes `length + tagBytes` bytes at `target[at]`. */
  seal(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): void
  /**
   * Decrypts `length` bytes of ciphertext, which the tag follows. Returns `false` if the tag is wrong, in which case
   * the output must not be used.
   */
  open(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): boolean
  close(): void
}

export type NewAesGcm = (key: Uint8Array) => AesGcm

const algorithm = 'aes-256-gcm'
const options = { authTagLength: tagBytes }

/** AES-GCM through `node:crypto`, which allocates new objects for each message. */
export class PortableAesGcm implements AesGcm {
  readonly #key: KeyObject

  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key)
  }

  seal(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): void {
    const cipher = createCipheriv(algorithm, this.#key, nonce, options)
    target.set(cipher.update(source.subarray(start, start + length)), at)
    cipher.final()
    target.set(cipher.getAuthTag(), at + length)
  }

  open(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): boolean {
    const end = start + length
    const decipher = createDecipheriv(algorithm, this.#key, nonce, options)
    decipher.setAuthTag(source.subarray(end, end + tagBytes))
    const plain = decipher.update(source.subarray(start, end))
    try {
      decipher.final()
    } catch {
      return false
    }
    target.set(plain, at)
    return true
  }

  close(): void {}
}

const getTag = 0x10
const setTag = 0x11
/** Maximum message length, since OpenSSL takes lengths as an `int`. */
const lengthMax = 2 ** 31 - 1

/**
 * Caches the native address of the most recent array, because looking it up takes longer than encrypting a short
 * message.
 */
class AddressCache {
  readonly #ssl: OpenSsl
  #bytes: Uint8Array | undefined
  #address = 0

  constructor(ssl: OpenSsl) {
    this.#ssl = ssl
  }

  /** Returns the address of `bytes[start]`. It checks the range, because OpenSSL does no bounds checks. */
  of(bytes: Uint8Array, start: number, length: number): number {
    if (!(start >= 0 && length >= 0 && length <= lengthMax && start + length <= bytes.length))
      throw new RangeError(`${length} bytes at ${start} are not within ${bytes.length} bytes`)
    if (bytes !== this.#bytes) {
      this.#address = this.#ssl.addressOf(bytes)
      this.#bytes = bytes
    }
    return this.#address + start
  }
}

/** AES-GCM through direct OpenSSL calls that reuse one context. Its output is identical to that of `PortableAesGcm`. */
class DirectAesGcm implements AesGcm {
  readonly #ssl: OpenSsl
  /** Address of the OpenSSL cipher context, or 0 after `close`. */
  #context: number
  readonly #nonce: AddressCache
  readonly #source: AddressCache
  readonly #target: AddressCache
  /** Receives the output lengths that OpenSSL reports. They are known in advance, and never read. */
  readonly #count = new Uint8Array(8)
  readonly #countAddress: number

  constructor(ssl: OpenSsl, key: Uint8Array) {
    this.#ssl = ssl
    this.#nonce = new AddressCache(ssl)
    this.#source = new AddressCache(ssl)
    this.#target = new AddressCache(ssl)
    this.#countAddress = ssl.addressOf(this.#count)
    this.#context = ssl.newContext()
    if (this.#context === 0 || ssl.init(this.#context, ssl.aes256Gcm, 0, this.#source.of(key, 0, 32), 0, 1) !== 1) {
      this.close()
      throw new Error('OpenSSL cannot initialize AES-256-GCM')
    }
  }

  seal(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): void {
    const to = this.#target.of(target, at, length + tagBytes)
    const isSealed =
      this.#run(nonce, this.#source.of(source, start, length), length, to, 1) &&
      this.#ssl.final(this.#context, to + length, this.#countAddress) === 1 &&
      this.#ssl.control(this.#context, getTag, tagBytes, to + length) === 1
    if (!isSealed) throw new Error('OpenSSL cannot encrypt with AES-256-GCM')
  }

  open(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): boolean {
    const from = this.#source.of(source, start, length + tagBytes)
    const isRead =
      this.#run(nonce, from, length, this.#target.of(target, at, length), 0) &&
      this.#ssl.control(this.#context, setTag, tagBytes, from + length) === 1
    if (!isRead) throw new Error('OpenSSL cannot decrypt with AES-256-GCM')
    return this.#ssl.final(this.#context, this.#countAddress, this.#countAddress) === 1
  }

  #run(nonce: Uint8Array, from: number, length: number, to: number, encrypts: number): boolean {
    const context = this.#context
    if (context === 0) throw new Error('this cipher is closed')
    return (
      this.#ssl.init(context, 0, 0, 0, this.#nonce.of(nonce, 0, nonceBytes), encrypts) === 1 &&
      (length === 0 || this.#ssl.update(context, to, this.#countAddress, from, length) === 1)
    )
  }

  close(): void {
    if (this.#context !== 0) this.#ssl.freeContext(this.#context)
    this.#context = 0
  }
}

const portable: NewAesGcm = (key) => new PortableAesGcm(key)
let fastest: NewAesGcm | undefined

/**
 * Creates a cipher. It calls OpenSSL directly if koffi is available and a self-test matches `node:crypto`, and
 * otherwise uses `node:crypto`.
 */
export const newAesGcm: NewAesGcm = (key) => {
  fastest ??= direct() ?? portable
  return fastest(key)
}

function direct(): NewAesGcm | undefined {
  const ssl = installedMmap()?.openSsl()
  if (ssl === undefined) return undefined
  const [key, nonce, plain] = [randomBytes(32), randomBytes(nonceBytes), randomBytes(100)]
  const [actual, expected, opened] = [Buffer.alloc(100 + tagBytes), Buffer.alloc(100 + tagBytes), Buffer.alloc(100)]
  portable(key).seal(nonce, plain, 0, 100, expected, 0)
  let cipher: AesGcm | undefined
  try {
    cipher = new DirectAesGcm(ssl, key)
    cipher.seal(nonce, plain, 0, 100, actual, 0)
    const isSame = actual.equals(expected) && cipher.open(nonce, actual, 0, 100, opened, 0) && opened.equals(plain)
    actual[0]! ^= 1
    return isSame && !cipher.open(nonce, actual, 0, 100, opened, 0) ? (each) => new DirectAesGcm(ssl, each) : undefined
  } catch {
    return undefined
  } finally {
    cipher?.close()
  }
}
