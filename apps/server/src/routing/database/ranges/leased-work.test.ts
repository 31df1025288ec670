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

test('work begins with the first poll, and a delayed poll gives it no lease, nor does a later one', async () => {
  const { runtime, works, leases, handle } = start()
  await runtime.advance(leaseWaitMs * (0.9 / 1.1))
  expect(leases).toEqual([])
  const next = works.poll(handle)!.handle
  expect(leases.map(({ isValid }) => isValid())).toEqual([false])
  works.poll(next)
  expect(leases.map(({ isValid }) => isValid())).toEqual([false])
})

test('the lease ends with the work, whose result is given once', async () => {
  const { runtime, works, leases, handle } = start()
  for (let i = 0, latest = handle; i < 599; i++) {
    latest = works.poll(latest)!.handle
    await runtime.advance(100)
  }
  expect(leases[0]!.isValid()).toBe(true)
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

test('only a handle from after the question confirms that the asker still waits', async () => {
  const { runtime, works, leases, handle } = start()
  const earlier = works.poll(handle)!.handle
  const responses: boolean[] = []
  const ask = () => void leases[0]!.confirm().then(() => responses.push(leases[0]!.isValid()))
  ask()
  await runtime.advance(1)
  const later = works.poll(earlier)!.handle
  await runtime.advance(1)
  expect(responses).toEqual([])
  works.poll(later)
  await runtime.advance(1)
  ask()
  await runtime.advance(leaseWaitMs + 1)
  expect(responses).toEqual([true, false])
})
