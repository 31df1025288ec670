import { expect, test } from 'vitest'
import { actorOf } from '../multi-master/causality/actor.js'
import { encodeContext } from '../multi-master/record/context-format.js'
import { PublishedStates } from './published-states.js'

const timestamps = { x: 10, y: 20, brief: 10, late: 40 }
type Event = readonly [values: (keyof typeof timestamps)[], counters: number[], stampMs: number]

/** The events happen at the times 100, 200, and so on. The value `brief` expires at 150. */
function problems(events: readonly Event[]) {
  const states = new PublishedStates(() => 0)
  return events.flatMap(([values, counters, stampMs], i) => {
    const history = counters.flatMap((counter, member) => (counter === 0 ? [] : [actorOf(member + 1, 1), counter]))
    const context = encodeContext({ keyHash: 0, history, stampMs, stampLogical: 0 })
    const siblings = values.map((value) => ({
      value,
      timestampMs: timestamps[value],
      expiresAt: value === 'brief' ? 150 : 0,
    }))
    const state = { key: 'k', atMs: 100 * (i + 1), context: history.length > 0 ? context : new Uint8Array(), siblings }
    return states.add(state) ?? []
  })
}

const x: Event = [['x'], [1], 10]
const y: Event = [['y'], [2], 20]
const brief: Event = [['brief'], [1], 10]
const deleted: Event = [[], [3], 30]
const collected: Event = [[], [], 0]

test.for<[string, Event[]]>([
  ['overwrites, repeated events and a deletion', [x, x, y, deleted, deleted]],
  ['an older concurrent value', [y, [['y', 'x'], [2, 1], 20]]],
  ['a write after a tombstone was collected', [x, deleted, collected, [['late'], [0, 1], 40]]],
  ['an expired value that was collected', [brief, collected]],
])('it accepts %s', ([, events]) => {
  expect(problems(events)).toEqual([])
})

test.for<[string, Event[]]>([
  ['a replaced value returns', [x, y, [['x', 'y'], [2, 1], 20]]],
  ['a value vanishes, and the context has not seen it', [y, [['late'], [0, 1], 40]]],
  ['a value vanishes, and the context has not seen it', [x, collected]],
  ['a value vanishes without a write', [x, [[], [1], 10]]],
  ['an older value has an older context', [deleted, y]],
  ['an older value has an older context', [deleted, collected, y]],
])('it finds that %s', ([problem, events]) => {
  expect(problems(events)).toEqual([expect.stringContaining(problem)])
})
