import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { readStrong, writeStrong } from './strong-format.js'
import type { StrongMessage } from './strong-message.js'

const writes = new Uint8Array([1, 1, 0, 97])
const entries = [
  { term: 2, time: 70, writes },
  { term: 3, time: 2 ** 50, writes: new Uint8Array() },
]
const about = { partition: 1023, term: 3 }

const resume = { after: new Uint8Array(), upTo: Uint8Array.of(7, 8), added: 4, newest: { number: 5, term: 2 } }

const messages: StrongMessage[] = [
  { kind: 'append', ...about, prevIndex: 300, prevTerm: 2, entries, commit: 299, last: 500, followerBoot: 7 },
  { kind: 'appendAck', ...about, matchIndex: 2 ** 40, applied: 0 },
  { kind: 'appendReject', ...about, prevIndex: 9, applied: 8 },
  { kind: 'appendReject', ...about, prevIndex: 9, applied: 0, resume },
  { kind: 'prepare', ...about },
  {
    kind: 'prepareAck',
    ...about,
    last: { number: 5, term: 2 },
    hasIntactLog: false,
    damaged: false,
    hasSavedRecords: false,
    time: 2 ** 52,
  },
  { kind: 'fetchEntries', ...about, prevIndex: 5, prevTerm: 1 },
  { kind: 'fetchEntriesResponse', ...about, prevIndex: 5, last: 7, entries },
  {
    kind: 'snapshotChunk',
    ...about,
    snapshot: 9,
    index: 1,
    from: { number: 1, term: 1 },
    last: 6,
    time: 4,
    end: undefined,
    entries: [],
    writes,
  },
  {
    kind: 'snapshotChunk',
    ...about,
    snapshot: 9,
    index: 2,
    resume,
    from: { number: 1, term: 1 },
    last: 6,
    time: 4,
    end: { number: 6, term: 2 },
    entries,
    writes,
  },
  { kind: 'chunkAck', ...about, snapshot: 9, nextChunk: 3 },
  { kind: 'leaseRelease', ...about },
  { kind: 'heartbeat', boot: 3, sentMs: 1234.567, knownVersion: 2 ** 31, time: 2 ** 51 },
  { kind: 'heartbeatAck', boot: 3, sentMs: 1234.567, version: 2 ** 31, followedTerms: undefined, refuses: true },
  { kind: 'heartbeatAck', boot: 3, sentMs: 0.5, version: 4, followedTerms: new Map([[7, 2]]), refuses: false },
  { kind: 'resyncRequest', boot: 4 },
  {
    kind: 'block',
    boot: 3,
    number: 2 ** 33,
    committedAfter: 7,
    committedUpTo: 9,
    uncommitted: [1023, 0],
    entries: writes,
  },
  { kind: 'blockAck', boot: 3, number: 10, refused: [5], applied: 200 },
  { kind: 'rangeRequest', id: 2 ** 33, range: { gte: '', lt: '\u0100' }, partitions: [0, 1023] },
  {
    kind: 'rangeResponse',
    id: 4,
    range: { gte: 'a', lt: '\xff\0' },
    readBytes: 900,
    copies: [{ partition: 7, promisedTerm: 3, isIntact: true, applied: 4, newest: resume.newest, writes }],
  },
  { kind: 'repairNotice', partitions: [3] },
  { kind: 'positionsRequest' },
  { kind: 'timeFloor', boot: 3, round: 4, timeMs: 2 ** 40 },
  { kind: 'timeFloorAck', boot: 3, round: 4, timeMs: 2 ** 40, version: 5 },
  { kind: 'positionsResponse', applied: [0, 2 ** 40] },
]

function written(message: StrongMessage): Buffer {
  const writer = new ByteWriter()
  writeStrong(writer, message)
  return Buffer.from(writer.copy())
}

function read(bytes: Uint8Array): StrongMessage {
  const reader = new ByteReader()
  reader.reset(bytes)
  const message = readStrong(reader)
  reader.expectEnd()
  return message
}

