import { inFile, type StrongBug } from './strong-bugs.js'

const locks = inFile('locks.js')
const node = inFile('strong-node.js')
const steps = inFile('transaction-steps.js')
const transactions = inFile('transactions.js')
const pendingCommands = inFile('pending-commands.js')
const scheduler = inFile('replica-scheduler.js')
const pages = inFile('page-reader.js')
const data = inFile('replica-data.js')

/** Deliberate bugs in transactions. Each breaks one rule of docs/internals/cluster/transactions.md. */
export const transactionBugs: Record<string, StrongBug> = {
  'a command runs although it has met a lock': pendingCommands('pending.lock = store.blockedBy;', ''),
  'a transaction that is refused because of a lock writes nevertheless': steps(
    'view.clear();\n    view.blockedBy = undefined;',
    'view.blockedBy = undefined;',
  ),
  'an attempt that was given up can still run': steps(
    'view.putHidden(hiddenKind.outcome, id, writePartitionWrites([]), limitMs)',
    '',
  ),
  'an attempt runs without a look at whether it was given up': steps(
    ' || view.getHidden(hiddenKind.outcome, id) !== undefined',
    '',
  ),
  'a key that is locked later is not known as locked': locks('record.keys = keys;', '{ record.keys = keys; return; }'),
  'an attempt has no limit': steps('view.nowMs >= limitMs || ', ''),
  'a partition gets the writes of a transaction twice': steps(
    'if (view.getHidden(hiddenKind.lock, id) === undefined)\n        return;',
    '',
  ),
  'keys are unlocked although the outcome is unknown': transactions(
    "this.#answer(pending, 'uncertain');",
    "{ this.#answer(pending, 'uncertain'); this.#end(attempt, []); }",
  ),
  'the outcome is forgotten before all partitions have it': inFile('step-sender.js')('if (isDone)', 'if (true)'),
  'keys that were read without locks are not looked at again': transactions("attempt.failure = 'busy'", ''),
  'the outcome is not written down': steps('view.putHidden(hiddenKind.outcome, id, partitionWrites)', ''),
  'nobody ends what a dead node has left': transactions('this.#resolveAbandoned(record)', ''),
  'a new leader does not know the locks': locks('store.mayHaveLocks(replica.partition)', 'false'),
  'a leader keeps locks of entries that were never committed': scheduler('replica.locks = undefined;', ''),
  'an owner does not note the locks of other leaders': data('replica.locks?.trackEntry(', 'undefined?.trackEntry('),
  'the reply to a token is not kept': steps('view.putHidden(hiddenKind.token', '(() => {})(hiddenKind.token'),
  'a client does not see its own transaction at another owner': node(
    'if (since > 0 && this.mayMissTransaction',
    'if (false && this.mayMissTransaction',
  ),
  'a listing does not wait for transactions': pages('if (this.#mustWait(monotonicMs))', 'if (false)'),
  'a large command commits under early locks': inFile('large-attempt.js')('[], false, false)', '[], false)'),
  'a large command commits although it was given up': steps('earlyResult(view, step) ?? commit', 'commit'),
  'a lock on all keys lets others write': locks('(isWrite || !everyKeyLock.isEarly)', '!everyKeyLock.isEarly'),
  'a lock on all keys lets others read after its commit': locks('(isWrite || !everyKeyLock.isEarly)', 'isWrite'),
  'a lock on all keys lies beside other locks': steps('view.checkOtherAttempts(id, named.length < keys.length)', ''),
  'a run that has guessed counts': steps('store.missing.size === 0', 'true'),
  'a listing has hidden records': pages("kindOf(tag) !== 'note'", 'true'),
}
