import type { MemberNumber } from '../../port/identity.js'
import type { Entry, EntryId } from './entry.js'
import { noRanges } from './key-ranges.js'
import type { LastCopySaver } from './last-copy-saver.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { type ResumePoint, type RetainedKeys, sameResumePoint } from './resume-point.js'
import { RangeDeleter } from './store-pass.js'
import type { StorePasses } from './store-passes.js'
import type { StrongDeps } from './strong-deps.js'
import type { Append, SnapshotChunk } from './strong-message.js'

/** A snapshot that replaces the records of an owner. */
export interface IncomingSnapshot {
  /** 0: an earlier process has begun it, or damage has left its records. */
  readonly leader: MemberNumber
  readonly snapshot: number
  /** The index of the next piece. */
  nextChunk: number
  /** All records are here. They are the owner's once the store has them on disk. */
  complete:
    | (Pick<SnapshotChunk, 'entries' | 'last' | 'time'> & { readonly end: EntryId; readonly lsn: number })
    | undefined
}

/** What an owner, or a learner, does with the messages of a leader. */
export class FollowerRole {
  /**
   * The other nodes have gone on from an older state than this one, without knowing it. Their topology may have gone back
   * too, and given terms twice. So no journal of this node can be compared with theirs. `Healing` resets it.
   */
  isForked = false
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #passes: StorePasses
  readonly #lastCopySaver: LastCopySaver
  /** Ends the leadership of this node, if it has any. */
  readonly #stepDown: (replica: Replica) => void
  /** The partition is looked at when the turn ends. */
  readonly #markDirty: (replica: Replica) => void

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    passes: StorePasses,
    lastCopySaver: LastCopySaver,
    stepDown: (replica: Replica) => void,
    markDirty: (replica: Replica) => void,
  ) {
    this.#markDirty = markDirty
    this.#deps = deps
    this.#data = data
    this.#passes = passes
    this.#lastCopySaver = lastCopySaver
    this.#stepDown = stepDown
  }

  /** Rules 17 to 22. */
  onAppend(replica: Replica, from: MemberNumber, message: Append): void {
    const { term, prevIndex, prevTerm, entries, commit, last, followerBoot, partition } = message
    if (!this.#acceptLeader(replica, term, from)) return
    const { journal } = replica
    if (replica.commit >= replica.leaderCommit) replica.laggingSinceMs = this.#deps.now.monotonicMs
    replica.leaderCommit = commit
    // The message before this one may have been old.
    replica.wasCaughtUp &&= this.#deps.leases.isKnownTo(from)
    if (!this.#checkAppliedEntries(replica, prevIndex, prevTerm, entries)) return
    // An earlier leader has left a snapshot unfinished, and this one sends all entries instead.
    const { incomingSnapshot } = replica
    if (
      prevIndex === 0 &&
      incomingSnapshot !== undefined &&
      incomingSnapshot.leader !== from &&
      !incomingSnapshot.complete
    )
      this.deleteRecords(replica)
    // An answer without the resume point would bring all records.
    if (replica.rangeDeleter?.retainedKeys !== undefined) return
    // What was applied was committed, so the leader has it too.
    if (replica.partial || (prevIndex >= replica.commit && journal.termAt(prevIndex) !== prevTerm)) {
      const { commit: applied, resume } = replica
      this.#deps.send(replica, from, { kind: 'appendReject', partition, term, prevIndex, applied, resume })
      return
    }
    const matchIndex = prevIndex + entries.length
    this.#data.appendEntries(replica, prevIndex, entries)
    this.#data.apply(replica, Math.min(commit, matchIndex))
    replica.wasCaughtUp ||= matchIndex >= last
    if (!replica.hasIntactLog && matchIndex >= last && followerBoot === this.#deps.boot)
      this.#regainIntactLog(replica, matchIndex)
    this.#acknowledge(replica, from, matchIndex)
  }

  /** Rule 26: the owner has all that the leader had, up to the entry `matchIndex`. */
  #regainIntactLog(replica: Replica, matchIndex: number): void {
    const { acknowledged, journal, appliedTime } = replica
    // Without a restart, the boot does not show that the message is newer than the loss.
    if (matchIndex < acknowledged) return
    // It may also have lost a time that it had noted. A heartbeat since its start has told a later one.
    const { leases, catalog } = this.#deps
    const mayHaveTimeFloor = catalog !== undefined
    if (mayHaveTimeFloor && !leases.isKnownTo(replica.leader)) return
    // Its reserved times stood for entries that it may have lost. They lie ahead, and would let records expire early.
    const time = journal.entry(journal.last)?.time ?? (appliedTime || replica.time)
    this.#data.save(replica, {
      hasIntactLog: true,
      time: mayHaveTimeFloor ? Math.max(time, leases.timeOf(replica.leader)) : time,
    })
  }

  /**
   * Compares a message of the leader with what was applied here. Returns false if the message cannot be used now: none of
   * its entries is known any more, it is not known whether this node is an owner, or its records are not saved yet.
   *
   * With a difference this node begins anew. Rule 13 does not ask learners, so they may have what all owners have lost. After
   * a start, a learner does not know which of its entries the store has: it may be any. At an owner, a difference shows that
   * acknowledged writes are lost (rule 33).
   */
  #checkAppliedEntries(replica: Replica, prevIndex: number, prevTerm: number, entries: readonly Entry[]): boolean {
    const { journal, commit, maybeAppliedIndex, promisedTerm, partitionConfig } = replica
    if (replica.damaged) {
      this.#discardDamagedState(replica)
      return true
    }
    const end = prevIndex + entries.length
    for (let number = prevIndex; number <= Math.min(Math.max(commit, maybeAppliedIndex), end); number++) {
      const term = number === prevIndex ? prevTerm : entries[number - prevIndex - 1]!.term
      // Of entries before the base it is only known that their terms are not higher.
      if (number < journal.base ? term <= journal.termAt(journal.base)! : (journal.termAt(number) ?? term) === term)
        continue
      if (number > commit && (partitionConfig === undefined || partitionConfig.term < promisedTerm)) return false
      if (number <= commit || this.#data.wasApplied(replica, number)) {
        // Rule 43: this node may have the last copy of the write.
        if (!this.#lastCopySaver.save(replica)) return false
        if (replica.isInConfig || partitionConfig === undefined) this.#reportOverwritten(replica)
      } else if (replica.isInConfig) break // It only has to cut its journal.
      this.#data.setLogIntact(replica, false)
      this.discardState(replica)
      return true
    }
    return end >= journal.base
  }

  /** Rule 33. */
  #reportOverwritten({ partition, requestedTerm, promisedTerm }: Replica): void {
    this.#deps.sink.hasLost(partition, 'overwritten')
    // A leader that goes on after a loss asks all owners. This one did not know of any.
    if (requestedTerm < promisedTerm) this.isForked = true
  }

  /** False: the leader has been replaced. */
  #acceptLeader(replica: Replica, term: number, leader: MemberNumber): boolean {
    if (term < replica.promisedTerm || leader === this.#deps.self) return false
    replica.invalidateFastPaths()
    if (term > replica.promisedTerm) {
      this.#stepDown(replica)
      this.#data.promise(replica, term, leader)
    } else if (replica.leader !== leader) {
      // After a start, this node does not know it.
      replica.leader = leader
      this.#deps.leases.bumpVersion()
    }
    return true
  }

  #acknowledge(replica: Replica, to: MemberNumber, matchIndex: number): void {
    const { partition, promisedTerm, commit, termLsn } = replica
    const { config, storage } = this.#deps
    if (matchIndex > replica.acknowledged) replica.acknowledged = matchIndex
    const lsn = config.durability === 'machine' ? storage.lsn : termLsn
    this.#deps.send(replica, to, { kind: 'appendAck', partition, term: promisedTerm, matchIndex, applied: commit }, lsn)
  }

  // Snapshots

  discardState(replica: Replica): void {
    const isEmpty = replica.journal.last === 0 && !replica.partial && !replica.damaged
    // Without entries, it has only records that the damage has brought back.
    const retainedKeys = replica.journal.last === 0 ? replica.intactKeys : undefined
    this.#data.discardState(replica)
    if (isEmpty) return
    this.deleteRecords(replica, retainedKeys)
    if (retainedKeys !== undefined || !replica.needsRepair) return
    this.#data.save(replica, { damagedRanges: noRanges })
    replica.unrepaired = noRanges
  }

  /** Rules 31 and 38: once the other keys are erased, sound records are the same as a part of a snapshot. */
  #discardDamagedState(replica: Replica): void {
    const { intactKeys, commit, maybeAppliedIndex, journal } = replica
    if (intactKeys === undefined || commit === 0) {
      this.discardState(replica)
      return
    }
    const number = Math.max(maybeAppliedIndex, commit)
    const resume = { ...intactKeys, added: commit, newest: { number, term: journal.termAt(number)! } }
    this.#data.discardState(replica)
    this.deleteRecords(replica, intactKeys, resume)
    replica.incomingSnapshot = { leader: 0, snapshot: 0, nextChunk: 0, complete: undefined }
  }

  /** Removes what the store has of the partition, but for the `retainedKeys` keys. Then it notes `resume`. */
  deleteRecords(replica: Replica, retainedKeys?: RetainedKeys, resume?: ResumePoint): void {
    const { store } = this.#deps
    this.#data.setResume(replica, undefined)
    replica.incomingSnapshot = undefined
    if (replica.rangeDeleter !== undefined) this.#passes.leave(replica.rangeDeleter)
    const onDeleted = (): void => {
      replica.rangeDeleter = undefined
      replica.storeLsn = store.ticket
      this.#markDirty(replica)
      store.sync()
      this.#data.setResume(replica, resume)
    }
    replica.rangeDeleter = new RangeDeleter(replica.partition, store, onDeleted, retainedKeys)
    // Only the leader knows whether a quorum waits for this owner.
    replica.rangeDeleter.isUrgent = () => replica.isInConfig
    this.#passes.join(replica.rangeDeleter)
  }

  /** Rule 27. */
  onSnapshotChunk(replica: Replica, from: MemberNumber, chunk: SnapshotChunk): void {
    if (!this.#acceptLeader(replica, chunk.term, from)) return
    const { number, term } = chunk.from
    if (!replica.partial) {
      if (!this.#checkAppliedEntries(replica, number, term, [])) return
      if (!replica.partial && (number <= replica.commit || replica.journal.termAt(number) === term)) {
        // It may have acknowledged later entries.
        this.#acknowledge(replica, from, number)
        return
      }
      this.discardState(replica)
    }
    if (replica.rangeDeleter !== undefined) return
    const { incomingSnapshot, resume } = replica
    if (incomingSnapshot?.leader === from && incomingSnapshot.snapshot === chunk.snapshot)
      this.#storeChunk(replica, incomingSnapshot, chunk)
    else if (chunk.index > 0) return
    else if (incomingSnapshot !== undefined && (incomingSnapshot.complete || !resume || !chunk.resume))
      this.deleteRecords(replica)
    // Otherwise the leader gets no answer, and soon asks what this node has.
    else if (sameResumePoint(resume, chunk.resume)) {
      replica.incomingSnapshot = { leader: from, snapshot: chunk.snapshot, nextChunk: 0, complete: undefined }
      this.#storeChunk(replica, replica.incomingSnapshot, chunk)
    }
  }

  #storeChunk(replica: Replica, incomingSnapshot: IncomingSnapshot, chunk: SnapshotChunk): void {
    const { index, resume, writes, end, entries, last, time, term, snapshot } = chunk
    const { store } = this.#deps
    if (index === incomingSnapshot.nextChunk) {
      this.#data.setResume(replica, resume)
      store.restore(writes)
      incomingSnapshot.nextChunk++
      if (end !== undefined) {
        incomingSnapshot.complete = { end, entries, last, time, lsn: store.ticket }
        store.sync()
      }
    }
    // The last piece has arrived, but is not taken until `finishSnapshot` says so. If that answer is lost, the piece comes again.
    const nextChunk =
      incomingSnapshot.complete === undefined ? incomingSnapshot.nextChunk : incomingSnapshot.nextChunk - 1
    const { partition } = replica
    this.#deps.send(replica, incomingSnapshot.leader, { kind: 'chunkAck', partition, term, snapshot, nextChunk })
  }

  /** Call it at the end of each turn: notes what the store has on disk now. */
  finishSnapshot(replica: Replica): void {
    const { incomingSnapshot, storeLsn } = replica
    const { durableTicket: durableLsn } = this.#deps.store
    if (incomingSnapshot === undefined) {
      if (!replica.partial || replica.rangeDeleter !== undefined || durableLsn < storeLsn) return
      this.#data.save(replica, { partial: false })
    } else if (incomingSnapshot.complete === undefined) {
      // This node is to lead, and no earlier row is left: the sender was given up.
      if (replica.leaderState !== undefined && !replica.partitionConfigs[0]!.settled) this.deleteRecords(replica)
    } else if (durableLsn >= incomingSnapshot.complete.lsn) {
      const { leader, complete } = incomingSnapshot
      const { end, entries, last, time } = complete
      replica.time = Math.max(replica.time, time)
      this.#data.installSnapshot(replica, end, entries)
      replica.incomingSnapshot = undefined
      if (end.number === last) replica.appliedTime = time
      replica.wasCaughtUp ||= end.number === last
      if (replica.leader === leader) this.#acknowledge(replica, leader, end.number)
    }
  }
}
