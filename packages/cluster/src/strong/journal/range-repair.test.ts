import { rounds, SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { healedKeys } from '../../testing/healing-history.js'
import { RepairHistory } from '../../testing/repair-bugs.js'
import { coarsened, unionOf } from './key-ranges.js'

/** Returns the milliseconds until a write is acknowledged. */
function msUntilWritable(history: RepairHistory, msMax = 2000) {
  const { answered } = history
  for (let ms = 0; ms < msMax; ms += 5) {
    history.write(history.leader, 'probe')
    history.run(5)
    if (history.answered > answered) return ms
  }
  return Number.POSITIVE_INFINITY
}

test.each([
  ['different keys at each owner', [['key110'], ['key150'], ['key190']]],
  [
    'interleaved keys',
    [
      ['key100', 'key197'],
      ['key101', 'key198'],
      ['key102', 'key199'],
    ],
  ],
  [
    'each key at two owners',
    [
      ['key110', 'key120'],
      ['key120', 'key130'],
      ['key130', 'key110'],
    ],
  ],
  ['deleted keys', [['key110-deleted'], ['key110-deleted'], ['key120-deleted']]],
])('damage of %s loses nothing, and only these keys are sent', (_, keys) => {
  const history = new RepairHistory()
  for (const [i, own] of keys.entries()) history.damage(i + 1, ...own)
  history.finish()
  expect(history.sentBytes).toBeLessThan(500)
})

test('nothing is lost while each key has one intact copy, during writes, restarts and changes of leaders', () => {
  for (let seed = 1; seed <= rounds(300, 8); seed++) {
    const random = new SeededRandom(seed)
    const history = new RepairHistory({ scannedPerTurn: random.pick([4, 1000]), durability: 'machine' })
    if (seed % 2 === 0) history.enableBlocks()
    for (let step = 0; step < 100; step++) {
      const [member, index] = [1 + random.below(3), random.below(12)]
      const key = healedKeys[index]!
      if (random.chance(0.2) && index % 3 !== member - 1) history.damage(member, key, `${key}-deleted`)
      history.write(history.leader, key)
      history.run(1 + random.below(10))
      if (random.chance(0.02)) history.start(history.member(member))
      if (random.chance(0.02)) history.restartMachine(member, 1, random.next())
      if (random.chance(0.03)) history.appoint(member)
    }
    expect(() => history.finish(), `seed ${seed}`).not.toThrow()
  }
})

test.each<[string, (history: RepairHistory) => void]>([
  ['a restart', (history) => history.start(history.member(3))],
  ['a power cut', (history) => history.restartMachine(3, 0.5)],
  ['a second damage', (history) => history.damage(3, 'key110', 'key110-deleted')],
  ['a damage at another owner', (history) => history.damage(2, 'key110', 'key151')],
  ['a change of the leader', (history) => history.appoint(2)],
])('the copies become equal after %s at any moment of a repair, during writes', (_, interrupt) => {
  let isOver = false
  for (let atMs = 0; !isOver; atMs += rounds(1, 10)) {
    const random = new SeededRandom(atMs)
    const history = new RepairHistory({ messageBytes: 4096, retryMs: 4 })
    history.damage(3, 'key150', 'key152-deleted', 'key155')
    for (let ms = 0; ms < atMs; ms++) {
      if (random.chance(0.3)) history.write(1, random.pick(healedKeys.slice(45, 60)))
      history.run(1)
    }
    isOver = history.member(3).node.damagedPartitions === 0
    interrupt(history)
    history.finish()
    expect(atMs).toBeLessThan(200)
  }
})

test.each([
  [2, 10],
  [1, 300],
])('while the third owner is dead, writes do not wait for a repair of all keys of member %i', (member, msMax) => {
  const history = new RepairHistory({ passBytesPerSecond: 1000 })
  history.dead.add(3)
  history.member(member).node.distrust([1])
  expect(msUntilWritable(history)).toBeLessThan(msMax)
  expect([history.leader, history.member(member).node.damagedPartitions]).toEqual([3 - member, 1])
  history.dead.clear()
  history.run(6000)
  history.finish()
})

test('a follower acknowledges writes while its store removes the damage', () => {
  const history = new RepairHistory()
  history.dead.add(3)
  history.member(2).store.discardDamaged = () => {}
  history.damage(2, 'key150')
  expect(msUntilWritable(history)).toBeLessThan(10)
  expect(history.member(2).node.isHealing).toBe(true)
})

test('a repair stops and says so if only a dead owner can have a key, until that owner is given up', () => {
  const history = new RepairHistory()
  const { repair } = history.member(1).node
  history.dead.add(3)
  for (const member of [1, 2]) history.damage(member, 'key150')
  expect(msUntilWritable(history, 500)).toBe(Number.POSITIVE_INFINITY)
  expect([repair.blockedReason, history.partition.hasLosses]).toEqual([expect.stringContaining('only node 3'), false])
  history.givenUp.add(3)
  expect(msUntilWritable(history)).toBeLessThan(100)
  expect([repair.blockedReason, history.partition.hasLosses]).toEqual([undefined, true])
})

test.each(['stores', 'stores and journals'])(
  'if all %s are damaged in unknown keys, each readable record is kept',
  (files) => {
    const history = new RepairHistory({ scannedPerTurn: 20 })
    const before = history.member(1).store.contents(1)
    for (const member of history.members) {
      for (const [i, key] of healedKeys.entries())
        if (i % 3 !== member.number - 1) member.store.corruptKey(history.partition.keyOf(key))
      if (files !== 'stores') member.storage.damage(0.5, 1)
      member.store.repair()
      history.start(member)
    }
    history.run(1500)
    for (const { store, node } of history.members)
      expect([store.contents(1), node.damagedPartitions]).toEqual([before, 0])
    expect(history.partition.hasLosses).toBe(true)
  },
)

test('owners with damaged journals keep their records until the leader has what it needs of them', () => {
  const history = new RepairHistory()
  const before = history.member(1).store.contents(1)
  history.damage(1, 'key150')
  for (const member of history.members.slice(1)) {
    member.storage.damage(0.5, 1)
    history.start(member)
  }
  history.run(1500)
  for (const { store } of history.members) expect(store.contents(1)).toEqual(before)
})

test('so does such an owner if it returns after the leader has finished recovery', () => {
  const history = new RepairHistory({ scannedPerTurn: 1000 })
  const before = history.member(1).store.contents(1)
  history.dead.add(3)
  for (const member of [1, 2]) history.damage(member, 'key150')
  history.run(500)
  history.member(3).storage.damage(0.5, 1)
  history.start(history.member(3))
  history.run(1000, [1, 2, 3])
  history.dead.clear()
  history.run(1000)
  for (const { store } of history.members) expect(store.contents(1)).toEqual(before)
})

test('a key that all owners have lost is fetched from a learner', () => {
  const history = new RepairHistory({ rates: [1, 1, 1, 1] })
  history.partition.learners = [4]
  history.run(500)
  for (const member of [1, 2, 3]) history.damage(member, 'key150')
  history.run(500)
  history.partition.learners = []
  expect(() => history.finish()).not.toThrow()
})

test('a key that all owners have lost is rebuilt from a journal that has all entries', () => {
  const history = new RepairHistory({ keptBytes: 10_000 })
  for (const member of [1, 2, 3]) history.damage(member, 'key150', 'key150-deleted')
  expect(() => history.finish()).not.toThrow()
})

test('damage that a check finds in the journals of all running owners costs no record and no copying', () => {
  const history = new RepairHistory()
  for (const { storage, node } of history.members) {
    storage.corrupt(0.5)
    node.distrustJournal()
  }
  history.finish()
  expect([history.sentBytes, history.members.some(({ storage }) => storage.isDamaged)]).toEqual([0, false])
})

test.each(['before', 'during'])('a snapshot has no rate limit if the third owner dies %s it', (when) => {
  const history = new RepairHistory({ passBytesPerSecond: 200, rates: [1, 1, 1, 1] })
  history.partition.learners = [4]
  if (when === 'before') history.dead.add(3)
  history.run(300)
  history.member(2).storage.damage(0.5, 1)
  history.start(history.member(2))
  if (when === 'during') {
    history.run(1500)
    expect(history.member(2).node.status(1)!.partial).toBe(true)
    history.dead.add(3)
  }
  expect(msUntilWritable(history)).toBeLessThan(600)
  expect(history.member(4).node.status(1)!.partial).toBe(true)
})

test('a list of ranges is exact in memory; the stored one stays short, and loses no key', () => {
  const many = Array.from({ length: 500 }, (_, i) => ({ gte: `${1000 + 2 * i}`, lt: `${1001 + 2 * i}` }))
  expect(unionOf(many.slice(200), many.slice(0, 300))).toEqual(many)
  const joined = coarsened(many)
  expect(joined.length).toBeLessThanOrEqual(64)
  expect(many.filter(({ gte, lt }) => !joined.some((range) => range.gte <= gte && lt <= range.lt))).toEqual([])
})
