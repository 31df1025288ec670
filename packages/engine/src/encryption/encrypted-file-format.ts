import { hkdfSync, randomBytes, randomInt, timingSafeEqual } from 'node:crypto'
import { viewOf } from '../bytes/bytes.js'
import { NewerFormatError, WrongKeyError } from '../errors/errors.js'
import type { KeyRing } from '../interface/key-ring.js'
import { type AesGcm, type NewAesGcm, nonceBytes, tagBytes } from '../io/aes-gcm.js'

/**
 * An encrypted file wraps the bytes of a plaintext file in *parts*, each of which is one AES-GCM message. See
 * docs/internals/engine/encrypted-file-format.md.
 *
 *   header, twice: magic u64 | version u32 | capacity u32 | key id 8 | random 32 | check 16
 *   part:          offset u32 | length u32 | count u32 | ciphertext | tag 16
 *
 * The first 12 bytes of a part are its nonce, so the tag authenticates them too. Each file has its own derived key.
 */
const magic = Buffer.from('CSKDENC\n')
const version = 1
const copyBytes = 72
const keyIdAt = 16
const randomAt = 24
const checkAt = 56
export const headerBytes = 2 * copyBytes
/** Bytes that each AES-GCM message ("part") of an encrypted file adds to its content: the nonce and the tag. */
export const partOverhead = nonceBytes + tagBytes

/** The user's encryption keys, and the AES-GCM implementation to use. */
export interface Secrets {
  readonly keys: KeyRing
  readonly newCipher: NewAesGcm
}

/**
 * Derives a file's key and a 16-byte key check value from one of the two copies of its header. The file name is an
 * input, so that one file cannot be substituted for another.
 */
function derive(key: Uint8Array, copy: Uint8Array, name: string): { fileKey: Uint8Array; check: Uint8Array } {
  const info = Buffer.concat([copy.subarray(0, randomAt), Buffer.from(name)])
  const derived = new Uint8Array(hkdfSync('sha256', key, copy.subarray(randomAt, checkAt), info, 48))
  return { fileKey: derived.subarray(0, 32), check: derived.subarray(32) }
}

/** Encrypts (`seal`) and decrypts (`open`) the AES-GCM messages ("parts") of which one file consists. */
export class PartCipher {
  readonly #cipher: AesGcm
  readonly #nonce = new Uint8Array(nonceBytes)
  readonly #nonceView = viewOf(this.#nonce)
  /** Nonce counter. It increases with each encrypted message, so that a retried write never reuses a nonce. */
  #count = randomInt(2 ** 32)

  constructor(newCipher: NewAesGcm, fileKey: Uint8Array) {
    this.#cipher = newCipher(fileKey)
    fileKey.fill(0)
  }

  /**
   * Encrypts `length` bytes as one AES-GCM message ("part") of `length + partOverhead` bytes at `stored[at]`. `offset`
   * is the content's offset in the plaintext file.
   */
  seal(offset: number, source: Uint8Array, start: number, length: number, stored: Uint8Array, at: number): void {
    const nonce = this.#nonce
    this.#nonceView.setUint32(0, offset, true)
    this.#nonceView.setUint32(4, length, true)
    this.#nonceView.setUint32(8, this.#count, true)
    this.#count = (this.#count + 1) >>> 0
    for (let i = 0; i < nonceBytes; i++) stored[at + i] = nonce[i]!
    this.#cipher.seal(nonce, source, start, length, stored, at + nonceBytes)
  }

