import { expect, test } from 'vitest'
import { PeerWindow, Progress } from './progress.js'
import type { SnapshotSender } from './snapshot-sender.js'

const fieldsOf = ({ matchIndex, applied, nextIndex, timeouts, sentAtMs, inFlightBytes }: Progress) => ({
  matchIndex,
  applied,
  nextIndex,
  timeouts,
  sentAtMs,
  inFlightBytes,
})
const sent = { matchIndex: 3, applied: 2, nextIndex: 7, timeouts: 1, sentAtMs: 0.5, inFlightBytes: 100 }

test('a new progress knows nothing, and leaves those of other partitions alone', () => {
  const window = new PeerWindow()
  const first = Object.assign(new Progress(2, 0, window, 1), sent)
  Object.assign(new Progress(2, 1, window, 1), { ...sent, inFlightBytes: 0 })
  const fresh = {
    matchIndex: -1,
    applied: 0,
    nextIndex: 5,
    timeouts: 0,
    sentAtMs: Number.NEGATIVE_INFINITY,
    inFlightBytes: 0,
  }
  expect([1, 3, 40].map((partition) => fieldsOf(new Progress(2, partition, window, 5)))).toEqual([fresh, fresh, fresh])
  expect(fieldsOf(first)).toEqual(sent)
})

test.each([
  [2, 1, { timeouts: 0 }, 130],
  [5, 4, { matchIndex: 5, applied: 4, timeouts: 0 }, 130],
  [6, 2, { matchIndex: 6, timeouts: 0, inFlightBytes: 0 }, 30],
  [9, 2, { matchIndex: 9, nextIndex: 10, timeouts: 0, inFlightBytes: 0 }, 30],
])(
  'a match of %i with %i applied only advances, and frees the window once all is acknowledged',
  (match, applied, changes, bytes) => {
    const window = new PeerWindow()
    const progress = Object.assign(new Progress(2, 1, window, 1), sent)
    const other = new Progress(2, 2, window, 1)
    other.inFlightBytes = 50
    other.inFlightBytes = 30
    window.recordMatch(1, match, applied)
    expect([fieldsOf(progress), window.inFlightBytes]).toEqual([{ ...sent, ...changes }, bytes])
    expect([window.hasMatched(1, progress.matchIndex), window.hasMatched(1, progress.matchIndex + 1)]).toEqual([
      true,
      false,
    ])
  },
)

test.each<[Partial<Progress>, boolean]>([
  [{}, true],
  [{ timeouts: 1 }, false],
  [{ nextIndex: 6 }, false],
  [{ nextIndex: 8 }, false],
  [{ matchIndex: 2 }, false],
  [{ snapshot: {} as SnapshotSender }, false],
  [{ snapshot: undefined }, true],
])('entry 7 of a term that began at 3 may go into a block with %j: %s', (changes, isCaughtUp) => {
  const window = new PeerWindow()
  Object.assign(new Progress(2, 1, window, 7), { matchIndex: 3 }, changes)
  expect([window.isCaughtUp(1, 7, 3), window.hasSnapshot(1)]).toEqual([isCaughtUp, changes.snapshot !== undefined])
})

test('a progress counts each entry of a block as sent, and only blocks built after its creation as current', () => {
  const window = Object.assign(new PeerWindow(), { newestBlock: 4 })
  const progress = new Progress(2, 1, window, 7)
  window.recordSent(1, 12)
  expect([progress.nextIndex, progress.sentAtMs, window.isCurrentBlock(1, 4), window.isCurrentBlock(1, 5)]).toEqual([
    8,
    12,
    false,
    true,
  ])
})
