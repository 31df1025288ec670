import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { LargeInputs } from './large-inputs.js'

function inputsOf(bytesMax: number, isRunning = false) {
  const runtime = new SimulatedRuntime()
  const all = new LargeInputs(bytesMax, runtime)
  const inputs = Array.from({ length: 4 }, () => all.begin(() => isRunning))
  const events: string[] = []
  /** Returns whether the input may go on at once. */
  const admit = (i: number, receivedBytes: number, knownBytes: number, deadlineMs = Infinity): boolean =>
    inputs[i]!.admit(receivedBytes, knownBytes, deadlineMs)?.then(
      () => events.push(`${i} at ${runtime.nowMs()}`),
      ({ code }) => events.push(`${i} ${code}`),
    ) === undefined
  const after = (ms: number): Promise<string[]> => runtime.advance(ms).then(() => events.splice(0))
  return { runtime, inputs, admit, after }
}

test('inputs take turns by their announced lengths, and ask only once', async () => {
  const { inputs, admit, after } = inputsOf(100)
  expect([admit(0, 10, 60), admit(1, 10, 40), admit(2, 10, 50), admit(1, 40, 40)]).toEqual([true, true, false, true])
  expect(await after(10)).toEqual([])
  inputs[0]![Symbol.dispose]()
  expect(await after(10)).toEqual(['2 at 10'])
})

test('an input reserves from 2 to 32 times what has arrived', () => {
  for (const bytesMax of [92, 91]) {
    const { admit } = inputsOf(bytesMax)
    expect([admit(0, 1, 1e6), admit(1, 10, 0), admit(1, 21, 0), admit(2, 9, 0)]).toEqual([
      ...[true, true, true],
      bytesMax === 92,
    ])
  }
})

test('an input holds up others for a second of its turn, however slowly it goes on', async () => {
  const { admit, after } = inputsOf(100)
  expect([admit(0, 10, 100), admit(1, 10, 100), admit(2, 10, 100)]).toEqual([true, false, false])
  await after(900)
  admit(0, 99, 100)
  expect(await after(5000)).toEqual(['1 at 1000', '2 at 2000'])
})

test('a running input holds up others for ten seconds, and a stall of the node counts as one tick', async () => {
  const { runtime, admit, after } = inputsOf(100, true)
  expect([admit(0, 10, 100), admit(1, 10, 100)]).toEqual([true, false])
  runtime.work(3050)
  expect(await after(20_000)).toEqual(['1 at 13000'])
})

test('an input that needs more keeps its place while it waits, and gets another second', async () => {
  const { admit, after } = inputsOf(100)
  expect([admit(0, 10, 50), admit(1, 20, 0)]).toEqual([true, true])
  await after(500)
  expect([admit(0, 51, 0), admit(1, 41, 0), admit(2, 10, 100)]).toEqual([true, false, false])
  expect(await after(5000)).toEqual(['1 at 1500', '2 at 2500'])
})

test('an input that ends or is refused while it waits holds nothing', async () => {
  const { inputs, admit, after } = inputsOf(100)
  expect([admit(0, 10, 80), admit(1, 10, 90), admit(2, 10, 90, 300), admit(3, 10, 20)]).toEqual([
    ...[true, false, false, false],
  ])
  inputs[1]![Symbol.dispose]()
  expect(await after(400)).toEqual(['1 at 0', '2 CASKADE_OVERLOADED'])
  inputs[2]![Symbol.dispose]()
  expect(await after(0)).toEqual(['3 at 400'])
})
