import { hybridTimeOf, versionOf } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { storeErrorCode } from '../../store/store-error.js'
import type { Backlog } from './backlog.js'
import { entryHeaderBytes, paddedBytes } from './block-format.js'
import { EarlyTrim } from './early-trim.js'
import { type Entry, type EntryId, NumberedEntry, noEntry, type SealedEntry, writesLength } from './entry.js'
import { isHealing } from './healing.js'
import { allKeys, coarsened } from './key-ranges.js'
import { column, lineLength } from './partition-table.js'
import type { Replica } from './replica.js'
import { ReservedTimes } from './reserved-times.js'
import type { ResumePoint } from './resume-point.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import { WriteCursor, WriteListBuilder } from './write-list.js'

type SavedFields = Pick<
  Replica,
  | 'promisedTerm'
  | 'hasIntactLog'
  | 'lastSynced'
  | 'commit'
  | 'time'
  | 'partial'
  | 'resume'
  | 'damaged'
  | 'damagedRanges'
>

/**
 * Performs the changes to the durable state of all replicas on this node: promises, journal entries, and applying
 * entries to the store. It also takes checkpoints and trims the shared log. `LeaderRole`, `FollowerRole`, leader
 * recovery and repair all call it. Only `BlockReceiver` logs and applies entries without it.
 *
 * The journal is written out before the store changes, so a crash never leaves the store ahead of the journal. Applied
 * entries are never truncated, and the log is trimmed only after the store has fsynced the trimmed entries.
 */
export class ReplicaData {
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  /** The checkpoint in progress: the applied entries that become `lastSynced` once the store is fsynced up to `lsn`. */
  #pendingCheckpoint: { readonly lsn: number; readonly applied: Map<Replica, EntryId> } | undefined
  /**
   * LSN of the last checkpoint's state records. The log may be trimmed once they are fsynced. 0 if no checkpoint is
   * waiting.
   */
  #checkpointLsn = 0
  readonly #backlog: Backlog
  readonly #earlyTrim: EarlyTrim
  /** Offset to trim the log to, once the backlog has copied the entries that other replicas need. */
  #trimOffset: number | undefined
  /** Whether `dropLog` has asked to delete the corrupt log. That starts when no checkpoint is in progress. */
  #isDropDue = false
  #isDropping = false
  readonly #times: ReservedTimes
  /**
   * The log offset and total bytes written at each recent checkpoint, oldest first. The log may be trimmed up to the
   * first element, and further by `EarlyTrim`. Checkpoints before that one have been removed from the list.
   */
  #checkpointMarks: { readonly offset: number; readonly written: number }[]

  constructor(deps: StrongDeps, replicas: readonly (Replica | undefined)[], backlog: Backlog) {
    this.#backlog = backlog
    this.#earlyTrim = new EarlyTrim(deps, replicas, backlog)
    this.#deps = deps
    this.#replicas = replicas
    this.#times = new ReservedTimes(deps.storage)
    const { lsn, written } = deps.storage
    this.#checkpointMarks = [{ offset: lsn, written }]
  }

  /**
   * Logs the replica's state with `changes`, then applies them in memory. If the storage throws, nothing has changed.
   */
  save(replica: Replica, changes: Partial<SavedFields> = {}, last = replica.journal.last): void {
    const {
      promisedTerm = replica.promisedTerm,
      hasIntactLog = replica.hasIntactLog,
      lastSynced: applied = replica.lastSynced,
      commit = replica.commit,
      time = replica.time,
      partial = replica.partial,
      damaged = replica.damaged,
      damagedRanges = replica.damagedRanges,
    } = changes
    invariant(
      promisedTerm >= replica.promisedTerm,
      'partition %s: the promised term %s must not decrease to %s',
      replica.partition,
      replica.promisedTerm,
      promisedTerm,
    )
    invariant(
      applied.number <= commit && commit <= last,
      'partition %s: commit index %s must lie between the last fsynced entry %s and the last entry %s',
      replica.partition,
      commit,
      applied.number,
      last,
    )
    const { resume } = 'resume' in changes ? changes : replica
    const state = {
      promisedTerm,
      hasIntactLog,
      applied,
      commit,
      time,
      last,
      partial,
      resume,
      damaged,
      damagedRanges: coarsened(damagedRanges),
    }
    this.#deps.storage.save(replica.partition, state)
    replica.unpack()
    Object.assign(replica, changes)
    replica.invalidateFastPaths()
  }

