import { expect, test } from 'vitest'
import { HeldRequests } from './held-requests.js'

function holding(...requests: [name: string, needsPeer: boolean, deadlineMs: number][]) {
  const held = new HeldRequests()
  const log: string[] = []
  for (const [name, needsPeer, deadlineMs] of requests)
    held.add({ needsPeer, deadlineMs, resume: (_, refusal) => log.push(refusal ? `${name} ${refusal.code}` : name) })
  const release = (monotonicMs: number, alone: boolean, withPeer: boolean) => {
    held.release({ alone, withPeer }, { monotonicMs, wallMs: 0 })
    return [log.splice(0), held.wakeAtMs, held.isEmpty]
  }
  return { held, release }
}

test('requests that need no peer overtake the others, and each kind keeps its order', () => {
  const { held, release } = holding(['a', true, 900], ['b', false, 700], ['c', true, 800], ['d', false, 900])
  expect(held.wakeAtMs).toBe(700)
  expect(release(100, false, false)).toEqual([[], 700, false])
  expect(release(500, true, false)).toEqual([['b', 'd'], 800, false])
  expect(release(600, true, true)).toEqual([['a', 'c'], Number.POSITIVE_INFINITY, true])
})

test('a request is refused at its deadline, and the others go on waiting', () => {
  const { release } = holding(['a', true, 900], ['b', false, 300], ['c', true, 300])
  expect(release(299, false, false)).toEqual([[], 300, false])
  expect(release(300, false, false)).toEqual([['b CASKADE_UNAVAILABLE', 'c CASKADE_UNAVAILABLE'], 900, false])
})
