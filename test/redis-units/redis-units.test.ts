import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { places, type TestedNode } from '../places.js'
import { canRunUnits, runUnit, skippedTests } from './unit-run.js'

/** With the number of tests that pass at a node alone. */
const units: [unit: string, passed: number][] = [
  ['type/string', 70],
  ['type/incr', 22],
  ['bitops', 43],
  ['scripting', 81],
  ['pubsub', 23],
]

describe.skipIf(!canRunUnits).each(places)("Redis's own tests $where", ({ start, isAlone }) => {
  let server: TestedNode

  beforeAll(async () => {
    server = await start(['--script-timeout-ms', '60000'])
  })

  afterAll(() => server.close())

  test.each(units)('%s', async (unit, count) => {
    const onlyAlone = isAlone ? [] : skippedTests(`${unit} in a cluster`)
    const listed = [...skippedTests(unit), ...onlyAlone]
    const { passed, skipped, failures } = await runUnit(unit, server.respPort, listed)
    expect.soft(failures).toBe('')
    expect.soft(new Set(skipped)).toEqual(new Set(listed))
    expect(passed.length).toBe(count - onlyAlone.length)
  })
})
