import type { MemberNumber } from '../../port/identity.js'
import type { Following } from './following.js'
import { isHealing } from './healing.js'
import type { LeaderRecovery } from './leader-recovery.js'
import type { LeaderState } from './leader-state.js'
import type { Leading } from './leading.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { Refusals } from './refusals.js'
import type { Release } from './strong-message.js'
import { judgingMs, type StrongParts } from './strong-parts.js'

/** Which partitions need work at the end of a turn, and that work. */
export class OwnerTurns {
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #leading: Leading
  readonly #following: Following
  readonly #leaderRecovery: LeaderRecovery
  readonly #refusals: Refusals
  /** Partitions with an input in this turn, but not those that were only read. */
  #touched: Owner[] = []
  /** Partitions that were read in this turn. */
  #read: Owner[] = []
  /** Partitions where something is under way. They are looked at now and then, also without an input. */
  readonly #open = new Set<Owner>()
  #lookedAtMs = Number.NEGATIVE_INFINITY
  /** At the last look. Answers may wait for it. */
  #syncedLsn = 0
  /** By follower: the time in the last heartbeat before a release. */
  readonly #toldMs = new Map<MemberNumber, number>()

  constructor(
    parts: StrongParts,
    data: OwnerData,
    leading: Leading,
    following: Following,
    leaderRecovery: LeaderRecovery,
    refusals: Refusals,
  ) {
    this.#parts = parts
    this.#data = data
    this.#leading = leading
    this.#following = following
    this.#leaderRecovery = leaderRecovery
    this.#refusals = refusals
  }

  touch(owner: Owner): void {
    if (owner.isTouched) return
    owner.unpack()
    owner.isTouched = true
    this.#touched.push(owner)
  }

  /** All that is under way in the partition is in blocks, which touch it if anything goes wrong. */
  close(owner: Owner): void {
    if (owner.row?.settled === true && owner.row.term === owner.leaderState!.term) this.#setOpen(owner, false)
  }

  touchOpen(): void {
    for (const owner of this.#open) this.touch(owner)
  }

  noteRead(owner: Owner): void {
    if (owner.isRead) return
    owner.isRead = true
    this.#read.push(owner)
  }

  get hasInput(): boolean {
    return this.#touched.length > 0 || this.#read.length > 0
  }

  get looksAtMs(): number {
    return this.#open.size > 0 ? this.#lookedAtMs + this.#parts.config.retryMs / 4 : Number.POSITIVE_INFINITY
  }

  look(syncedLsn: number): void {
    const { now, config } = this.#parts
    if (syncedLsn > this.#syncedLsn || now.monotonicMs - this.#lookedAtMs >= config.retryMs / 4) {
      this.#syncedLsn = syncedLsn
      this.#lookedAtMs = now.monotonicMs
      for (const owner of this.#open) if (now.monotonicMs >= owner.quietUntilMs) this.touch(owner)
    }
  }

  /** `isKept`: the log has the writes of this turn. Returns whether a leader waits until its own entries are on disk. */
  end(isKept: boolean, syncedLsn: number): boolean {
    const touched = this.#touched
    this.#touched = []
    const read = this.#read
    this.#read = []
    let needsSync = false
    for (const owner of touched) {
      owner.isTouched = false
      this.#endWaits(owner)
      let isOpen = true
      try {
        if (isKept) isOpen = this.#endTurn(owner)
      } catch (error) {
        this.#refusals.refused(error)
      }
      this.#setOpen(owner, isOpen)
      needsSync ||= owner.leaderState !== undefined && owner.termLsn > syncedLsn
    }
    for (const owner of read) {
      owner.isRead = false
      const { leaderState } = owner
      if (leaderState === undefined || leaderState.reads.length === 0) continue
      if (isKept) this.#leading.answerReads(owner, leaderState)
      if (leaderState.reads.length === 0 && owner.waits.length === 0) continue
      owner.quietUntilMs = 0
      this.#setOpen(owner, true)
    }
    return needsSync
  }

  #setOpen(owner: Owner, isOpen: boolean): void {
    if (owner.isOpen === isOpen) return
    owner.isOpen = isOpen
    if (isOpen) this.#open.add(owner)
    else this.#open.delete(owner)
  }

  #endWaits(owner: Owner): void {
    const { waits } = owner
    if (waits.length === 0) return
    const { now, sink } = this.#parts
    for (let i = waits.length - 1; i >= 0; i--) {
      const { id, deadlineMs, wrote } = waits[i]!
      if (deadlineMs > now.monotonicMs) continue
      waits.splice(i, 1)
      sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
    }
  }

