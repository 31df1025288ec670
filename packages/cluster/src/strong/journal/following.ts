import type { MemberNumber } from '../../port/identity.js'
import type { Entry, EntryId } from './entry.js'
import { noRanges } from './key-ranges.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import type { RecordKeeper } from './record-keeper.js'
import { type KeptKeys, type ResumePoint, samePoint } from './resume-point.js'
import { Eraser } from './store-pass.js'
import type { StorePasses } from './store-passes.js'
import type { Append, Piece } from './strong-message.js'
import type { StrongParts } from './strong-parts.js'

/** A snapshot that replaces the records of an owner. */
export interface Receipt {
  /** 0: an earlier process has begun it, or damage has left its records. */
  readonly leader: MemberNumber
  readonly snapshot: number
  /** The index of the next piece. */
  next: number
  /** All records are here. They are the owner's once the store has them on disk. */
  complete: (Pick<Piece, 'entries' | 'last' | 'time'> & { readonly end: EntryId; readonly ticket: number }) | undefined
}

/** What an owner, or a learner, does with the messages of a leader. */
export class Following {
  /**
   * The other nodes have gone on from an older state than this one, without knowing it. Their topology may have gone back
   * too, and given terms twice. So no journal of this node can be compared with theirs. `Healing` resets it.
   */
  isForked = false
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #pass: StorePasses
  readonly #keeper: RecordKeeper
  /** Ends the leadership of this node, if it has any. */
  readonly #leave: (owner: Owner) => void
  /** The partition is looked at when the turn ends. */
  readonly #touch: (owner: Owner) => void

  constructor(
    parts: StrongParts,
    data: OwnerData,
    pass: StorePasses,
    keeper: RecordKeeper,
    leave: (owner: Owner) => void,
    touch: (owner: Owner) => void,
  ) {
    this.#touch = touch
    this.#parts = parts
    this.#data = data
    this.#pass = pass
    this.#keeper = keeper
    this.#leave = leave
  }

