import { expect, test } from 'vitest'
import { HealthTracker } from './health-tracker.js'
import type { LiveNode, Storage, Transfer } from './update.js'

const nodeOf = (node: number, fields: Partial<LiveNode> = {}) =>
  ({ node, state: 'alive', leads: 4, storage: {} as Storage, ...fields }) as LiveNode

const reportOf = (second: Partial<LiveNode> = {}, fields: object = {}) => ({
  nodes: [nodeOf(1), nodeOf(2, second)],
  summary: ['Summary.'],
  withoutLeader: 0,
  withFewerCopies: 0,
  ...fields,
})

const bucketsWith = (fields: object) => ({
  buckets: [{}, fields].map((each) => ({ unreadable: 0, unwritable: 0, ...each })),
})
const dead = { state: 'dead', deadSince: 1000, storage: undefined } as const

test.each<[string, Partial<LiveNode>, object]>([
  ['good', {}, bucketsWith({})],
  ['warning', {}, { withFewerCopies: 1 }],
  ['warning', {}, { pausedCopies: [{ node: 2 }] }],
  ['warning', { partitionsWithLosses: 1 }, {}],
  ['warning', { brokenLinks: [{ node: 1, relay: 3 }] }, {}],
  ['bad', {}, bucketsWith({ unreadable: 1 })],
  ['bad', {}, bucketsWith({ withoutMajority: 1 })],
  ['bad', { lastingDamage: 'a table' }, {}],
  ['bad', { stalledPartitions: [1] }, {}],
  ['bad', {}, { nodes: [] }],
])('the level is %s with %j and %j', (level, node, fields) => {
  expect(new HealthTracker().next(reportOf(node, fields), [], 0).health.level).toBe(level)
})

test('a dead node and one that catches up are named before the summary', () => {
  const transfers = ['move', 'catch-up'].map((type, i) => ({ node: i, type, done: 1, total: 2 }) as Transfer)
  expect(new HealthTracker().next(reportOf(dead), transfers, 4000).health.sentences).toEqual([
    'Node 2 has been dead for 3 s.',
    expect.stringMatching(/^Node 1 .*\.$/),
    'Summary.',
  ])
})

test('new leaders are announced once, and only when all partitions have one', () => {
  const tracker = new HealthTracker()
  const texts = (second: Partial<LiveNode>, withoutLeader: number) =>
    tracker.next(reportOf(second, { withoutLeader }), [], 4000).changes.map(({ text }) => text)
  texts({}, 0)
  texts({ leads: 1, isSilent: true }, 0)
  const before = ['Node 2 has stopped answering.']
  expect(texts({ ...dead, leads: 1 }, 0)).toEqual(before)
  before.unshift('Partitions have lost their leader.')
  expect(texts({ ...dead, leads: 0 }, 8)).toEqual(before)
  before.unshift('Other nodes now lead the 4 partitions of node 2.')
  expect(texts({ ...dead, leads: 0 }, 0)).toEqual(before)
  texts({ ...dead, leads: 0 }, 1)
  expect(texts({ ...dead, leads: 0 }, 0)).toEqual(['Partitions have lost their leader.', ...before])
})

test('only the latest 20 changes are kept', () => {
  const tracker = new HealthTracker()
  const counts = Array.from(
    { length: 30 },
    (_, i) => tracker.next(reportOf(i % 2 ? dead : {}), [], 4000).changes.length,
  )
  expect(Math.max(...counts)).toBe(20)
})
