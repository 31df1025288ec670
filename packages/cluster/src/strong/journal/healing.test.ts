import { compareBytes } from '@caskade/engine'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { HealingHistory, healedKeys } from '../../testing/healing-bugs.js'
import type { StrongHistoryOptions } from '../../testing/strong-history.js'
import { isWithin, keysOutside } from './resume-point.js'

type Steps = (history: HealingHistory) => void

function healed(steps: Steps, options?: StrongHistoryOptions): HealingHistory {
  const history = new HealingHistory(options)
  steps(history)
  history.finish()
  return history
}

const allBytes = healed((history) => history.member(3).node.distrust([1])).sentBytes

describe('only the keys of a damaged block are read and sent', () => {
  test.each<[string, Steps, StrongHistoryOptions?]>([
    ['if the leader has all entries', (history) => history.damage(3, 'key150')],
    ['if it has none', (history) => history.damage(3, 'key150'), { keptBytes: 0, checkpointBytes: 0 }],
    ['for the first key', (history) => history.damage(3, 'key100')],
    ['for the last key', (history) => history.damage(3, 'key199')],
    ['at a member that is no owner', (history) => history.damage(4, 'key150'), { rates: [1, 1, 1, 1] }],
    [
      'if the leader is damaged',
      (history) => {
        history.damage(1, 'key150')
        history.appoint(2)
      },
    ],
    [
      'if two owners are damaged',
      (history) => {
        history.damage(2, 'key150')
        history.damage(3, 'key150')
      },
    ],
    [
      'if another node leads meanwhile',
      (history) => {
        history.damage(3, 'key150')
        history.untilPartial(3)
        history.appoint(2)
      },
    ],
    [
      'if the owner restarts after it has erased them',
      (history) => {
        history.damage(3, 'key150')
        history.untilPartial(3)
        history.run(5, [3])
        history.start(history.member(3))
      },
    ],
  ])('%s', (_, steps, options) => {
    const { sentBytes, members } = healed((history) => {
      for (const member of history.members) history.syncTopology(member)
      steps(history)
    }, options)
    expect(sentBytes / allBytes).toBeLessThan(0.05)
    for (const { node } of members) expect(node.visited).toBeLessThan(6)
  })
})

test.each<[string, Steps]>([
  ['a restart', (history) => history.start(history.member(3))],
  ['a power cut', (history) => history.restartMachine(3, 0.5)],
  ['a second damage', (history) => history.damage(3, 'key110', 'key110-deleted')],
  ['a damage at another owner', (history) => history.damage(2, 'key110', 'key151')],
  ['a change of the leader', (history) => history.appoint(2)],
])('the copies become equal after %s at any moment of healing, during writes', (_, interrupt) => {
  let isOver = false
  for (let atMs = 0; !isOver; atMs += rounds(1, 5)) {
    const random = new SeededRandom(atMs)
    healed(
      (history) => {
        history.damage(3, 'key150', 'key152-deleted', 'key155')
        for (let ms = 0; ms < atMs; ms++) {
          if (random.chance(0.3)) history.write(1, random.pick(healedKeys.slice(45, 60)))
          history.run(1)
        }
        isOver = history.member(3).node.damagedPartitions === 0
        interrupt(history)
      },
      { messageBytes: 4096, retryMs: 4 },
    )
    expect(atMs).toBeLessThan(200)
  }
})

test('no lost key counts as sound, and all other short ones do', () => {
  const bytes = [0, 1, 0xff]
  const keys = bytes.flatMap((a) => [Buffer.of(a), ...bytes.map((b) => Buffer.of(a, b))])
  for (const [i, gte] of keys.entries())
    for (const lte of keys.slice(i)) {
      const { after, upTo } = keysOutside({ gte, lte })
      const others = keys.filter((key) => compareBytes(key, gte) < 0 || compareBytes(key, lte) > 0)
      expect(keys.filter((key) => isWithin(key, after, upTo))).toEqual(others)
    }
})
