/** A deliberate bug for mutation testing: in the compiled module `file`, `text` is replaced by `instead`. */
export interface StrongBug {
  readonly file: string
  readonly text: string
  readonly instead: string
}

export const inFile = (file: string) => (text: string, instead: string) => ({ file, text, instead })
const node = inFile('strong-node.js')
const scheduler = inFile('replica-scheduler.js')
const restore = inFile('replica-restore.js')
const leaderRole = inFile('leader-role.js')
const followerRole = inFile('follower-role.js')
const leaderRecovery = inFile('leader-recovery.js')
const data = inFile('replica-data.js')
const view = inFile('command-view.js')
const leases = inFile('leases.js')
const partitionConfig = inFile('partition-config.js')
const sender = inFile('snapshot-sender.js')
const healing = inFile('healing.js')

/**
 * Deliberate bugs in the replication of strong partitions. Each breaks one rule of docs/internals/cluster/strong.md.
 */
export const strongBugs: Record<string, StrongBug> = {
  'a write is answered before a majority has it': leaderRole(
    'reachedByMajority(leaderState.partitionConfig.owners',
    'reachedByMajority([this.#deps.self]',
  ),
  'a promise is not on disk before it is sent': data('replica.promiseLsn = storage.lsn', ''),
  'a promise is forgotten with the data': scheduler(
    'this.#data.promise(replica, term, leader);\n        this.#followerRole.discardState(replica);',
    'replica.promisedTerm = 0; this.#followerRole.discardState(replica);',
  ),
  'a leader that restarts takes up its old term': leaderRecovery(
    'partitionConfig.term <= replica.promisedTerm',
    'partitionConfig.term < replica.promisedTerm || replica.leaderState?.term === partitionConfig.term',
  ),
  'the longest journal wins, whatever its last term': leaderRecovery('a.last.term - b.last.term || ', ''),
  'copies of entries of earlier terms commit them': leaderRole(' || journal.termAt(end) !== leaderState.term', ''),
  'a leader serves before its first entry is committed': leaderRecovery(
    'leaderState.continuesPreviousTerm || commit >= leaderState.termStartIndex',
    'true',
  ),
  'entries are taken without their predecessor': followerRole(
    'journal.termAt(prevIndex) !== prevTerm',
    'journal.last < prevIndex',
  ),
  'a late message cuts the journal': data(' || journal.termAt(number) === entry.term', ''),
  'an acknowledgement covers all that the owner has': followerRole(
    'this.#acknowledge(replica, from, matchIndex)',
    'this.#acknowledge(replica, from, journal.last)',
  ),
  'an owner applies what it has not compared': followerRole(
    'Math.min(commit, matchIndex)',
    'Math.min(commit, journal.last)',
  ),
  'acknowledgements of other terms count': leaderRole(
    '!leaderState.isLeading || leaderState.term !== term)\n            return false;\n        const progress = this.#progressOf(replica, leaderState, from);\n        this.recordMatch',
    '!leaderState.isLeading)\n            return false;\n        const progress = this.#progressOf(replica, leaderState, from);\n        this.recordMatch',
  ),
  'an owner promises another term while its lease runs': leases('nowMs - grantedAtMs >= this.#leaseMs', 'true'),
  'an appointed leader does not wait for the lease that it has granted': leaderRecovery(
    'if (!this.#mayPromise(replica, partitionConfig.term, self, isSoleReplica))',
    'if (false)',
  ),
  'an owner promises at once after a restart': leases('nowMs - this.#startedAtMs < this.#leaseMs', 'false'),
  'a lease of an earlier term counts': leases('>= sinceTerm', '>= 0'),
  'an owner that was asked for a higher term goes on granting leases': leases('requestedTerm <= promisedTerm && ', ''),
  'a lease counts from its answer': leases(
    "return { kind: 'heartbeatAck', boot, sentMs, version, followedTerms: undefined }",
    "return { kind: 'heartbeatAck', boot, sentMs: nowMs, version, followedTerms: undefined }",
  ),
  'a lease does not allow for the drift of clocks': leases(
    '(leaseMs * (1 - clockDrift)) / (1 + clockDrift)',
    'leaseMs',
  ),
  'a read that waits for an entry needs no lease': leaderRole(
    'const hasLease = this',
    'const hasLease = reads.some((number, i) => i % 4 === 1 && number > replica.commit) || this',
  ),
  'a read that is answered at once needs no lease': leaderRole(
    'leaderState.reads.length === 0 && this.hasLease(replica, leaderState)',
    'leaderState.reads.length === 0',
  ),
  'a read of an entry that is not committed is answered at once': leaderRole(
    'this.#view.lastReadIndex <= replica.commit && ',
    '',
  ),
  'a read runs again after a write that came later': leaderRole('number > journal.last', 'true'),
  'a leader goes on after rows of other leaders': leaderRecovery(
    'leaderState.term === partitionConfig.term - 1',
    'true',
  ),
  'a leader releases its leases and goes on': node(
    'partitionConfig.leader === self))\n            this.#scheduler.stepDown(replica);',
    `partitionConfig.leader === self)) for (const member of this.#leaderRole.followersOf(replica, leaderState))
      this.#deps.send(replica, member, { kind: 'leaseRelease', partition, term: leaderState.term });`,
  ),
  'owners change again before the last change is settled': partitionConfig(
    'configs.slice(Math.max(settled, 0))',
    'configs.slice(-1)',
  ),
  'an owner drops its data before the row without it is settled': scheduler('!partitionConfig.settled || ', ''),
  'an owner drops its data because of an old row': scheduler('partitionConfig.term < promisedTerm || ', ''),
  'a journal that may have lost entries counts': leaderRecovery(
    'promises.get(member)?.hasIntactLog',
    'promises.get(member)?.damaged === false',
  ),
  'the first entry of a term is not synced': data('isNewTerm ? storage.lsn : ', ''),
  'an owner counts again after an old message': followerRole('followerBoot === this.#deps.boot', 'true'),
  'a partition waits for ever if too few owners remember everything': leaderRecovery(
    'if (!isCertain && !this.#haveAllPromised(',
    'if (!isCertain || !this.#haveAllPromised(',
  ),
  'a snapshot replaces a journal that has its last entry': followerRole(
    'number <= replica.commit || replica.journal.termAt(number) === term',
    'number <= replica.commit',
  ),
  'records of a snapshot are added to old ones': followerRole(
    'if (replica.rangeDeleter !== undefined)\n            return;',
    '',
  ),
  'a snapshot lacks what was written while it was read': sender('this.#builder.addEntry(writes, time)', ''),
  'a snapshot lacks entries of which its records have something': sender('commit < maybeAppliedIndex', 'false'),
  'a learner that has restarted keeps what its leader has lost': followerRole(
    'Math.max(commit, maybeAppliedIndex)',
    'commit',
  ),
  'commands do not see entries that are not committed': view('if (pending !== undefined)', 'if (false)'),
  'times do not rise across leaders': view('Math.max(time + 1, ', 'Math.max('),
  'damage takes promises': restore('Math.max(replica.promisedTerm, term)', 'replica.promisedTerm'),
  'a damaged journal counts like others': restore(', hasIntactLog: false, damaged: true', ''),
  'a damaged owner keeps its records when another node leads': followerRole('if (replica.damaged)', 'if (false)'),
  'a damaged journal is better than others': leaderRecovery('(ack) ? 1', '(ack) ? 3'),
  'a new entry gets the time of a lost one': restore('hadPowerLoss || isDamaged ? reserved : 0', '0'),
  'a store removes damage, and its partitions go on': healing(
    'replicas())\n                this.#markAllKeys(replica);',
    'replicas());',
  ),
  'a leader with damaged records serves': leaderRecovery('!leaderState.isResigning &&\n        !needsRepair', 'true'),
  'an owner that has given up its damaged journal stays whole': data('this.setLogIntact(replica, false);', ''),
  'the journal of an owner with damaged records does not count': leaderRecovery(
    'isCertain && hasDamagedJournal(ack)',
    'isCertain && ack.damaged',
  ),
  'an entry counts before its time is reserved': data('Math.max(replica.termLsn, reservedLsn)', 'replica.termLsn'),
  'what the store has lost is not applied again': restore('commit = hadPowerLoss ?', 'commit = false ?'),
  'the log is given back before the store has its entries on disk': data('store.durableTicket < lsn', 'false'),
  'a leader counts entries that are not synced': leaderRole(
    'syncedLsn >= lsn ? journal.last : leaderState.syncedIndex',
    'journal.last',
  ),
}
