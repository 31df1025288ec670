import { cells } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { Violation } from '../../testing/checked-partition.js'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import type { StrongModules } from '../../testing/strong-cluster.js'
import { StrongHistory } from '../../testing/strong-history.js'
import { transactionBugs } from '../../testing/transaction-bugs.js'
import { runTransactionHistory } from '../../testing/transaction-world.js'
import { withStrongBug } from '../../testing/with-bug.js'
import { CommandView } from '../journal/command-view.js'
import { hiddenKind, Locks } from '../journal/locks.js'
import { Owner } from '../journal/owner.js'
import { PartitionJournal } from '../journal/partition-journal.js'
import { attemptId, readResult, writeLock, writeStep } from '../journal/transaction-format.js'
import { runStep } from './transaction-steps.js'

const withoutLimit = 'an attempt has no limit'

test(`an exact history finds that ${withoutLimit}`, async () => {
  const storage = new ModelJournalStorage()
  const store = new ModelStrongStore(storage)
  const owner = new Owner(1, new PartitionJournal(storage))
  const id = attemptId(1, 1)
  const nothing = new Uint8Array()
  const limitMs = 1_800_000_600_000
  /** The attempt arrives after its limit. The mark that it was given up has expired. */
  const runLate = (run: typeof runStep) => {
    const view = new CommandView(store.records, (partition) => store.hiddenPrefix(partition))
    view.begin(owner, undefined, limitMs, new Locks(store.hiddenPrefix(1)))
    const step = writeStep({ kind: 'run', id, limitMs, waits: false, token: nothing, lent: [], command: nothing })
    return readResult(run(view, step, 1, () => nothing)).result
  }
  expect(runLate(runStep)).toBe('over')
  expect(runLate((await withStrongBug(transactionBugs[withoutLimit]!)).runStep)).toBe('done')
})

const keptLock = 'a leader keeps locks of entries that were never committed'

test(`an exact history finds that ${keptLock}`, async () => {
  /** Member 1 locks a key while it is cut off. Member 2 leads and replaces that entry. Then member 1 leads again. */
  const isLockedInTheEnd = (modules?: StrongModules) => {
    const history = new StrongHistory({ modules })
    const { partition } = history
    const first = history.member(1)
    const key = partition.keyOf('a')
    const begin = () => first.node.begin(partition.number, history.clock(first))!
    const isLocked = () => {
      const view = begin()
      view.getEntry(key)
      const { blocked } = view
      first.node.abort()
      return blocked !== undefined
    }
    begin().putHidden(hiddenKind.lock, attemptId(1, 1), writeLock({ home: 2, limitMs: 1, keys: [key] }))
    partition.began(partition.number, 'lock', undefined, '')
    first.node.end(partition.number, 0)
    history.turn(1)
    expect(isLocked()).toBe(true)
    history.appoint(2)
    history.work(250, [2, 3])
    history.work(150, [1, 2, 3])
    history.appoint(1)
    history.work(250, [1, 2, 3])
    return isLocked()
  }
  expect(isLockedInTheEnd()).toBe(false)
  expect(isLockedInTheEnd(await withStrongBug(transactionBugs[keptLock]!))).toBe(true)
})

const others = Object.entries(transactionBugs).filter(([name]) => name !== withoutLimit && name !== keptLock)

// These test the checks. transactions.test.ts runs the histories without a bug.
test.each(cells(others, 0))('random histories find that %s', async (_, bug) => {
  const modules = await withStrongBug(bug)
  const runAll = () => {
    for (let seed = 1; seed <= 1000; seed++) runTransactionHistory(seed, modules)
  }
  expect(runAll).toThrow(Violation)
})
