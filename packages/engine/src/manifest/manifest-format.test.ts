import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import {
  decodeCurrent,
  decodeManifest,
  encodeCurrent,
  encodeEdit,
  encodeManifestHeader,
  manifestName,
  manifestVersion,
} from './manifest-format.js'

// The expected bytes follow docs/internals/engine/manifest-format.md.

const u32 = (value: number): Buffer => Buffer.from(Uint32Array.of(value).buffer)
const [first, second] = [encodeEdit({ sequence: 1 }, 16), encodeEdit({ sequence: 2 }, 38)]
const manifest = Buffer.concat([encodeManifestHeader(2), first, second])
const flipped = (at: number): Uint8Array => manifest.map((byte, i) => (i === at ? byte ^ 1 : byte))

test('a header has the magic number, the version and their checksum', () => {
  const start = Buffer.concat([Buffer.from('CSKDMAN\n'), u32(3)])
  expect(Buffer.from(encodeManifestHeader(3))).toEqual(Buffer.concat([start, u32(crc32(start))]))
})

test("an edit is JSON with its length, under a checksum that is seeded with the edit's offset", () => {
  const body = Buffer.concat([u32(14), Buffer.from('{"sequence":1}')])
  expect(Buffer.from(first)).toEqual(Buffer.concat([u32(crc32(body, 16)), body]))
})

test.each([
  ['all edits', manifest, 2],
  ['no edit after a bare header', manifest.subarray(0, 16), 0],
  ['up to an edit that lacks its last byte', manifest.subarray(0, -1), 1],
  ['up to an edit with a partial frame header', manifest.subarray(0, 45), 1],
  ['nothing after a damaged edit', flipped(30), 0],
  ['no edit that was written for another offset', Buffer.concat([manifest, second]), 2],
])('decodeManifest reads %s', (_, bytes, count) => {
  const edits = [{ sequence: 1 }, { sequence: 2 }].slice(0, count)
  expect(decodeManifest(bytes, 'M')).toEqual({ version: 2, edits, end: 16 + 22 * count })
})

test.each([
  [manifest.subarray(0, 15), 'CASKADE_CORRUPTION', 'M is damaged at offset 0: it is only 15 bytes long'],
  [flipped(7), 'CASKADE_CORRUPTION', 'M is damaged at offset 0: not a manifest (bad magic)'],
  [flipped(8), 'CASKADE_CORRUPTION', 'M is damaged at offset 0: manifest header checksum mismatch'],
  [encodeManifestHeader(256), 'CASKADE_WRONG_KEY', 'M is encrypted, and no key was given'],
  [encodeManifestHeader(manifestVersion + 1), 'CASKADE_NEWER_FORMAT', `M has format version ${manifestVersion + 1}`],
])('decodeManifest rejects an unusable header: case %#', (bytes, code, text) => {
  expect(() => decodeManifest(bytes, 'M')).toThrow(
    expect.objectContaining({ code, message: expect.stringContaining(text) }),
  )
})

test('decodeManifest accepts the newest version', () => {
  expect(decodeManifest(encodeManifestHeader(manifestVersion), 'M').version).toBe(manifestVersion)
})

test('CURRENT has the name of the manifest and its checksum in eight digits', () => {
  expect([manifestName(7), manifestName(1_234_567)]).toEqual(['MANIFEST-000007', 'MANIFEST-1234567'])
  // These numbers include some whose checksum begins with a zero.
  for (const name of [...Array(40).keys(), 1_234_567].map(manifestName)) {
    const text = `${name} ${u32(crc32(name)).reverse().toString('hex')}\n`
    expect([Buffer.from(encodeCurrent(name)).toString(), decodeCurrent(Buffer.from(text), 'C')]).toEqual([text, name])
  }
})

test.each([
  ['is empty', new Uint8Array()],
  ['lacks its line end', encodeCurrent('MANIFEST-000007').subarray(0, -1)],
  ['has a wrong checksum', Buffer.from('MANIFEST-000007 00000000\n')],
  ['names a file in another directory', encodeCurrent('../MANIFEST-000007')],
  ['names a temporary file', encodeCurrent('MANIFEST-000007.tmp')],
  ['has too few digits', encodeCurrent('MANIFEST-00007')],
])('a CURRENT that %s is corrupt', (_, bytes) => {
  const message = 'C is damaged at offset 0: it does not contain the name of a manifest with a valid checksum'
  expect(() => decodeCurrent(bytes, 'C')).toThrow(message)
})
