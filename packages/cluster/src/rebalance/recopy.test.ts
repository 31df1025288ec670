import { expect, test } from 'vitest'
import { defaultNodeConfig } from '../port/node-config.js'
import { hexId, type Sketch, sketch } from '../testing/topology-sketch.js'
import { Recopy } from './recopy.js'
import { decodeRecopyReport, encodeRecopyReport, type MemberFinding, recopyType } from './recopy-format.js'

const disk = { device: 1, totalBytes: 1000, usedBytes: 100, dataBytes: 100 }
const wallAheadMs = 1_000_000
const never = Number.POSITIVE_INFINITY
const outages = { times: 1, lastAtMs: 1, partitions: 2, maintenanceUntilMs: 0 }
const due: MemberFinding[] = [{ member: 3, kind: 'dead', value: 0 }]

/** One of four members, for which re-replication begins after 10 s. `at` runs its timer, and returns the effects. */
function member(self: number, topology: Sketch = {}, recopyAfterMs = 10_000) {
  const effects: string[] = []
  const state = { topology: sketch({ nodes: 4, ...topology }), dead: [3], stalled: 0, copied: 0, endProposal() {} }
  const now = (ms: number) => ({ monotonicMs: ms, wallMs: wallAheadMs + ms + 0.5 })
  const recopy = new Recopy({
    self,
    config: { ...defaultNodeConfig, recopyAfterMs },
    topology: () => state.topology,
    dead: () => state.dead,
    cannotStore: (each) => each === state.stalled,
    disk: () => disk,
    copied: (partitions) => state.copied * partitions.length,
    isDamaged: (partition) => partition === 1,
    send(to, type, body) {
      const report = decodeRecopyReport(body)
      expect([type, report.disk]).toEqual([recopyType.report, disk])
      effects.push(
        `>${Number(to)} ${report.findings.map(({ kind, member, value }) => `${kind} ${member} ${value}`).join(', ')}`.trim(),
      )
      return true
    },
    propose(change, deadlineMs, onDone) {
      effects.push(`${JSON.stringify(change)} until ${deadlineMs}`)
      state.endProposal = onDone as () => void
    },
    event: (name, details) => effects.push(`${name} ${JSON.stringify(details).replaceAll('"', '')}`),
  })
  const hear = (ms: number, from: number, findings: MemberFinding[]) =>
    recopy.receive(hexId(from), recopyType.report, encodeRecopyReport({ disk, findings }), now(ms), from)
  const at = (ms: number, only = /./) => {
    recopy.onTimer(now(ms))
    return effects.splice(0).filter((each) => only.test(each))
  }
  return { recopy, state, hear, at }
}

test('a healthy member is silent, and reports its disk only while another one reports a finding', () => {
  const { recopy, state, hear, at } = member(1, { members: { 4: { state: 'removed' } } })
  state.dead = []
  hear(0, 0, due)
  expect([at(0), recopy.wakeAtMs, recopy.statuses]).toEqual([[], never, []])
  hear(0, 3, [])
  hear(500, 2, due)
  expect([at(999), at(1000), recopy.wakeAtMs]).toEqual([[], ['>2', '>3'], 2000])
  expect([at(4000), at(5000), recopy.wakeAtMs]).toEqual([['>2', '>3'], [], never])
})

test('the timer of a dead member counts down, and restarts if it returns or the voters are lost', () => {
  const { state, at } = member(1)
  expect(at(0)).toEqual(['>2 dead 3 10000', '>4 dead 3 10000', 'recopy-waiting {member:3,inSeconds:10}'])
  expect(at(4000)).toEqual(['>2 dead 3 6000', '>4 dead 3 6000'])
  state.dead = [2, 3]
  expect(at(5000, />/)).toEqual(['>4 dead 2 10000, dead 3 10000'])
  state.dead = [2]
  at(6000)
  state.dead = [3]
  expect([at(7000, />2/), at(20_000, />2/)]).toEqual([['>2 dead 3 10000'], ['>2 dead 3 0']])
})

