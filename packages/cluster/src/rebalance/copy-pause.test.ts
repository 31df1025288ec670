import { expect, test } from 'vitest'
import { bucketOf, hexId, type Sketch, sketch } from '../testing/topology-sketch.js'
import { CopyPause } from './copy-pause.js'
import { copyPauseType, decodeCopyPauseReport, encodeCopyPauseReport } from './copy-pause-format.js'

const at = (monotonicMs: number) => ({ monotonicMs, wallMs: 0 })
const headroomBytes = 800

/** Member 2 of three, which is a learner. Member 4 was removed. */
function learner(freeBytes: number | undefined, fields: Sketch = {}) {
  const topology = sketch({ nodes: 4, members: { 4: { state: 'removed' } }, rows: ['1:1'], target: ['123'], ...fields })
  const state = { freeBytes, topology, measurements: 0 }
  const log: string[] = []
  const pause = new CopyPause({
    self: 2,
    topology: () => state.topology,
    space() {
      state.measurements++
      return state.freeBytes === undefined ? undefined : { device: 1, freeBytes: state.freeBytes, headroomBytes }
    },
    send(to, _, body) {
      const { isPaused, freeBytes } = decodeCopyPauseReport(body)
      return log.push(`${Number(to)}: ${isPaused} ${freeBytes}`) > 0
    },
    event: (name) => log.push(name),
  })
  const after = (ms: number) => {
    pause.onTimer(at(ms))
    return log.splice(0)
  }
  return { pause, state, after, admits: (bytes: number, ms = 0) => pause.admitsStrong(bytes, false, at(ms)) }
}

test('copies pause below 7/8 of the headroom, are reported each second, and resume when all of it is free', () => {
  const { pause, state, after, admits } = learner(700)
  expect([admits(1), pause.wakeAtMs]).toEqual([true, Number.POSITIVE_INFINITY])
  state.freeBytes = 699
  expect([admits(1), admits(0), pause.wakeAtMs]).toEqual([false, false, 1000])
  expect(after(999)).toEqual(['copies-paused', '1: true 699', '3: true 699'])
  state.freeBytes = 799
  expect([after(1000), pause.wakeAtMs]).toEqual([['1: true 799', '3: true 799'], 2000])
  expect([admits(1), pause.members]).toEqual([false, [{ node: 2, freeBytes: 799, headroomBytes }]])
  state.freeBytes = 800
  expect(after(2000)).toEqual(['copies-resumed', '1: false 800', '3: false 800'])
  expect([admits(1), pause.members, after(9000)]).toEqual([true, [], []])
})

test('a pause ends when no copies are awaited, or when the size of the disk becomes unknown', () => {
  const [back, unknown] = [learner(0), learner(0)]
  for (const { admits, after } of [back, unknown]) expect([admits(1), after(0).length]).toEqual([false, 3])
  back.state.topology = sketch({ nodes: 2, rows: ['1:1'] })
  unknown.state.freeBytes = undefined
  expect(back.after(1000)).toEqual(['copies-cancelled', '1: false 0'])
  expect([unknown.after(1000)[0], unknown.admits(2 ** 50)]).toEqual(['copies-resumed', true])
})

test('the disk is measured after 100 ms or an eighth of the allowance, and not for messages without data', () => {
  const { state, admits } = learner(1500)
  const measurementsAfter = (bytes: number, ms: number) => admits(bytes, ms) && state.measurements
  const steps = [
    [0, 0],
    [10, 0],
    [90, 99],
    [1, 99],
    [1, 198],
    [1, 199],
  ] as const
  expect(steps.map(([bytes, ms]) => measurementsAfter(bytes, ms))).toEqual([0, 1, 1, 2, 2, 3])
})

test('the second node of two catches up without headroom, but takes no first copy', () => {
  const [pair, three] = [learner(0, { target: ['12'] }).pause, learner(0).pause]
  const answers = [pair.admitsStrong(1, true, at(0)), pair.admitsStrong(1, false, at(0))]
  expect([...answers, three.admitsStrong(1, true, at(0))]).toEqual([true, false, false])
})

test('a move is paused only for the buckets that are new on the node', () => {
  const buckets = [bucketOf(3, 2, 2), bucketOf(1, 1, 1)]
  const { pause } = learner(0, { claim: ['123'], target: ['213'], buckets })
  expect(buckets.map((bucket) => pause.admitsBucket(0, bucket, 1, at(0)))).toEqual([true, false])
})

test("another member's pause is known until it ends, or until its reports stop", () => {
  const { pause, after } = learner(5000)
  const hear = (member: number, isPaused: boolean) => {
    const body = encodeCopyPauseReport({ isPaused, freeBytes: member, headroomBytes })
    pause.receive(hexId(member), copyPauseType.report, body, at(0), member)
  }
  for (const member of [3, 0, 2, 1]) hear(member, true)
  expect(pause.members).toEqual([1, 3].map((node) => ({ node, freeBytes: node, headroomBytes })))
  hear(1, false)
  expect([after(2500), pause.isPaused(1), pause.isPaused(3)]).toEqual([[], false, true])
  expect([after(3500), pause.members]).toEqual([[], []])
})
