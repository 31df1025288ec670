import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { type Entry, type EntryId, hasOrderedTerms } from './entry.js'
import { noRanges } from './key-ranges.js'
import type { LastCopySaver } from './last-copy-saver.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { sameResumePoint } from './resume-point.js'
import { RangeDeleter } from './store-pass.js'
import type { StorePasses } from './store-passes.js'
import type { StrongDeps } from './strong-deps.js'
import type { Append, SnapshotChunk } from './strong-message.js'

/** State of a snapshot that this replica is receiving to replace its records. */
export interface IncomingSnapshot {
  /**
   * The leader that is sending the snapshot, or 0 if no leader is sending one yet. With 0, this replica is keeping some
   * records so that a later snapshot can skip them: records that it received before a restart, or records that survived
   * corruption.
   */
  readonly leader: MemberNumber
  readonly snapshot: number
  /** Index of the next expected chunk. */
  nextChunk: number
  /** Set once the last chunk has arrived. The snapshot is installed when the store has fsynced up to `lsn`. */
  complete:
    | (Pick<SnapshotChunk, 'entries' | 'last' | 'time'> & { readonly end: EntryId; readonly lsn: number })
    | undefined
}

/**
 * The follower side of log replication, for voting replicas and learners. It handles appends and snapshot chunks from a
 * leader, and discards local state that is damaged or has diverged. `StrongNode` passes it the messages, and all its
 * per-partition state is in `Replica`.
 *
 * A follower rejects lower terms, accepts entries only if it has the preceding entry, and applies them only as far as
 * it has matched the current leader (strong.md, rules 17 to 22).
 */
export class FollowerRole {
  /**
   * Whether this node has applied entries that the other nodes have lost without noticing. Their topology may have been
   * rolled back too, so they may reuse term numbers. Equal terms then do not prove equal entries, in any partition.
   * `Healing` therefore marks all local journals as damaged, and clears this flag.
   */
  isForked = false
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #passes: StorePasses
  readonly #lastCopySaver: LastCopySaver
  /** Gives up this node's leadership of the partition, if any. */
  readonly #stepDown: (replica: Replica) => void
  /** Schedules the partition for processing at the end of the event loop turn. */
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

  /**
   * Handles an append, like Raft's AppendEntries: checks the term and the preceding entry, appends and applies entries,
   * and replies (strong.md, rules 17 to 22). Returns `'throttled'` without a reply if the store has not taken all
   * committed entries. The message must then be handled again.
   */
  onAppend(replica: Replica, from: MemberNumber, message: Append): 'throttled' | undefined {
    const { term, prevIndex, prevTerm, entries, commit, last, followerBoot, partition } = message
    if (!hasOrderedTerms(prevTerm, entries, term) || !this.#acceptLeader(replica, term, from)) return
    const { journal } = replica
    if (replica.commit >= replica.leaderCommit) replica.laggingSinceMs = this.#deps.now.monotonicMs
    replica.leaderCommit = commit
    // Forget that the replica has caught up, unless the leader has seen this node's latest restart. Until then, an
    // append may have been queued since before the restart, so matching it does not prove that the replica has the
    // leader's current entries.
    replica.wasCaughtUp &&= this.#deps.leases.isKnownTo(from)
    if (!this.#checkAppliedEntries(replica, prevIndex, prevTerm, entries)) return
    // Drop an earlier leader's unfinished snapshot if the current leader sends the journal from its start instead.
    const { incomingSnapshot } = replica
    if (
      prevIndex === 0 &&
      incomingSnapshot !== undefined &&
      incomingSnapshot.leader !== from &&
      !incomingSnapshot.complete
    )
      this.deleteRecords(replica)
    // Check the preceding entry. Below the commit index no check is needed, because the leader has all committed
    // entries.
    if (replica.partial || (prevIndex >= replica.commit && journal.termAt(prevIndex) !== prevTerm)) {
      const { commit: applied, resume } = replica
      this.#deps.send(replica, from, { kind: 'appendReject', partition, term, prevIndex, applied, resume })
      return
    }
    const matchIndex = prevIndex + entries.length
    this.#data.appendEntries(replica, prevIndex, entries)
    const end = Math.min(commit, matchIndex)
    this.#data.apply(replica, end, true)
    if (replica.commit < end) return 'throttled'
    replica.wasCaughtUp ||= matchIndex >= last
    if (!replica.hasIntactLog && matchIndex >= last && followerBoot === this.#deps.boot)
      this.#regainIntactLog(replica, matchIndex)
    this.#acknowledge(replica, from, matchIndex)
    return undefined
  }

  /**
   * Marks the log as intact again, now that the replica has the leader's entire journal up to `matchIndex` (strong.md,
   * rule 26).
   */
  #regainIntactLog(replica: Replica, matchIndex: number): void {
    const { acknowledged, journal, appliedTime } = replica
    // Wait until the replica again has every entry that it once acknowledged. The caller has checked that the append
    // carries this node's boot number. But entries can also be lost without a restart, and the append may then be older
    // than the loss.
    if (matchIndex < acknowledged) return
    // Along with its entries, the replica may have lost the lower bound on its future timestamps that it had logged for
    // change streams. So wait for a heartbeat that the leader has sent since this node's restart. That heartbeat's time
    // is later than the lost bound, and replaces it.
    const { leases, catalog } = this.#deps
    const mayHaveTimeFloor = catalog !== undefined
    if (mayHaveTimeFloor && !leases.isKnownTo(replica.leader)) return
    // Set the replica's hybrid time back to that of its last entry. While entries were missing, the replica used an
    // upper bound on their times instead (`reservedTime`). That bound lies in the future, and would make records expire
    // early.
    const time = journal.entry(journal.last)?.time ?? (appliedTime || replica.time)
    this.#data.save(replica, {
      hasIntactLog: true,
      time: mayHaveTimeFloor ? Math.max(time, leases.timeOf(replica.leader)) : time,
    })
  }