  /** Rules 17 to 22. */
  onAppend(owner: Owner, from: MemberNumber, message: Append): void {
    const { term, before, beforeTerm, entries, commit, last, toBoot, partition } = message
    if (!this.#follow(owner, term, from)) return
    const { journal } = owner
    if (owner.commit >= owner.leaderCommit) owner.lagsSinceMs = this.#parts.now.monotonicMs
    owner.leaderCommit = commit
    // The message before this one may have been old.
    owner.wasLevel &&= this.#parts.leases.isKnownTo(from)
    if (!this.#compare(owner, before, beforeTerm, entries)) return
    // An earlier leader has left a snapshot unfinished, and this one sends all entries instead.
    const { receipt } = owner
    if (before === 0 && receipt !== undefined && receipt.leader !== from && !receipt.complete) this.erase(owner)
    // An answer without the resume point would bring all records.
    if (owner.eraser?.kept !== undefined) return
    // What was applied was committed, so the leader has it too.
    if (owner.partial || (before >= owner.commit && journal.termAt(before) !== beforeTerm)) {
      const { commit: applied, resume } = owner
      this.#parts.send(owner, from, { kind: 'lacks', partition, term, before, applied, resume })
      return
    }
    const has = before + entries.length
    this.#data.take(owner, before, entries)
    this.#data.apply(owner, Math.min(commit, has))
    owner.wasLevel ||= has >= last
    if (!owner.whole && has >= last && toBoot === this.#parts.boot) this.#becomeWhole(owner, has)
    this.#acknowledge(owner, from, has)
  }

  /** Rule 26: the owner has all that the leader had, up to the entry `has`. */
  #becomeWhole(owner: Owner, has: number): void {
    const { acknowledged, journal, appliedTime } = owner
    // Without a restart, the boot does not show that the message is newer than the loss.
    if (has < acknowledged) return
    // It may also have lost a time that it had noted. A heartbeat since its start has told a later one.
    const { leases, catalog } = this.#parts
    const mayHaveNoted = catalog !== undefined
    if (mayHaveNoted && !leases.isKnownTo(owner.leader)) return
    // Its reserved times stood for entries that it may have lost. They lie ahead, and would let records expire early.
    const time = journal.entry(journal.last)?.time ?? (appliedTime || owner.time)
    this.#data.save(owner, { whole: true, time: mayHaveNoted ? Math.max(time, leases.timeOf(owner.leader)) : time })
  }

  /**
   * Compares a message of the leader with what was applied here. Returns false if the message cannot be used now: none of
   * its entries is known any more, it is not known whether this node is an owner, or its records are not saved yet.
   *
   * With a difference this node begins anew. Rule 13 does not ask learners, so they may have what all owners have lost. After
   * a start, a learner does not know which of its entries the store has: it may be any. At an owner, a difference shows that
   * acknowledged writes are lost (rule 33).
   */
  #compare(owner: Owner, before: number, beforeTerm: number, entries: readonly Entry[]): boolean {
    const { journal, commit, appliedBefore, promised, row } = owner
    if (owner.damaged) {
      this.#giveUpDamaged(owner)
      return true
    }
    const end = before + entries.length
    for (let number = before; number <= Math.min(Math.max(commit, appliedBefore), end); number++) {
      const term = number === before ? beforeTerm : entries[number - before - 1]!.term
      // Of entries before the base it is only known that their terms are not higher.
      if (number < journal.base ? term <= journal.termAt(journal.base)! : (journal.termAt(number) ?? term) === term)
        continue
      if (number > commit && (row === undefined || row.term < promised)) return false
      if (number <= commit || this.#data.wasApplied(owner, number)) {
        // Rule 43: this node may have the last copy of the write.
        if (!this.#keeper.keep(owner)) return false
        if (owner.isOwner || row === undefined) this.#noteOverwritten(owner)
      } else if (owner.isOwner) break // It only has to cut its journal.
      this.#data.markWhole(owner, false)
      this.giveUp(owner)
      return true
    }
    return end >= journal.base
  }

  /** Rule 33. */
  #noteOverwritten({ partition, asked, promised }: Owner): void {
    this.#parts.sink.hasLost(partition, 'overwritten')
    // A leader that goes on after a loss asks all owners. This one did not know of any.
    if (asked < promised) this.isForked = true
  }

  /** False: the leader has been replaced. */
  #follow(owner: Owner, term: number, leader: MemberNumber): boolean {
    if (term < owner.promised || leader === this.#parts.self) return false
    owner.forgetFindings()
    if (term > owner.promised) {
      this.#leave(owner)
      this.#data.promise(owner, term, leader)
    } else if (owner.leader !== leader) {
      // After a start, this node does not know it.
      owner.leader = leader
      this.#parts.leases.changed()
    }
    return true
  }

  #acknowledge(owner: Owner, to: MemberNumber, has: number): void {
    const { partition, promised, commit, termLsn } = owner
    const { config, storage } = this.#parts
    if (has > owner.acknowledged) owner.acknowledged = has
    const lsn = config.durability === 'machine' ? storage.lsn : termLsn
    this.#parts.send(owner, to, { kind: 'appended', partition, term: promised, has, applied: commit }, lsn)
  }

  // Snapshots

  giveUp(owner: Owner): void {
    const isEmpty = owner.journal.last === 0 && !owner.partial && !owner.damaged
    // Without entries, it has only records that the damage has brought back.
    const kept = owner.journal.last === 0 ? owner.soundKeys : undefined
    this.#data.giveUp(owner)
    if (isEmpty) return
    this.erase(owner, kept)
    if (kept !== undefined || !owner.needsRepair) return
    this.#data.save(owner, { damagedRanges: noRanges })
    owner.unrepaired = noRanges
  }

