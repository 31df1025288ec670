import { rounds } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { Violation } from '../testing/checked-partition.js'
import { runClockHistory, runRestartHistory } from '../testing/clock-history.js'
import { clockJumpBugs, clockRestartBugs } from '../testing/health-bugs.js'
import { withClockBug } from '../testing/with-bug.js'

test('clock jumps in a row never change the time that a node uses', () => {
  for (let seed = 1; seed <= rounds(100, 10); seed++) expect(() => runClockHistory(seed), `seed ${seed}`).not.toThrow()
})

test.each(Object.entries(clockJumpBugs))('random histories find that %s', async (_, bug) => {
  const modules = await withClockBug(bug)
  expect(() => {
    for (let seed = 1; seed <= 20; seed++) runClockHistory(seed, modules)
  }).toThrow(Violation)
})

test('after a restart of all nodes, a wrong clock affects only the requests that need no peer', () => {
  for (let seed = 1; seed <= rounds(400, 30); seed++)
    expect(() => runRestartHistory(seed), `seed ${seed}`).not.toThrow()
})

test.each(Object.entries(clockRestartBugs))('random restarts find that %s', async (_, bug) => {
  const modules = await withClockBug(bug)
  expect(() => {
    for (let seed = 1; seed <= 100; seed++) runRestartHistory(seed, modules)
  }).toThrow(Violation)
})