  /**
   * Checks a leader's message for conflicts with entries that this node has applied. Returns false if the message must
   * be ignored for now: all its entries precede the journal's base, this node does not know yet whether it is a voting
   * replica, or the checkpoint that backs up its records is not finished.
   *
   * On a conflict, this node discards its journal and records, and catches up from scratch. Leader recovery does not
   * consult learners (strong.md, rule 13), so a learner may have entries that all voting replicas have lost. A
   * restarted learner must assume that any entry in its journal has reached its store. At a voting replica, a conflict
   * means that acknowledged writes were lost (strong.md, rule 33).
   */
  #checkAppliedEntries(replica: Replica, prevIndex: number, prevTerm: number, entries: readonly Entry[]): boolean {
    const { journal, commit, maybeAppliedIndex, promisedTerm, partitionConfig } = replica
    if (replica.damaged) {
      this.discardState(replica)
      return true
    }
    const end = prevIndex + entries.length
    for (let number = prevIndex; number <= Math.min(Math.max(commit, maybeAppliedIndex), end); number++) {
      const term = number === prevIndex ? prevTerm : entries[number - prevIndex - 1]!.term
      // For entries before the journal's base, all that is known is that their terms are at most the base term.
      if (number < journal.base ? term <= journal.termAt(journal.base)! : (journal.termAt(number) ?? term) === term)
        continue
      if (number > commit && (partitionConfig === undefined || partitionConfig.term < promisedTerm)) return false
      if (number <= commit || this.#data.wasApplied(replica, number)) {
        // Back up the store before discarding the records, because this node may have the last copy of the conflicting
        // write (strong.md, rule 43).
        if (!this.#lastCopySaver.save(replica)) return false
        if (replica.isInConfig || partitionConfig === undefined) this.#reportOverwritten(replica)
      } else if (replica.isInConfig) break // The conflicting entry was never applied, so truncating the journal is enough.
      this.#data.setLogIntact(replica, false)
      this.discardState(replica)
      return true
    }
    return end >= journal.base
  }