  /** Returns whether something is under way in the partition. */
  #endTurn(owner: Owner): boolean {
    this.#dropOthers(owner)
    if (owner.partial) this.#following.finish(owner)
    // The topology then names another leader.
    if (owner.leaderState?.isResigning === true && owner.waits.length === 0) this.leave(owner)
    this.#leaderRecovery.takeUp(owner)
    owner.quietUntilMs = 0
    const { leaderState } = owner
    const row = owner.row
    if (leaderState === undefined) {
      if (owner.waits.length > 0 || row?.leader === this.#parts.self) return true
      // The next piece of a snapshot, or the end of the eraser, has it looked at again.
      return owner.partial && owner.eraser === undefined && (owner.receipt === undefined || !!owner.receipt.complete)
    }
    if (!leaderState.leads) {
      this.#leaderRecovery.goOn(owner, leaderState)
      return true
    }
    try {
      this.#leading.advance(owner, leaderState)
    } finally {
      // Also if the disk refuses what is committed.
      this.#leading.answerReads(owner, leaderState)
    }
    let isLevel = true
    const followers = this.#leading.followersOf(owner, leaderState)
    if (leaderState.progress.length > followers.length) this.#leading.forgetOthers(leaderState, followers)
    for (const member of followers)
      if (!this.#leading.replicate(owner, leaderState, member, this.#refusals.refuses(member))) isLevel = false
    // If the row is later than the leader state, this node has yet to take the row up.
    const isUnsettled = row !== undefined && !row.settled
    // Owners of earlier rows keep their records while the leader may need them for a repair.
    if (isUnsettled && row.term === leaderState.term && owner.commit >= leaderState.first && !owner.needsRepair)
      this.#parts.sink.settled(owner.partition, leaderState.term)
    const isPending = owner.commit < owner.journal.last || owner.waits.length > 0 || leaderState.reads.length > 0
    if (isPending || (isUnsettled && row.term > leaderState.term)) return true
    if (isLevel && !isUnsettled) return false
    owner.quietUntilMs = this.#leading.repeatsAtMs(owner, leaderState)
    return true
  }

  // Stepping down

  /** Rule 25: ends the leadership of this node, if it has any. */
  leave(owner: Owner): void {
    const { leaderState } = owner
    owner.leaderState = undefined
    owner.forgetFindings()
    if (leaderState === undefined) return
    // They have those of entries that may never be committed.
    owner.locks = undefined
    this.#leading.leaveReads(owner, leaderState)
    this.#leading.forgetOthers(leaderState, [])
    if (leaderState.leads) this.#release(owner, leaderState)
  }

  #release(owner: Owner, leaderState: LeaderState): void {
    const release: Release = { kind: 'release', partition: owner.partition, term: leaderState.term }
    const { leases, now } = this.#parts
    const judgedMs = judgingMs(this.#parts, now.wallMs)
    for (const member of this.#leading.followersOf(owner, leaderState)) {
      // The next leader must know up to which time records have expired here.
      if (this.#toldMs.get(member) !== judgedMs) this.#parts.sendToNode(member, leases.beat(member, now, judgedMs))
      this.#toldMs.set(member, judgedMs)
      this.#parts.send(owner, member, release)
    }
  }

  /** Rule 8: gives up what this node neither owns nor learns any more. The promise stays. */
  #dropOthers(owner: Owner): void {
    // A store that heals may soon tell that few keys need erasing.
    if (owner.isOwner || isHealing(this.#parts.store)) return
    const { row, learners, promised, journal } = owner
    const isDropped = journal.last === 0 && !owner.damaged && owner.whole
    if (row === undefined || !row.settled || row.term < promised || isDropped) return
    const { term, leader } = row
    if (learners.includes(this.#parts.self)) return
    this.leave(owner)
    this.#data.promise(owner, term, leader)
    this.#following.giveUp(owner)
    this.#data.markWhole(owner, true)
  }
}
