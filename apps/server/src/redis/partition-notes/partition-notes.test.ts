import { expect, test } from 'vitest'
import { PartitionNotes, prefixOf } from './partition-notes.js'
import { decodePartitionNotes, encodePartitionNotes } from './partition-notes-format.js'

test.each([
  ['immich_bull:mail:1', 'immich_bull:'],
  [':1:page', ':1:'],
  ['lock.7', 'lock.'],
  ['token', ''],
  [`${'x'.repeat(40)}:1`, ''],
  ['\x1b[2J\n"\x9b:1', '\\x1b[2J\\x0a\\x22\\x9b:'],
])('the prefix of %j is %j', (key, prefix) => {
  expect(prefixOf(Buffer.from(key, 'latin1'))).toBe(prefix)
})

test('notes are few, and go a week after they were last seen', () => {
  let day = 0
  const notes = new PartitionNotes({ partitionCount: 2, saved: [], clock: () => day * 86_400_000, onChange() {} })
  for (let i = 0; i < 1000; i++) notes.add('spanning', `${i}:`)
  notes.add('script', 'KEYS')
  expect(notes.all).toHaveLength(33)
  day = 6
  notes.add('spanning', '3:')
  day = 8
  notes.add('spanning', 'new:')
  expect(notes.all.map(({ name }) => name)).toEqual(['3:', 'new:'])
})

test('version 1 of the file is read, and anything else counts as empty', () => {
  const fixture = '{"version":1,"notes":[{"kind":"spanning","name":"bull:","seenAt":5}]}\n'
  expect(decodePartitionNotes(fixture)).toEqual([{ kind: 'spanning', name: 'bull:', seenAt: 5 }])
  expect(encodePartitionNotes(decodePartitionNotes(fixture))).toBe(fixture)
  for (const [from, to] of Object.entries({ 1: '2', 5: '1e99', bull: '\\u001b', spanning: 'other', ']': '' }))
    expect(decodePartitionNotes(fixture.replace(from, to))).toEqual([])
})
