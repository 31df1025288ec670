import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import * as format from './transaction-format.js'

const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex.replaceAll(' ', ''), 'hex'))
const plain = (encoded: Uint8Array): Uint8Array => Uint8Array.from(encoded)

const id = bytes('aa')
const keys = [
  { key: bytes('61'), isRead: true },
  { key: bytes('6263'), isRead: false },
]
const keysHex = '02 01 010061 00 02006263'
const partitionWrites = [
  { partition: 3, writes: bytes('dd') },
  { partition: 128, writes: bytes('') },
]
const outcomeHex = '03 01000000 dd 8001 00000000'
const run = { kind: 'run', id, limitMs: 5, token: bytes('bb'), command: bytes('cccc') } as const
const commit = {
  kind: 'commit',
  id,
  limitMs: 5,
  token: bytes('bb'),
  reply: bytes('cc'),
  bucketsChecksum: 7,
  partitionWrites,
} as const

test.each<[format.TransactionStep, string]>([
  [{ kind: 'lock', id, limitMs: 5, waits: true, isEarly: false, home: 6, keys }, `00 0100aa 05 01 06 ${keysHex}`],
  [{ kind: 'lock', id, limitMs: 5, waits: false, isEarly: true, home: 6, keys: [] }, '00 0100aa 05 02 06 00'],
  [{ ...run, waits: true, fetched: [] }, '01 0100aa 05 03 0100bb 00 cccc'],
  [
    {
      ...run,
      waits: false,
      after: 9,
      fetched: [
        { partition: 3, keys, records: bytes('dd') },
        { partition: 4, keys: [], records: bytes('') },
      ],
    },
    `81 09 0100aa 05 02 0100bb 02 03 ${keysHex} 01000000dd 04 00 00000000 cccc`,
  ],
  [{ kind: 'unlock', id, writes: bytes('dddd') }, '02 0100aa dddd'],
  [{ kind: 'unlock', id, writes: bytes(''), after: 0 }, '82 00 0100aa'],
  [{ kind: 'resolve', id, limitMs: 5, partition: 3 }, '03 0100aa 05 03'],
  [{ kind: 'forget' }, '04'],
  [{ kind: 'read', keys }, `05 ${keysHex}`],
  [{ kind: 'read', keys, omitsValues: true }, `05 ${keysHex} 01`],
  [
    { kind: 'lock', id, limitMs: 5, waits: true, isEarly: false, home: 6, keys, omitsValues: true },
    `00 0100aa 05 01 06 ${keysHex} 01`,
  ],
  [{ kind: 'reset' }, '06'],
  [{ kind: 'pages', pagesMax: 4, key: bytes('61') }, '07 04 010061'],
  [{ kind: 'fetch', id, locked: 2, keys: [bytes('61'), bytes('')] }, '08 0100aa 02 010061 0000'],
  [{ kind: 'stage', id, locked: 2, writes: bytes('dd') }, '09 0100aa 02 dd'],
  [commit, `0a 0100aa 05 0100bb 01000000cc 07000000 ${outcomeHex}`],
  [{ ...commit, partitionWrites: [], after: 9 }, '8a 09 0100aa 05 0100bb 01000000cc 07000000'],
  [{ kind: 'publish', id }, '0b 0100aa'],
])('step %# has the bytes of docs/internals/cluster/strong-formats.md', (step, hex) => {
  const forgotten = [bytes('01'), bytes('0203')]
  const withForgotten = bytes(`02 010001 02000203 ${hex}`)
  expect([plain(format.writeStep(step)), plain(format.writeStep(step, forgotten))]).toEqual([
    bytes(`00 ${hex}`),
    withForgotten,
  ])
  expect([format.readStep(bytes(`00 ${hex}`)), format.readStep(withForgotten)]).toEqual([
    { step, forgotten: [] },
    { step, forgotten },
  ])
})

test('a step of an unknown kind is malformed', () => {
  expect(() => format.readStep(bytes('00 0c 0100aa 05 00 0000 00'))).toThrow(
    new MalformedFrameError(0, 'a transaction step has an unknown type'),
  )
})

test.each(
  (['done', 'busy', 'aborted', 'too long', 'missing', 'missing many'] as const).map(
    (result, code) => [result, code] as const,
  ),
)('the result %s has the code %i', (result, code) => {
  expect([plain(format.writeResult(result)), plain(format.writeResult(result, id))]).toEqual([
    Uint8Array.of(code),
    Uint8Array.of(code, 0xaa),
  ])
  expect(format.readResult(Uint8Array.of(code, 0xaa))).toEqual({ result, payload: id })
})

function readKeepalive(encoded: Uint8Array): format.AttemptKeepalive {
  const reader = new ByteReader()
  reader.reset(encoded)
  return format.readKeepalive(reader)
}

const keepalive = { id, partitions: [3, 128] }
const missing = { bestHome: 3, keys: [bytes('61'), bytes('6263')] }
const lock = { home: 3, limitMs: 5 }

test.each<[string, () => Uint8Array, string, (encoded: Uint8Array) => unknown, unknown]>([
  [
    'a run result',
    () => format.writeRunResult(bytes('dd'), bytes('cccc')),
    '01000000 dd cccc',
    format.readRunResult,
    { partitionWrites: bytes('dd'), reply: bytes('cccc') },
  ],
  [
    'versioned records',
    () => format.writeVersionedRecords([1, 2 ** 32], bytes('dd')),
    '10000000 0100000000000000 0000000001000000 dd',
    format.readVersionedRecords,
    { versions: bytes('0100000000000000 0000000001000000'), records: bytes('dd') },
  ],
  [
    'missing records',
    () => format.writeMissingRecords(missing),
    '03 010061 02006263',
    format.readMissingRecords,
    missing,
  ],
  [
    'a fetch result',
    () => format.writeFetchResult(2, bytes('dd')),
    '02 dd',
    format.readFetchResult,
    { count: 2, records: bytes('dd') },
  ],
  [
    'a keepalive',
    () => written((writer) => format.writeKeepalive(writer, keepalive)),
    '0100aa 03 8001',
    readKeepalive,
    keepalive,
  ],
  ['a time', () => format.writeTime(300), 'ac02', format.readTime, 300],
  ['an attempt id', () => format.attemptId(3, 300), '03 ac02', format.readTime, 3],
  [
    'an outcome',
    () => format.writePartitionWrites(partitionWrites),
    outcomeHex,
    format.readPartitionWrites,
    partitionWrites,
  ],
  [
    'a lock',
    () => format.writeLock({ ...lock, keys: missing.keys }),
    '03 05 010061 02006263',
    format.readLock,
    { ...lock, isEarly: false },
  ],
  [
    'an early lock',
    () => format.writeLock({ ...lock, home: 0, keys: [], isEarly: true }),
    '808004 05',
    format.readLock,
    { ...lock, home: 0, isEarly: true },
  ],
])('%s has fixed bytes', (_, write, hex, read, value) => {
  expect([plain(write()), read(bytes(hex))]).toEqual([bytes(hex), value])
})

test("a lock's keys are read from a range of a buffer", () => {
  expect(format.lockedKeys(bytes('ff 838004 ac02 010061 0000 0200ff63 ffff'), 1, 15)).toEqual(['a', '', '\xffc'])
})
