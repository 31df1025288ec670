import type { MemberNumber } from '../../port/identity.js'
import { majorityOf, ownersSinceSettled, rowsSinceSettled } from '../../port/row.js'
import { isHealing } from './healing.js'
import { LeaderState } from './leader-state.js'
import { lacksEntries, type Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { RecordKeeper } from './record-keeper.js'
import type { Ask, Fetch, Fetched, Keep, Promised } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

/**
 * The pause between two requests for promises grows to so many times `retryMs`. Otherwise a node without a majority would
 * send twenty messages a second to each owner of each partition.
 */
const askPatienceMax = 10

/** Leader recovery: the leader of a new row collects promises and takes over the best journal. The other owners answer it. */
export class LeaderRecovery {
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #keeper: RecordKeeper
  readonly #leave: (owner: Owner) => void
  /** The new leader may serve once its first entry is committed. */
  readonly #lead: (owner: Owner, leaderState: LeaderState) => void

  constructor(
    parts: StrongParts,
    data: OwnerData,
    keeper: RecordKeeper,
    leave: (owner: Owner) => void,
    lead: (owner: Owner, leaderState: LeaderState) => void,
  ) {
    this.#parts = parts
    this.#data = data
    this.#keeper = keeper
    this.#leave = leave
    this.#lead = lead
  }

  // Other owners

  /** Rules 11 and 12. */
  onAsk(owner: Owner, from: MemberNumber, { term }: Ask): void {
    if (term < owner.promised) return
    if (!this.#isAsked(owner, term, from, false)) return
    this.#data.promise(owner, term, from)
    if (from !== this.#parts.self) this.#leave(owner)
    this.#parts.send(owner, from, this.#promised(owner, term))
  }

  #promised(owner: Owner, term: number): Promised {
    const { partition, journal, whole, damaged, time } = owner
    const last = { number: journal.last, term: journal.lastTerm }
    const kept = this.#keeper.isOn && lacksEntries(owner) && this.#keeper.isKept(owner)
    return { kind: 'promised', partition, term, last, whole, damaged, kept, time }
  }

  /** Rule 43. While the checkpoint is not durable there is no answer, and the leader asks again. */
  onKeep(owner: Owner, from: MemberNumber, { term }: Keep): void {
    if (this.#keeper.isOn && term === owner.promised && lacksEntries(owner) && this.#keeper.keep(owner))
      this.#parts.send(owner, from, this.#promised(owner, term))
  }

  /** Whether the term may be promised now. If not, at least no new lease delays it. */
  #isAsked(owner: Owner, term: number, asker: MemberNumber, isAlone: boolean): boolean {
    const { leases, now } = this.#parts
    if (term > Math.max(owner.asked, owner.promised)) {
      leases.stop(owner)
      owner.asked = term
      leases.changed()
    }
    // Nobody has led before the first term.
    return term === 1 || term === owner.promised || leases.mayPromise(owner, asker, isAlone, now.monotonicMs)
  }

  /**
   * The journal does not change: it was synced with the promise, and only this leader may add to it. If it has been
   * damaged since, the leader asks again when it gets no answer.
   */
  onFetch(owner: Owner, from: MemberNumber, { term, after, afterTerm }: Fetch): void {
    const { partition, journal, promised } = owner
    if (promised !== term || lacksEntries(owner)) return
    const isKept = journal.termAt(after) === afterTerm
    if (!isKept && owner.damaged && !owner.outdated.includes(from)) owner.outdated = [...owner.outdated, from]
    const entries = isKept ? journal.after(after, this.#parts.config.messageBytes) : []
    const last = isKept ? journal.last : 0
    this.#parts.send(owner, from, { kind: 'fetched', partition, term, after, entries, last })
  }

  // The new leader

  /** Rules 9 to 11: begins to lead the newest row if it names this node, and this node has not promised its term yet. */
  takeUp(owner: Owner): void {
    const { self, config } = this.#parts
    const row = owner.row
    if (row === undefined || row.leader !== self || row.term <= owner.promised) return
    const { leaderState } = owner
    if (leaderState !== undefined && serves(owner, leaderState) && leaderState.term === row.term - 1) {
      this.#data.promise(owner, row.term, self)
      const next = new LeaderState(row, config.retryMs, leaderState)
      try {
        this.#lead(owner, next)
      } catch (error) {
        // It needs another term, in which it begins like any other leader.
        this.#leave(owner)
        throw error
      }
      owner.leaderState = next
      return
    }
    const isAlone = ownersSinceSettled(owner.rows, row.term).every((member) => member === self)
    const isFirst = row.term > owner.asked
    if (!this.#isAsked(owner, row.term, self, isAlone)) {
      // The leases of the others run out at the same time.
      if (isFirst) this.#askOthers(owner, row.term)
      return
    }
    this.#leave(owner)
    this.#data.promise(owner, row.term, self)
    owner.leaderState = new LeaderState(row, config.retryMs)
    owner.leaderState.promises.set(self, this.#promised(owner, row.term))
    this.#choose(owner, owner.leaderState)
  }

  /** Call it now and then: asks again. */
  goOn(owner: Owner, leaderState: LeaderState): void {
    const { term, source, askedAtMs, patienceMs } = leaderState
    const { now, config } = this.#parts
    const pauseMs = config.retryMs * Math.min(Math.max(leaderState.asks - 2, 1), askPatienceMax)
    if (now.monotonicMs - askedAtMs < (source === undefined ? pauseMs : patienceMs)) return
    leaderState.asks++
    leaderState.askedAtMs = now.monotonicMs
    if (source !== undefined) {
      leaderState.patienceMs *= 2
      // It does not answer: a majority of others may do.
      leaderState.promises.delete(source.from)
      leaderState.source = undefined
    }
    this.#choose(owner, leaderState)
    this.#askOthers(owner, term)
  }

  #askOthers(owner: Owner, term: number): void {
    const { partition, rows } = owner
    for (const member of ownersSinceSettled(rows, term))
      if (member !== this.#parts.self) this.#parts.send(owner, member, { kind: 'ask', partition, term })
  }

  onPromised(owner: Owner, from: MemberNumber, promised: Promised): void {
    const { leaderState } = owner
    if (leaderState === undefined || leaderState.term !== promised.term) return
    leaderState.promises.set(from, promised)
    if (!leaderState.leads && leaderState.source === undefined) this.#choose(owner, leaderState)
  }

  /** Rules 13, 14 and 30: of the journals that count, takes the one with the highest last term, then the longest. */
  #choose(owner: Owner, leaderState: LeaderState): void {
    const { promises, term } = leaderState
    const { self, sink } = this.#parts
    const isCertain = hasEverything(owner, leaderState)
    if (!isCertain && !this.#hasAskedAll(owner, leaderState)) return
    const [from, best] = bestOf([...promises].filter(([, promised]) => !(isCertain && lacksEntries(promised))))
    if (owner.partial || (from !== self && (owner.damaged || lacksEntries(best)))) {
      leaderState.asks = 0
      sink.unfit(owner.partition, term, from)
      return
    }
    if (!isCertain && this.#awaitsKeep(owner, leaderState)) return
    const { damaged } = owner
    if (damaged && !this.#keepsDamage(owner, leaderState, isCertain)) return
    leaderState.hasKeptDamage ||= damaged
    leaderState.asks = 0
    leaderState.source = { from, isCertain, after: owner.commit }
    if (from === self) this.#finishRecovery(owner, leaderState)
    else this.#fetch(owner, leaderState)
  }

  /**
   * Rule 43: the chosen journal may lack writes that the records of an owner with a damaged journal have. This leader's
   * first append makes such an owner erase them, so it must save them before.
   */
  #awaitsKeep(owner: Owner, { promises, term }: LeaderState): boolean {
    if (!this.#keeper.isOn) return false
    const { self } = this.#parts
    const awaited = [...promises].filter(([member, each]) => member !== self && lacksEntries(each) && !each.kept)
    for (const [member] of awaited) this.#parts.send(owner, member, { kind: 'keep', partition: owner.partition, term })
    return awaited.length > 0
  }

  /** Rule 29: this node has the best journal, and damaged records. Returns whether it goes on with them now. */
  #keepsDamage(owner: Owner, leaderState: LeaderState, isCertain: boolean): boolean {
    const { partition, whole, outdated, storeLsn } = owner
    const { sink } = this.#parts
    const sound = [...leaderState.promises].filter(
      ([member, { damaged, last }]) => !damaged && last.number > 0 && !outdated.includes(member),
    )
    if (whole && sound.length > 0) {
      sink.unfit(partition, leaderState.term, bestOf(sound)[0])
      return false
    }
    if (!this.#hasAskedAll(owner, leaderState)) return false
    // Later leaders would not know of the loss, so it cannot wait for the first entry.
    if (isCertain && storeLsn === 0 && !isHealing(this.#parts.store)) sink.hasLost(partition, 'damaged')
    return this.#data.keepDamaged(owner, leaderState.term)
  }

  /**
   * Whether all owners that may have an acknowledged write have answered, but those that have lost everything. No earlier
   * leader can go on: a majority of each row has promised the new term.
   */
  #hasAskedAll({ rows }: Owner, { promises, term }: LeaderState): boolean {
    const { isGone } = this.#parts
    return rowsSinceSettled(rows, term).every(
      ({ owners }) =>
        owners.every((member) => promises.has(member) || isGone(member)) &&
        owners.filter((member) => promises.has(member)).length >= majorityOf(owners),
    )
  }

  #fetch(owner: Owner, { term, source }: LeaderState): void {
    const { partition, journal } = owner
    const { from, after } = source!
    this.#parts.send(owner, from, { kind: 'fetch', partition, term, after, afterTerm: journal.termAt(after)! })
  }

  onFetched(owner: Owner, from: MemberNumber, { term, after, entries, last }: Fetched): void {
    const { leaderState, journal } = owner
    if (leaderState === undefined || leaderState.leads || leaderState.term !== term) return
    const { source } = leaderState
    if (source === undefined || source.from !== from || after !== source.after) return
    leaderState.askedAtMs = this.#parts.now.monotonicMs
    if (last === 0) {
      leaderState.source = undefined
      this.#parts.sink.unfit(owner.partition, term, from)
      return
    }
    this.#data.take(owner, after, entries)
    source.after = after + entries.length
    if (source.after < last) this.#fetch(owner, leaderState)
    else {
      if (journal.last > last) this.#data.cut(owner, last)
      this.#finishRecovery(owner, leaderState)
    }
  }

  #finishRecovery(owner: Owner, leaderState: LeaderState): void {
    const { journal } = owner
    const { isCertain } = leaderState.source!
    if (!isCertain) leaderState.lostAfter = journal.last
    // An owner that is not whole promises its reserved times. They lie ahead, and only matter if entries may be lost.
    const times = [...leaderState.promises.values()].filter(({ whole }) => whole || !isCertain).map(({ time }) => time)
    const own = owner.whole || !isCertain ? owner.time : (journal.entry(journal.last)?.time ?? owner.appliedTime)
    owner.time = Math.max(own, ...times)
    leaderState.source = undefined
    this.#lead(owner, leaderState)
  }
}

/** A new leader serves once its first entry is committed. One that goes on from the row before has no pause. */
export function serves({ commit, needsRepair }: Owner, leaderState: LeaderState): boolean {
  return (
    leaderState.leads && !leaderState.isResigning && !needsRepair && (leaderState.goesOn || commit >= leaderState.first)
  )
}

/**
 * Whether no earlier leader can go on, and some journal has every acknowledged write: in no row since the last settled one
 * do the owners that have not answered, or may have forgotten entries, make a majority.
 */
function hasEverything({ rows }: Owner, { promises, term, row }: LeaderState): boolean {
  const promised = row.owners.filter((member) => promises.has(member))
  if (promised.length < majorityOf(row.owners)) return false
  return rowsSinceSettled(rows, term).every(
    ({ owners }) => owners.filter((member) => !promises.get(member)?.whole).length < majorityOf(owners),
  )
}

/** Of equal ones the first: it is this node's own. */
const bestOf = (promises: readonly (readonly [MemberNumber, Promised])[]) =>
  promises.reduce((a, b) => (isBetter(b[1], a[1]) ? b : a))

/** Whether the journal of `a` has everything committed that the one of `b` has, and more; or the same, with sound records. */
const isBetter = (a: Promised, b: Promised) =>
  (rankOf(a) - rankOf(b) || a.last.term - b.last.term || a.last.number - b.last.number || +b.damaged - +a.damaged) > 0

/** A damaged journal is better than none. */
const rankOf = (promised: Promised) => (lacksEntries(promised) ? 1 : promised.last.number === 0 ? 0 : 2)
