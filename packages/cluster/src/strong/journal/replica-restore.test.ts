import { expect, test } from 'vitest'
import {
  append,
  entriesOf,
  idOf,
  prepare,
  resumePoint,
  settled,
  startTime,
  writesOf,
} from '../../testing/scripted-messages.js'
import { ScriptedNode, type ScriptOptions } from '../../testing/scripted-node.js'
import type { PartitionState } from './journal-storage.js'
import { reservedAhead } from './reserved-times.js'

const reserved = startTime + 3 * reservedAhead
const usual: PartitionState = {
  promisedTerm: 2,
  hasIntactLog: true,
  applied: idOf('1/1'),
  commit: 2,
  time: startTime + 1,
  last: 3,
  partial: false,
  damaged: false,
}

/** Returns a node whose fsynced log has a reservation, the entries 1/1 2/1 3/2 and a state. The node must be restarted. */
function stopped(state: Partial<PartitionState> = {}, options?: ScriptOptions): ScriptedNode {
  const script = new ScriptedNode(2, options)
  const { storage } = script
  storage.reserve(0)
  storage.reserve(reserved)
  for (const [i, entry] of entriesOf(0, [1, 1, 2]).entries())
    storage.append(1, { number: i, term: Math.min(i, 1) }, entry, 0)
  storage.save(1, { ...usual, ...state })
  storage.sync()
  script.turn()
  return script
}

const restored = ({ node }: ScriptedNode) => {
  const { term, applied, appliedTime, whole, partial } = node.status(1)!
  const { last, damaged } = node.ownCopies[0]!
  return { term, applied, appliedTime, whole, partial, last: last.number, damaged, time: node.timeOf(1) }
}
const afterCrash = {
  term: 2,
  applied: 2,
  appliedTime: startTime + 2,
  whole: true,
  partial: false,
  last: 3,
  damaged: false,
  time: startTime + 3,
}

test.each<[string, Partial<PartitionState>, Partial<typeof afterCrash>]>([
  ['the logged state', {}, {}],
  ['a later time than that of its entries', { time: startTime + 9 }, { time: startTime + 9 }],
  ['a lossy log', { hasIntactLog: false }, { whole: false }],
  ['damaged records', { damaged: true }, { damaged: true }],
  ['damaged ranges', { damagedRanges: [{ gte: 'a', lt: 'b' }] }, { damaged: true }],
  ['at least the fsynced entry as its commit index', { commit: 0 }, { applied: 1, appliedTime: startTime + 1 }],
  ['at most its last entry as its commit index', { commit: 9 }, { applied: 3, appliedTime: startTime + 3 }],
  ['a promise of at least the term of its last entry', { promisedTerm: 1 }, {}],
])('after a crash, a replica has %s', (_, state, changes) => {
  const script = stopped(state)
  script.start()
  expect(restored(script)).toEqual({ ...afterCrash, ...changes })
})

test.each([
  ['process', false, reserved],
  ['machine', true, reserved - reservedAhead],
] as const)(
  'after a power loss with %s durability, a replica logs that it applies entries again',
  (durability, whole, time) => {
    const script = stopped({}, { durability })
    const state = `state t2 synced=1/1 commit=1 last=3${whole ? '' : ' lossy'}`
    const expected = { ...afterCrash, applied: 1, appliedTime: startTime + 1, whole, time }
    expect([script.losePower(), restored(script), script.node.ownCopies[0]!.time]).toEqual([
      [state, 'fsync'],
      expected,
      startTime + 2,
    ])
    expect([script.start(), restored(script)]).toEqual([['fsync'], expected])
  },
)

test('after corruption of the log, each partition of the topology promises its latest term, and is damaged', () => {
  const script = stopped({ partial: true }, { durability: 'machine', hasBacklog: false })
  script.adopt([settled(1, 1)])
  script.adopt([settled(5, 1)], [], 2)
  script.storage.damage(0, 1)
  expect(script.start().slice(0, 2)).toEqual([
    'state t2 synced=1/1 commit=2 last=3 lossy damaged',
    'state p2:t5 lossy damaged',
  ])
  expect([script.node.damagedPartitions, script.node.times.found, script.node.timeOf(1) > startTime + 3]).toEqual([
    2,
    [],
    true,
  ])
  script.run(100)
  expect([script.storage.isDamaged, script.receive(1, prepare(4, 2))]).toEqual([false, []])
})

test('a replica that was installing a snapshot discards its entries and records', () => {
  const script = stopped({ partial: true, resume: resumePoint('', 'a', 1, '1/1') })
  script.store.restore(writesOf('a=1', 1, 1))
  script.turn()
  script.adopt([settled(2, 1)])
  expect(script.start().slice(0, 2)).toEqual(['state t2 partial', 'remove a'])
})

test('a restarted replica acknowledges nothing before the log of its last process is fsynced', () => {
  const script = stopped()
  script.storage.syncsImmediately = false
  script.storage.save(1, usual)
  script.storage.commit()
  script.start()
  expect(script.receive(1, append(2, '3/2'))).toEqual([])
  expect(script.completeSyncs()).toEqual(['to 1: appendAck t2 match=3 applied=2'])
})
