import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { highestProtocol, lowestProtocol } from '../port/protocol.js'
import { FormatGate } from './format-gate.js'

const runtime = new SimulatedRuntime()

function gateOf(failures: Record<string, number> = {}) {
  const [raised, reasons]: [string[], string[]] = [[], []]
  const versions: number[] = []
  const gate = new FormatGate((reason) => reasons.push(reason), runtime)
  for (const name of ['records', 'journal', 'state'] as const)
    gate[name] = {
      async raiseFormat(version) {
        if (failures[name]!-- > 0) throw new Error('the disk is full')
        raised.push(name)
        versions.push(version)
      },
    }
  return { gate, versions, raised, reasons }
}

test('a protocol raises the stores once, in the order of opening', async () => {
  const { gate, raised } = gateOf()
  gate.onTopology({ protocol: 11 })
  gate.onTopology({ protocol: 11 })
  await gate.close()
  expect(raised).toEqual(['state', 'journal', 'records'])
})

test('the next protocol raises the stores again', async () => {
  const { gate, versions } = gateOf()
  for (const protocol of [11, 12, 12]) gate.onTopology({ protocol })
  await gate.close()
  expect(versions).toEqual([7, 7, 7, 8, 8, 8])
})

test('each protocol has its own format version, so the previous release refuses the stores', async () => {
  const { gate, versions } = gateOf()
  for (let protocol = lowestProtocol; protocol <= highestProtocol; protocol++) {
    const before = versions.at(-1) ?? 6
    await gate.raise(protocol)
    expect(versions.at(-1), `protocol ${protocol}`).toBe(before + 1)
  }
})

test('a failure is reported, and tried again without a new topology', async () => {
  const { gate, raised, reasons } = gateOf({ journal: 1 })
  gate.onTopology({ protocol: 11 })
  await runtime.advance(60_000)
  expect(reasons).toEqual(['Error: the disk is full'])
  expect(raised).toEqual(['state', 'state', 'journal', 'records'])
})
