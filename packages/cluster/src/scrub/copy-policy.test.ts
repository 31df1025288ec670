import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { WriteListBuilder } from '../strong/journal/write-list.js'
import type { Member } from '../testing/strong-cluster.js'
import { StrongHistory } from '../testing/strong-history.js'
import { StrongWorld } from '../testing/strong-world.js'
import { type CopyReading, judgeCopies } from './copy-policy.js'
import { digestRange, markRange } from './record-marks.js'

const all = { after: '', livesUntilMs: 0 }

function read({ node, store }: Member): CopyReading | undefined {
  const applied = node.appliedEntry(1)
  return applied && { applied, livesUntilMs: 0, marks: markRange(store, all, [1]) }
}

test('equal copies are never taken for different ones, whenever each is read', () => {
  let [judged, withOtherRecords] = [0, 0]
  for (let seed = 1; seed <= rounds(150, 40); seed++) {
    const world = new StrongWorld({ seed })
    const readAll = () =>
      world.members.map((member) => {
        for (let steps = world.random.below(4); steps > 0; steps--) world.step()
        return member.store.isCorrupt ? undefined : read(member)
      })
    for (let round = 0; round < 8; round++) {
      const [firsts, seconds] = [readAll(), readAll()]
      // Stop once a leader reports that acknowledged writes were lost. The replicas then really differ until they learn
      // of the new leader, so finding a difference would be correct.
      if (world.partitions[0]!.hasLosses) break
      const readings = firsts.flatMap((first, i) =>
        first && seconds[i] ? [{ member: i + 1, first, second: seconds[i] }] : [],
      )
      const verdict = readings.length > 1 ? judgeCopies(readings) : undefined
      if (verdict === undefined) continue
      expect(verdict, `seed ${seed}`).toEqual({ keys: [], wrong: [], mayLoseWrites: false })
      judged++
      if (new Set(readings.map(({ first }) => JSON.stringify(first.marks))).size > 1) withOtherRecords++
    }
  }
  expect(judged).toBeGreaterThan(20)
  expect(withOtherRecords).toBeGreaterThan(2)
})

const keys = [Buffer.from(new StrongHistory().partition.keyOf('a')).toString('latin1')]

type Change = (list: WriteListBuilder, record: { key: Uint8Array; value: Uint8Array; version: number }) => void
const put = (list: WriteListBuilder, key: Uint8Array, value: Uint8Array, version: number, expiresAt = 0, tag = 0) =>
  list.put(key, 0, key.length, value, 0, value.length, expiresAt, tag, version)
const hole: Change = (list, { key }) => list.delete(key, 0, key.length)

/**
 * Alters the stored record of the key `a` on some members, and returns the result of comparing the replicas. The key
 * `b` is written during the comparison.
 */
function verdictAfter(changes: Record<number, Change>) {
  const history = new StrongHistory()
  const write = (key: string) => {
    history.operate(history.member(1), key, true)
    history.work(100, [1, 2, 3])
  }
  write('a')
  for (const [number, change] of Object.entries(changes)) {
    const [{ store }, list] = [history.member(Number(number)), new WriteListBuilder()]
    change(list, store.records.getEntry(history.partition.keyOf('a'))!)
    store.restore(list.take())
  }
  const digests = history.members.map(({ store }) => JSON.stringify(digestRange(store, all, 100).digests))
  expect(new Set(digests).size).toBeGreaterThan(1)
  const readAll = () =>
    history.members.map((member) => {
      write('b')
      return read(member)!
    })
  const [firsts, seconds] = [readAll(), readAll()]
  return judgeCopies(firsts.map((first, i) => ({ member: i + 1, first, second: seconds[i]! })))
}

test.each<[string, Change]>([
  ['a hole', hole],
  ['another value', (list, { key, version }) => put(list, key, Buffer.from('other'), version)],
  ['an older version', (list, { key, value, version }) => put(list, key, value, version - 1)],
  ['another expiry', (list, { key, value, version }) => put(list, key, value, version, 2e12)],
  ['another tag', (list, { key, value, version }) => put(list, key, value, version, 0, 2)],
])('%s at one owner is found, also at the leader', (_, change) => {
  for (const member of [1, 2, 3])
    expect(verdictAfter({ [member]: change })).toEqual({ keys, wrong: [member], mayLoseWrites: false })
})

test('a record that only one owner has is reported as a loss', () => {
  expect(verdictAfter({ 1: hole, 2: hole })).toEqual({ keys, wrong: [3], mayLoseWrites: true })
})

test('without a majority no copy counts as wrong', () => {
  const other: Change = (list, { key, version }) => put(list, key, Buffer.from('other'), version)
  expect(verdictAfter({ 2: hole, 3: other })).toEqual({ keys, wrong: [], mayLoseWrites: false })
})

test('an owner that is behind is read again', () => {
  const at = (number: number) => ({ applied: { number, time: 0 }, livesUntilMs: 0, marks: [] })
  const readings = [5, 4].map((number, i) => ({ member: i + 1, first: at(number), second: at(number) }))
  expect(judgeCopies(readings)).toBeUndefined()
})