/** Normalizes a message for comparison, because decoded byte arrays are `Buffer` views of the frame. */
const plain = (message: StrongMessage) =>
  JSON.parse(
    JSON.stringify(message, (_, value) =>
      value instanceof Map ? [...value] : value?.type === 'Buffer' ? { ...value.data } : value,
    ),
  )

test.each(messages)('$kind arrives as it was sent', (message) => {
  expect(plain(read(written(message)))).toEqual(plain(message))
})

test.each<[StrongMessage, string]>([
  [{ kind: 'saveRecords', ...about }, '16ff0703'],
  [
    {
      kind: 'prepareAck',
      ...about,
      last: resume.newest,
      hasIntactLog: false,
      damaged: true,
      hasSavedRecords: true,
      time: 9,
    },
    '04ff070305020609',
  ],
  [
    {
      kind: 'prepareAck',
      ...about,
      last: resume.newest,
      hasIntactLog: false,
      damaged: true,
      hasSavedRecords: false,
      time: 9,
    },
    '04ff070305020209',
  ],
])('%o has fixed bytes', (message, hex) => {
  expect(written(message).toString('hex')).toBe(hex)
  expect(read(Buffer.from(hex, 'hex'))).toEqual(message)
})

test.each([
  [
    '00 01 03 05 01 02 01 07 02 02 09 01 aa 03 04 00',
    'append',
    { prevIndex: 4, commit: 3, prevTerm: 2, followerBoot: 7 },
  ],
  ['00 01 03 05 05 05 03 00 00', 'append', { prevIndex: 0, commit: 0, prevTerm: 0 }],
  ['04 01 03 05 02 01 09', 'prepareAck', { hasIntactLog: true, damaged: false, hasSavedRecords: false }],
  ['0a 03 dc0b 04 09', 'heartbeat', { sentMs: 1.5, knownVersion: 4 }],
  ['0b 03 00 04 00 01', 'heartbeatAck', { followedTerms: new Map() }],
  [
    '0b 03 00 04 00 03 01 02 05 06',
    'heartbeatAck',
    {
      followedTerms: new Map([
        [1, 2],
        [5, 6],
      ]),
    },
  ],
  [
    '12 04 0000 09 01 07 03 00 04 05 02 00',
    'rangeResponse',
    { copies: [{ partition: 7, isIntact: false, applied: 4 }] },
  ],
  ['13 02 03 04', 'repairNotice', { partitions: [3, 4] }],
])('the bytes %s are a message of the kind %s, and are written again as they were', (hex, kind, fields) => {
  const bytes = Buffer.from(hex.replaceAll(' ', ''), 'hex')
  expect(read(bytes)).toMatchObject({ kind, ...fields })
  expect(written(read(bytes))).toEqual(bytes)
})

test.each([
  ['17 01 03', 'a replication message has an unknown type'],
  ['00 01 03 05 06 00 00 00 00', 'a delta-encoded number is negative'],
  ['00 01 03 05 00 06 00 00 00', 'a delta-encoded number is negative'],
  ['00 01 03 05 00 00 04 00 00', 'a delta-encoded number is negative'],
  ['13 03 03 04', 'the item count of a list exceeds the remaining bytes'],
])('the bytes %s are malformed: %s', (hex, reason) => {
  expect(() => read(Buffer.from(hex.replaceAll(' ', ''), 'hex'))).toThrow(reason)
})

test("a heartbeat's send time is rounded down, so that no lease is extended", () => {
  const heartbeat = { kind: 'heartbeat', boot: 1, sentMs: 0.0019, knownVersion: 0, time: 0 } as const
  expect(read(written(heartbeat))).toEqual({ ...heartbeat, sentMs: 0.001 })
})

test('damaged messages are refused, or are other messages', () => {
  const random = new SeededRandom(1)
  for (let i = 0; i < rounds(20_000, 2000); i++) {
    const bytes = written(random.pick(messages))
    if (random.chance(0.5)) bytes[random.below(bytes.length)]! ^= 1 << random.below(8)
    const part = random.chance(0.5) ? bytes.subarray(0, random.below(bytes.length)) : bytes
    try {
      read(part)
    } catch (error) {
      expect(error).toBeInstanceOf(MalformedFrameError)
    }
  }
})
