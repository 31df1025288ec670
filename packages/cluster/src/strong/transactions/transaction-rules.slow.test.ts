import { ciCases } from '@caskade/engine/testing'
import { expect, test } from 'vitest'
import { ModelJournalStorage, ModelStrongStore } from '../../testing/model-journal.js'
import type { StrongModules } from '../../testing/strong-cluster.js'
import { StrongHistory } from '../../testing/strong-history.js'
import { transactionBugs } from '../../testing/transaction-bugs.js'
import { runTransactionHistory } from '../../testing/transaction-world.js'
import { isDetected, withStrongBug } from '../../testing/with-bug.js'
import { noBytes } from '../commands/command.js'
import { CommandView } from '../journal/command-view.js'
import { everyKey, hiddenKind, Locks } from '../journal/locks.js'
import { PartitionJournal } from '../journal/partition-journal.js'
import { Replica } from '../journal/replica.js'
import { attemptId, readResult, writeLock, writeStep } from '../journal/transaction-format.js'
import { runStep } from './transaction-steps.js'

const id = attemptId(1, 1)
const limitMs = 1_800_000_600_000

/** Returns a command view of the empty partition 1. */
function viewAt(nowMs: number): CommandView {
  const storage = new ModelJournalStorage()
  const store = new ModelStrongStore(storage)
  const view = new CommandView(store.records, (partition) => store.hiddenPrefix(partition))
  view.begin(new Replica(1, new PartitionJournal(storage)), undefined, nowMs, new Locks(store.hiddenPrefix(1)))
  return view
}

const withoutLimit = 'an attempt has no limit'

test(`an exact history finds that ${withoutLimit}`, async () => {
  /** Runs a transaction attempt that arrives after its deadline, when its abort marker has expired. */
  const runLate = (run: typeof runStep) => {
    const step = writeStep({ kind: 'run', id, limitMs, waits: false, token: noBytes, fetched: [], command: noBytes })
    return readResult(run(viewAt(limitMs), step, 1, () => noBytes)).result
  }
  expect(runLate(runStep)).toBe('aborted')
  expect(runLate((await withStrongBug(transactionBugs[withoutLimit]!)).runStep)).toBe('done')
})

const givenUp = 'a large command commits although it was given up'

test(`an exact history finds that ${givenUp}`, async () => {
  const commit = (run: typeof runStep, isAskedBefore: boolean) => {
    const view = viewAt(limitMs - 1000)
    if (isAskedBefore) run(view, writeStep({ kind: 'resolve', id, limitMs, partition: 2 }), 1, () => noBytes)
    const step = writeStep({
      kind: 'commit',
      id,
      limitMs,
      bucketsChecksum: 0,
      token: noBytes,
      partitionWrites: [],
      reply: noBytes,
    })
    return readResult(run(view, step, 1, () => noBytes)).result
  }
  expect([commit(runStep, false), commit(runStep, true)]).toEqual(['done', 'aborted'])
  expect(commit((await withStrongBug(transactionBugs[givenUp]!)).runStep, true)).toBe('done')
})

const readAfterCommit = 'a lock on all keys lets others read after its commit'

test(`an exact history finds that ${readAfterCommit}`, async () => {
  /**
   * Takes a preliminary lock (`isEarly`) on all keys, and then upgrades it for the commit. Returns two booleans:
   * whether a read must wait under the preliminary lock, and whether it must wait under the upgraded lock.
   */
  const readWaits = (locks: Locks) =>
    [true, false].map((isEarly) => {
      const lock = writeLock({ home: 1, limitMs, isEarly, keys: [everyKey] })
      locks.add(`${String.fromCharCode(hiddenKind.lock)}large`, lock, 0, lock.length, 0, 0, false)
      return locks.find(Buffer.from('a'), 0, 1, false) !== undefined
    })
  expect(readWaits(new Locks(noBytes))).toEqual([false, true])
  const withBug = await withStrongBug(transactionBugs[readAfterCommit]!)
  expect(readWaits(new withBug.Locks(noBytes))).toEqual([false, false])
})

const keptLock = 'a leader keeps locks of entries that were never committed'

test(`an exact history finds that ${keptLock}`, async () => {
  /**
   * Member 1 locks a key while it is cut off. Member 2 becomes leader and replaces that entry. Returns whether the key
   * is locked when member 1 leads again.
   */
  const isLockedInTheEnd = (modules?: StrongModules) => {
    const history = new StrongHistory({ modules })
    const { partition } = history
    const first = history.member(1)
    const key = partition.keyOf('a')
    const begin = () => first.node.begin(partition.number, history.clock(first))!
    const isLocked = () => {
      const view = begin()
      view.getEntry(key)
      const { blockedBy } = view
      first.node.abort()
      return blockedBy !== undefined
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

const exact = [withoutLimit, givenUp, readAfterCommit, keptLock]
const others = Object.entries(transactionBugs).filter(([name]) => !exact.includes(name))

// These cases verify that the randomised simulation catches each deliberately injected bug. Some bugs need hundreds of
// seeds. transactions.slow.test.ts runs the same simulation without an injected bug.
test.each(ciCases(others, 0))('random histories find that %s', { timeout: 900_000 }, async (_, bug) => {
  const modules = await withStrongBug(bug)
  const runAll = () => {
    for (let seed = 1; seed <= 1000; seed++) runTransactionHistory(seed, modules)
  }
  expect(isDetected(runAll)).toBe(true)
})
