import { expect, test } from 'vitest'
import { RepairHistory } from '../../testing/repair-bugs.js'

type Steps = (history: RepairHistory) => void

const backlogs = ({ members }: RepairHistory) => members.map(({ node }) => node.backlog.bytes)
const hasCopiedRecords = ({ members }: RepairHistory) => members.some(({ node }) => node.visited > 0)

/** Simulates a cluster in which member 3 misses ten times more entries than the journals retain. */
function afterAbsence(meanwhile: Steps = () => {}) {
  const history = new RepairHistory({ messageBytes: 2000 })
  history.dead.add(3)
  history.writeMany(150)
  meanwhile(history)
  history.run(300)
  history.writeMany(50)
  return history
}

test('nothing is kept while all replicas are level', () => {
  const history = new RepairHistory()
  for (let i = 0; i < 100; i++) {
    history.writeMany(1)
    expect(backlogs(history)).toEqual([0, 0, 0])
  }
})

test.each<[string, Steps]>([
  ['a pause', () => {}],
  ['its restart', (history) => history.start(history.member(3))],
  ['its power cut', (history) => history.restartMachine(3, 0)],
  ['a change of leaders', (history) => history.appoint(2)],
  ['a restart of the leader', (history) => history.start(history.member(1))],
  ['a repair of the leader', (history) => history.damage(1, 'key150')],
])('after %s, a replica fetches only what it has missed, and the backlogs are released', (_, meanwhile) => {
  const history = afterAbsence(meanwhile)
  const missedBytes = history.sentBytes
  for (const { storage } of history.members) expect(storage.lsn - storage.begin).toBeLessThan(80)
  history.dead.clear()
  history.finish()
  expect(history.sentBytes - missedBytes).toBeLessThan(1.2 * missedBytes)
  expect([hasCopiedRecords(history), backlogs(history)]).toEqual([false, [0, 0, 0]])
})

test('entries are kept for a living replica whose disk is full', () => {
  const history = new RepairHistory()
  history.member(3).storage.isFull = true
  history.writeMany(200)
  history.member(3).storage.isFull = false
  history.finish()
  expect(hasCopiedRecords(history)).toBe(false)
})

test.each<[string, Steps]>([
  ['the backlog is full', (history) => Object.assign(history.member(1).storage.backlog, { bytesMax: 50 })],
  ['the backlog cannot be written', (history) => Object.assign(history.member(1).storage.backlog, { isFailing: true })],
  ['the replica is no longer awaited', (history) => history.givenUp.add(3)],
])('if %s, the space is freed, and the replica gets a snapshot', (_, meanwhile) => {
  const history = afterAbsence(meanwhile)
  expect(backlogs(history)[0]).toBe(0)
  history.dead.clear()
  history.finish()
  expect(hasCopiedRecords(history)).toBe(true)
})

test('if the backlog cannot be read, the replica gets a snapshot', () => {
  const history = afterAbsence()
  history.member(1).storage.backlog.isFailing = true
  history.dead.clear()
  history.run(3000)
  history.finish()
  expect(hasCopiedRecords(history)).toBe(true)
})

test('a restarted replica counts as behind until it has all that it has missed', () => {
  const history = afterAbsence()
  history.start(history.member(3))
  history.dead.clear()
  const [leader, , returned] = history.members.map(({ node }) => node)
  for (let ms = 0; ms < 1000 && returned!.partitionsBehind > 0; ms++) history.run(1)
  expect([returned!.partitionsBehind, returned!.status(1)!.applied]).toEqual([0, leader!.status(1)!.applied])
})
