import { expect, test } from 'vitest'
import { writeOf } from '../testing/replica-rig.js'
import {
  BlockEntries,
  blockReplyBytes,
  EntryHead,
  readBlockReply,
  writeBlockReply,
  writeEntry,
} from './block-messages.js'
import { ByteReader } from './byte-reader.js'
import { ByteWriter } from './byte-writer.js'
import { messageType } from './message-type.js'
import {
  readClientWrite,
  readReplicatedRecord,
  writeClientWrite,
  writeReplicatedRecord,
} from './replication-messages.js'

const record = Uint8Array.of(0xc1, 1, 2)
const key = Uint8Array.of(0, 1, 0x6b)
const entry = {
  requester: 1,
  id: 0,
  replicaEpoch: 3,
  partition: 4,
  key,
  replacesAll: false,
  isRewrite: false,
  isHeadOnly: false,
}
const leaf = Int32Array.of(-2, 5, 6, -7)
const head = (more?: object) => Object.assign(new EntryHead(), entry, more)
const exceptions = [
  { index: 0, status: 15, record: undefined },
  { index: 258, status: 0, record },
]
const reply = { requester: 1, id: 0x01020304, exceptions }
const replicated = { hintFor: 0, record, replacesAll: true }
const write = writeOf({ tombstone: true, replacesAll: true })

function read(reader: ByteReader) {
  const entries = new BlockEntries()
  entries.read(reader)
  return { ...entries.decode(0, 1), leaf: entries.hasLeaf(0) ? entries.leaves.slice(0, 4) : undefined }
}

test.each<[string, string, (writer: ByteWriter) => void, (reader: ByteReader) => object, object]>([
  [
    'a read without a head',
    '03000000 0400 030000016b 00 00000000',
    (to) => writeEntry(to, head(), undefined, 0),
    read,
    entry,
  ],
  [
    'a read with a head and a leaf',
    '03000000 0400 030000016b 02 feffffff0500000006000000f9ffffff 02000000c101',
    (to) => writeEntry(to, head({ hasLeaf: true, leaf }), record, 2),
    read,
    { ...entry, leaf, record: record.subarray(0, 2) },
  ],
  [
    'a write with replacesAll',
    '03000000 0400 030000016b 01 03000000c10102',
    (to) => writeEntry(to, head({ replacesAll: true }), record, 3),
    read,
    { ...entry, record, replacesAll: true },
  ],
  [
    'a reply',
    '01 04030201 00000f00000000 02010003000000c10102',
    (to) => writeBlockReply(to, reply),
    readBlockReply,
    reply,
  ],
  [
    'a replicated record with replacesAll',
    '00 03000000c10102 01',
    (to) => writeReplicatedRecord(to, replicated),
    readReplicatedRecord,
    { ...replicated, isRewrite: false },
  ],
  [
    'a replicated rewrite',
    '00 03000000c10102 02',
    (to) => writeReplicatedRecord(to, { ...replicated, replacesAll: false, isRewrite: true }),
    readReplicatedRecord,
    { ...replicated, replacesAll: false, isRewrite: true },
  ],
  [
    'a forwarded deletion with replacesAll',
    'd007000000000000 00 00 41 00 00 00 00 00000000 00000000',
    (to) => writeClientWrite(to, write),
    readClientWrite,
    write,
  ],
])('the encoding of %s is unchanged', (_, spaced, encode, decode, expected) => {
  const golden = spaced.replaceAll(' ', '')
  const [writer, reader] = [new ByteWriter(), new ByteReader()]
  encode(writer)
  expect(Buffer.from(writer.copy()).toString('hex')).toBe(golden)
  reader.reset(Buffer.from(golden, 'hex'))
  expect([decode(reader), reader.remaining]).toEqual([expected, 0])
})

test('the message types are unchanged, and the size of a reply is known in advance', () => {
  expect([messageType.readBlock, messageType.writeBlock, messageType.blockReply]).toEqual([6, 7, 8])
  expect(blockReplyBytes(reply)).toBe(22)
})
