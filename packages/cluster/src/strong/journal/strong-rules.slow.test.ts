import { cells } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { blockBugs, blockHistories } from '../../testing/block-bugs.js'
import { Violation } from '../../testing/checked-partition.js'
import { strongBugs } from '../../testing/strong-bugs.js'
import { strongHistories } from '../../testing/strong-histories.js'
import { runStrongHistory } from '../../testing/strong-world.js'
import { withStrongBug } from '../../testing/with-bug.js'

const bugs = { ...strongBugs, ...blockBugs }
const histories = { ...strongHistories, ...blockHistories }

test.each(Object.entries(histories))('an exact history finds that %s, and only that', async (name, run) => {
  run()
  const modules = await withStrongBug(bugs[name]!)
  expect(() => run(modules)).toThrow(Violation)
})

const others = Object.entries(bugs).filter(([name]) => !(name in histories))

// These test the checks. strong-node.test.ts and blocks.test.ts run the histories without a bug.
test.each(cells(others, 0))('random histories find that %s', async (name, bug) => {
  const modules = await withStrongBug(bug)
  const runAll = () => {
    for (let seed = 3301; seed <= 4300; seed++) runStrongHistory({ seed, modules, hasBlocks: name in blockBugs })
  }
  expect(runAll).toThrow(Violation)
})
