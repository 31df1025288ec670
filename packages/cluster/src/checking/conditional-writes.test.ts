import { expect, test } from 'vitest'
import { type ConditionalOperation, checkConditionalWrites, checkCounters } from './conditional-writes.js'

const outcomes = { ok: 'acknowledged', no: 'unchanged', refused: 'refused', '?': 'unknown' } as const

/**
 * Parses operations of the form `START-END OUTCOME SAW>WRITES@EXPIRY`. Each letter is a value. `0` stands for an absent
 * key or a deletion, and `*` for any value.
 */
function parse(history: string): ConditionalOperation[] {
  return history.split(', ').map((text, client) => {
    const [, start, end, outcome, saw, writes, expiry] = /^(\d+)-(\d+) (\S+) ([\w*]+)?(?:>(\w))?(?:@(\d+))?$/.exec(
      text,
    )!
    return {
      client,
      key: 'k',
      invokedAt: Number(start),
      answeredAt: Number(end),
      outcome: outcomes[outcome as keyof typeof outcomes],
      saw: saw === '*' ? 'present' : saw?.replace('0', '').split(''),
      writes: writes === '0' ? null : writes,
      expiresAfter: expiry === undefined ? undefined : Number(expiry),
    }
  })
}

const problemOf = ([message]: string[]): string => message?.split('\n')[0]?.slice('k: '.length) ?? ''
const fork = 'two acknowledged conditional writes both replaced a'
const missing = 'an acknowledged write is missing'
const shared = 'more acknowledged writes found the key absent than removals allow'
const stale = (value: string): string => `${value} was seen after a later write was acknowledged`

const cases: [title: string, history: string, lww: string, siblings?: string][] = [
  ['a chain', '1-2 ok 0>a, 3-4 ok a>b, 5-6 no *>c, 7-8 ok b>0, 9-10 no 0, 11-12 ok 0>d, 13-14 no d', ''],
  ['reads during a write', '1-2 ok 0>a, 3-9 ok a>b, 4-5 no b, 6-7 no a', ''],
  ['two writes on one value', '1-2 ok 0>a, 3-6 ok a>b, 4-5 ok a>c', fork],
  ['two writes on a new key', '1-4 ok 0>a, 2-3 ok 0>b', shared],
  ['two writes after one deletion', '1-2 ok 0>a, 3-4 ok a>0, 5-8 ok 0>b, 6-7 ok 0>c', shared],
  ['two writes around a deletion', '1-9 ok 0>a, 2-3 ok 0>b, 4-5 ok b>0', ''],
  ['a removal that must go to the other write', '1-9 ok 0>a, 1-9 ok 0>b, 1-9 ok a>0, 10-11 no b', ''],
  ['a write after an unknown deletion', '1-2 ok 0>a, 3-4 ? >0, 5-6 no a, 7-8 ok 0>b', ''],
  ['two writes after an unknown deletion', '1-2 ok 0>a, 3-4 ? >0, 5-6 ok 0>b, 7-8 ok 0>c', shared],
  ['an unknown deletion of a replaced value', '1-2 ok 0>a, 3-4 ? a>0, 5-8 ok a>b, 6-7 ok 0>c', shared],
  ['an unknown deletion that wins late', '1-2 ok 0>a, 3-4 ? a>0, 5-6 ok a>b, 7-8 no 0', missing],
  ['expiry, and a clock that is behind', '1-2 ok 0>a@5, 6-7 no 0, 8-9 no a, 10-11 ok 0>b', ''],
  ['early expiry', '1-2 ok 0>a@5, 3-4 no 0', missing],
  ['a value that is both expired and replaced', '1-2 ok 0>a@2, 3-6 ok a>b, 4-5 ok 0>c', shared],
  ['a stale read', '1-2 ok 0>a, 3-4 ok >b, 5-6 no a', stale('a')],
  ['a replaced value beside its successor', '1-2 ok 0>a, 3-4 ok a>b, 5-6 no ab', stale('a')],
  ['a lost write', '1-2 ok 0>a, 3-4 no 0', missing],
  ['a deleted key that is present', '1-2 ok 0>a, 3-4 ok a>0, 5-6 no *>b', 'an absent key was found present'],
  ['a write that found only itself', '1-2 ok *>a', 'an absent key was found present'],
  ['a refused write that is read', '1-2 refused 0>a, 3-4 no a', 'a refused write took effect'],
  ['a failed condition that is read', '1-2 ok 0>a, 3-4 no >b, 5-6 no b', 'a refused write took effect'],
  ['an invented value', '1-2 no a', 'a was seen, but had not been written'],
  ['a value from the future', '1-2 no a, 3-4 ok 0>a', 'a was seen, but had not been written'],
  ['an unknown write that is read and loses', '1-2 ok 0>a, 3-4 ? a>u, 5-6 no u, 7-8 ok a>b, 9-10 no b', ''],
  ['an unknown write that runs late', '1-2 ? >u, 3-4 ok 0>a, 5-6 no u', ''],
  ['an unknown write that wins late', '1-2 ok 0>a, 3-4 ? a>u, 5-6 ok a>b, 7-8 no u', stale('u'), missing],
  ['an unknown write that returns', '1-2 ? >u, 3-4 no u, 5-6 ok 0>a, 7-8 no u', stale('u'), missing],
  ['two unknown writes that win late', '1-2 ok 0>a, 4-5 ? u>v, 3-4 ? a>u, 6-7 ok a>b, 8-9 no v', stale('v'), ''],
  ['a late sibling', '1-2 ok 0>a, 3-4 ? a>u, 5-6 ok a>b, 7-8 no ub', stale('u'), ''],
  ['a late sibling of a deletion', '1-2 ok 0>a, 3-4 ? a>u, 5-6 ok a>0, 5-8 ok u>b', fork, ''],
  ['a replaced sibling that returns', '1-2 ? 0>u, 3-4 ok u>a, 5-6 no ua', stale('u')],
]

