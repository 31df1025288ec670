import { expect, test } from 'vitest'
import { idOf } from '../../testing/scripted-messages.js'
import { noEntry } from './entry.js'
import { JournalReplay } from './journal-replay.js'
import type { StoredPartition } from './journal-storage.js'

const state = {
  promisedTerm: 0,
  hasIntactLog: true,
  applied: noEntry,
  commit: 0,
  time: 0,
  last: 0,
  partial: false,
  damaged: false,
}
const newReplay = (): JournalReplay => new JournalReplay({ read: () => expect.unreachable() })

/**
 * Replays records such as `2/1>2:1`, an entry of term 2 after 2/1 with the commit index 1, and `state 1/1 2 3`, a state
 * with its applied entry, commit index and last index. Returns the base, each entry's term and offset, and the commit
 * index.
 */
function replayed(records: string): string {
  const replay = newReplay()
  for (const [offset, record] of records.split(', ').entries()) {
    const [first, second, third, last] = record.split(/[ >:]/)
    if (first === 'state') replay.state(1, { ...state, applied: idOf(second!), commit: +third!, last: +last! })
    else replay.entry(1, idOf(first!), +second!, third === undefined ? undefined : +third, offset)
  }
  const [{ journal, commit }] = [...replay.result()] as [StoredPartition]
  const { base, last } = journal
  const entries = Array.from(
    { length: last - base },
    (_, i) => `${journal.termAt(base + i + 1)}@${journal.offsetOf(base + i + 1)}`,
  )
  return `${base}/${journal.termAt(base)} [${entries.join(' ')}] ${commit}`
}

test.each([
  ['appends entries', '0/0>1:0, 1/1>1:1, 2/1>2:1', '0/0 [1@0 1@1 2@2] 1'],
  ['keeps the commit index at an entry without one', '0/0>1:0, 1/1>1:1, 2/1>1', '0/0 [1@0 1@1 1@2] 1'],
  ['truncates at an entry of another term', '0/0>1, 1/1>1, 2/1>1, 1/1>2', '0/0 [1@0 2@3] 0'],
  ['relocates a rewritten entry, and keeps the later ones', '0/0>1, 1/1>1, 2/1>1, 1/1>1', '0/0 [1@0 1@3 1@2] 0'],
  ['begins at the first entry of a trimmed log', '7/2>2:5', '7/2 [2@0] 5'],
  ['restarts after a gap', '0/0>1, 5/1>1', '5/1 [1@1] 0'],
  ['restarts at a predecessor of another term', '0/0>1, 1/2>2', '1/2 [2@1] 0'],
  ['restarts at a rewritten entry that was the base', '7/2>2, 6/2>2', '6/2 [2@1] 0'],
  ['limits the commit index to the last entry', '0/0>1:9', '0/0 [1@0] 1'],
  ['takes the commit index of a state', '0/0>1, 1/1>1:1, state 1/1 2 2', '0/0 [1@0 1@1] 2'],
  ['truncates after the last index of a state', '0/0>1, 1/1>1, state 0/0 0 1', '0/0 [1@0] 0'],
  ['restarts at a snapshot', '0/0>1, state 9/2 9 9, 9/2>2', '9/2 [2@2] 9'],
  ['restarts at an applied entry of another term', '0/0>1, 1/1>1, state 1/2 1 2', '1/2 [] 1'],
  ['restarts at a base of another term', '7/2>2, state 7/3 7 8', '7/3 [] 7'],
  ['keeps the entries at an outdated state', '7/2>2, state 3/1 3 8', '7/2 [2@0] 3'],
  ['keeps the base at an outdated state that ends there', '7/2>2, state 3/1 3 7', '7/2 [] 3'],
  ['restarts at a state that ends before the base', '7/2>2, state 0/0 0 0', '0/0 [] 0'],
])('a replay %s', (_, records, result) => {
  expect(replayed(records)).toBe(result)
})

test('a replay keeps the last state of each partition, and gives an empty one to a partition with only entries', () => {
  const replay = newReplay()
  replay.state(4, { ...state, promisedTerm: 1 })
  replay.entry(2, noEntry, 1, 0, 0)
  replay.state(4, { ...state, promisedTerm: 2 })
  expect([...replay.result()].map((each) => [each.partition, each.state])).toEqual([
    [4, { ...state, promisedTerm: 2 }],
    [2, state],
  ])
  expect({ ...replay }).toEqual({ version: 1, reservedTime: 0, timeFloorMs: 0, hadPowerLoss: false })
})
