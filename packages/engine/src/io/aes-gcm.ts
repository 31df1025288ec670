import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject, randomBytes } from 'node:crypto'
import type { OpenSsl } from '@caskade/mmap'
import { installedMmap } from './load-mmap.js'

export const nonceBytes = 12
export const tagBytes = 16

/** AES-256-GCM with one key. A sealed message is the ciphertext, then the tag. Source and target must not overlap. */
export interface AesGcm {
  /** Writes `length + tagBytes` bytes at `target[at]`. */
  seal(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): void
  /** `length`: without the tag. False: the tag is wrong, and the bytes at `target[at]` must not be used. */
  open(nonce: Uint8Array, source: Uint8Array, start: number, length: number, target: Uint8Array, at: number): boolean
  close(): void
}

export type NewAesGcm = (key: Uint8Array) => AesGcm

const algorithm = 'aes-256-gcm'
const options = { authTagLength: tagBytes }

/** By `node:crypto`, which makes new objects for each message. */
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
/** OpenSSL counts bytes in an `int`. */
const lengthMax = 2 ** 31 - 1

/** Knows the address of the array that it was given last: asking for it takes longer than a short message. */
class AddressCache {
  readonly #ssl: OpenSsl
  #bytes: Uint8Array | undefined
  #address = 0

  constructor(ssl: OpenSsl) {
    this.#ssl = ssl
  }

  /** OpenSSL checks no bounds. */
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

/** By calls of OpenSSL with one context. It writes the same bytes as `PortableAesGcm`. */
class DirectAesGcm implements AesGcm {
  readonly #ssl: OpenSsl
  /** 0: closed. */
  #context: number
  readonly #nonce: AddressCache
  readonly #source: AddressCache
  readonly #target: AddressCache
  /** OpenSSL writes counts here, which are known anyway. */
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
      throw new Error('OpenSSL cannot begin AES-256-GCM')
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

/** Calls OpenSSL directly if koffi is there, and if that gives the results of `node:crypto`. */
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
