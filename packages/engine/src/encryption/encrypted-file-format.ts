import { hkdfSync, randomBytes, randomInt, timingSafeEqual } from 'node:crypto'
import { viewOf } from '../bytes/bytes.js'
import { NewerFormatError, WrongKeyError } from '../errors.js'
import { type AesGcm, type NewAesGcm, nonceBytes, tagBytes } from '../io/aes-gcm.js'
import type { KeyRing } from '../key-ring.js'

/**
 * An encrypted file holds the bytes of a plain one. docs/engine/encrypted-file-format.md describes it.
 *
 *   header, twice: magic u64 | version u32 | capacity u32 | key id 8 | random 32 | check 16
 *   part:          offset u32 | length u32 | count u32 | ciphertext | tag 16
 *
 * The first 12 bytes of a part are its nonce, so the tag covers them too. The key is the file's own.
 */
const magic = Buffer.from('CSKDENC\n')
const version = 1
const copyBytes = 72
const keyIdAt = 16
const randomAt = 24
const checkAt = 56
export const headerBytes = 2 * copyBytes
/** What a part has besides its content. */
export const partOverhead = nonceBytes + tagBytes

/** The keys that may be used, and the cipher. */
export interface Secrets {
  readonly keys: KeyRing
  readonly newCipher: NewAesGcm
}

/** The key of a file, and 16 bytes that show it to be right. `name`: a file cannot stand in for another one. */
function derive(key: Uint8Array, copy: Uint8Array, name: string): { fileKey: Uint8Array; check: Uint8Array } {
  const info = Buffer.concat([copy.subarray(0, randomAt), Buffer.from(name)])
  const derived = new Uint8Array(hkdfSync('sha256', key, copy.subarray(randomAt, checkAt), info, 48))
  return { fileKey: derived.subarray(0, 32), check: derived.subarray(32) }
}

/** Seals and opens the parts of one file. */
export class PartCipher {
  readonly #cipher: AesGcm
  readonly #nonce = new Uint8Array(nonceBytes)
  readonly #nonceView = viewOf(this.#nonce)
  /** Rises with each part, so a write that is repeated after a failure has another nonce. */
  #count = randomInt(2 ** 32)

  constructor(newCipher: NewAesGcm, fileKey: Uint8Array) {
    this.#cipher = newCipher(fileKey)
    fileKey.fill(0)
  }

  /** Writes `length + partOverhead` bytes at `stored[at]`. `offset`: of the content in the plain file. */
  seal(offset: number, source: Uint8Array, start: number, length: number, stored: Uint8Array, at: number): void {
    const nonce = this.#nonce
    this.#nonceView.setUint32(0, offset, true)
    this.#nonceView.setUint32(4, length, true)
    this.#nonceView.setUint32(8, this.#count, true)
    this.#count = (this.#count + 1) >>> 0
    for (let i = 0; i < nonceBytes; i++) stored[at + i] = nonce[i]!
    this.#cipher.seal(nonce, source, start, length, stored, at + nonceBytes)
  }

  /** False: at `stored[at]` there is no such part of this file. Then the bytes at `target[start]` must not be used. */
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

/** Begins a file with the first key. `capacity`: of a segment; otherwise 0. */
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

/** The ids that the copies of a header name. None: it is no header. Two: one copy is damaged. */
export const keyIdsIn = (header: Uint8Array): string[] => [...new Set(copiesOf(header).map(keyIdOf))]

export interface OpenedHeader {
  readonly cipher: PartCipher
  readonly capacity: number
  /** False: one copy is damaged. */
  readonly isIntact: boolean
}

/** `undefined`: both copies are damaged, or of a file with another name. Throws if they agree on a key that is not given. */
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

/** Throws if the header names only keys that are not given. Without any key, each header is refused. */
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

/** Stands in a plain file for bytes that cannot be decrypted. No header, frame or edit is valid with it. */
export const damagedByte = 0xff
