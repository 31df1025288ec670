import { ciCases, rounds } from '@caskade/engine/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { leadingNothing, type TestedNode, testedNodes } from '../support/tested-nodes.js'
import { canRunUnits, runUnit, skippedTests } from './unit-run.js'

/** With the number of tests that pass. */
const units: [unit: string, passed: number][] = [
  ['type/string', 74],
  ['type/incr', 24],
  ['bitops', 44],
  ['scripting', 92],
  ['pubsub', 30],
  ['acl', 64],
  ['acl-v2', 25],
  ['tracking', 24],
]

/** All together take minutes, so a short run has only the first ones. */
const ofCollections = Object.entries({
  bitfield: 16,
  'type/stream-cgroups': 46,
  'type/list': 216,
  sort: 52,
  'type/hash': 70,
  'type/set': 95,
  'type/list-2': 2,
  'type/stream': 58,
  'type/zset': 308,
  'type/list-3': 11,
}).slice(0, rounds(10, 3))

/** It waits for 80,000 replies, one after another. */
const standaloneOnlyUnits = Object.entries({ hyperloglog: 15 }).slice(0, rounds(1, 0))

/** `inCluster`: the section of `skipped-in-cluster.txt` that applies. */
async function expectUnitToPass(unit: string, count: number, port: number, inCluster?: string): Promise<void> {
  const onlyStandalone = inCluster === undefined ? [] : skippedTests(inCluster, 'skipped-in-cluster.txt')
  const listed = [...skippedTests(unit), ...onlyStandalone]
  const { passed, skipped, failures } = await runUnit(unit, port, listed)
  expect.soft(failures).toBe('')
  expect.soft(new Set(skipped)).toEqual(new Set(listed))
  expect(passed.length).toBe(count - onlyStandalone.length)
}

describe.skipIf(!canRunUnits).each(testedNodes)("Redis's own tests $where", ({ start, isStandalone }) => {
  let server: TestedNode

  beforeAll(async () => {
    server = await start(['--script-timeout-ms', '60000'])
  })

  afterAll(() => server.close())

  // In a cluster, CI has scripts, channels, tracking and blocking reads. It compares other commands there with redis-server.
  test.each(
    isStandalone
      ? [...units, ...ofCollections, ...standaloneOnlyUnits]
      : [...ciCases(units, 1, 3, 4, 7), ...ciCases(ofCollections, 1)],
  )('%s', (unit, count) => expectUnitToPass(unit, count, server.respPort, isStandalone ? undefined : unit), 600_000)
})

test.skipIf(!canRunUnits).each(ofCollections.filter(([unit]) => unit === 'sort'))(
  "Redis's own tests in a cluster with one partition: %s",
  async (unit, count) => {
    const server = await leadingNothing(1)
    onTestFinished(() => server.close())
    await expectUnitToPass(unit, count, server.respPort, 'sort with one partition')
  },
  600_000,
)
