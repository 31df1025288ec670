import { ciCases, rounds } from '@caskade/engine/testing'
import { describe, expect, test } from 'vitest'
import { blockBugs, blockHistories } from '../../testing/block-bugs.js'
import { doubleFaults } from '../../testing/double-fault-bugs.js'
import { repairBugs, repairHistories } from '../../testing/repair-bugs.js'
import { strongBugs } from '../../testing/strong-bugs.js'
import { strongHistories } from '../../testing/strong-histories.js'
import { runStrongHistory } from '../../testing/strong-world.js'
import { isDetected, withStrongBug } from '../../testing/with-bug.js'

const bugs = { ...strongBugs, ...blockBugs, ...repairBugs }
const histories = { ...strongHistories, ...blockHistories, ...repairHistories }

test.each(Object.entries(histories))('an exact history finds that %s, and only that', async (name, run) => {
  run()
  const modules = await withStrongBug(bugs[name]!)
  expect(isDetected(() => run(modules))).toBe(true)
})

const others = Object.entries(bugs).filter(([name]) => !(name in histories))

// These tests verify the checkers by injecting bugs. strong-node.slow.test.ts and blocks.slow.test.ts run the same
// histories without bugs.
test.each(ciCases(others, 0))('random histories find that %s', async (name, bug) => {
  const modules = await withStrongBug(bug)
  const runAll = () => {
    for (let seed = 3301; seed <= 4500; seed++) runStrongHistory({ seed, modules, hasBlocks: name in blockBugs })
  }
  expect(isDetected(runAll)).toBe(true)
})

describe.each(Object.entries(doubleFaults))('random histories with %s', (_, { run, bugs }) => {
  test('show no violation', () => {
    for (let seed = 1; seed <= rounds(100, 10); seed++) expect(() => run(seed), `seed ${seed}`).not.toThrow()
  })

  test.each(Object.entries(bugs))('find that %s', async (_, bug) => {
    const modules = await withStrongBug(bug)
    const runAll = () => {
      for (let seed = 1; seed <= 20; seed++) run(seed, modules)
    }
    expect(isDetected(runAll)).toBe(true)
  })
})
