import type { MemberNumber } from '../../port/identity.js'
import { activeConfigs, activeReplicas, majorityOf } from '../../port/partition-config.js'
import { isHealing } from './healing.js'
import type { LastCopySaver } from './last-copy-saver.js'
import { LeaderState } from './leader-state.js'
import { hasDamagedJournal, type Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'
import type { FetchEntries, FetchEntriesResponse, Prepare, PrepareAck, SaveRecords } from './strong-message.js'

/**
 * The pause between two requests for promises grows to so many times `retryMs`. Otherwise a node without a majority would
 * send twenty messages a second to each owner of each partition.
 */
const prepareBackoffFactorMax = 10

/** Leader recovery: the leader of a new row collects promises and takes over the best journal. The other owners answer it. */
export class LeaderRecovery {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #lastCopySaver: LastCopySaver
  readonly #stepDown: (replica: Replica) => void
  /** The new leader may serve once its first entry is committed. */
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

  // Other owners

  /** Rules 11 and 12. */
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
    const hasSavedRecords =
      this.#lastCopySaver.isEnabled && hasDamagedJournal(replica) && this.#lastCopySaver.isSaved(replica)
    return { kind: 'prepareAck', partition, term, last, hasIntactLog, damaged, hasSavedRecords, time }
  }

  /** Rule 43. While the checkpoint is not durable there is no answer, and the leader asks again. */
  onSaveRecords(replica: Replica, from: MemberNumber, { term }: SaveRecords): void {
    if (
      this.#lastCopySaver.isEnabled &&
      term === replica.promisedTerm &&
      hasDamagedJournal(replica) &&
      this.#lastCopySaver.save(replica)
    )
      this.#deps.send(replica, from, this.#prepareAck(replica, term))
  }

  /** Whether the term may be promised now. If not, at least no new lease delays it. */
  #mayPromise(replica: Replica, term: number, requester: MemberNumber, isSoleReplica: boolean): boolean {
    const { leases, now } = this.#deps
    if (term > Math.max(replica.requestedTerm, replica.promisedTerm)) {
      leases.stop(replica)
      replica.requestedTerm = term
      leases.bumpVersion()
    }
    // Nobody has led before the first term.
    return (
      term === 1 ||
      term === replica.promisedTerm ||
      leases.mayPromise(replica, requester, isSoleReplica, now.monotonicMs)
    )
  }

  /**
   * The journal does not change: it was synced with the promise, and only this leader may add to it. If it has been
   * damaged since, the leader asks again when it gets no answer.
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

  // The new leader

  /** Rules 9 to 11: begins to lead the newest row if it names this node, and this node has not promised its term yet. */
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
        // It needs another term, in which it begins like any other leader.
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
      // The leases of the others run out at the same time.
      if (isFirst) this.#sendPrepares(replica, partitionConfig.term)
      return
    }
    this.#stepDown(replica)
    this.#data.promise(replica, partitionConfig.term, self)
    replica.leaderState = new LeaderState(partitionConfig, config.retryMs)
    replica.leaderState.promises.set(self, this.#prepareAck(replica, partitionConfig.term))
    this.#chooseJournal(replica, replica.leaderState)
  }

  /** Call it now and then: asks again. */
  retry(replica: Replica, leaderState: LeaderState): void {
    const { term, source, requestedAtMs, fetchTimeoutMs } = leaderState
    const { now, config } = this.#deps
    const pauseMs = config.retryMs * Math.min(Math.max(leaderState.prepareAttempts - 2, 1), prepareBackoffFactorMax)
    if (now.monotonicMs - requestedAtMs < (source === undefined ? pauseMs : fetchTimeoutMs)) return
    leaderState.prepareAttempts++
    leaderState.requestedAtMs = now.monotonicMs
    if (source !== undefined) {
      leaderState.fetchTimeoutMs *= 2
      // It does not answer: a majority of others may do.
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

  /** Rules 13, 14 and 30: of the journals that count, takes the one with the highest last term, then the longest. */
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
   * Rule 43: the chosen journal may lack writes that the records of an owner with a damaged journal have. This leader's
   * first append makes such an owner erase them, so it must save them before.
   */
  #awaitsSavedRecords(replica: Replica, { promises, term }: LeaderState): boolean {
    if (!this.#lastCopySaver.isEnabled) return false
    const { self } = this.#deps
    const awaited = [...promises].filter(
      ([member, each]) => member !== self && hasDamagedJournal(each) && !each.hasSavedRecords,
    )
    for (const [member] of awaited)
      this.#deps.send(replica, member, { kind: 'saveRecords', partition: replica.partition, term })
    return awaited.length > 0
  }

  /** Rule 29: this node has the best journal, and damaged records. Returns whether it goes on with them now. */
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
    // Later leaders would not know of the loss, so it cannot wait for the first entry.
    if (isCertain && storeLsn === 0 && !isHealing(this.#deps.store)) sink.hasLost(partition, 'damaged')
    return this.#data.adoptDamagedRecords(replica, leaderState.term)
  }

  /**
   * Whether all owners that may have an acknowledged write have answered, but those that have lost everything. No earlier
   * leader can go on: a majority of each row has promised the new term.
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
    // An owner that is not whole promises its reserved times. They lie ahead, and only matter if entries may be lost.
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

/** A new leader serves once its first entry is committed. One that goes on from the row before has no pause. */
export function isServing({ commit, needsRepair }: Replica, leaderState: LeaderState): boolean {
  return (
    leaderState.isLeading &&
    !leaderState.isResigning &&
    !needsRepair &&
    (leaderState.continuesPreviousTerm || commit >= leaderState.termStartIndex)
  )
}

/**
 * Whether no earlier leader can go on, and some journal has every acknowledged write: in no row since the last settled one
 * do the owners that have not answered, or may have forgotten entries, make a majority.
 */
function hasIntactQuorum({ partitionConfigs }: Replica, { promises, term, partitionConfig }: LeaderState): boolean {
  const promisedMembers = partitionConfig.owners.filter((member) => promises.has(member))
  if (promisedMembers.length < majorityOf(partitionConfig.owners)) return false
  return activeConfigs(partitionConfigs, term).every(
    ({ owners }) => owners.filter((member) => !promises.get(member)?.hasIntactLog).length < majorityOf(owners),
  )
}

/** Of equal ones the first: it is this node's own. */
const bestOf = (promises: readonly (readonly [MemberNumber, PrepareAck])[]) =>
  promises.reduce((a, b) => (isBetter(b[1], a[1]) ? b : a))

/** Whether the journal of `a` has everything committed that the one of `b` has, and more; or the same, with sound records. */
const isBetter = (a: PrepareAck, b: PrepareAck) =>
  (rankOf(a) - rankOf(b) || a.last.term - b.last.term || a.last.number - b.last.number || +b.damaged - +a.damaged) > 0

/** A damaged journal is better than none. */
const rankOf = (ack: PrepareAck) => (hasDamagedJournal(ack) ? 1 : ack.last.number === 0 ? 0 : 2)
