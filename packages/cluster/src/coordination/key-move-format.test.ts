import { expect, test } from 'vitest'
import { ByteReader } from '../wire/byte-reader.js'
import { written } from '../wire/byte-writer.js'
import { readKeyMoves, writeKeyMoves } from './key-move-format.js'

const moves = {
  pastKeyMoves: [{ prefix: 'ü', number: 1, endTime: 2 }],
  keyMove: {
    prefix: 'p',
    runner: 'r',
    problem: '',
    step: 3,
    keysMoved: 4,
    keysTotal: 5,
    hasLateCopies: true,
    left: ['p\xff'],
    window: { gte: 'p\xff', lt: undefined, phase: 'closed' },
  },
} as const

const fixture = [
  '01 02000000c3bc 0100000000000000 0200000000000000',
  '03 0100000070 0100000072 00000000 0300000000000000 0400000000000000 0500000000000000 01',
  '01 0200000070ff',
  '0200000070ff 00000000',
]
  .join('')
  .replaceAll(' ', '')

function read(hex: string): object {
  const reader = new ByteReader()
  reader.reset(Buffer.from(hex, 'hex'))
  return readKeyMoves(reader)
}

test('key moves have the documented bytes', () => {
  expect(written((writer) => writeKeyMoves(writer, moves)).toHex()).toBe(fixture)
  expect(read(fixture)).toEqual(moves)
})

test('an unknown state is malformed', () => {
  expect(() => read('0005')).toThrow('unknown state 5')
})
