import { inFile, type StrongBug } from './strong-bugs.js'

const view = inFile('command-view.js')

/** Deliberate bugs that make a secondary index return other results than a full scan. */
export const indexBugs = {
  'a deletion leaves its entries': view('this.#derived?.delete(source, start, end);', ';'),
  'the old record is read past the writes that are not committed': view(
    '=> this.borrow(source, start, end)',
    '=> this.#records.borrow(source, start, end)',
  ),
  'an entry outlives its record': view('value, valueStart, valueEnd, expiresAt, tag);', 'value, 0, 0, 0, tag);'),
  'a leader keeps its first catalog': view('this.#derived.catalog = catalog', 'this.#derived.catalog ??= catalog'),
} satisfies Record<string, StrongBug>

/** Deliberate bug: a transaction's lock is released after only the first batch of its writes has been applied. */
export const unlockBug: StrongBug = inFile('transaction-steps.js')('view.isUnfinished = true;', '')

/** Deliberate bug: a leader that has lost records does not mark its indexes. */
export const unmarkedLossBug: StrongBug = view('if (isDamaged)', 'if (false)')
