import { expect, test } from 'vitest'
import { CommandView } from '../journal/command-view.js'
import { Locks } from '../journal/locks.js'
import { Owner } from '../journal/owner.js'
import { PartitionJournal } from '../journal/partition-journal.js'
import { attemptId, readResult, writeStep } from '../journal/transaction-format.js'
import { Violation } from '../testing/checked-partition.js'
import { ModelJournalStorage, ModelStrongStore } from '../testing/model-journal.js'
import { transactionBugs } from '../testing/transaction-bugs.js'
import { runTransactionHistory } from '../testing/transaction-world.js'
import { withStrongBug } from '../testing/with-bug.js'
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

const others = Object.entries(transactionBugs).filter(([name]) => name !== withoutLimit)

test.each(others)('random histories find that %s', async (_, bug) => {
  const modules = await withStrongBug(bug)
  const runAll = () => {
    for (let seed = 1; seed <= 1000; seed++) runTransactionHistory(seed, modules)
  }
  expect(runAll).toThrow(Violation)
})
