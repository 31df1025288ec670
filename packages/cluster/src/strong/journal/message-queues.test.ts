import { expect, test } from 'vitest'
import { ModelJournalStorage } from '../../testing/model-journal.js'
import { MessageQueues } from './message-queues.js'
import type { StrongSink } from './strong-deps.js'
import type { ResyncRequest } from './strong-message.js'

function setUp() {
  const storage = new ModelJournalStorage()
  const batches: [number, number[]][] = []
  const send = (to: number, messages: readonly ResyncRequest[]): void =>
    void batches.push([to, messages.map(({ boot }) => boot)])
  const queues = new MessageQueues(storage, { send } as unknown as StrongSink)
  return {
    queues,
    add: (to: number, boot: number, lsn?: number) => queues.add(to, { kind: 'resyncRequest', boot }, lsn),
    flushAt: (syncedLsn: number) => {
      storage.syncedLsn = syncedLsn
      return [queues.flush(), batches.splice(0)]
    },
  }
}

test('each peer gets one batch per turn, and a message waits until the log is fsynced up to its LSN', () => {
  const { add, flushAt, queues } = setUp()
  add(2, 1, 6)
  add(2, 2, 5)
  add(3, 3, 5)
  add(2, 4)
  add(2, 5)
  expect([flushAt(4), queues.waitingCount]).toEqual([[true, [[2, [4, 5]]]], 3])
  expect(flushAt(5)).toEqual([
    true,
    [
      [2, [2]],
      [3, [3]],
    ],
  ])
  add(3, 6, 5)
  expect(flushAt(5)).toEqual([true, [[3, [6]]]])
  expect([flushAt(6), flushAt(7)]).toEqual([
    [false, [[2, [1]]]],
    [false, []],
  ])
})

test('at most 65,536 messages wait for each peer', () => {
  const { add, queues } = setUp()
  for (let i = 0; i <= 65_536; i++) add(2, i, 1)
  add(3, 0, 1)
  expect(queues.waitingCount).toBe(65_537)
})
