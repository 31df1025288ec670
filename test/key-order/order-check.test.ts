import { runOnString } from '@caskade/server/random-commands'
import { expect, test } from 'vitest'
import { findDisorder, type ObservedStep } from './order-check.js'

/** Parses steps such as `1-2 incr: 6`. The end `?` is an unknown outcome, and `#7` the version that a read returns. */
function stepsOf(history: string): ObservedStep[] {
  return history.split('; ').map((text) => {
    const [, from, to, command, reply, version] = /^(\d+)-(\S+) ([^:]+)(?:: (\S+))?(?: #(\d+))?$/.exec(text)!
    const [name, ...rest] = command!.split(' ')
    return {
      key: 'k',
      text: command!,
      kind: name === 'get' ? 'read' : name === 'set' ? 'plain' : 'conditional',
      invokedAt: Number(from),
      answeredAt: to === '?' ? Number.POSITIVE_INFINITY : Number(to),
      reply,
      version: version === undefined ? undefined : Number(version),
      run(found) {
        const result = runOnString([name!, 'k', ...rest], found, 0)
        return { ...result, reply: result.reply.trim().split('\r\n').at(-1)!.replace('$-1', 'nil').replace(':', '') }
      },
    }
  })
}

test.each([
  ['overlapping steps in either order', '1-2 set 5; 3-9 incr: 21; 4-8 set 20; 10-11 get: 21', true],
  ['an increment that erases a write', '1-2 set 5; 3-9 incr: 6; 4-8 set 20; 10-11 get: 6', false],
  ['two deletions of one value', '1-2 set 5; 3-9 del: 1; 4-8 del: 1', false],
  ['a stale read', '1-2 set 5; 3-4 set 6; 5-6 get: 5', false],
  ['a write that takes effect twice', '1-9 set 5; 2-3 incr: 6; 10-11 get: 5', false],
  ['an unknown write that never takes effect', '1-2 set 5; 3-? set 7; 8-9 get: 5', true],
  ['one that takes effect late', '1-? set 7; 2-3 set 5; 4-5 get: 5; 8-9 get: 7', true],
  ['one that takes effect twice', '1-? set 7; 2-3 get: 7; 4-5 set 5; 8-9 get: 7', false],
  ['one that takes effect before it begins', '1-2 get: 7; 3-? set 7', false],
  ['five in a row', '1-? append 1; 1-? append 2; 1-? append 3; 1-? append 4; 1-? set 5; 2-3 get: 54132', true],
  ['the exception', '1-2 set 5; 3-? append 0; 4-9 incr: 6; 5-6 get: 50; 10-11 get: 6', true],
  ['the same for a plain write', '1-2 set 5; 3-? set 50; 4-9 incr: 6; 5-6 get: 50; 10-11 get: 6', false],
  ['the same for an acknowledged write', '1-2 set 5; 3-7 append 0: 2; 4-9 incr: 6; 10-11 get: 6', false],
  ['the same if a conditional write has seen it', '1-2 set 5; 3-? append 0; 4-9 incr: 6; 5-6 incr: 51', false],
  ['a read that goes back without a write', '1-2 set 5; 3-? incr; 4-5 get: 6; 6-7 get: 5', false],
  ['a value that expires by one clock only', '1-2 set 5 pxat 20; 16-17 get: nil; 23-24 get: 5', true],
  ['one that expires too early', '1-2 set 5 pxat 20; 13-14 get: nil', false],
  ['one that expires too late', '1-2 set 5 pxat 20; 26-27 get: 5', false],
  ['a new version after a write', '1-2 set 5; 3-4 get: 5 #7; 5-6 expire 100: 1; 7-8 get: 5 #8', true],
  ['a new version without a write', '1-2 set 5; 3-4 get: 5 #7; 7-8 get: 5 #8', false],
])('%s: %s has an order: %s', (_, history, hasOrder) => {
  expect(findDisorder(stepsOf(history), 5)?.split('\n')[0]).toBe(
    hasOrder ? undefined : 'k: no order explains these replies',
  )
})

test('the steps of a pipeline keep their order', () => {
  const [set, get] = stepsOf('1-2 set 5; 1-2 get: nil')
  expect([findDisorder([set!, get!]), findDisorder([set!, { ...get!, follows: set }])]).toEqual([
    undefined,
    expect.stringContaining('no order'),
  ])
})

test('a counterexample marks the first reply that no order explains', () => {
  expect(findDisorder(stepsOf('1-2 set 5; 3-? incr; 5-6 get: 7 #3; 7-8 get: 5'))).toBe(
    [
      'k: no order explains these replies',
      '   1.0 to 2.0: set 5',
      '   3.0 to ?: incr',
      '=> 5.0 to 6.0: get → "7" at version 3',
    ].join('\n'),
  )
})
