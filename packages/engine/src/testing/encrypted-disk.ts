import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import { withEncryption } from '../encryption/encrypted-storage.js'
import { type KeyRing, keyRingOf } from '../interface/key-ring.js'
import { type NewAesGcm, newAesGcm, PortableAesGcm } from '../io/aes-gcm.js'
import type { Storage } from '../io/storage.js'

export const testKey = '5c'.repeat(32)
export const otherTestKey = 'a7'.repeat(32)

/** The AES-GCM implementation to use. `koffi` calls OpenSSL directly where that is possible. */
export type CipherName = 'koffi' | 'node:crypto'

/**
 * Checksums of all encrypted plaintexts, by key and nonce. Shared by all disks, because a cloned disk has the keys of
 * its original.
 */
const sealed = new Map<string, Map<string, number>>()

/** Returns a cipher that throws on nonce reuse: the same key and nonce for two different plaintexts. */
export function checkedCipher(name: CipherName): NewAesGcm {
  return (key) => {
    const cipher = name === 'koffi' ? newAesGcm(key) : new PortableAesGcm(key)
    const keyText = Buffer.from(key).toString('latin1')
    return {
      seal(nonce, source, start, length, target, at) {
        const contents = sealed.get(keyText) ?? new Map<string, number>()
        const nonceText = String.fromCharCode(...nonce)
        const content = crc32(source.subarray(start, start + length))
        assert.equal(contents.get(nonceText) ?? content, content, 'a key and a nonce have sealed two contents')
        sealed.set(keyText, contents.set(nonceText, content))
        cipher.seal(nonce, source, start, length, target, at)
      },
      open: (...args) => cipher.open(...args),
      close: () => cipher.close(),
    }
  }
}

/** Encrypts the files on a simulated disk. */
export const encryptedOn = (
  disk: Storage,
  cipher: CipherName = 'koffi',
  keys: KeyRing = keyRingOf({ keys: [testKey] }),
): Storage => withEncryption(disk, keys, checkedCipher(cipher))