  /** Rules 31 and 38: once the other keys are erased, sound records are the same as a part of a snapshot. */
  #giveUpDamaged(owner: Owner): void {
    const { soundKeys, commit, appliedBefore, journal } = owner
    if (soundKeys === undefined || commit === 0) {
      this.giveUp(owner)
      return
    }
    const number = Math.max(appliedBefore, commit)
    const resume = { ...soundKeys, added: commit, newest: { number, term: journal.termAt(number)! } }
    this.#data.giveUp(owner)
    this.erase(owner, soundKeys, resume)
    owner.receipt = { leader: 0, snapshot: 0, next: 0, complete: undefined }
  }

  /** Removes what the store has of the partition, but for the `kept` keys. Then it notes `resume`. */
  erase(owner: Owner, kept?: KeptKeys, resume?: ResumePoint): void {
    const { store } = this.#parts
    this.#data.setResume(owner, undefined)
    owner.receipt = undefined
    if (owner.eraser !== undefined) this.#pass.leave(owner.eraser)
    const ended = (): void => {
      owner.eraser = undefined
      owner.storeLsn = store.ticket
      this.#touch(owner)
      store.sync()
      this.#data.setResume(owner, resume)
    }
    owner.eraser = new Eraser(owner.partition, store, ended, kept)
    // Only the leader knows whether a quorum waits for this owner.
    owner.eraser.isUrgent = () => owner.isOwner
    this.#pass.join(owner.eraser)
  }

  /** Rule 27. */
  onPiece(owner: Owner, from: MemberNumber, piece: Piece): void {
    if (!this.#follow(owner, piece.term, from)) return
    const { number, term } = piece.from
    if (!owner.partial) {
      if (!this.#compare(owner, number, term, [])) return
      if (!owner.partial && (number <= owner.commit || owner.journal.termAt(number) === term)) {
        // It may have acknowledged later entries.
        this.#acknowledge(owner, from, number)
        return
      }
      this.giveUp(owner)
    }
    if (owner.eraser !== undefined) return
    const { receipt, resume } = owner
    if (receipt?.leader === from && receipt.snapshot === piece.snapshot) this.#take(owner, receipt, piece)
    else if (piece.index > 0) return
    else if (receipt !== undefined && (receipt.complete || !resume || !piece.resume)) this.erase(owner)
    // Otherwise the leader gets no answer, and soon asks what this node has.
    else if (samePoint(resume, piece.resume)) {
      owner.receipt = { leader: from, snapshot: piece.snapshot, next: 0, complete: undefined }
      this.#take(owner, owner.receipt, piece)
    }
  }

  #take(owner: Owner, receipt: Receipt, piece: Piece): void {
    const { index, resume, writes, end, entries, last, time, term, snapshot } = piece
    const { store } = this.#parts
    if (index === receipt.next) {
      this.#data.setResume(owner, resume)
      store.restore(writes)
      receipt.next++
      if (end !== undefined) {
        receipt.complete = { end, entries, last, time, ticket: store.ticket }
        store.sync()
      }
    }
    // The last piece has arrived, but is not taken until `finish` says so. If that answer is lost, the piece comes again.
    const next = receipt.complete === undefined ? receipt.next : receipt.next - 1
    const { partition } = owner
    this.#parts.send(owner, receipt.leader, { kind: 'taken', partition, term, snapshot, next })
  }

  /** Call it at the end of each turn: notes what the store has on disk now. */
  finish(owner: Owner): void {
    const { receipt, storeLsn } = owner
    const { durableTicket: durableLsn } = this.#parts.store
    if (receipt === undefined) {
      if (!owner.partial || owner.eraser !== undefined || durableLsn < storeLsn) return
      this.#data.save(owner, { partial: false })
    } else if (receipt.complete === undefined) {
      // This node is to lead, and no earlier row is left: the sender was given up.
      if (owner.leaderState !== undefined && !owner.rows[0]!.settled) this.erase(owner)
    } else if (durableLsn >= receipt.complete.ticket) {
      const { leader, complete } = receipt
      const { end, entries, last, time } = complete
      owner.time = Math.max(owner.time, time)
      this.#data.complete(owner, end, entries)
      owner.receipt = undefined
      if (end.number === last) owner.appliedTime = time
      owner.wasLevel ||= end.number === last
      if (owner.leader === leader) this.#acknowledge(owner, leader, end.number)
    }
  }
}
