import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { type Lease, LeasedWork, leaseWaitMs } from './leased-work.js'

function start() {
  const runtime = new SimulatedRuntime()
  const works = new LeasedWork<{ answer: number }>(runtime)
  const leases: Lease[] = []
  const handle = works.add(async (lease) => {
    leases.push(lease)
    await runtime.sleep(60_000)
    return { answer: 7 }
  })
  return { runtime, works, leases, handle }
}

test('work begins with the first poll, and a delayed poll gives it no lease', async () => {
  const { runtime, works, leases, handle } = start()
  await runtime.advance(leaseWaitMs * (0.9 / 1.1))
  expect(leases).toEqual([])
  const next = works.poll(handle)!.handle
  expect(leases.map(({ isValid }) => isValid())).toEqual([false])
  works.poll(next)
  expect(leases.map(({ isValid }) => isValid())).toEqual([true])
})

test('the lease ends with the work, whose result is given once', async () => {
  const { runtime, works, leases, handle } = start()
  works.poll(handle)
  await runtime.advance(59_900)
  works.poll(works.poll(handle)!.handle)
  await runtime.advance(200)
  expect(leases[0]!.isValid()).toBe(false)
  expect([works.poll(handle)?.result, works.poll(handle)]).toEqual([{ answer: 7 }, undefined])
})

test('work that nobody polls is forgotten', async () => {
  const { runtime, works, handle } = start()
  await runtime.advance(10_000)
  works.add(async () => ({ answer: 0 }))
  expect(works.poll(handle)).toBeUndefined()
})
