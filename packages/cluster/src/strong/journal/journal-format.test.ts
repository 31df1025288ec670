import { hybridTimeOf } from '@caskade/engine'
import { expect, test } from 'vitest'
import { blockEntry, resumePoint } from '../../testing/scripted-messages.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import type { Entry } from './entry.js'
import {
  blockHeaderBytes,
  isBlock,
  partEnd,
  readEntry,
  replayRecord,
  sealPart,
  writeBlockHeader,
  writeEntry,
  writePowerLoss,
  writeReserved,
  writeState,
  writeStoreSequence,
  writeTimeFloor,
  writeVersion,
} from './journal-format.js'
import { JournalReplay } from './journal-replay.js'
import { WriteListBuilder } from './write-list.js'

const bytes = (text: string) => Buffer.from(text)

function entry(): Entry {
  const writes = new WriteListBuilder()
  writes.put(bytes('key'), 0, 3, bytes('value'), 0, 5, 1_900_000_000_000, 2)
  writes.delete(bytes('gone'), 0, 4)
  return { term: 3, time: hybridTimeOf(1_800_000_000_000) + 5, writes: writes.take() }
}

function written(write: (writer: ByteWriter) => void): string {
  const writer = new ByteWriter()
  write(writer)
  return Buffer.from(writer.copy()).toString('hex')
}

const state = {
  promisedTerm: 4,
  hasIntactLog: true,
  applied: { number: 299, term: 2 },
  commit: 300,
  time: hybridTimeOf(1_800_000_000_000),
  last: 300,
  partial: false,
  damaged: false,
}

// Existing data files must stay readable, so never change these fixtures.
const records = {
  state: '00070401ab0202ac02808080b4f5f3ce01ac02',
  entry: '0107ab0202a90203858080b4f5f3ce01220300050000000038d360ba0100006b657976616c7565010400676f6e65',
  store: '02e807',
  reserved: '03808080b4f5f3ce01',
  down: '0401',
}

test('records have the bytes of format version 1', () => {
  expect({
    state: written((writer) => writeState(writer, 7, state)),
    entry: written((writer) => writeEntry(writer, 7, { number: 299, term: 2 }, entry(), 297)),
    store: written((writer) => writeStoreSequence(writer, 1000, 900)),
    down: written((writer) => writePowerLoss(writer, true)),
    reserved: written((writer) => writeReserved(writer, hybridTimeOf(1_800_000_000_000))),
  }).toEqual({ ...records, store: `${records.store}8407` })
})

test('a journal says its version, and a newer one is refused', () => {
  const replayed = (hex: string) => {
    const [reader, replay] = [new ByteReader(), new JournalReplay({ read: entry })]
    reader.reset(Buffer.from(hex, 'hex'))
    replayRecord(reader, 0, replay)
    return replay
  }
  expect(written(writeVersion)).toBe('0503')
  expect(replayed('0502').version).toBe(2)
  expect(replayed(records.store)).toMatchObject({ version: 1, storeSequence: 1000, syncedSequence: undefined })
  expect(() => replayed('0504')).toThrow('format version 4')
})

test('a state with damaged ranges has the bytes of format version 3', () => {
  const damagedRanges = [
    { gte: '', lt: 'a\0' },
    { gte: '\xff', lt: '\u0100' },
  ]
  const fixture = '00070409ab0202ac02808080b4f5f3ce01ac02020002610001ff00'
  expect(written((writer) => writeState(writer, 7, { ...state, damagedRanges }))).toBe(fixture)
  const [reader, replay] = [new ByteReader(), new JournalReplay({ read: entry })]
  reader.reset(Buffer.from(fixture, 'hex'))
  replayRecord(reader, 0, replay)
  expect([...replay.result()][0]!.state).toEqual({ ...state, damagedRanges })
})

