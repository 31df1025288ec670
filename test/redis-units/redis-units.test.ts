import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ServerProcess } from '../server-process.js'
import { TemporaryDirectory } from '../temporary-directory.js'
import { canRunUnits, runUnit, skippedTests } from './unit-run.js'

/** With the number of tests that pass. */
const units: [unit: string, passed: number][] = [
  ['type/string', 70],
  ['type/incr', 22],
  ['bitops', 43],
  ['scripting', 81],
  ['pubsub', 23],
]

describe.skipIf(!canRunUnits)("Redis's own tests", () => {
  const directory = new TemporaryDirectory()
  let server: ServerProcess

  beforeAll(async () => {
    server = await ServerProcess.start({ directory: directory.path, args: ['--script-timeout-ms', '60000'] })
  })

  afterAll(async () => {
    expect(await server.signal('SIGTERM')).toBe(0)
    directory[Symbol.dispose]()
  })

  test.each(units)('%s', async (unit, count) => {
    const { passed, skipped, failures } = await runUnit(unit, server.respPort)
    expect.soft(failures).toBe('')
    expect.soft(new Set(skipped)).toEqual(new Set(skippedTests(unit)))
    expect(passed.length).toBe(count)
  })
})
