import { expect, test } from 'vitest'
import type { Topology } from '../../port/topology.js'
import { emptyVector, withDot } from '../causality/version-vector.js'
import { encodeRecord } from '../record/record-format.js'
import { storedKey } from '../replication/stored-key.js'
import { stateWrite, visibleKeys } from './published-state.js'

const key = storedKey(1, Buffer.from('k'))

/** Each sibling is a value with its expiry time, or a tombstone. */
function recordOf(...values: [text: string | undefined, expiresAt: number][]): Uint8Array {
  const siblings = values.map(([text, expiresAt], i) => ({
    ...{ actor: i + 1, counter: 1, stampMs: 10 + i, stampLogical: 0, requestHigh: 0, requestLow: 0, expiresAt },
    tombstone: text === undefined,
    value: Buffer.from(text === undefined ? '' : `\0${text}`),
  }))
  return encodeRecord({ history: siblings.reduce((all, { actor }) => withDot(all, actor, 1), emptyVector), siblings })
}

test.each([
  ['live values', recordOf(['one', 0], ['two', 101]), ['two', 'one']],
  ['an expired value beside a live one', recordOf(['one', 0], ['two', 100]), ['one']],
  ['only an expired value', recordOf(['one', 100]), ['one']],
  ['an expired value beside a deletion', recordOf(['one', 100], [undefined, 0]), []],
  ['a deletion', recordOf([undefined, 0]), []],
  ['no record', undefined, []],
])('the state of a key with %s', (_, record, values) => {
  const write = stateWrite(key, record, 100)
  expect(
    Buffer.from(write.value)
      .toString('latin1')
      .match(/one|two/g) ?? [],
  ).toEqual(values)
  expect([write.isDeletion, write.version === 0]).toEqual([values.length === 0, values.length === 0])
})

test('only the bucket that has a key by its longest prefix publishes it', () => {
  const prefixes = [
    { prefix: 'a', multiMaster: '1', state: 'active' },
    { prefix: 'ab', multiMaster: '', state: 'active' },
    { prefix: 'ac', multiMaster: '2', state: 'deleting' },
    { prefix: 'ad', multiMaster: '', state: 'creating' },
  ]
  // Bucket 3 is deleted, and bucket 4 is addressed by its name.
  const buckets = ['1', '2', '3', 'named'].map((name, i) => ({ name, number: i + 1 }))
  const isVisible = visibleKeys({ prefixes, buckets } as unknown as Topology)
  const keysOf = (bucket: number) =>
    ['a', 'ab', 'ac', 'ad', 'b'].filter((name) => isVisible(storedKey(bucket, Buffer.from(name)))).join(' ')
  expect([1, 2, 3, 4, 5].map(keysOf)).toEqual(['a ad', 'ac', '', 'a ab ac ad b', ''])
})
