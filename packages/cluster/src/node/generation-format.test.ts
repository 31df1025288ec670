import { expect, test } from 'vitest'
import {
  decodeGeneration,
  decodeStoredGenerations,
  digestOf,
  encodeGeneration,
  encodeStoredGenerations,
} from './generation-format.js'

const hexOf = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const u32 = (n: number) => `${hexOf(Uint8Array.of(n))}000000`
const u64 = (n: number) => `${u32(n)}00000000`

test.each([
  [true, false, '01'],
  [false, true, '02'],
])(
  'a generation message with requestsReply %s and hadPowerLoss %s has fixed bytes',
  (requestsReply, hadPowerLoss, flags) => {
    const message = {
      requestsReply,
      hadPowerLoss,
      to: 1,
      epoch: 2,
      run: 3,
      receiverRun: 4,
      own: { generation: 5, boot: 6, mintingEpoch: 7 },
      seen: { generation: 8, boot: 9, mintingEpoch: 10 },
      fenceMs: 11,
      unfenced: [{ run: 12, stampMs: 13 }],
      unfencedDigest: 14,
    }
    const counters = [u64(5), u32(6), u32(7), u64(8), u32(9), u32(10)]
    const hex = ['01', flags, ...[1, 2, 3, 4].map(u32), ...counters, u64(11), '01', u32(12), u64(13), u32(14)].join('')
    expect([hexOf(encodeGeneration(message)), decodeGeneration(Buffer.from(hex, 'hex'))]).toEqual([hex, message])
    for (const bad of [`02${hex.slice(2)}`, `${hex}00`, hex.slice(0, -2)])
      expect(() => decodeGeneration(Buffer.from(bad, 'hex'))).toThrow(
        expect.objectContaining({ name: 'MalformedFrameError' }),
      )
  },
)

test('stored generations have fixed bytes', () => {
  const peer = {
    generation: 3,
    seen: { generation: 4, boot: 5, mintingEpoch: 6 },
    unacknowledged: 7,
    handled: [{ run: 8, stampMs: 9 }],
  }
  const stored = { fenceMs: 1, isolatedFromMs: 10, unfenced: [{ run: 11, stampMs: 12 }], peers: new Map([[2, peer]]) }
  const hex = [
    '01',
    u64(1),
    u64(10),
    '01',
    u32(11),
    u64(12),
    '0100',
    u32(2),
    u64(3),
    u64(4),
    u32(5),
    u32(6),
    '0701',
    u32(8),
    u64(9),
  ].join('')
  expect([hexOf(encodeStoredGenerations(stored)), decodeStoredGenerations(Buffer.from(hex, 'hex'))]).toEqual([
    hex,
    stored,
  ])
})

test('the digest of unfenced writes is fixed', () => {
  expect(
    [
      [],
      [
        { run: 1, stampMs: 2 ** 32 + 2 },
        { run: 4, stampMs: 5 },
      ],
    ].map(digestOf),
  ).toEqual([0, 102])
})