  // Persisting promises not to follow lower terms

  /**
   * Promises to reject terms below `term`. Messages about the partition are held back until the promise is fsynced
   * (strong.md, rule 3).
   */
  promise(replica: Replica, term: number, leader: MemberNumber): void {
    if (term <= replica.promisedTerm) return
    const { leases, storage, self, now } = this.#deps
    // A promise carries a time, which must be at least the time up to which the previous leader has expired records.
    // Check whether that leader was this node. Use the partition's configurations for that, because `replica.leader` is
    // lost in a restart.
    const wasLeader = replica.partitionConfigs.some(
      (partitionConfig) => partitionConfig.term === replica.promisedTerm && partitionConfig.leader === self,
    )
    const expiryTime = wasLeader
      ? hybridTimeOf(advanceExpiryClock(this.#deps, now.wallMs))
      : leases.expiryTimeUnderLease(replica, now.monotonicMs)
    // The promised time must also be at least the lower bound on future timestamps that this node has logged for change
    // streams. Their readers may have been told that no entry before that bound will follow.
    const time = Math.max(replica.time, expiryTime, hybridTimeOf(storage.timeFloorMs))
    this.save(replica, { promisedTerm: term, time })
    replica.leader = leader
    replica.acknowledged = 0
    // Resume granting leases, unless a newer leader has already requested a promise for an even higher term (see
    // `Leases.stop`).
    if (replica.requestedTerm <= term) replica.lastLease = undefined
    replica.promiseLsn = storage.lsn
    leases.bumpVersion()
  }

  setLogIntact(replica: Replica, hasIntactLog: boolean): void {
    if (replica.hasIntactLog !== hasIntactLog && !(hasIntactLog && replica.damaged))
      this.save(replica, { hasIntactLog })
  }

  // Appending, truncating and applying journal entries

  /**
   * Appends those entries after `prevIndex` that the journal does not have yet, truncating it at the first entry with a
   * conflicting term.
   */
  appendEntries(replica: Replica, prevIndex: number, entries: readonly Entry[]): void {
    const { journal } = replica
    let number = prevIndex
    for (const entry of entries) {
      number++
      if (number <= replica.commit || journal.termAt(number) === entry.term) continue
      if (number <= journal.last) this.truncateAfter(replica, number - 1)
      this.append(replica, entry)
    }
  }

  append(replica: Replica, entry: Entry): void {
    const { journal, partition } = replica
    const { storage } = this.#deps
    invariant(
      journal.lastTerm <= entry.term && entry.term <= replica.promisedTerm,
      "partition %s: a new entry's term %s must lie between the last entry's term %s and the promised term %s",
      partition,
      entry.term,
      journal.lastTerm,
      replica.promisedTerm,
    )
    replica.unpack()
    const reservedLsn = this.#times.reserve(entry.time)
    const isNewTerm = entry.term !== journal.lastTerm
    const offset =
      entry instanceof NumberedEntry
        ? storage.appendBlock(entry.bytes, entry.from, entry.to)
        : storage.append(partition, { number: journal.last, term: journal.lastTerm }, entry, replica.commit)
    journal.append(entry, offset)
    replica.time = Math.max(replica.time, entry.time)
    replica.termLsn = isNewTerm ? storage.lsn : Math.max(replica.termLsn, reservedLsn)
  }

  /**
   * Appends an entry on the fast path, which keeps it only as bytes in the `EntryRing`, and returns its serial number
   * there. `reserveTime` must already cover the entry's time. Its outcome is later reported under `id` to
   * `StrongSink.answer`.
   */
  appendPacked(entry: SealedEntry, id: number, deadlineMs: number): number {
    const { storage, table } = this.#deps
    const { numbers, ring } = table
    const { partition, start, end } = entry
    const line = partition * lineLength
    checkNextEntry(entry, numbers[line + column.last]!, numbers[line + column.packedTerm]!)
    table.addOffset(partition, storage.appendBlock(entry.bytes, start - entryHeaderBytes, paddedBytes(end)))
    const serial = ring.add(entry)
    ring.setWaiter(serial, id, deadlineMs, numbers[line + column.packedLast]! | 0)
    numbers[line + column.last] = entry.number
    numbers[line + column.time] = entry.time
    numbers[line + column.packedLast] = serial
    numbers[line + column.packedBytes]! += end - start
    return serial
  }

  /**
   * Ensures that the logged upper bound on entry times covers `time`. Returns the LSN that must be fsynced before an
   * entry with that time counts as stored, or 0.
   */
  reserveTime(time: number): number {
    return this.#times.reserve(time)
  }

  /**
   * Extends the logged upper bound on entry times (`ReservedTimes`). Call it periodically, so that entries need not
   * wait for the fsync of a new bound.
   */
  reserveTimes(): void {
    this.#times.reserve(hybridTimeOf(this.#deps.now.wallMs))
  }

  /**
   * Logs a time floor: later promises and entries of this node have at least this time. Returns the LSN that must be
   * fsynced before the floor is acknowledged.
   */
  saveTimeFloor(timeMs: number): number {
    const { storage, config } = this.#deps
    // Also raise the logged upper bound on entry times (`ReservedTimes`) to cover `timeMs`. A power loss can erase the
    // log record of `timeMs`. The node's timestamps then restart above that upper bound, so they still exceed `timeMs`.
    const reservedLsn = this.#times.reserve(hybridTimeOf(timeMs))
    if (timeMs > storage.timeFloorMs) storage.saveTimeFloor(timeMs)
    advanceExpiryClock(this.#deps, timeMs)
    return config.durability === 'machine' ? storage.lsn : reservedLsn
  }

  /** Whether a new upper bound on entry times (`ReservedTimes`) is waiting for an fsync. */
  get isReserving(): boolean {
    return this.#times.isWaiting
  }

  /**
   * Whether this node applied entry `number` before its last restart, for an entry beyond the current commit index.
   * There are two proofs: the commit index found in the log at startup covers the entry, or the store has a record that
   * was written by this entry or a later one.
   */
  wasApplied({ journal, recoveredCommit, maybeAppliedIndex }: Replica, number: number): boolean {
    if (number <= recoveredCommit) return true
    const cursor = new WriteCursor()
    for (let later = number; later <= maybeAppliedIndex; later++) {
      const { writes, time } = journal.entry(later)!
      for (cursor.begin(writes); cursor.next();) {
        const record = this.#deps.store.records.borrow(cursor.bytes, cursor.keyStart, cursor.keyEnd)
        if (record !== undefined && versionOf(record) === (cursor.stamp || time)) return true
      }
    }
    return false
  }

  /**
   * Removes the entries after `number`. Their commands keep waiting, because another replica may still have the entries
   * and become leader.
   */
  truncateAfter(replica: Replica, number: number): void {
    const { partition, commit, journal } = replica
    invariant(
      number >= commit,
      'partition %s: a truncation after entry %s must keep the committed entry %s',
      partition,
      number,
      commit,
    )
    replica.maybeAppliedIndex = Math.min(replica.maybeAppliedIndex, number)
    replica.invalidateFastPaths()
    journal.truncateAfter(number)
  }

  /**
   * Advances the commit index to `end`, applies the newly committed entries, and answers their commands. With `yields`,
   * it stops after the entry at which the store becomes throttled.
   */
  apply(replica: Replica, end: number, yields = false): void {
    if (end <= replica.commit) return
    const { partition, journal } = replica
    invariant(
      end <= journal.last,
      'partition %s: commit index %s must not exceed the last entry %s',
      partition,
      end,
      journal.last,
    )
    invariant(!replica.partial, 'partition %s: entry %s must not be applied to incomplete records', partition, end)
    replica.unpack()
    const { store, storage } = this.#deps
    // Store writes survive a crash immediately, so write out the journal first: the store must never be ahead of it.
    if (journal.offsetOf(end) >= storage.committedLsn) storage.commit()
    while (replica.commit < end) {
      const number = replica.commit + 1
      const entry = journal.entry(number)!
      store.apply(partition, number, entry)
      this.#recordApplied(replica, number, entry)
      if (yields && store.isThrottled()) break
    }
    this.#endApplying(replica)
  }

  /**
   * Applies committed entries from the `EntryRing`. A run of entries goes to the store as one write if the entries are
   * adjacent in memory, and each is the next one to apply in its partition.
   */
  applyEntries(serials: readonly number[]): void {
    const { numbers, ring } = this.#deps.table
    this.#deps.storage.commit()
    let first = 0
    for (let i = 0; i < serials.length; i++) {
      const serial = serials[i]!
      const number = ring.number(serial)
      const line = ring.partition(serial) * lineLength
      invariant(
        ring.isCommitted(serial),
        'partition %s: entry %s must be committed before it is applied',
        ring.partition(serial),
        number,
      )
      const isNext = number === Math.max(numbers[line + column.commit]!, numbers[line + column.applying]!) + 1
      if (i > first && !(isNext && ring.follows(serial, serials[i - 1]!))) {
        this.#applyTogether(serials, first, i)
        first = i
      }
      if (isNext) numbers[line + column.applying] = number
      else {
        this.apply(this.#replicas[ring.partition(serial)]!, number)
        first = i + 1
      }
    }
    if (first < serials.length) this.#applyTogether(serials, first, serials.length)
  }

  #applyTogether(serials: readonly number[], first: number, end: number): void {
    const { store, table, sink } = this.#deps
    const { numbers, ring } = table
    try {
      store.applyBlock(ring.bytes(serials[first]!), ring.from(serials[first]!), ring.to(serials[end - 1]!))
    } catch (error) {
      for (const serial of serials) numbers[ring.partition(serial) * lineLength + column.applying] = 0
      throw error
    }
    for (let i = first; i < end; i++) {
      const serial = serials[i]!
      const partition = ring.partition(serial)
      const number = ring.number(serial)
      const line = partition * lineLength
      const commit = numbers[line + column.commit]!
      invariant(
        number === commit + 1,
        'partition %s: entry %s must be applied directly after its predecessor, not after entry %s',
        partition,
        number,
        commit,
      )
      const isLast = number === numbers[line + column.applying]
      if (isLast) numbers[line + column.applying] = 0
      if (table.isPacked(partition)) {
        numbers[line + column.commit] = number
        numbers[line + column.appliedTime] = ring.time(serial)
        numbers[line + column.packedBytes]! -= ring.end(serial) - ring.start(serial)
        sink.answer(ring.id(serial), 'ok')
      } else {
        const replica = this.#replicas[partition]!
        this.#recordApplied(replica, number, replica.journal.entry(number)!)
        if (isLast) this.#endApplying(replica)
      }
      ring.dropBytes(serial)
    }
  }

  #recordApplied(replica: Replica, number: number, entry: Entry): void {
    const { leaderState } = replica
    replica.commit = number
    replica.appliedTime = entry.time
    if (leaderState === undefined || entry.term < leaderState.sinceTerm)
      replica.locks?.trackEntry(entry, number, number, this.#deps.now.monotonicMs)
    if (leaderState === undefined) return
    leaderState.pending.remove(number, entry)
    // Clamp at 0, because the entries of earlier leaders were never counted.
    leaderState.pendingBytes = Math.max(leaderState.pendingBytes - writesLength(entry), 0)
  }

  #endApplying(replica: Replica): void {
    replica.journal.evictApplied(replica.commit)
    if (replica.waiters.length > 0) this.#resolveWaiters(replica, replica.commit)
  }

  /**
   * Answers the waiting commands whose outcome is known now that the commit index is `end`. That includes a command
   * whose entry lies beyond `end` but has an older term than entry `end`, because such an entry can never commit.
   * Waiting for a new entry to replace it could take forever, because clients may write nothing more until they get the
   * reply.
   */
  #resolveWaiters(replica: Replica, end: number): void {
    const { waiters, journal } = replica
    const { sink } = this.#deps
    const endTerm = journal.termAt(end)!
    let kept = 0
    for (const waiter of waiters) {
      const { id, number, term } = waiter
      if (number > end && term >= endTerm) waiters[kept++] = waiter
      else sink.answer(id, number <= end && journal.termAt(number) === term ? 'ok' : 'elsewhere')
    }
    while (waiters.length > kept) waiters.pop()
  }

  // Discarding and replacing a partition's records in the store

  /**
   * Discards the journal and marks the records as partial. Until the records are deleted and any snapshot is complete,
   * the replica responds as if its journal were empty. The promised term is kept.
   */
  discardState(replica: Replica): void {
    // A damaged replica that discards its state loses entries that it has acknowledged (strong.md, rule 31).
    if (replica.damaged) this.setLogIntact(replica, false)
    this.#resetTo(replica, noEntry, true)
  }

  /**
   * Logs how much of an incoming snapshot this replica has. Call it before the records change, so that the next process
   * can resume from there after a crash.
   */
  setResume(replica: Replica, resume: ResumePoint | undefined): void {
    if (resume === replica.resume) return
    this.save(replica, { resume })
    this.#deps.storage.commit()
  }

  /**
   * Restarts the journal from a snapshot that is durable in the store. The records are as of entry `end`, but may also
   * reflect the following `entries`.
   */
  installSnapshot(replica: Replica, end: EntryId, entries: readonly Entry[] = []): void {
    invariant(
      replica.partial || replica.damaged,
      'partition %s: a snapshot must replace only incomplete or damaged records',
      replica.partition,
    )
    this.#resetTo(replica, end, entries.length > 0)
    for (const entry of entries) this.append(replica, entry)
    // Clear `partial` only after the snapshot's `entries` are in the log. The records may already reflect those
    // entries, and are unusable without them.
    if (replica.partial) this.save(replica, { partial: false })
    replica.maybeAppliedIndex = replica.journal.last
    replica.termLsn = this.#deps.storage.lsn
  }

  /**
   * Makes this replica's damaged records the state of the partition, because no replica has better ones. The journal
   * restarts at a new index, so the other replicas can catch up only by a snapshot. Returns false while the store has
   * not fsynced the records, in which case the caller must retry.
   */
  adoptDamagedRecords(replica: Replica, term: number): boolean {
    const { store } = this.#deps
    const { last } = replica.journal
    if (isHealing(store)) return false
    if (replica.storeLsn === 0) {
      this.restoreEntries(replica, last)
      replica.storeLsn = store.ticket
      store.sync()
    }
    if (store.durableTicket < replica.storeLsn) return false
    // Snapshots from this node will overwrite the records of the other replicas, which may still have keys that this
    // node has lost. So first mark all keys for repair. The repair merges in every record that those replicas can still
    // read (strong.md, rule 41).
    this.save(replica, { damagedRanges: allKeys })
    replica.unrepaired = allKeys
    this.installSnapshot(replica, { number: last + 1, term })
    return true
  }

  /**
   * Writes the entries after the commit index, up to `end`, to the store, so that their writes survive when the journal
   * is discarded. The commit index does not advance.
   */
  restoreEntries({ commit, journal }: Replica, end: number): void {
    // Write out the journal first, so that a crash cannot leave the store ahead of it.
    this.#deps.storage.commit()
    for (let number = commit + 1; number <= Math.min(end, journal.last); number++) this.#restore(journal.entry(number)!)
  }

  /**
   * Writes an entry to the store, skipping keys with newer records. Those may come from later entries that the journal
   * has lost.
   */
  #restore({ writes, time }: Entry): void {
    const list = new WriteListBuilder()
    list.addEntry(writes, time, ({ bytes, keyStart, keyEnd }) => this.#readableVersion(bytes, keyStart, keyEnd) < time)
    if (list.count > 0) this.#deps.store.restore(list.take())
  }

  /**
   * Returns the version of the key's stored record. Returns 0 if there is no record, or if it is corrupt and the node
   * will not repair the corruption.
   */
  #readableVersion(key: Uint8Array, start: number, end: number): number {
    const { store } = this.#deps
    try {
      return versionOf(store.records.borrow(key, start, end))
    } catch (error) {
      if (storeErrorCode(error) !== 'CASKADE_CORRUPTION' || store.willHeal) throw error
      return 0
    }
  }

