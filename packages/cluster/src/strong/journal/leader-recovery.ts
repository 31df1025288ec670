import type { MemberNumber } from '../../port/identity.js'
import { activeConfigs, activeReplicas, majorityOf } from '../../port/partition-config.js'
import { hasOrderedTerms } from './entry.js'
import { isHealing } from './healing.js'
import type { LastCopySaver } from './last-copy-saver.js'
import { LeaderState } from './leader-state.js'
import { hasDamagedJournal, type Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'
import type { FetchEntries, FetchEntriesResponse, Prepare, PrepareAck, SaveRecords } from './strong-message.js'

/**
 * Maximum backoff between two rounds of `Prepare` messages, as a multiple of `retryMs`. Without backoff, a node that
 * has no majority would send twenty messages a second to each replica of each partition.
 */
const prepareBackoffFactorMax = 10

/**
 * Leader recovery, which takes the place of Raft's election and corresponds to the prepare phase of Paxos (strong.md,
 * rules 9 to 15). The leader that the topology appoints collects promises, fetches the best journal, and then hands
 * over to `LeaderRole`. This class implements both the leader's and the other replicas' side. `StrongNode` passes it
 * the messages, and `ReplicaScheduler` starts and retries it.
 *
 * A replica promises a term only after its leases to other leaders have expired. The leader proceeds only if some
 * promised journal must have every acknowledged write, or if all remaining replicas have responded.
 */
export class LeaderRecovery {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #lastCopySaver: LastCopySaver
  readonly #stepDown: (replica: Replica) => void
  /** Appends the term's first entry. The new leader may serve once that entry is committed. */
  readonly #becomeLeader: (replica: Replica, leaderState: LeaderState) => void

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    lastCopySaver: LastCopySaver,
    stepDown: (replica: Replica) => void,
    becomeLeader: (replica: Replica, leaderState: LeaderState) => void,
  ) {
    this.#deps = deps
    this.#data = data
    this.#lastCopySaver = lastCopySaver
    this.#stepDown = stepDown
    this.#becomeLeader = becomeLeader
  }

  // Answering a new leader's requests, at the other replicas

  /**
   * Handles a request for a promise. The replica stops granting leases for lower terms, and promises once its leases
   * have expired (strong.md, rules 11 and 12).
   */
  onPrepare(replica: Replica, from: MemberNumber, { term }: Prepare): void {
    if (term < replica.promisedTerm) return
    if (!this.#mayPromise(replica, term, from, false)) return
    this.#data.promise(replica, term, from)
    if (from !== this.#deps.self) this.#stepDown(replica)
    this.#deps.send(replica, from, this.#prepareAck(replica, term))
  }

  #prepareAck(replica: Replica, term: number): PrepareAck {
    const { partition, journal, hasIntactLog, damaged, time } = replica
    const last = { number: journal.last, term: journal.lastTerm }
    const hasSavedRecords = hasDamagedJournal(replica) && this.#lastCopySaver.isSaved(replica)
    return { kind: 'prepareAck', partition, term, last, hasIntactLog, damaged, hasSavedRecords, time }
  }

  /**
   * Backs up this replica's records in a store checkpoint at the leader's request, then repeats its promise (strong.md,
   * rule 43). There is no reply until the checkpoint is durable, so the leader retries.
   */
  onSaveRecords(replica: Replica, from: MemberNumber, { term }: SaveRecords): void {
    if (term === replica.promisedTerm && hasDamagedJournal(replica) && this.#lastCopySaver.save(replica))
      this.#deps.send(replica, from, this.#prepareAck(replica, term))
  }

  /**
   * Returns whether the term may be promised now. Also stops granting leases for lower terms, so that no new lease can
   * delay the promise.
   */
  #mayPromise(replica: Replica, term: number, requester: MemberNumber, isSoleReplica: boolean): boolean {
    const { leases, now } = this.#deps
    if (term > Math.max(replica.requestedTerm, replica.promisedTerm)) {
      leases.stop(replica)
      replica.requestedTerm = term
      leases.bumpVersion()
    }
    // Term 1 has no earlier leader, so there is no lease to wait for.
    return (
      term === 1 ||
      term === replica.promisedTerm ||
      leases.mayPromise(replica, requester, isSoleReplica, now.monotonicMs)
    )
  }

  /**
   * Sends the new leader the entries after `prevIndex`. The journal cannot have changed since the promise: it was
   * fsynced then, and only this leader may append to it. If the journal has been damaged since, there is no reply, and
   * the leader times out and requests promises again.
   */
  onFetchEntries(replica: Replica, from: MemberNumber, { term, prevIndex, prevTerm }: FetchEntries): void {
    const { partition, journal, promisedTerm } = replica
    if (promisedTerm !== term || hasDamagedJournal(replica)) return
    const isInJournal = journal.termAt(prevIndex) === prevTerm
    if (!isInJournal && replica.damaged && !replica.laggingReplicas.includes(from))
      replica.laggingReplicas = [...replica.laggingReplicas, from]
    const entries = isInJournal ? journal.entriesAfter(prevIndex, this.#deps.config.messageBytes) : []
    const last = isInJournal ? journal.last : 0
    this.#deps.send(replica, from, { kind: 'fetchEntriesResponse', partition, term, prevIndex, entries, last })
  }

  // Collecting promises and fetching the best journal, at the new leader

  /**
   * Starts leading if the newest configuration names this node as leader, and the node has not promised that
   * configuration's term yet. If the node is already the serving leader of the preceding term, it simply continues.
   * Otherwise it starts leader recovery (strong.md, rules 9 to 11).
   */
  maybeStart(replica: Replica): void {
    const { self, config } = this.#deps
    const partitionConfig = replica.partitionConfig
    if (
      partitionConfig === undefined ||
      partitionConfig.leader !== self ||
      partitionConfig.term <= replica.promisedTerm
    )
      return
    const { leaderState } = replica
    if (leaderState !== undefined && isServing(replica, leaderState) && leaderState.term === partitionConfig.term - 1) {
      this.#data.promise(replica, partitionConfig.term, self)
      const next = new LeaderState(partitionConfig, config.retryMs, leaderState)
      try {
        this.#becomeLeader(replica, next)
      } catch (error) {
        // This node has promised the term and cannot start it twice. Step down: it can lead again only in a later term,
        // after a full leader recovery.
        this.#stepDown(replica)
        throw error
      }
      replica.leaderState = next
      return
    }
    const isSoleReplica = activeReplicas(replica.partitionConfigs, partitionConfig.term).every(
      (member) => member === self,
    )
    const isFirst = partitionConfig.term > replica.requestedTerm
    if (!this.#mayPromise(replica, partitionConfig.term, self, isSoleReplica)) {
      // This node must wait for the leases that it has granted to expire. Send the `Prepare` messages now, so that the
      // other replicas wait for their own leases at the same time.
      if (isFirst) this.#sendPrepares(replica, partitionConfig.term)
      return
    }
    this.#stepDown(replica)
    this.#data.promise(replica, partitionConfig.term, self)
    replica.leaderState = new LeaderState(partitionConfig, config.retryMs)
    replica.leaderState.promises.set(self, this.#prepareAck(replica, partitionConfig.term))
    this.#chooseJournal(replica, replica.leaderState)
  }

  /** Requests promises again if the recovery has timed out. Call it periodically until the node leads. */
  retry(replica: Replica, leaderState: LeaderState): void {
    const { term, source, requestedAtMs, fetchTimeoutMs } = leaderState
    const { now, config } = this.#deps
    const pauseMs = config.retryMs * Math.min(Math.max(leaderState.prepareAttempts - 2, 1), prepareBackoffFactorMax)
    if (now.monotonicMs - requestedAtMs < (source === undefined ? pauseMs : fetchTimeoutMs)) return
    leaderState.prepareAttempts++
    leaderState.requestedAtMs = now.monotonicMs
    if (source !== undefined) {
      leaderState.fetchTimeoutMs *= 2
      // The replica whose journal is being fetched does not respond. Drop its promise, because a majority of the other
      // replicas may be enough.
      leaderState.promises.delete(source.from)
      leaderState.source = undefined
    }
    this.#chooseJournal(replica, leaderState)
    this.#sendPrepares(replica, term)
  }

  #sendPrepares(replica: Replica, term: number): void {
    const { partition, partitionConfigs } = replica
    for (const member of activeReplicas(partitionConfigs, term))
      if (member !== this.#deps.self) this.#deps.send(replica, member, { kind: 'prepare', partition, term })
  }

  onPrepareAck(replica: Replica, from: MemberNumber, ack: PrepareAck): void {
    const { leaderState } = replica
    if (leaderState === undefined || leaderState.term !== ack.term) return
    leaderState.promises.set(from, ack)
    if (!leaderState.isLeading && leaderState.source === undefined) this.#chooseJournal(replica, leaderState)
  }

  /**
   * Once enough replicas have promised, adopts the best of their journals: the one with the highest last term, then the
   * longest (strong.md, rules 13, 14 and 30). Damaged journals are considered only if too few replicas have intact
   * logs.
   */
  #chooseJournal(replica: Replica, leaderState: LeaderState): void {
    const { promises, term } = leaderState
    const { self, sink } = this.#deps
    const isCertain = hasIntactQuorum(replica, leaderState)
    if (!isCertain && !this.#haveAllPromised(replica, leaderState)) return
    const [from, best] = bestOf([...promises].filter(([, ack]) => !(isCertain && hasDamagedJournal(ack))))
    if (replica.partial || (from !== self && (replica.damaged || hasDamagedJournal(best)))) {
      leaderState.prepareAttempts = 0
      sink.unfit(replica.partition, term, from)
      return
    }
    if (!isCertain && this.#awaitsSavedRecords(replica, leaderState)) return
    const { damaged } = replica
    if (damaged && !this.#leadsWithDamage(replica, leaderState, isCertain)) return
    leaderState.hasAdoptedDamage ||= damaged
    leaderState.prepareAttempts = 0
    leaderState.source = { from, isCertain, after: replica.commit }
    if (from === self) this.#finishRecovery(replica, leaderState)
    else this.#fetch(replica, leaderState)
  }

  /**
   * Asks each replica with a damaged journal to back up its records in a store checkpoint, and returns whether any has
   * yet to do so (strong.md, rule 43). Those records may have writes that the chosen journal is missing, and this
   * leader's first append would erase them.
   */
  #awaitsSavedRecords(replica: Replica, { promises, term }: LeaderState): boolean {
    const { self } = this.#deps
    const awaited = [...promises].filter(
      ([member, each]) => member !== self && hasDamagedJournal(each) && !each.hasSavedRecords,
    )
    for (const [member] of awaited)
      this.#deps.send(replica, member, { kind: 'saveRecords', partition: replica.partition, term })
    return awaited.length > 0
  }

  /**
   * Called if this node has the best journal but damaged records. If possible, it proposes a replica with intact
   * records as leader instead (strong.md, rule 29). Returns true if this node starts leading now, with its damaged
   * records.
   */
  #leadsWithDamage(replica: Replica, leaderState: LeaderState, isCertain: boolean): boolean {
    const { partition, hasIntactLog, laggingReplicas, storeLsn } = replica
    const { sink } = this.#deps
    const intact = [...leaderState.promises].filter(
      ([member, { damaged, last }]) => !damaged && last.number > 0 && !laggingReplicas.includes(member),
    )
    if (hasIntactLog && intact.length > 0) {
      sink.unfit(partition, leaderState.term, bestOf(intact)[0])
      return false
    }
    if (!this.#haveAllPromised(replica, leaderState)) return false
    // Report the loss of records now, rather than when the term's first entry commits. Another leader could take over
    // before that commit, and the loss would then never be reported.
    if (isCertain && storeLsn === 0 && !isHealing(this.#deps.store)) sink.hasLost(partition, 'damaged')
    return this.#data.adoptDamagedRecords(replica, leaderState.term)
  }

  /**
   * Whether every replica that may have an acknowledged write has promised, except those whose data is permanently
   * lost. A majority of each active configuration must also have promised, so that no earlier leader can continue.
   */
  #haveAllPromised({ partitionConfigs }: Replica, { promises, term }: LeaderState): boolean {
    const { isGone } = this.#deps
    return activeConfigs(partitionConfigs, term).every(
      ({ owners }) =>
        owners.every((member) => promises.has(member) || isGone(member)) &&
        owners.filter((member) => promises.has(member)).length >= majorityOf(owners),
    )
  }

  #fetch(replica: Replica, { term, source }: LeaderState): void {
    const { partition, journal } = replica
    const { from, after } = source!
    this.#deps.send(replica, from, {
      kind: 'fetchEntries',
      partition,
      term,
      prevIndex: after,
      prevTerm: journal.termAt(after)!,
    })
  }

  onFetchEntriesResponse(
    replica: Replica,
    from: MemberNumber,
    { term, prevIndex, entries, last }: FetchEntriesResponse,
  ): void {
    const { leaderState, journal } = replica
    if (leaderState === undefined || leaderState.isLeading || leaderState.term !== term) return
    const { source } = leaderState
    if (source === undefined || source.from !== from || prevIndex !== source.after) return
    const isPossible = last >= prevIndex + entries.length && hasOrderedTerms(journal.termAt(prevIndex)!, entries, term)
    if (last > 0 && !isPossible) return
    leaderState.requestedAtMs = this.#deps.now.monotonicMs
    if (last === 0) {
      leaderState.source = undefined
      this.#deps.sink.unfit(replica.partition, term, from)
      return
    }
    this.#data.appendEntries(replica, prevIndex, entries)
    source.after = prevIndex + entries.length
    if (source.after < last) this.#fetch(replica, leaderState)
    else {
      if (journal.last > last) this.#data.truncateAfter(replica, last)
      this.#finishRecovery(replica, leaderState)
    }
  }

  #finishRecovery(replica: Replica, leaderState: LeaderState): void {
    const { journal } = replica
    const { isCertain } = leaderState.source!
    if (!isCertain) leaderState.lostAfter = journal.last
    // A replica that may have lost entries does not know their times. Its promise instead reports an upper bound on
    // them, which lies in the future. Use that bound only if the recovered journal may be missing entries too.
    const times = [...leaderState.promises.values()]
      .filter(({ hasIntactLog }) => hasIntactLog || !isCertain)
      .map(({ time }) => time)
    const own =
      replica.hasIntactLog || !isCertain ? replica.time : (journal.entry(journal.last)?.time ?? replica.appliedTime)
    replica.time = Math.max(own, ...times)
    leaderState.source = undefined
    this.#becomeLeader(replica, leaderState)
  }
}

/**
 * Whether the leader may run commands. A new leader serves once its first entry is committed, and a leader that
 * continues from the previous term serves without a pause.
 */
export function isServing({ commit, needsRepair }: Replica, leaderState: LeaderState): boolean {
  return (
    leaderState.isLeading &&
    !leaderState.isResigning &&
    !needsRepair &&
    (leaderState.continuesPreviousTerm || commit >= leaderState.termStartIndex)
  )
}

/**
 * Whether the promises prove that no earlier leader can continue, and that some replica that has promised has every
 * acknowledged write. For that, every majority of every active configuration must include a replica that has promised
 * and has lost no entries.
 */
function hasIntactQuorum({ partitionConfigs }: Replica, { promises, term, partitionConfig }: LeaderState): boolean {
  const promisedMembers = partitionConfig.owners.filter((member) => promises.has(member))
  if (promisedMembers.length < majorityOf(partitionConfig.owners)) return false
  return activeConfigs(partitionConfigs, term).every(
    ({ owners }) => owners.filter((member) => !promises.get(member)?.hasIntactLog).length < majorityOf(owners),
  )
}

/** Returns the promise with the best journal. A tie goes to the first promise, which is this node's own. */
const bestOf = (promises: readonly (readonly [MemberNumber, PrepareAck])[]) =>
  promises.reduce((a, b) => (isBetter(b[1], a[1]) ? b : a))

/**
 * Whether journal `a` is better than `b`: by rank, then last term, then length. Between equal journals, intact records
 * win.
 */
const isBetter = (a: PrepareAck, b: PrepareAck) =>
  (rankOf(a) - rankOf(b) || a.last.term - b.last.term || a.last.number - b.last.number || +b.damaged - +a.damaged) > 0

/** Ranks an empty journal lowest, then a damaged one, then any other. */
const rankOf = (ack: PrepareAck) => (hasDamagedJournal(ack) ? 1 : ack.last.number === 0 ? 0 : 2)
