import { hybridTimeOf } from '@caskade/engine'
import { emptyHistoryAt, timelineAt, withAheadSpan, withTimeline } from '@caskade/engine/internal'
import { SeededRandom } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { missingAhead, type TimeReport, timelineStep } from './history-time-policy.js'

const startMs = Date.UTC(2030, 0)
const members = [1, 2, 3]
const first = emptyHistoryAt({ keepMs: 1e9, bytesMax: 1e9, since: 0 }, hybridTimeOf(startMs), 'first')
const idle = { member: 1, found: [], startedMs: startMs, clockMs: startMs, isInTimeline: false, ownId: '', revision: 0 }

/**
 * A model of rule 8 of docs/internals/engine/history.md. Three nodes stop and start, change stream readers get cursors,
 * and all disks are backed up and restored. A cursor must become invalid exactly when a restore rolls the disks back to
 * a time before the cursor was issued.
 */
function violationOf(seed: number, decide: typeof timelineStep): string | undefined {
  const random = new SeededRandom(seed)
  let disks = { history: first, noted: new Map<number, number>(), given: new Set<number>() }
  let copy = structuredClone(disks)
  const running = new Map<number, TimeReport>()
  const cursors = new Map<number, string | undefined>()
  // A leader's clock was ahead, and has left a future timestamp in the second partition.
  const foundAt = (member: number) => [disks.noted.get(member) ?? 1, hybridTimeOf(startMs + 3_600_000)]
  const enter = (member: number) => running.set(member, { ...running.get(member)!, isInTimeline: true })
  for (let nowMs = startMs + 1; nowMs < startMs + 120; nowMs++) {
    const member = random.pick(members)
    const own = running.get(member)
    const dice = random.below(20)
    if (dice === 0) copy = structuredClone(disks)
    else if (dice === 1) {
      running.clear()
      disks = structuredClone(copy)
    } else if (dice < 6) running.delete(member)
    else if (own === undefined)
      running.set(member, { ...idle, member, found: foundAt(member), startedMs: nowMs, ownId: `${nowMs}` })
    else if (!own.isInTimeline) {
      const step = decide(disks.history.timelines!.at(-1), [...running.values()], [members, members])
      if (step === 'go on') enter(member)
      else if (step !== 'wait') disks.history = withTimeline(disks.history, { id: own.ownId, ...step })
    } else if (running.size >= 2) {
      for (const [time, id] of cursors)
        if ((timelineAt(disks.history, time)?.id === id) !== disks.given.has(time))
          return disks.given.has(time) ? 'a needless reset' : 'a cursor of another past passes'
      const time = hybridTimeOf(nowMs)
      for (const noter of [...running.keys()].slice(-2)) {
        disks.noted.set(noter, time)
        enter(noter)
      }
      disks.given.add(time)
      cursors.set(time, timelineAt(disks.history, time)?.id)
    }
  }
  return undefined
}

const violationsOf = (decide: typeof timelineStep) => [
  ...new Set(Array.from({ length: 400 }, (_, seed) => violationOf(seed + 1, decide) ?? []).flat()),
]

test('a cursor is valid exactly if this past has given it', () => {
  expect(violationsOf(timelineStep)).toEqual([])
})

test('each part of the rule is needed', () => {
  expect(violationsOf(() => 'go on')).toContain('a cursor of another past passes')
  const trustsOne: typeof timelineStep = (newest, [own]) => timelineStep(newest, [own!], [[own!.member]])
  expect(violationsOf(trustsOne)).toContain('a needless reset')
  expect(violationsOf((newest, reports) => timelineStep(newest, reports, []))).toContain(
    'a cursor of another past passes',
  )
  const forgetful = (report: TimeReport) => ({ ...report, isInTimeline: false })
  expect(violationsOf((newest, reports, owners) => timelineStep(newest, reports.map(forgetful), owners))).toContain(
    'a needless reset',
  )
})

test('a time is ahead by the clocks of most nodes, and is noted once', () => {
  const clocks = (...offsetsMs: number[]) => offsetsMs.map((ms) => ({ ...idle, clockMs: startMs + ms }))
  const sinceOf = (now: number) => now - 1000 * 4096
  const at = (ms: number) => hybridTimeOf(startMs + ms)
  expect(missingAhead(first, at(0), clocks(-60_000, 0, 0), sinceOf)).toBeUndefined()
  expect(missingAhead(first, at(200), clocks(0, 0, 200), sinceOf)).toBeUndefined()
  const span = missingAhead(first, at(60_000), clocks(0, 0, 60_000), sinceOf)
  expect(span).toEqual({ from: at(-1000), to: at(60_000) })
  expect(missingAhead(withAheadSpan(first, span!), at(60_000) + 7, clocks(5000, 5000, 5000), sinceOf)).toBeUndefined()
})
