import { expect, test } from 'vitest'
import { ByteReader } from './byte-reader.js'
import { ByteWriter } from './byte-writer.js'
import {
  beginMessage,
  endMessage,
  frameHeaderBytes,
  readFrameHeader,
  sealFrame,
  writeFrameHeader,
} from './frame-format.js'
import { messageType } from './message-type.js'
import {
  readClientWrite,
  readKeyMessage,
  readReplicatedRecord,
  readReply,
  requesterKind,
  writeClientWrite,
  writeKeyMessage,
  writeReplicatedRecord,
  writeReply,
} from './replication-messages.js'

const header = {
  clusterLow: 0x01020304,
  clusterHigh: 0xa0b0c0d0,
  member: 7,
  incarnation: 2,
  epoch: 5,
}
const key = Uint8Array.of(0, 1, 0x6b)
const record = Uint8Array.of(0xc1, 1, 2)
const head = { requester: requesterKind.minter, id: 2, replicaEpoch: 3, partition: 4, key }
const replicated = { hintFor: 6, record, replacesAll: false, isRewrite: false }
const reply = { requester: requesterKind.reads, id: 2, status: 5, repairedMs: 1_700_000_000_123, record }
const write = {
  endsAtMs: 1_700_000_000_900,
  w: 2,
  sloppy: true,
  tombstone: false,
  expiresAt: 1_700_000_000_000,
  requestHigh: 0x11,
  requestLow: 0xffff_ffff,
  ifVersion: 2 ** 47,
  context: Uint8Array.of(0xc2),
  value: Uint8Array.of(0x76),
  replacesAll: false,
}

/** One case for each message type: [type, write function, read function, expected fields]. */
const messages: [number, (writer: ByteWriter) => void, (reader: ByteReader) => object, object][] = [
  [messageType.get, (to) => writeKeyMessage(to, head), readKeyMessage, head],
  [messageType.replicate, (to) => writeReplicatedRecord(to, replicated), readReplicatedRecord, replicated],
  [messageType.forward, (to) => writeClientWrite(to, write), readClientWrite, write],
  [messageType.reply, (to) => writeReply(to, reply), readReply, reply],
]

function frame(): Uint8Array {
  const writer = new ByteWriter(8)
  writeFrameHeader(writer, header)
  for (const [type, write] of messages) {
    const start = beginMessage(writer, type)
    write(writer)
    endMessage(writer, start)
  }
  const bytes = writer.copy()
  sealFrame(bytes)
  return bytes
}

const golden =
  '435046320a36461604030201d0c0b0a00700000002000000050000000000000001100000000102000000030000000400030000016b02080000000603000000c101020328000000846be5cf8b01000002010080d095ffbc3111ffffffff0f8180808080802001000000c201000000760513000000000200000005fbd095ffbc3103000000c10102'

test('the encoding of a frame with one message of each type is unchanged', () => {
  expect(Buffer.from(frame()).toString('hex')).toBe(golden)
})

test('every message is read as it was written', () => {
  const reader = new ByteReader()
  const into = { ...header, member: 0, epoch: 0 }
  readFrameHeader(Buffer.from(golden, 'hex'), reader, into)
  expect(reader.position).toBe(frameHeaderBytes)
  expect(into).toEqual(header)
  const end = reader.end
  for (const [type, , read, expected] of messages) {
    expect(reader.u8()).toBe(type)
    const length = reader.u32()
    reader.end = reader.position + length
    expect(read(reader)).toEqual(expected)
    reader.expectEnd()
    reader.end = end
  }
  expect(reader.remaining).toBe(0)
})
