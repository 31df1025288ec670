import { expect, test, vi } from 'vitest'
import { WritePause } from './write-pause.js'

test('one pause at a time is taken from a quarter second of delay, and its end is reported', async () => {
  let end = () => {}
  const backpressure = vi.fn(
    () =>
      new Promise<void>((resolve) => {
        end = resolve
      }),
  )
  const store = { writeDelayMs: 249, backpressure }
  const onEnd = vi.fn()
  const pause = new WritePause(store, onEnd)
  expect(pause.isThrottled()).toBe(false)
  store.writeDelayMs = 250
  expect([pause.isThrottled(), pause.isThrottled()]).toEqual([true, true])
  store.writeDelayMs = 225
  expect([pause.isThrottled(), backpressure.mock.calls.length]).toEqual([true, 1])
  end()
  await vi.waitFor(() => expect(onEnd).toHaveBeenCalledOnce())
  expect(pause.isThrottled()).toBe(false)
})
