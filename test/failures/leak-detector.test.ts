import { connect } from '@caskade/client'
import { leakCheck } from '@caskade/engine/internal'
import { createTestCluster } from '@caskade/server/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LeakDetector } from './leak-detector.js'

test('a count that never returns to zero is reported once, with its owner', async () => {
  const detector = new LeakDetector(3)
  void detector.expectZero('the port', () => ({ bytes: -5, locks: 2, leases: 0 }))
  await expect(detector.check()).rejects.toThrow('a leak: the port still holds bytes = -5, locks = 2')
  await expect(detector.check()).resolves.toBeUndefined()
})

test('counts that return to zero at different times are no leak', async () => {
  const detector = new LeakDetector(3)
  let polls = 0
  void detector.expectZero('the port', () => ({ bytes: ++polls === 2 ? 0 : 1, locks: polls === 3 ? 0 : 1 }))
  await expect(detector.check()).resolves.toBeUndefined()
  expect(polls).toBe(3)
})

test('clients, ports and cluster members report their counts when they close', async () => {
  const expectZero = vi.spyOn(leakCheck as Required<typeof leakCheck>, 'expectZero')
  onTestFinished(() => expectZero.mockRestore())
  const cluster = await createTestCluster({ nodes: 1, partitions: 2 })
  await (await connect(`caskade://127.0.0.1:${cluster.port}`)).close()
  await cluster.close()
  const owners = new Set(expectZero.mock.calls.map(([owner]) => owner))
  expect(owners).toEqual(new Set(['the client', 'node 1', 'the Redis port', 'the HTTP port']))
})
