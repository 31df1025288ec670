/** A deliberate bug: text of a compiled module, and what stands there instead. */
export interface StrongBug {
  readonly file: string
  readonly text: string
  readonly instead: string
}

export const inFile = (file: string) => (text: string, instead: string) => ({ file, text, instead })
const node = inFile('strong-node.js')
const turns = inFile('owner-turns.js')
const restore = inFile('owner-restore.js')
const leading = inFile('leading.js')
const following = inFile('following.js')
const leaderRecovery = inFile('leader-recovery.js')
const data = inFile('owner-data.js')
const view = inFile('command-view.js')
const leases = inFile('leases.js')
const row = inFile('row.js')
const sender = inFile('snapshot-sender.js')
const healing = inFile('healing.js')

/** Each breaks one rule of docs/cluster/strong.md. */
export const strongBugs: Record<string, StrongBug> = {
  'a write is answered before a majority has it': leading(
    'reachedByMajority(leaderState.row.owners',
    'reachedByMajority([this.#parts.self]',
  ),
  'a promise is not on disk before it is sent': data('owner.promiseLsn = storage.lsn', ''),
  'a promise is forgotten with the data': turns(
    'this.#data.promise(owner, term, leader);\n        this.#following.giveUp(owner);',
    'owner.promised = 0; this.#following.giveUp(owner);',
  ),
  'a leader that restarts takes up its old term': leaderRecovery(
    'row.term <= owner.promised',
    'row.term < owner.promised || owner.leaderState?.term === row.term',
  ),
  'the longest journal wins, whatever its last term': leaderRecovery('a.last.term - b.last.term || ', ''),
  'copies of entries of earlier terms commit them': leading(' || journal.termAt(end) !== leaderState.term', ''),
  'a leader serves before its first entry is committed': leaderRecovery(
    'leaderState.goesOn || commit >= leaderState.first',
    'true',
  ),
  'entries are taken without their predecessor': following(
    'journal.termAt(before) !== beforeTerm',
    'journal.last < before',
  ),
  'a late message cuts the journal': data(' || journal.termAt(number) === entry.term', ''),
  'an acknowledgement covers all that the owner has': following(
    'this.#acknowledge(owner, from, has)',
    'this.#acknowledge(owner, from, journal.last)',
  ),
  'an owner applies what it has not compared': following('Math.min(commit, has)', 'Math.min(commit, journal.last)'),
  'acknowledgements of other terms count': leading(
    '!leaderState.leads || leaderState.term !== term)\n            return false;\n        const progress = this.#progressOf(owner, leaderState, from);\n        this.noteHas',
    '!leaderState.leads)\n            return false;\n        const progress = this.#progressOf(owner, leaderState, from);\n        this.noteHas',
  ),
  'an owner promises another term while its lease runs': leases('nowMs - grantedAtMs >= this.#leaseMs', 'true'),
  'an appointed leader does not wait for the lease that it has granted': leaderRecovery(
    'if (!this.#isAsked(owner, row.term, self, isAlone))',
    'if (false)',
  ),
  'an owner promises at once after a restart': leases('nowMs - this.#startedAtMs < this.#leaseMs', 'false'),
  'a lease of an earlier term counts': leases('>= since', '>= 0'),
  'an owner that was asked for a higher term goes on granting leases': leases('asked <= promised && ', ''),
  'a lease counts from its answer': leases(
    "return { kind: 'beaten', boot, sentMs, version, follows: undefined }",
    "return { kind: 'beaten', boot, sentMs: nowMs, version, follows: undefined }",
  ),
  'a lease does not allow for the drift of clocks': leases(
    '(leaseMs * (1 - clockDrift)) / (1 + clockDrift)',
    'leaseMs',
  ),
  'a read that waits for an entry needs no lease': leading(
    'const isHeld = this',
    'const isHeld = reads.some((number, i) => i % 4 === 1 && number > owner.commit) || this',
  ),
  'a read that is answered at once needs no lease': leading(
    'leaderState.reads.length === 0 && this.isHeld(owner, leaderState)',
    'leaderState.reads.length === 0',
  ),
  'a read of an entry that is not committed is answered at once': leading('this.#view.seen <= owner.commit && ', ''),
  'a read runs again after a write that came later': leading('number > journal.last', 'true'),
  'a leader goes on after rows of other leaders': leaderRecovery('leaderState.term === row.term - 1', 'true'),
  'a leader releases its leases and goes on': node(
    'row.leader === self))\n            this.#turns.leave(owner);',
    `row.leader === self)) for (const member of this.#leading.followersOf(owner, leaderState))
      this.#parts.send(owner, member, { kind: 'release', partition, term: leaderState.term });`,
  ),
  'owners change again before the last change is settled': row('rows.slice(Math.max(settled, 0))', 'rows.slice(-1)'),
  'an owner drops its data before the row without it is settled': turns('!row.settled || ', ''),
  'an owner drops its data because of an old row': turns('row.term < promised || ', ''),
  'a journal that may have lost entries counts': leaderRecovery(
    'promises.get(member)?.whole',
    'promises.get(member)?.damaged === false',
  ),
  'the first entry of a term is not synced': data('isNewTerm ? storage.lsn : ', ''),
  'an owner counts again after an old message': following('toBoot === this.#parts.boot', 'true'),
  'a partition waits for ever if too few owners remember everything': leaderRecovery(
    'if (!isCertain && !this.#hasAskedAll(',
    'if (!isCertain || !this.#hasAskedAll(',
  ),
  'a snapshot replaces a journal that has its last entry': following(
    'number <= owner.commit || owner.journal.termAt(number) === term',
    'number <= owner.commit',
  ),
  'records of a snapshot are added to old ones': following('if (owner.eraser !== undefined)\n            return;', ''),
  'a snapshot lacks what was written while it was read': sender('this.#builder.addEntry(writes, time)', ''),
  'a snapshot lacks entries of which its records have something': sender('commit < appliedBefore', 'false'),
  'a learner that has restarted keeps what its leader has lost': following('Math.max(commit, appliedBefore)', 'commit'),
  'commands do not see entries that are not committed': view('if (pending !== undefined)', 'if (false)'),
  'times do not rise across leaders': view('Math.max(time + 1, ', 'Math.max('),
  'damage takes promises': restore('Math.max(owner.promised, term)', 'owner.promised'),
  'a damaged journal counts like others': restore(', whole: false, damaged: true', ''),
  'a damaged owner keeps its records when another node leads': following('if (owner.damaged)', 'if (false)'),
  'a damaged journal is better than others': leaderRecovery('(promised) ? 1', '(promised) ? 3'),
  'others keep their records although the leader has damaged ones': data(
    '{ number: last + 1, term }',
    '{ number: last, term: owner.journal.lastTerm }',
  ),
  'a new entry gets the time of a lost one': restore('wentDown || isDamaged ? reserved : 0', '0'),
  'a store removes damage, and its partitions go on': healing('this.distrust(owner);', ';'),
  'a leader with damaged records serves': leaderRecovery(
    'leaderState.leads && !leaderState.isResigning',
    'leaderState.leads',
  ),
  'an owner that has given up its damaged journal stays whole': data('this.markWhole(owner, false);', ''),
  'an owner is whole again without the entries that it has given up': following('has < acknowledged', 'false'),
  'the journal of an owner with damaged records does not count': leaderRecovery(
    'isCertain && lacksEntries(promised)',
    'isCertain && promised.damaged',
  ),
  'a leader goes on with damaged records in silence': leaderRecovery("sink.hasLost(partition, 'damaged')", ''),
  'an entry counts before its time is reserved': data('Math.max(owner.termLsn, reservedLsn)', 'owner.termLsn'),
  'what the store has lost is not applied again': restore('commit = wentDown ?', 'commit = false ?'),
  'the log is given back before the store has its entries on disk': data('store.durableTicket < lsn', 'false'),
  'a leader counts entries that are not synced': leading(
    'syncedLsn >= lsn ? journal.last : leaderState.synced',
    'journal.last',
  ),
}
