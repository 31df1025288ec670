import type { MemberNumber } from '../../port/identity.js'
import type { Following } from './following.js'
import { isHealing } from './healing.js'
import type { Leading } from './leading.js'
import type { Office } from './office.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { Refusals } from './refusals.js'
import type { Release } from './strong-message.js'
import { judgingMs, type StrongParts } from './strong-parts.js'
import type { TakingOffice } from './taking-office.js'

/** Which partitions need work at the end of a turn, and that work. */
export class OwnerTurns {
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #leading: Leading
  readonly #following: Following
  readonly #takingOffice: TakingOffice
  readonly #refusals: Refusals
  /** Partitions with an input in this turn, but not those that were only read. */
  #touched: Owner[] = []
  /** Partitions that were read in this turn. */
  #read: Owner[] = []
  /** Partitions where something is under way. They are looked at now and then, also without an input. */
  readonly #open = new Set<Owner>()
  #lookedAtMs = Number.NEGATIVE_INFINITY
  /** At the last look. Answers may wait for it. */
  #syncedTicket = 0
  /** By follower: the time in the last heartbeat before a release. */
  readonly #toldMs = new Map<MemberNumber, number>()

  constructor(
    parts: StrongParts,
    data: OwnerData,
    leading: Leading,
    following: Following,
    takingOffice: TakingOffice,
    refusals: Refusals,
  ) {
    this.#parts = parts
    this.#data = data
    this.#leading = leading
    this.#following = following
    this.#takingOffice = takingOffice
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
    if (owner.row?.settled === true && owner.row.term === owner.office!.term) this.#setOpen(owner, false)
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

  look(syncedTicket: number): void {
    const { now, config } = this.#parts
    if (syncedTicket > this.#syncedTicket || now.monotonicMs - this.#lookedAtMs >= config.retryMs / 4) {
      this.#syncedTicket = syncedTicket
      this.#lookedAtMs = now.monotonicMs
      for (const owner of this.#open) if (now.monotonicMs >= owner.quietUntilMs) this.touch(owner)
    }
  }

  /** `isKept`: the log has the writes of this turn. Returns whether a leader waits until its own entries are on disk. */
  end(isKept: boolean, syncedTicket: number): boolean {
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
      needsSync ||= owner.office !== undefined && owner.termTicket > syncedTicket
    }
    for (const owner of read) {
      owner.isRead = false
      const { office } = owner
      if (office === undefined || office.reads.length === 0) continue
      if (isKept) this.#leading.answerReads(owner, office)
      if (office.reads.length === 0 && owner.waits.length === 0) continue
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
    if (owner.office?.isResigning === true && owner.waits.length === 0) this.leave(owner)
    this.#takingOffice.takeUp(owner)
    owner.quietUntilMs = 0
    const { office } = owner
    const row = owner.row
    if (office === undefined) {
      if (owner.waits.length > 0 || row?.leader === this.#parts.self) return true
      // The next piece of a snapshot, or the end of the eraser, has it looked at again.
      return owner.partial && owner.eraser === undefined && (owner.receipt === undefined || !!owner.receipt.complete)
    }
    if (!office.leads) {
      this.#takingOffice.goOn(owner, office)
      return true
    }
    try {
      this.#leading.advance(owner, office)
    } finally {
      // Also if the disk refuses what is committed.
      this.#leading.answerReads(owner, office)
    }
    let isLevel = true
    const followers = this.#leading.followersOf(owner, office)
    if (office.progress.length > followers.length) this.#leading.forgetOthers(office, followers)
    for (const member of followers)
      if (!this.#leading.replicate(owner, office, member, this.#refusals.refuses(member))) isLevel = false
    // If the row is later than the office, this node has yet to take it up.
    const isUnsettled = row !== undefined && !row.settled
    // Owners of earlier rows keep their records while the leader may need them for a repair.
    if (isUnsettled && row.term === office.term && owner.commit >= office.first && !owner.needsRepair)
      this.#parts.sink.settled(owner.partition, office.term)
    const isPending = owner.commit < owner.journal.last || owner.waits.length > 0 || office.reads.length > 0
    if (isPending || (isUnsettled && row.term > office.term)) return true
    if (isLevel && !isUnsettled) return false
    owner.quietUntilMs = this.#leading.repeatsAtMs(owner, office)
    return true
  }

  // Leaving office

  /** Rule 25: ends the leadership of this node, if it has any. */
  leave(owner: Owner): void {
    const { office } = owner
    owner.office = undefined
    owner.forgetFindings()
    if (office === undefined) return
    // They have those of entries that may never be committed.
    owner.locks = undefined
    this.#leading.leaveReads(owner, office)
    this.#leading.forgetOthers(office, [])
    if (office.leads) this.#release(owner, office)
  }

  #release(owner: Owner, office: Office): void {
    const release: Release = { kind: 'release', partition: owner.partition, term: office.term }
    const { leases, now } = this.#parts
    const judgedMs = judgingMs(this.#parts, now.wallMs)
    for (const member of this.#leading.followersOf(owner, office)) {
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
