import { hiddenPrefix, hiddenSpace } from '@caskade/engine'
import { expect, test } from 'vitest'
import { modelReplica } from '../../testing/model-replica.js'
import { keyText, PendingWrites } from './pending-writes.js'
import { WriteListBuilder } from './write-list.js'

const pagePrefix = Buffer.from(hiddenPrefix(hiddenSpace.page)).toString('latin1')
/** Keys in upper case are pages of collections. */
const keyOf = (name: string): Uint8Array => Buffer.from(name < 'a' ? pagePrefix + name : name, 'latin1')

function setUp() {
  const replica = modelReplica()
  const { journal } = replica
  const pending = new PendingWrites()
  const find = (name: string) => pending.find(replica, keyOf(name), 0, keyOf(name).length)
  return {
    pending,
    find,
    numbers: (names: string) => [...names].map((name) => find(name)?.number ?? '-').join(''),
    /** Appends an entry that deletes each of these keys. */
    append(names: string): void {
      const list = new WriteListBuilder()
      for (const key of [...names].map(keyOf)) list.delete(key, 0, key.length)
      journal.append({ term: 1, time: 100 + journal.last, writes: list.take() }, 0)
    },
    commit: () => pending.remove(++replica.commit, journal.entry(replica.commit)!),
  }
}

test("the index finds a key's latest uncommitted write, and forgets it at its commit", () => {
  const { pending, find, numbers, append, commit } = setUp()
  expect(numbers('a')).toBe('-')
  append('abP')
  append('cQaa')
  expect([numbers('abc'), pending.size]).toEqual(['212', 3])
  expect([numbers('PQR'), pending.size]).toEqual(['12-', 5])
  expect([find('c'), find('b')]).toMatchObject([
    { number: 2, version: 101, at: 0 },
    { number: 1, version: 100, at: 4 },
  ])
  append('bP')
  commit()
  expect([pending.size, numbers('abcPQ')]).toEqual([3, '23232'])
  commit()
  commit()
  expect([pending.size, numbers('abcPQ')]).toEqual([0, '-----'])
})

test.each(['a', 'P'])('entries that were indexed only for %s, or not at all, leave nothing behind', (name) => {
  const { pending, numbers, append, commit } = setUp()
  append('bQ')
  commit()
  append('aP')
  expect([numbers(name), pending.size]).toEqual(['2', 1])
  append('cR')
  commit()
  expect([pending.size, numbers('abcPQR')]).toEqual([0, '--3--3'])
})

test('keyText decodes a range of a Buffer or of a view as Latin-1', () => {
  const bytes = Uint8Array.of(0, 97, 255, 98, 99).subarray(1)
  expect([keyText(bytes, 1, 3), keyText(Buffer.from(bytes), 1, 3)]).toEqual(['\xffb', '\xffb'])
})
