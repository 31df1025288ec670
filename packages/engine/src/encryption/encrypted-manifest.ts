import { viewOf } from '../bytes/bytes.js'
import type { AppendFile, ReadFile } from '../io/storage.js'
import {
  damagedByte,
  headerBytes,
  newHeader,
  type OpenedHeader,
  type PartCipher,
  partOverhead,
  type Secrets,
} from './encrypted-file-format.js'
import { encryptedManifestPrefix } from './encrypted-names.js'

const partsStart = encryptedManifestPrefix.length + headerBytes

/** Writes an encrypted manifest. Each `append` call becomes one AES-GCM message. */
export class EncryptedManifestWriter implements AppendFile {
  length = 0
  readonly #file: AppendFile
  readonly #header: Uint8Array
  readonly #cipher: PartCipher

  constructor(file: AppendFile, secrets: Secrets, name: string) {
    this.#file = file
    ;[this.#header, this.#cipher] = newHeader(secrets, name)
  }

  get path(): string {
    return this.#file.path
  }

  append(bytes: Uint8Array): void {
    const at = this.#file.length === 0 ? partsStart : 0
    const stored = new Uint8Array(at + bytes.length + partOverhead)
    if (at > 0) stored.set(Buffer.concat([encryptedManifestPrefix, this.#header]))
    this.#cipher.seal(this.length, bytes, 0, bytes.length, stored, at)
    this.#file.append(stored)
    this.length += bytes.length
  }

  sync(): void {
    this.#file.sync()
  }

  syncLater(): Promise<void> {
    return this.#file.syncLater()
  }

  close(): void {
    this.#cipher.close()
    this.#file.close()
  }
}

/**
 * Decrypts a manifest up to its first torn or corrupt AES-GCM message. The remainder is filled with `damagedByte`,
 * which never forms a valid edit.
 */
export function decryptManifest(file: ReadFile, header: OpenedHeader | undefined): Uint8Array {
  const stored = new Uint8Array(file.size)
  file.read(stored, 0, stored.length, 0)
  const view = viewOf(stored)
  const plain = new Uint8Array(stored.length)
  let [end, at] = [0, 0]
  if (
    header?.isIntact === true &&
    Buffer.compare(stored.subarray(0, encryptedManifestPrefix.length), encryptedManifestPrefix) === 0
  )
    for (at = partsStart; at + partOverhead <= stored.length;) {
      const length = view.getUint32(at + 4, true)
      if (at + length + partOverhead > stored.length || !header.cipher.open(end, length, stored, at, plain, end)) break
      end += length
      at += length + partOverhead
    }
  return plain.fill(damagedByte, end).subarray(0, end + stored.length - at)
}