test('records of format version 1 are read', () => {
  const reader = new ByteReader()
  const read = (hex: string) => {
    reader.reset(Buffer.from(hex, 'hex'))
    return reader
  }
  const replay = new JournalReplay({ read: () => readEntry(read(records.entry)) })
  for (const [offset, hex] of [records.store, records.entry, records.state, records.reserved, records.down].entries())
    replayRecord(read(hex), offset, replay)
  expect(replay).toMatchObject({
    storeSequence: 1000,
    reservedTime: hybridTimeOf(1_800_000_000_000),
    hadPowerLoss: true,
  })
  const { partition, state: found, journal } = [...replay.result()][0]!
  expect({ partition, found, last: journal.last, entry: journal.entry(300) }).toEqual({
    partition: 7,
    found: state,
    last: 300,
    entry: { ...entry(), writes: new Uint8Array(entry().writes) },
  })
})

function readerOf(hex: string): ByteReader {
  const reader = new ByteReader()
  reader.reset(Buffer.from(hex, 'hex'))
  return reader
}

function replayOf(...hexes: string[]): JournalReplay {
  const replay = new JournalReplay({ read: entry })
  for (const [offset, hex] of hexes.entries()) replayRecord(readerOf(hex), offset, replay)
  return replay
}

test.each([
  [{ hasIntactLog: false }, '00', ''],
  [{ partial: true }, '03', ''],
  [{ damaged: true }, '05', ''],
  [{ hasIntactLog: false, damaged: true }, '04', ''],
  [{ partial: true, resume: { ...resumePoint('', '', 3, '4/2'), upTo: Uint8Array.of(97) } }, '03', '030402000161'],
])('a state with %j has the flags %s', (changes, flags, rest) => {
  const hex = `000704${flags}${records.state.slice(8)}${rest}`
  expect(written((writer) => writeState(writer, 7, { ...state, ...changes }))).toBe(hex)
  expect([...replayOf(hex).result()][0]!.state).toEqual({ ...state, ...changes })
})

test('the records of the whole node are replayed, and later ones replace earlier ones', () => {
  const later = [written((writer) => writeTimeFloor(writer, 300)), written((writer) => writePowerLoss(writer, false))]
  expect(later).toEqual(['07ac02', '0400'])
  expect({ ...replayOf(records.down, '0503', `${records.store}8407`, ...later) }).toEqual({
    version: 3,
    storeSequence: 1000,
    syncedSequence: 900,
    reservedTime: 0,
    timeFloorMs: 300,
    hadPowerLoss: false,
  })
})

test('a record of an unknown type, or another record in place of an entry, is malformed', () => {
  expect(() => replayOf('09')).toThrow('a journal record has the unknown type 9')
  expect(() => readEntry(readerOf(records.state))).toThrow('the record is not a journal entry')
})

test('a block has a header and padded parts, of which an entry follows one of the same term', () => {
  const header = written(writeBlockHeader)
  const parts = ['0401', '03aabbcc'].map((hex) =>
    written((writer) => {
      writer.u32(0)
      writer.bytes(Buffer.from(hex, 'hex'))
      sealPart(writer)
    }),
  )
  expect([header, ...parts]).toEqual(['06000000', '0200000004010000', '0400000003aabbcc'])
  const block = Buffer.concat([Buffer.from(header + parts.join(''), 'hex'), blockEntry(7, 300, entry())])
  expect([isBlock(block, 0), isBlock(block, 8)]).toEqual([true, false])
  const found: string[] = []
  const reader = new ByteReader()
  for (let at = blockHeaderBytes; at < block.length;) {
    reader.reset(block, at)
    at = partEnd(reader)
    found.push(block.toString('hex', reader.position, reader.end))
  }
  expect([found.slice(0, 2), found.length]).toEqual([['0401', '03aabbcc'], 3])
  expect(readEntry(readerOf(found[2]!))).toEqual({ ...entry(), writes: new Uint8Array(entry().writes) })
  const { partition, commit, journal } = [...replayOf(found[2]!).result()][0]!
  expect([partition, commit, journal.base, journal.termAt(299), journal.last, journal.lastTerm]).toEqual([
    7, 0, 299, 3, 300, 3,
  ])
})