test.each(cases)('%s', (_title, history, lww, siblings = lww) => {
  expect(problemOf(checkConditionalWrites(parse(history), 'lww'))).toBe(lww)
  expect(problemOf(checkConditionalWrites(parse(history), 'siblings'))).toBe(siblings)
})

test('a counterexample has only the operations of its key that matter', () => {
  const other = parse('1-2 ok 0>a, 3-4 ok a>b').map((each) => ({ ...each, key: 'other' }))
  const history = parse('1-2 ok 0>a, 3-4 ? a>u@90, 5-6 ok a>0, 6-7 refused >c, 7-8 no u')
  expect(checkConditionalWrites([...other, ...history], 'lww')).toEqual([
    `k: ${stale('u')}
  3.0 to ?: client 1: saw [a], write u, expires after 90.0, unknown
  5.0 to 6.0: client 2: saw [a], delete, acknowledged
  7.0 to 8.0: client 4: saw [u], unchanged`,
  ])
})

test.each([
  ['1-4 ok >2, 2-3 ok >1, 5-6 no >2', ''],
  ['1-2 ? , 3-4 no >1, 5-6 ok >1, 7-8 ? , 9-10 ok >3', ''],
  ['1-4 ok >1, 2-3 ok >1', 'two acknowledged increments returned the same result'],
  ['1-2 ? , 3-4 ok >2, 5-6 ok >1', 'an acknowledged increment is missing'],
  ['1-2 ok >1, 3-4 ok >2, 5-6 no >1', 'an acknowledged increment is missing'],
  ['1-2 refused , 3-4 ok >2, 5-6 ? ', 'only 1 increments can have taken effect'],
])('the counter %s', (history, problem) => {
  const operations = parse(history).map(({ writes, ...rest }) => ({ ...rest, count: writes ? +writes : undefined }))
  expect(problemOf(checkCounters(operations))).toBe(problem)
})
