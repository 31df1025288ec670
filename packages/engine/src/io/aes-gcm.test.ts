import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { newAesGcm, PortableAesGcm } from './aes-gcm.js'

const ciphers = [
  { name: 'the fastest', make: newAesGcm },
  { name: 'node:crypto', make: (key: Uint8Array) => new PortableAesGcm(key) },
]

test.each(ciphers)('$name gives test case 14 of the specification of GCM', ({ make }) => {
  const cipher = make(new Uint8Array(32))
  const sealed = Buffer.alloc(32)
  cipher.seal(new Uint8Array(12), new Uint8Array(16), 0, 16, sealed, 0)
  expect(sealed.toString('hex')).toBe('cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919')
  cipher.close()
})

test('each opens what the other has sealed, and refuses every changed byte', () => {
  const [key, nonce] = [randomBytes(32), randomBytes(12)]
  const both = ciphers.map(({ make }) => make(key))
  for (const length of [0, 1, 17, 300])
    for (const [sealer, opener] of [both, both.toReversed()]) {
      const [plain, sealed, opened] = [randomBytes(length + 3), Buffer.alloc(length + 21), Buffer.alloc(length + 1)]
      sealer!.seal(nonce, plain, 3, length, sealed, 5)
      for (let at = 5; at < sealed.length; at++) {
        sealed[at]! ^= 4
        expect(opener!.open(nonce, sealed, 5, length, opened, 1)).toBe(false)
        sealed[at]! ^= 4
      }
      expect(opener!.open(nonce, sealed, 5, length, opened, 1)).toBe(true)
      expect(opened.subarray(1)).toEqual(plain.subarray(3))
    }
  for (const cipher of both) cipher.close()
})

test('OpenSSL is called directly, and never beyond an array or after close', () => {
  const cipher = newAesGcm(randomBytes(32))
  const seal = (targetBytes: number) =>
    cipher.seal(new Uint8Array(12), new Uint8Array(8), 0, 8, new Uint8Array(targetBytes), 0)
  expect(cipher).not.toBeInstanceOf(PortableAesGcm)
  expect(() => seal(23)).toThrow(RangeError)
  cipher.close()
  expect(() => seal(24)).toThrow('closed')
})