  /**
   * Decrypts the AES-GCM message ("part") at `stored[at]` into `target[start]`. Returns `false` if its offset, length
   * or tag does not match, in which case the output must not be used.
   */
  open(offset: number, length: number, stored: Uint8Array, at: number, target: Uint8Array, start: number): boolean {
    const nonce = this.#nonce
    for (let i = 0; i < nonceBytes; i++) nonce[i] = stored[at + i]!
    if (this.#nonceView.getUint32(0, true) !== offset >>> 0 || this.#nonceView.getUint32(4, true) !== length)
      return false
    return this.#cipher.open(nonce, stored, at + nonceBytes, length, target, start)
  }

  close(): void {
    this.#cipher.close()
  }
}

/**
 * Creates the header and cipher for a new file, using the first key. `capacity` is a segment's plaintext capacity, or 0
 * for other files.
 */
export function newHeader({ keys, newCipher }: Secrets, name: string, capacity = 0): [Uint8Array, PartCipher] {
  const { id, key } = keys[0]!
  const copy = Buffer.alloc(copyBytes)
  copy.set(magic)
  copy.writeUInt32LE(version, 8)
  copy.writeUInt32LE(capacity, 12)
  copy.write(id, keyIdAt, 'hex')
  copy.set(randomBytes(checkAt - randomAt), randomAt)
  const { fileKey, check } = derive(key, copy, name)
  copy.set(check, checkAt)
  return [Buffer.concat([copy, copy]), new PartCipher(newCipher, fileKey)]
}

const copiesOf = (header: Uint8Array): Buffer[] =>
  [0, copyBytes]
    .map((at) => Buffer.from(header.subarray(at, at + copyBytes)))
    .filter((copy) => copy.length === copyBytes && magic.equals(copy.subarray(0, magic.length)))

const keyIdOf = (copy: Buffer): string => copy.toString('hex', keyIdAt, randomAt)

/**
 * Returns the distinct key ids in a header's two copies. No id means that this is not an encryption header, and two ids
 * mean that one copy is corrupt.
 */
export const keyIdsIn = (header: Uint8Array): string[] => [...new Set(copiesOf(header).map(keyIdOf))]

export interface OpenedHeader {
  readonly cipher: PartCipher
  readonly capacity: number
  /** Whether both header copies are intact. */
  readonly isIntact: boolean
}

/**
 * Validates a header and returns the file's cipher, or `undefined` if both copies are corrupt or belong to a file with
 * another name. Throws `WrongKeyError` if both copies name the same key and it is not in `keys`.
 */
export function openHeader(
  { keys, newCipher }: Secrets,
  header: Uint8Array,
  name: string,
  path: string,
): OpenedHeader | undefined {
  const copies = copiesOf(header)
  const isIntact = copies.length === 2 && copies[0]!.equals(copies[1]!)
  const fileVersion = copies[0]?.readUInt32LE(8) ?? version
  if (isIntact && fileVersion > version) throw new NewerFormatError(path, fileVersion, version)
  for (const copy of copies) {
    const matchingKey = keys.find(({ id }) => id === keyIdOf(copy))
    if (matchingKey === undefined) continue
    const { fileKey, check } = derive(matchingKey.key, copy, name)
    if (timingSafeEqual(check, copy.subarray(checkAt)))
      return { cipher: new PartCipher(newCipher, fileKey), capacity: copy.readUInt32LE(12), isIntact }
  }
  checkKeyIsGiven(keys, header, path)
  return undefined
}

/**
 * Throws `WrongKeyError` if both header copies name the same key and it is not in `keys`. If `keys` is `undefined`, it
 * throws for any encryption header.
 */
export function checkKeyIsGiven(keys: KeyRing | undefined, header: Uint8Array, path: string): void {
  const ids = copiesOf(header).map(keyIdOf)
  if (keys === undefined && ids.length > 0) throw WrongKeyError.missing(path, ids[0])
  if (keys !== undefined && ids.length === 2 && ids[0] === ids[1] && !keys.some(({ id }) => id === ids[0]))
    throw WrongKeyError.unknown(
      path,
      ids[0]!,
      keys.map(({ id }) => id),
    )
}

/**
 * Filler that readers return for bytes that cannot be decrypted. It never forms a valid file header, log write or
 * manifest edit.
 */
export const damagedByte = 0xff
