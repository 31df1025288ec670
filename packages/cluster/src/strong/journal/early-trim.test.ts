import { expect, test, vi } from 'vitest'
import { RepairHistory } from '../../testing/repair-bugs.js'
import { append, settled, startTime } from '../../testing/scripted-messages.js'
import { ScriptedNode, type ScriptOptions, scriptedFollower } from '../../testing/scripted-node.js'
import type { StrongHistoryOptions } from '../../testing/strong-history.js'

// The model counts log records instead of bytes. A log file has 16 of them, and `writeMany` is a high write rate.
const sizes = { keptBytes: 1000, checkpointBytes: 1000, earlyTrim: { bytesMin: 16, liveShare: 1 / 32 } }
const idleMs = 2500

/** Returns three replicas whose backlogs have no space, so that only the journals can prevent a snapshot. */
function withoutBacklogs(options: StrongHistoryOptions = {}): RepairHistory {
  const history = new RepairHistory({ ...sizes, ...options })
  for (const { storage } of history.members) storage.backlog.bytesMax = 0
  return history
}

const logSizes = ({ members }: RepairHistory) => members.map(({ storage }) => storage.lsn - storage.begin)
const hasCopiedRecords = ({ members }: RepairHistory) => members.some(({ node }) => node.visited > 0)

test('idle replicas trim their logs, and then take no more checkpoints', () => {
  const history = withoutBacklogs()
  history.writeMany(200)
  expect(Math.min(...logSizes(history))).toBeGreaterThan(200)
  history.run(idleMs)
  expect(Math.max(...logSizes(history))).toBeLessThanOrEqual(8)
  const syncs = history.members.map(({ store }) => vi.spyOn(store, 'sync'))
  history.run(1000)
  expect(syncs.map(({ mock }) => mock.calls.length)).toEqual([0, 0, 0])
})

test.each<[string, StrongHistoryOptions, number]>([
  ['fixed sizes', { earlyTrim: undefined }, 0],
  ['a large store', {}, 32 * 513],
])('with %s, idle replicas keep their logs', (_, options, liveBytes) => {
  const history = withoutBacklogs(options)
  for (const { store } of history.members) store.liveBytes = liveBytes
  history.writeMany(200)
  history.run(idleMs)
  expect(Math.min(...logSizes(history))).toBeGreaterThan(200)
})

test('busy replicas take no more checkpoints than with fixed sizes, and keep less', () => {
  const [fixed, following] = [undefined, sizes.earlyTrim].map((earlyTrim) => {
    const history = withoutBacklogs({ keptBytes: 300, checkpointBytes: 300, earlyTrim })
    const syncs = history.members.map(({ store }) => vi.spyOn(store, 'sync'))
    history.writeMany(900)
    return { checkpoints: syncs.map(({ mock }) => mock.calls.length), logSizes: logSizes(history) }
  })
  expect(following!.checkpoints).toEqual(fixed!.checkpoints)
  expect(Math.min(...fixed!.logSizes)).toBeGreaterThan(300)
  expect(Math.max(...following!.logSizes)).toBeLessThan(300)
})

test.each<[string, (history: RepairHistory) => void]>([
  ['a pause', () => {}],
  ['its restart', (history) => history.start(history.member(3))],
  ['its power cut', (history) => history.restartMachine(3, 0)],
  ['a change of leaders', (history) => history.appoint(2)],
  ['a restart of the leader', (history) => history.start(history.member(1))],
])('after %s, an absent replica of a quiet cluster needs no snapshot, and the logs shrink again', (_, meanwhile) => {
  const history = withoutBacklogs()
  history.run(idleMs)
  history.dead.add(3)
  history.writeMany(400)
  meanwhile(history)
  history.run(idleMs)
  history.dead.clear()
  history.finish()
  history.run(idleMs)
  expect(hasCopiedRecords(history)).toBe(false)
  expect(Math.max(...logSizes(history))).toBeLessThanOrEqual(8)
})

test('an absent replica holds back no more of the log than fixed sizes keep', () => {
  const history = withoutBacklogs({ keptBytes: 100, checkpointBytes: 100 })
  history.dead.add(3)
  history.writeMany(500)
  history.run(idleMs)
  for (const size of logSizes(history).slice(0, 2)) expect([size >= 100, size < 300]).toEqual([true, true])
})

/** Returns member 2, which has applied 30 of 31 entries. */
function follower(options: ScriptOptions = {}) {
  const script = scriptedFollower(Array(31).fill(1), 30, { ...sizes, ...options })
  const report = (member: number, number: number) =>
    script.receive(member, { kind: 'positionsResponse', applied: [0, number] })
  /** Runs until the node is idle, and returns how many entries it has trimmed. */
  const trimmed = () => {
    script.run(idleMs)
    return 31 - [...script.storage.stored()].reduce((sum, { journal }) => sum + journal.last - journal.base, 0)
  }
  return { script, report, trimmed }
}

type Follower = ReturnType<typeof follower>

test.each<[string, (follower: Follower) => unknown, number]>([
  ['all have all entries', ({ report }) => report(3, 31), 30],
  ['a replica lags', ({ report }) => report(3, 20), 20],
  ['both others lag', ({ report }) => [report(1, 20), report(3, 25)], 20],
  ['a replica lags so far that no file would be freed', ({ report }) => report(3, 2), 0],
  ['a replica is receiving a snapshot', ({ report }) => report(3, 0), 0],
  ['a replica has never responded', () => {}, 0],
  ['that replica is given up', ({ script }) => script.givenUp.add(3), 30],
  ['a learner has never responded', ({ script, report }) => [script.adopt([settled(1, 1)], [4]), report(3, 31)], 0],
])('if %s, a follower trims only applied entries that no member needs', (_, steps, count) => {
  const each = follower()
  each.report(1, 31)
  steps(each)
  expect(each.trimmed()).toBe(count)
})

test('a partition whose configuration is not known yet keeps its entries', () => {
  const script = new ScriptedNode(2, { hasBlocks: true, ...sizes })
  script.run(100)
  script.receive(1, append(1, '0/0', Array(30).fill(1), { commit: 30 }))
  for (const member of [1, 3]) script.receive(member, { kind: 'positionsResponse', applied: [0, 30] })
  expect(script.run(idleMs).filter((line) => line.endsWith('trim'))).toEqual([])
  script.adopt([settled(1, 1)])
  expect(script.run(300).filter((line) => line.endsWith('trim'))).toHaveLength(1)
})

test('positions are requested once per chunkRetryMs, but not while the log must stay for a dead member', () => {
  const { script } = follower()
  script.run(idleMs)
  const requests = () => script.run(1000).filter((line) => line.includes('to 1: positionsRequest')).length
  expect(requests()).toBe(5)
  script.dead.add(3)
  expect(requests()).toBe(0)
})

test('the entries after a trimmed log still serve change streams, unless a trimmed one may be wanted', () => {
  const { script, report, trimmed } = follower()
  for (const member of [1, 3]) report(member, 31)
  expect(trimmed()).toBe(30)
  script.receive(1, append(1, '31/1', [], { commit: 31 }))
  const timesFrom = (from: number) =>
    script.node.entriesFrom([1], startTime + from, 1e6)?.map(({ time }) => time - startTime)
  expect([timesFrom(31), timesFrom(30)]).toEqual([[31], undefined])
})
