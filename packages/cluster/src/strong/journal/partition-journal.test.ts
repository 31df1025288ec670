import { expect, test } from 'vitest'
import { idOf } from '../../testing/scripted-messages.js'
import type { Entry } from './entry.js'
import { PartitionJournal } from './partition-journal.js'
import { PartitionTable } from './partition-table.js'

/** An entry of 40 bytes. A cached entry has its index as time, and one read from the log has its offset. */
const entryOf = (term: number, time: number): Entry => ({ term, time, writes: new Uint8Array(8) })

/** Returns a journal with cached entries of these terms. Entry 3 is at offset 30. */
function journalOf(...terms: number[]): PartitionJournal {
  const journal = new PartitionJournal({ read: (offset) => entryOf(0, offset) })
  for (const term of terms) journal.append(entryOf(term, journal.last + 1), 10 * (journal.last + 1))
  return journal
}

const indexes = [0, 1, 2, 3, 4, 5, 6]
const _ = undefined
const shapeOf = (journal: PartitionJournal) => ({
  ends: [journal.base, journal.last, journal.lastTerm],
  terms: indexes.map((number) => journal.termAt(number)),
  entries: indexes.map((number) => journal.entry(number)?.time),
})

test.each<[string, (journal: PartitionJournal) => void, ...(number | undefined)[][]]>([
  ['nothing', () => {}, [0, 5, 4], [0, 1, 1, 2, 4, 4, _], [_, 1, 2, 3, 4, 5, _]],
  ['a truncation at the end', (j) => j.truncateAfter(5), [0, 5, 4], [0, 1, 1, 2, 4, 4, _], [_, 1, 2, 3, 4, 5, _]],
  ['a truncation beyond the end', (j) => j.truncateAfter(6), [0, 5, 4], [0, 1, 1, 2, 4, 4, _], [_, 1, 2, 3, 4, 5, _]],
  ['a truncation within a term', (j) => j.truncateAfter(4), [0, 4, 4], [0, 1, 1, 2, 4, _, _], [_, 1, 2, 3, 4, _, _]],
  ['a truncation of two terms', (j) => j.truncateAfter(2), [0, 2, 1], [0, 1, 1, _, _, _, _], [_, 1, 2, _, _, _, _]],
  ['a truncation of all', (j) => j.truncateAfter(0), [0, 0, 0], [0, _, _, _, _, _, _], [_, _, _, _, _, _, _]],
  ['an eviction', (j) => j.evictApplied(2), [0, 5, 4], [0, 1, 1, 2, 4, 4, _], [_, 10, 20, 3, 4, 5, _]],
  ['an uncached entry', (j) => j.appendOffset(5, 60), [0, 6, 5], [0, 1, 1, 2, 4, 4, 5], [_, 1, 2, 3, 4, 5, 60]],
  ['a reset', (j) => j.reset(idOf('3/7')), [3, 3, 7], [_, _, _, 7, _, _, _], [_, _, _, _, _, _, _]],
  [
    'a move to a shared table',
    (j) => j.moveTo(new PartitionTable(), 9),
    [0, 5, 4],
    [0, 1, 1, 2, 4, 4, _],
    [_, 1, 2, 3, 4, 5, _],
  ],
])('the journal 1/1 2/1 3/2 4/4 5/4 after %s', (_name, change, ends, terms, entries) => {
  const journal = journalOf(1, 1, 2, 4, 4)
  change(journal)
  expect(shapeOf(journal)).toEqual({ ends, terms, entries })
})

test.each([
  [10, [0, 5, 4], [0, 1, 1, 2, 4, 4, _], [_, 10, 20, 30, 40, 50, _]],
  [11, [1, 5, 4], [_, 1, 1, 2, 4, 4, _], [_, _, 20, 30, 40, 50, _]],
  [40, [3, 5, 4], [_, _, _, 2, 4, 4, _], [_, _, _, _, 40, 50, _]],
  [41, [4, 5, 4], [_, _, _, _, 4, 4, _], [_, _, _, _, _, 50, _]],
  [99, [5, 5, 4], [_, _, _, _, _, 4, _], [_, _, _, _, _, _, _]],
])('a trim before offset %i keeps the later entries, and the term of the base', (offset, ends, terms, entries) => {
  const journal = journalOf(1, 1, 2, 4, 4)
  journal.evictApplied(9)
  journal.moveTo(new PartitionTable(), 2)
  journal.trimBefore(offset)
  journal.trimUpTo(0)
  expect(shapeOf(journal)).toEqual({ ends, terms, entries })
})

test('a trimmed journal can be truncated to its base, and continued in a new term', () => {
  const journal = journalOf(1, 2, 3, 3)
  journal.evictApplied(3)
  journal.trimUpTo(2)
  journal.truncateAfter(2)
  expect(journal.lastTerm).toBe(2)
  journal.append(entryOf(5, 3), 77)
  expect([shapeOf(journal), journal.offsetOf(3)]).toEqual([
    { ends: [2, 3, 5], terms: [_, _, 2, 5, _, _, _], entries: [_, _, _, 3, _, _, _] },
    77,
  ])
})

test('the cache holds only consecutive entries', () => {
  const journal = journalOf(1, 1)
  journal.appendOffset(1, 30)
  journal.append(entryOf(1, 4), 40)
  expect(shapeOf(journal).entries).toEqual([_, 10, 20, 30, 4, _, _])
  for (const offset of [50, 60]) journal.appendOffset(1, offset)
  journal.cacheEntries([entryOf(1, 6)])
  expect(shapeOf(journal).entries).toEqual([_, 10, 20, 30, 40, 50, 6])
})

test('the lowest offset after an entry considers relocated entries, at which a trim stops', () => {
  const journal = journalOf(1, 1, 1, 1)
  journal.trimUpTo(1)
  journal.relocate(3, 90)
  expect([0, 1, 2, 3, 4].map((number) => journal.offsetAfter(number))).toEqual([20, 20, 40, 40, _])
  expect([20, 50, 91].map((offset) => journal.lastBefore(offset))).toEqual([1, 2, 4])
})

test.each([
  [0, 0, _, []],
  [0, 1, _, [1]],
  [0, 40, _, [1]],
  [0, 41, _, [1, 2]],
  [1, 999, _, [2, 3, 4]],
  [0, 999, 2, [1, 2]],
  [3, 1, _, [4]],
  [3, 0, _, []],
  [4, 999, _, []],
])('the entries after %i, for %i bytes and up to %s, are %j', (after, bytesMax, end, numbers) => {
  expect(
    journalOf(1, 1, 1, 1)
      .entriesAfter(after, bytesMax, end)
      .map(({ time }) => time),
  ).toEqual(numbers)
})

test('a failed read is rethrown, and its entry is remembered', () => {
  const journal = new PartitionJournal({
    read: () => {
      throw new Error('on purpose')
    },
  })
  for (const offset of [10, 20]) journal.appendOffset(1, offset)
  expect(() => journal.entry(2)).toThrow('on purpose')
  expect(journal.unreadable).toBe(2)
})
