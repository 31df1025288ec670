import { expect, test } from 'vitest'
import { decodeDeletions, encodeDeletions } from '../../../keyspace/forwarded-command-format.js'
import { decodeLeased, encodeLeased } from './range-job-format.js'

test('leased deletions have the bytes of protocol 8', () => {
  const fixture = '16020069641701006102006263'
  const keys = [Buffer.from('a'), Buffer.from('bc')]
  expect(Buffer.from(encodeLeased('id', encodeDeletions(keys))).toString('hex')).toBe(fixture)
  const { id, command } = decodeLeased(Buffer.from(fixture, 'hex'))
  expect([id, decodeDeletions(command).map((key) => Buffer.from(key))]).toEqual(['id', keys])
})
