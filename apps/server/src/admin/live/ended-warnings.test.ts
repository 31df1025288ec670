import { expect, test } from 'vitest'
import type { Condition } from '../../log/event-row.js'
import { isOver } from './ended-warnings.js'
import type { LiveNode, Storage } from './update.js'

type State = { own?: Partial<LiveNode>; named?: Partial<LiveNode>; other?: Partial<LiveNode>; report?: object }

/** Node 1 has logged a warning about node 2. */
function isOverIn(lastsWhile: Condition | undefined, { own, named, other, report }: State, member = 2, from = 1) {
  const nodes = [own, named, other].map((fields, i) => ({ node: i + 1, state: 'alive', ...fields }) as LiveNode)
  return isOver({ lastsWhile, member: member || undefined }, from, { nodes, withoutLeader: 0, ...report })
}

const linkTo = (node: number) => ({ brokenLinks: [9, node].map((each) => ({ node: each, relay: 4 })) })
const pausedAt = (node: number) => ({ pausedCopies: [{ node: 9 }, { node }] })

test.each<[Condition, lasts: State, ended: State]>([
  ['member-down', { named: { state: 'dead' } }, { other: { state: 'dead' } }],
  ['member-down', { named: { isSilent: true } }, {}],
  ['any-down', { other: { state: 'dead' } }, {}],
  ['any-down', { report: { withoutLeader: 1 } }, {}],
  ['recopy-held', { named: { recopy: { phase: 'held' } } }, { named: { recopy: { phase: 'copying' } } }],
  ['link-broken', { own: linkTo(2) }, { own: linkTo(3) }],
  ['unfit', { own: { unfitReasons: ['slow disk'] } }, { named: { unfitReasons: ['slow disk'] } }],
  ['disk-full', { own: { refusesWrites: true } }, { own: { storage: {} as Storage } }],
  ['disk-full', { own: { storage: { writesRefused: 'full' } as Storage } }, {}],
  ['copies-paused', { report: pausedAt(1) }, { report: pausedAt(2) }],
])('a warning of the kind %s lasts in %j', (condition, lasts, ended) => {
  expect([lasts, ended, {}].map((state) => isOverIn(condition, state))).toEqual([false, true, true])
})

test('a warning about a removed node is over', () => {
  for (const condition of ['member-down', 'recopy-held', 'link-broken'] as const)
    expect(isOverIn(condition, { own: linkTo(2) }, 7)).toBe(true)
})

test('a warning lasts if its condition, or a node that it needs, is unknown', () => {
  expect([isOverIn(undefined, {}), isOverIn('member-down', {}, 0), isOverIn('unfit', {}, 2, 7)]).toEqual([
    false,
    false,
    false,
  ])
  expect(isOverIn('unfit', {}, 0)).toBe(true)
})