test.each<[string, Sketch, number, string[]]>([
  [
    'maintenance',
    { members: { 3: { outages: { ...outages, maintenanceUntilMs: wallAheadMs + 20_000.5 } } } },
    10_000,
    ['>2 dead 3 20000'],
  ],
  ['re-replication switched off', {}, never, []],
  ['the defaults', {}, 10_000, ['>2 dead 3 10000']],
  ['a leaving member', { members: { 3: { state: 'leaving' } } }, 10_000, []],
  ['an out member that holds nothing', { rows: ['1:124'], members: { 3: { state: 'out', outages } } }, 10_000, []],
])('the report about a dead member with %s', (_, topology, afterMs, expected) => {
  expect(member(1, topology, afterMs).at(0, />2/)).toEqual(expected)
})

test('a member that cannot store counts as dead, but gets the reports, and its own do not count', () => {
  const { recopy, state, hear, at } = member(1, {}, 0)
  Object.assign(state, { dead: [], stalled: 3 })
  hear(0, 3, due)
  hear(0, 4, [])
  expect(at(0)).toEqual(['>2 dead 3 0', '>3 dead 3 0', '>4 dead 3 0'])
  expect(recopy.statuses).toEqual([{ member: 3, phase: 'held', brake: 'majority' }])
  // A hold is logged once, after 5 s.
  const logged = [4000, 5000, 6000].map((ms) => at(ms, /recopy/))
  expect(logged).toEqual([[], ['recopy-held {member:3,brake:majority}'], []])
})

test.each([
  [1, 1000],
  [2, 3000],
  [4, 5000],
])('member %i proposes at %i ms, and again only after the proposal has ended', (self, proposesAtMs) => {
  const { state, hear, at } = member(self, {}, 1000)
  const proposals = (ms: number) => {
    for (const from of [1, 2, 4]) hear(ms, from, ms === 0 ? [] : due)
    return at(ms, /markOut/)
  }
  for (let ms = 0; ms < proposesAtMs; ms += 1000) expect(proposals(ms)).toEqual([])
  const change = { type: 'markOut', members: [3], dead: [3], full: [], atMs: wallAheadMs + proposesAtMs }
  expect(proposals(proposesAtMs)).toEqual([`${JSON.stringify(change)} until ${proposesAtMs + 3000}`])
  expect(proposals(proposesAtMs + 1000)).toEqual([])
  state.endProposal()
  expect(proposals(proposesAtMs + 2000)).toHaveLength(1)
})

test('a member that cannot store proposes nothing', () => {
  const { state, hear, at } = member(3, {}, 0)
  Object.assign(state, { dead: [], stalled: 3 })
  for (const from of [1, 2, 4]) hear(0, from, due)
  expect(at(0, /markOut|recopy/)).toEqual(['recopy-waiting {member:3,inSeconds:0}'])
})

test('copying is reported, and logged at every 10 %. The probation restarts after each outage', () => {
  const out = (lastAtMs: number) => ({
    nodes: 4,
    rows: ['1:123', '1:123'],
    claim: ['124', '124'],
    members: { 3: { state: 'out' as const, outages: { ...outages, lastAtMs } } },
  })
  const { recopy, state, at } = member(1, out(1), 100_000)
  const logged = [0, 0.0625, 0.125].map((copied, i) => {
    state.copied = copied
    return at(1000 * i, />2|recopy/)
  })
  expect(logged).toEqual([
    ['>2 copied 3 0, damaged 3 1', 'recopy-copying {member:3,partitionsLeft:2,percent:0}'],
    ['>2 copied 3 125, damaged 3 1'],
    ['>2 copied 3 250, damaged 3 1', 'recopy-copying {member:3,partitionsLeft:2,percent:12}'],
  ])
  expect(recopy.isCopying).toBe(true)
  state.dead = []
  expect([at(3000, />2/), at(4000, />2/), recopy.isCopying]).toEqual([['>2 back 3 5000'], ['>2 back 3 4000'], false])
  state.topology = sketch(out(2))
  expect(at(5000, />2/)).toEqual(['>2 back 3 5000'])
})
