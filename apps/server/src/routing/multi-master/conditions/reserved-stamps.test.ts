import type { Stamp } from '@caskade/cluster/internal'
import { expect, test } from 'vitest'
import { granted, noReservation, ReservedStamps } from './reserved-stamps.js'

const at = (stampMs: number, stampLogical = 0) => ({ stampMs, stampLogical })
const dayMs = 86_400_000

const issue = (stamps: ReservedStamps, read: Stamp | undefined, clockMs: number, floorMs: number) =>
  stamps.issue(stamps.next(clockMs), read, floorMs)

/** One partition's stored reservation, and its leaderships. */
class Partition {
  stored = noReservation

  lead(term: number, clockMs: number): ReservedStamps {
    return this.renew(new ReservedStamps(term), clockMs)
  }

  renew(stamps: ReservedStamps, clockMs: number): ReservedStamps {
    const previous = this.stored
    this.stored = granted(previous, stamps.wanted(clockMs))
    stamps.onReserved(previous, this.stored)
    return stamps
  }
}

test('a leadership is ready from its first reservation until the clock passes the ceiling, and renews before', () => {
  const partition = new Partition()
  const stamps = new ReservedStamps(7)
  expect([stamps.isReady(0), stamps.needsRenewal(0)]).toEqual([false, true])
  partition.renew(stamps, 1000)
  expect(partition.stored).toEqual({ term: 7, step: 1, ceilingMs: 4000 })
  expect([3500, 3501].map((ms) => stamps.needsRenewal(ms))).toEqual([false, true])
  expect([4000, 4001].map((ms) => stamps.isReady(ms))).toEqual([true, false])
  partition.renew(stamps, 3500)
  expect([partition.stored, issue(stamps, undefined, 3500, 0)]).toEqual([
    { term: 7, step: 1, ceilingMs: 6500 },
    at(3500),
  ])
})

test('timestamps follow the clock up to the ceiling, and grow if the clock goes back', () => {
  const stamps = new Partition().lead(1, 1000)
  const issued = [1000, 1000, 500, 2000, 9000, 9000].map((ms) => issue(stamps, undefined, ms, 0))
  expect(issued).toEqual([at(1000), at(1000, 1), at(1000, 2), at(2000), at(4000), at(4000, 1)])
  expect(stamps.isReady(0)).toBe(false)
})

test('no timestamp is issued beyond the ceiling, or below the floor', () => {
  const stamps = new Partition().lead(1, 1000)
  expect([issue(stamps, undefined, 1000, 4001), issue(stamps, undefined, 0, 2000)]).toEqual([undefined, at(2000)])
  expect([issue(stamps, at(4000, 0xfffe), 0, 0), issue(stamps, undefined, 0, 0)]).toEqual([at(4000, 0xffff), undefined])
})

test('a successor with a slow clock issues above the old ceiling, and failovers add little to it', () => {
  const partition = new Partition()
  partition.lead(1, dayMs)
  const stamps = partition.lead(2, 1000)
  expect([stamps.isReady(1000), issue(stamps, undefined, 1000, 0)]).toEqual([true, at(dayMs + 3001, 1)])
  expect(partition.stored).toEqual({ term: 2, step: 2, ceilingMs: dayMs + 3010 })
})

test('a key within the ceiling advances the timestamps of the partition, and one beyond it does not', () => {
  const stamps = new Partition().lead(1, 1000)
  expect([issue(stamps, at(dayMs), 1000, 0), issue(stamps, undefined, 1000, 0)]).toEqual([at(dayMs, 1), at(1000, 1)])
  expect([issue(stamps, at(3000, 0xffff), 1000, 0), issue(stamps, undefined, 1000, 0)]).toEqual([at(3001), at(3001, 1)])
})

test('after an uncertain write beyond the ceiling, each later write to the same record is later', () => {
  const partition = new Partition()
  const stamps = partition.lead(1, 1000)
  stamps.onUncertain(issue(stamps, at(2000), 1000, 0)!)
  expect(stamps.isReady(1000)).toBe(true)
  const uncertain = issue(stamps, at(dayMs), 1000, 0)!
  stamps.onUncertain(uncertain)
  expect(stamps.isReady(1000)).toBe(false)
  const again = issue(partition.renew(stamps, 1000), at(dayMs), 1000, 0)
  const bySuccessor = issue(partition.lead(2, 1000), at(dayMs), 1000, 0)
  expect([uncertain, again, bySuccessor]).toEqual([at(dayMs, 1), at(dayMs, 2), at(dayMs, 3)])
})

test('a reservation that was requested before an uncertain write does not make the leadership ready', () => {
  const partition = new Partition()
  const stamps = partition.lead(1, 1000)
  const renewal = granted(partition.stored, stamps.wanted(2000))
  stamps.onUncertain(issue(stamps, at(dayMs), 1000, 0)!)
  stamps.onReserved(partition.stored, renewal)
  expect(stamps.isReady(2000)).toBe(false)
})

test('a write keeps the timestamp from before its read, while the writes to other keys go on', () => {
  const stamps = new Partition().lead(1, 1000)
  const taken = stamps.next(1000)
  expect([
    issue(stamps, undefined, 1700, 0),
    stamps.issue(taken, at(900), 0),
    issue(stamps, undefined, 1000, 0),
  ]).toEqual([at(1700), at(1000), at(1700, 1)])
})