  /**
   * Reports that the leader has overwritten applied entries, which means that acknowledged writes were lost (strong.md,
   * rule 33).
   */
  #reportOverwritten({ partition, requestedTerm, promisedTerm }: Replica): void {
    this.#deps.sink.hasLost(partition, 'overwritten')
    // A leader that suspects lost writes first requests promises from all replicas. This leader has requested none from
    // this node, so the leader does not know that writes were lost.
    if (requestedTerm < promisedTerm) this.isForked = true
  }

  /**
   * Follows the sender as leader, promising its term if that is new. Returns false if the term is stale or the sender
   * is this node.
   */
  #acceptLeader(replica: Replica, term: number, leader: MemberNumber): boolean {
    if (term < replica.promisedTerm || leader === this.#deps.self) return false
    replica.invalidateFastPaths()
    if (term > replica.promisedTerm) {
      this.#stepDown(replica)
      this.#data.promise(replica, term, leader)
    } else if (replica.leader !== leader) {
      // This node may lead the same term, if the topology was rolled back and has reused it.
      this.#stepDown(replica)
      // The leader of the promised term is not persisted, so a restarted node learns it here.
      replica.leader = leader
      this.#deps.leases.bumpVersion()
    }
    return true
  }

  #acknowledge(replica: Replica, to: MemberNumber, matchIndex: number): void {
    const { partition, promisedTerm, commit, termLsn, journal } = replica
    const { config, storage } = this.#deps
    invariant(
      matchIndex <= journal.last,
      'partition %s: the acknowledged entry %s must not exceed the last entry %s',
      partition,
      matchIndex,
      journal.last,
    )
    if (matchIndex > replica.acknowledged) replica.acknowledged = matchIndex
    const lsn = config.durability === 'machine' ? storage.lsn : termLsn
    this.#deps.send(replica, to, { kind: 'appendAck', partition, term: promisedTerm, matchIndex, applied: commit }, lsn)
  }

  // Discarding local state and receiving snapshots

  /** Discards the partition's journal and starts deleting its records. The promised term is kept. */
  discardState(replica: Replica): void {
    const isEmpty = replica.journal.last === 0 && !replica.partial && !replica.damaged
    this.#data.discardState(replica)
    if (isEmpty) return
    this.deleteRecords(replica)
    if (!replica.needsRepair) return
    this.#data.save(replica, { damagedRanges: noRanges })
    replica.unrepaired = noRanges
  }

  /** Starts deleting the partition's records in the background. */
  deleteRecords(replica: Replica): void {
    const { store } = this.#deps
    invariant(
      replica.partial,
      'partition %s: records must be marked as incomplete before they are deleted',
      replica.partition,
    )
    this.#data.setResume(replica, undefined)
    replica.incomingSnapshot = undefined
    if (replica.rangeDeleter !== undefined) this.#passes.leave(replica.rangeDeleter)
    const onDeleted = (): void => {
      replica.rangeDeleter = undefined
      replica.storeLsn = store.ticket
      this.#markDirty(replica)
      store.sync()
    }
    replica.rangeDeleter = new RangeDeleter(replica.partition, store, onDeleted)
    // At a voting replica, always delete without a rate limit. The partition may be unable to commit until this replica
    // has recovered, and a follower cannot tell whether that is so.
    replica.rangeDeleter.isUrgent = () => replica.isInConfig
    this.#passes.join(replica.rangeDeleter)
  }

  /** Handles a snapshot chunk: ignores, starts, resumes or continues the snapshot (strong.md, rule 27). */
  onSnapshotChunk(replica: Replica, from: MemberNumber, chunk: SnapshotChunk): void {
    if (!hasOrderedTerms(chunk.end?.term ?? 0, chunk.entries, chunk.term)) return
    if (!this.#acceptLeader(replica, chunk.term, from)) return
    const { number, term } = chunk.from
    if (!replica.partial) {
      if (!this.#checkAppliedEntries(replica, number, term, [])) return
      if (!replica.partial && (number <= replica.commit || replica.journal.termAt(number) === term)) {
        // No snapshot is needed, because the replica already has the entry at which the snapshot began. Keep the
        // replica's state, because it may have acknowledged later entries.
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
    // Start the snapshot only if both sides agree on how much of it this replica already has. Otherwise send no reply,
    // so that the leader times out and probes again.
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
    // The last chunk is acknowledged only by `finishSnapshot`, once the records are durable. If that acknowledgement is
    // lost, the leader resends the chunk.
    const nextChunk =
      incomingSnapshot.complete === undefined ? incomingSnapshot.nextChunk : incomingSnapshot.nextChunk - 1
    const { partition } = replica
    this.#deps.send(replica, incomingSnapshot.leader, { kind: 'chunkAck', partition, term, snapshot, nextChunk })
  }

  /**
   * Completes a snapshot or a deletion once the store has fsynced it. Call it at the end of each event loop turn while
   * the replica's records are incomplete (`partial`).
   */
  finishSnapshot(replica: Replica): void {
    const { incomingSnapshot, storeLsn } = replica
    const { durableTicket: durableLsn } = this.#deps.store
    if (incomingSnapshot === undefined) {
      if (!replica.partial || replica.rangeDeleter !== undefined || durableLsn < storeLsn) return
      this.#data.save(replica, { partial: false })
    } else if (incomingSnapshot.complete === undefined) {
      // Abandon the unfinished snapshot if this node is becoming the leader and the topology has no committed
      // (`settled`) configuration for the partition. That happens only if an operator has forced a new replica set that
      // excludes the snapshot's sender.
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