  #resetTo(replica: Replica, end: EntryId, partial: boolean): void {
    this.save(replica, { partial, resume: undefined, damaged: false, commit: end.number, lastSynced: end }, end.number)
    replica.journal.reset(end)
    replica.locks = undefined
    replica.laggingReplicas = []
    replica.checkpoint = undefined
    replica.maybeAppliedIndex = 0
    replica.recoveredCommit = 0
    replica.appliedTime = 0
    // Fail the waiting commands, because it is unknown whether the new records include their writes.
    for (const { id, wrote } of replica.waiters.splice(0)) this.#deps.sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
    // Write out the new state before the records change. This comes last, so that a failure leaves the journal
    // consistent with the commit index.
    this.#deps.storage.commit()
  }

  // Checkpointing and trimming the shared log

  /** Schedules a checkpoint that trims all of the log written so far, because that part is corrupt. */
  dropLog(): void {
    this.#isDropDue = true
  }

  /** Whether the corrupt part of the log is still on disk. */
  get isDroppingLog(): boolean {
    return this.#isDropDue || this.#isDropping
  }

  #beginDrop(): void {
    const { storage } = this.#deps
    storage.rotate()
    this.#checkpointMarks = [{ offset: storage.lsn, written: Number.NEGATIVE_INFINITY }]
    this.#isDropDue = false
    this.#isDropping = true
  }

  /** Adapts the log's size to the store and the write rate. Call it with each heartbeat. */
  resizeLog(): void {
    this.#earlyTrim.poll()
  }

  /**
   * Advances checkpointing by one step. Call it in each event loop turn. A checkpoint fsyncs the store and logs each
   * partition's applied entry. Earlier entries are then needed only by other replicas, and the oldest part of the log
   * is trimmed.
   */
  trimLog(): void {
    const { self, storage, store, config } = this.#deps
    // Stagger the threshold by member number. Replicas get the same writes, and should not all pause for a checkpoint
    // at the same time.
    const bytesMax = config.checkpointBytes * (1 - (self % 4) / 16)
    if (this.#trimOffset !== undefined) this.#trim(this.#trimOffset)
    else if (this.#checkpointLsn > 0) this.#beginTrim()
    else if (this.#pendingCheckpoint !== undefined) this.#finishCheckpoint(this.#pendingCheckpoint)
    else if (
      this.#isDropDue ||
      this.#earlyTrim.isDue ||
      storage.written - this.#checkpointMarks.at(-1)!.written > bytesMax
    ) {
      if (this.#isDropDue) this.#beginDrop()
      const applied = new Map<Replica, EntryId>()
      for (const replica of this.#replicas)
        if (replica !== undefined && !replica.partial)
          applied.set(replica, { number: replica.commit, term: replica.journal.termAt(replica.commit)! })
      this.#pendingCheckpoint = { lsn: store.ticket, applied }
      this.#backlog.prepare()
      store.sync()
    }
  }

  #finishCheckpoint({ lsn, applied }: { readonly lsn: number; readonly applied: Map<Replica, EntryId> }): void {
    const { store, storage } = this.#deps
    if (store.durableTicket < lsn) return
    this.#pendingCheckpoint = undefined
    const offset = storage.lsn
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      const lastSynced = applied.get(replica)
      if (
        lastSynced !== undefined &&
        lastSynced.number <= replica.commit &&
        replica.journal.termAt(lastSynced.number) === lastSynced.term
      )
        replica.lastSynced = lastSynced
      this.save(replica)
      this.#relocateEntries(replica)
    }
    // The next checkpoint is triggered by the bytes logged from here on. Start counting after this checkpoint's own
    // records, because they alone could be enough to trigger it.
    this.#checkpointMarks.push({ offset, written: storage.written })
    storage.rewriteMetadata()
    this.#checkpointLsn = storage.lsn
    storage.sync()
  }

  /**
   * Copies a partition's entries that the store has not fsynced to the end of the log, if they lie in the part that is
   * due to be trimmed. A partition without a majority cannot commit its entries, and they would otherwise keep the log
   * of all partitions from being trimmed.
   */
  #relocateEntries({ partition, journal, lastSynced, commit }: Replica): void {
    if (this.#isDropDue) return
    const offset = journal.offsetAfter(lastSynced.number)
    if (offset === undefined || offset >= this.#checkpointMarks[0]!.offset) return
    for (let number = lastSynced.number + 1; number <= journal.last; number++) {
      const before = { number: number - 1, term: journal.termAt(number - 1)! }
      journal.relocate(number, this.#deps.storage.append(partition, before, journal.entry(number)!, commit))
    }
  }

  #beginTrim(): void {
    const { storage, config } = this.#deps
    if (storage.syncedLsn < this.#checkpointLsn) return
    const trimsEarly = this.#earlyTrim.isEnabled
    if (trimsEarly && this.#backlog.positions.isWaiting) return
    this.#checkpointLsn = 0
    const kept = this.#checkpointMarks.findLastIndex(({ written }) => storage.written - written >= config.keptBytes)
    if (kept < 0 && !trimsEarly) return
    this.#checkpointMarks.splice(0, kept)
    let offset = kept < 0 ? 0 : this.#checkpointMarks[0]!.offset
    if (trimsEarly)
      offset = Math.max(offset, Math.min(this.#earlyTrim.neededOffset(), this.#checkpointMarks.at(-1)!.offset))
    for (const replica of this.#replicas)
      if (replica !== undefined)
        offset = Math.min(offset, replica.journal.offsetAfter(replica.lastSynced.number) ?? offset)
    this.#trimOffset = offset
    this.#trim(offset)
  }

  #trim(offset: number): void {
    if (!this.#isDropDue && !this.#backlog.copyBeforeTrim(offset)) return
    this.#trimOffset = undefined
    // Do not trim while the deletion of a corrupt log (`dropLog`) is pending. The writes of an unreadable entry may not
    // be fsynced in the store yet, and until they are, a restart must still find the corruption in the log.
    if (this.#isDropDue) return
    for (const replica of this.#replicas) if (replica !== undefined) checkTrim(replica, offset)
    const begin = this.#deps.storage.trimBefore(offset)
    for (const replica of this.#replicas) replica?.journal.trimBefore(begin, replica.appliedTime)
    this.#earlyTrim.isDue = false
    this.#isDropping = false
  }
}

/** Checks that a command's entry continues a journal that ends at index `last`, in the term in which this node leads. */
export function checkNextEntry({ partition, number, term }: SealedEntry, last: number, leaderTerm: number): void {
  invariant(number === last + 1, 'partition %s: new entry %s must follow the last entry %s', partition, number, last)
  invariant(
    term === leaderTerm,
    "partition %s: a command's entry must have the promised term %s, not %s",
    partition,
    leaderTerm,
    term,
  )
}

function checkTrim({ partition, journal, lastSynced }: Replica, offset: number): void {
  const number = Math.max(lastSynced.number, journal.base) + 1
  invariant(
    number > journal.last || journal.offsetOf(number) >= offset,
    'partition %s: the log must keep entry %s until the store has fsynced it',
    partition,
    number,
  )
}
