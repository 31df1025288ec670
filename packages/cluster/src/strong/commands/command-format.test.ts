import { expect, test } from 'vitest'
import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { CommandResponse, type CommandStatus, readResponse, writeResponse } from './command-format.js'

function read(bytes: number[]): [CommandStatus, number[]] {
  const reader = new ByteReader()
  reader.reset(Uint8Array.from(bytes))
  const { status, reply } = readResponse(reader, new CommandResponse())
  return [status, [...reply.view()]]
}

test.each<[CommandStatus, number[]]>([
  ['refused', [7, 2, 3, 0, 0]],
  ['exhausted', [7, 2, 3, 0, 1, 1]],
])('a response with the status %s has the number of "refused", which older releases know', (status, bytes) => {
  const writer = new ByteWriter()
  writeResponse(writer, Object.assign(new CommandResponse(), { id: 7, partition: 2, status }))
  expect([...writer.buffer.subarray(0, writer.length)]).toEqual(bytes)
  expect(read(bytes)).toEqual([status, []])
})

test('only the byte 1 in a refusal means "exhausted"', () => {
  expect(read([7, 2, 3, 0, 1, 2])).toEqual(['refused', []])
  expect(read([7, 2, 0, 0, 1, 1])).toEqual(['ok', [1]])
})
