import { expect, test } from 'vitest'
import type { KeyResult } from '../../port/result.js'
import { SmallCluster, text, valuesOf } from '../../testing/small-cluster.js'

const siblings = { bucket: 's' }
const contextOf = (result: KeyResult) => (result.status === 'error' ? undefined : result.context)

// Member 4 is not a replica, and forwards the write.
test.each([1, 4])(
  'the answer to a concurrent write through member %i lists all values, because its context covers them',
  (member) => {
    const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
    expect(valuesOf(cluster.put(member, 'k', 'a', siblings))).toEqual([])
    const beside = cluster.put(member, 'k', 'b', siblings)
    expect(valuesOf(beside).sort()).toEqual(['a', 'b'])
    const context = contextOf(beside)
    expect(valuesOf(cluster.put(member, 'k', 'a+b', { ...siblings, context }))).toEqual([])
    expect(valuesOf(cluster.get(2, 'k', siblings))).toEqual(['a+b'])
  },
)

test.each([1, 4])('a retry through member %i after its write was replaced does not replace the new value', (member) => {
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
  const retried = { ...siblings, requestId: { high: 1, low: 2 } }
  const context = contextOf(cluster.put(member, 'k', 'a', retried))
  cluster.put(member, 'k', 'b', { ...siblings, context })
  expect(valuesOf(cluster.put(member, 'k', 'a', retried))).toEqual(['a', 'b'])
})

test.each([1, 4])('the answer to a deletion through member %i lists the values that remain', (member) => {
  const cluster = new SmallCluster({ nodes: 4, replicas: [1, 2, 3] })
  const context = contextOf(cluster.put(1, 'k', 'a', siblings))
  cluster.put(1, 'k', 'b', siblings)
  const deleted = cluster.resultOf(
    cluster.request(member, { type: 'delete', ...siblings, key: text('k'), context: context! }),
  )
  expect(valuesOf(deleted)).toEqual(['b'])
})

test('an owner that had no room for a write does not acknowledge its retry without storing it', () => {
  const cluster = new SmallCluster()
  cluster.put(2, 'k', 'before')
  cluster.run(10)
  const retried = { type: 'put', key: text('k'), value: text('v'), requestId: { high: 1, low: 2 } } as const
  cluster.stores[2]!.full = true
  cluster.link = (from, to) => from === 1 && to === 2
  const tried = cluster.resultOf(cluster.request(1, { ...retried, deadlineMs: cluster.nowMs + 300 }))
  expect(tried).toMatchObject({ status: 'error', code: 'CASKADE_UNCERTAIN' })
  cluster.stores[2]!.full = false
  cluster.isolate(1)
  expect(cluster.resultOf(cluster.request(2, retried))).toMatchObject({ status: 'ok' })
  expect(valuesOf(cluster.get(3, 'k'))).toEqual(['v'])
})
