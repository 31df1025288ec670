import { inFile, type StrongBug } from './strong-bugs.js'

const closedTime = inFile('closed-time-tracker.js')
const steps = inFile('transaction-steps.js')
const reader = inFile('history-reader.js')

/** Deliberate bugs in the change history. Each breaks one rule of docs/internals/engine/history.md. */
export const historyBugs = {
  'time is closed beyond an entry that is not committed': closedTime(
    'this.firstUncommittedTime(replica))',
    'Infinity)',
  ),
  'a page ends where the last answer ends': inFile('listing.js')('a.compare(b) <= 0', 'a.compare(b) > 0'),
  'the home does not wait for the times of the locks': steps('if (after !== undefined)', 'if (false)'),
  'the history lacks the writes to other partitions': steps('view.addToHistory(writes)', ''),
  'unlock has history of its own': steps('view.discardHistory()', ''),
  'unlock gives the records its own time': steps('expiresAt, tag, stamp);', 'expiresAt, tag, 0);'),
  'a leader does not tell where its history begins': reader('{ since, latest', '{ since: 1, latest'),
  'a loss is no reset': inFile('leader-role.js')('this.#view.lossWrites(replica, time, isDamaged)', 'noWrites'),
} satisfies Record<string, StrongBug>
