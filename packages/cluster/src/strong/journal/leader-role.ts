import { type Catalog, hybridTimeOf } from '@caskade/engine'
import { invariant } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { majorityOf, reachedByMajority } from '../../port/partition-config.js'
import type { Backlog } from './backlog.js'
import { CommandView } from './command-view.js'
import { entryBytes, type SealedEntry, writesLength } from './entry.js'
import { isServing } from './leader-recovery.js'
import type { LeaderState } from './leader-state.js'
import { type Locks, locksOf } from './locks.js'
import { column, lineLength } from './partition-table.js'
import { PendingKeys } from './pending-keys.js'
import { PeerWindow, Progress } from './progress.js'
import type { Replica } from './replica.js'
import { checkNextEntry, type ReplicaData } from './replica-data.js'
import { SnapshotSender } from './snapshot-sender.js'
import type { StorePasses } from './store-passes.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import type { AppendReject, ChunkAck } from './strong-message.js'
import { noWrites } from './write-list.js'

/** A snapshot is aborted if its receiver acknowledges no chunk for this multiple of `retryMs`. */
const snapshotTimeoutFactor = 100

/**
 * If no further entry carries the commit index to a follower, it is sent separately after this multiple of `retryMs`.
 */
const commitDelayFactor = 4

/** After more consecutive timeouts than this, a follower is presumed to be down or to have a full disk. */
const timeoutsMax = 10

/**
 * Interval for probing an unresponsive or full follower, as a multiple of `retryMs`. Does not apply while an entry is
 * waiting for a majority.
 */
const probeIntervalFactor = 20

/**
 * If more bytes than this are in flight at a timeout, the leader probes before it resends, because the follower may
 * just be slow.
 */
const resendBytesMax = 1024

/**
 * Maximum number of snapshots that may have a chunk in flight to one node. The same number also sets `#shareBytes`, the
 * bytes that each partition may always have in flight to a follower: `messageBytes / sharesMax`.
 */
const sharesMax = 16

/**
 * The factor by which the chunks of a snapshot may grow if it is the only one to its node. They then have half of
 * `messageBytes`. Concurrent snapshots to one node divide this factor among them.
 */
const chunkGrowthMax = 64

/**
 * A learner without entries gets a snapshot instead of the journal if more entries than this are committed, because
 * later entries may have overwritten many of the earlier writes.
 */
const newLearnerEntriesMax = 16

/**
 * The leader side of log replication, for all partitions that this node leads. It runs commands against a
 * `CommandView`, appends their entries, replicates them with appends or snapshots, advances the commit index, and
 * answers reads under leases. Its per-partition state is in `LeaderState` and `Progress`.
 *
 * `StrongNode` calls it for commands and messages, and `ReplicaScheduler` at the end of a turn. `BlockSender` is its
 * fast path. Only entries of the current term commit by counting replicas (strong.md, rule 21), and a read needs leases
 * from a majority (strong.md, rule 24).
 */
export class LeaderRole {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #passes: StorePasses
  readonly #backlog: Backlog
  /** Schedules the partition for processing at the end of the event loop turn. */
  readonly #markDirty: (replica: Replica) => void
  readonly #view: CommandView
  readonly #pending: PendingKeys
  /** The replica whose command is running. */
  #running: Replica | undefined
  /** For each node, the latest boot number from its resync requests. */
  readonly #boots = new Map<MemberNumber, number>()
  /** Arguments for `#matchIndexOf`, kept in fields to avoid allocating a closure per write. */
  #countedState: LeaderState | undefined
  #ownMatchIndex = 0
  #snapshots: number
  readonly #windows = new Map<MemberNumber, PeerWindow>()
  /**
   * Bytes that each partition may have in flight to a follower, however much the other partitions have in flight. A
   * snapshot chunk is an eighth of this size.
   */
  readonly #shareBytes: number

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    passes: StorePasses,
    backlog: Backlog,
    markDirty: (replica: Replica) => void,
  ) {
    this.#backlog = backlog
    this.#markDirty = markDirty
    this.#deps = deps
    this.#data = data
    this.#passes = passes
    this.#pending = new PendingKeys(deps.table)
    this.#view = new CommandView(
      deps.store.records,
      (partition) => deps.store.hiddenPrefix(partition),
      (key, start, end) => deps.store.partitionOf(key, start, end),
    )
    this.#shareBytes = Math.ceil(deps.config.messageBytes / sharesMax)
    this.#snapshots = deps.boot * 2 ** 30
  }

  /** Sets the index and history settings (`Catalog`), from which commands generate their index and history writes. */
  adopt(catalog: Catalog | undefined, partitions: number): void {
    this.#view.adopt(catalog, partitions)
  }

  // Running commands and turning their writes into entries

  /**
   * Starts a command and returns its view of the store, or `undefined` if this node cannot run it now. See
   * `StrongNode.begin` for the calls that must follow.
   */
  begin(replica: Replica): CommandView | undefined {
    const { table, config, now } = this.#deps
    const { partition } = replica
    const line = partition * lineLength
    let locks: Locks | undefined
    if (!table.isPacked(partition)) {
      const { leaderState } = replica
      if (
        leaderState === undefined ||
        !isServing(replica, leaderState) ||
        leaderState.pendingBytes > config.pendingBytesMax
      )
        return undefined
      locks = locksOf(replica, this.#deps)
    } else if (table.numbers[line + column.packedBytes]! > config.pendingBytesMax) return undefined
    this.#view.begin(
      replica,
      this.#pending,
      advanceExpiryClock(this.#deps, now.wallMs),
      locks,
      table.numbers[line + column.time],
    )
    this.#running = replica
    return this.#view
  }

  /**
   * Fast path for a single-key read. Returns a view only if the leader holds a lease, the partition has no locks, and
   * the key is in memory and has no uncommitted write. See `StrongNode.readNow`.
   */
  readNow(
    replica: Replica,
    partition: number,
    source: Uint8Array,
    start: number,
    end: number,
  ): CommandView | undefined {
    const { table, leases, now } = this.#deps
    const { numbers } = table
    const line = partition * lineLength
    if (!(leases.leaseClockMs(now) < numbers[line + column.readsUntilMs]!) && !this.#canReadNow(replica))
      return undefined
    const pending = this.#pending
    if (pending.mayHave(partition, source, start, end) && pending.find(replica, source, start, end)) return undefined
    if (this.#view.loader?.load(source, start, end) !== undefined) return undefined
    this.#view.begin(
      replica,
      undefined,
      advanceExpiryClock(this.#deps, now.wallMs),
      undefined,
      numbers[line + column.time],
    )
    return this.#view
  }

  #canReadNow(replica: Replica): boolean {
    const { leaderState } = replica
    if (leaderState === undefined || !isServing(replica, leaderState) || !this.#canAnswerNow(replica, leaderState))
      return false
    if (locksOf(replica, this.#deps).hasLockedKeys) return false
    replica.readsUntilMs = leaderState.leasedUntilMs
    return true
  }

  /**
   * Returns whether the running command can be answered immediately: it wrote nothing, read only committed data, and
   * the leader holds a lease.
   */
  endNow(): boolean {
    const replica = this.running
    if (this.#view.hasWritten) return false
    const { table, leases, now } = this.#deps
    const untilMs = table.numbers[replica.partition * lineLength + column.readsUntilMs]!
    const canAnswer =
      leases.leaseClockMs(now) < untilMs ||
      this.#canReadNow(replica) ||
      this.#canAnswerNow(replica, replica.leaderState!)
    return this.#view.lastReadIndex <= replica.commit && canAnswer
  }

  /**
   * Whether a read may be answered immediately (strong.md, rule 24). That needs a lease, and no earlier read may still
   * be waiting for one. Such a waiting command may be run again and then write, so a later read must not overtake it.
   */
  #canAnswerNow(replica: Replica, leaderState: LeaderState): boolean {
    return leaderState.reads.length === 0 && this.hasLease(replica, leaderState)
  }

  /** The view of the running command. */
  get view(): CommandView {
    return this.#view
  }

  /** The replica of the running or most recent command. */
  get running(): Replica {
    return this.#running!
  }

  /**
   * Finishes a command that wrote nothing. Its outcome goes to `StrongSink.answer` once the lease is confirmed and the
   * entries that it read are committed.
   */
  endRead(id: number, deadlineMs: number): void {
    const replica = this.running
    replica.invalidateFastPaths()
    replica.leaderState!.reads.push(id, this.#view.lastReadIndex, replica.journal.last, deadlineMs)
  }

  /** Finishes a command that wrote, and returns its entry, which is not in the journal yet. */
  seal(): SealedEntry {
    const replica = this.running
    const view = this.#view
    const { numbers } = this.#deps.table
    const line = replica.partition * lineLength
    view.derive()
    const term = Math.trunc(numbers[line + column.packedTerm]!) || replica.leaderState!.term
    const entry = view.seal(
      Math.trunc(numbers[line + column.last]!) + 1,
      term,
      Math.trunc(numbers[line + column.commit]!),
    )
    this.#pending.addEntry(entry)
    view.clear(true)
    return entry
  }

  /**
   * Appends an encoded entry to the journal on the general path, which creates an `Entry` object (the fast path keeps
   * only bytes). The command's outcome is later reported under `id` to `StrongSink.answer`. If the storage throws, the
   * command has written nothing and gets no outcome.
   */
  append(sealed: SealedEntry, id: number, deadlineMs: number): void {
    const replica = this.running
    const { number, term } = sealed
    checkNextEntry(sealed, replica.journal.last, replica.promisedTerm)
    const entry = sealed.toEntry()
    this.#data.append(replica, entry)
    if (this.#view.wroteHidden) {
      replica.invalidateFastPaths()
      replica.locks!.trackEntry(entry, number, replica.commit, this.#deps.now.monotonicMs)
    }
    replica.leaderState!.pendingBytes += writesLength(entry)
    replica.waiters.push({ id, number, term, wrote: true, deadlineMs })
  }

  /** Discards the writes of a failed command. */
  abort(): void {
    this.#view.clear()
  }

  /**
   * Starts leading by appending the term's first entry (strong.md, rule 15). The entry is empty or, if writes may have
   * been lost, tells change stream readers to reread all records.
   */
  becomeLeader(replica: Replica, leaderState: LeaderState, isDamaged = leaderState.hasAdoptedDamage): void {
    invariant(
      !replica.partial && !replica.damaged,
      'partition %s: the leader of term %s must have complete records',
      replica.partition,
      leaderState.term,
    )
    const time = Math.max(replica.time + 1, hybridTimeOf(this.#deps.now.wallMs))
    const hasLost = isDamaged || leaderState.lostAfter !== undefined
    const writes = hasLost ? this.#view.lossWrites(replica, time, isDamaged) : noWrites
    this.#data.append(replica, { term: leaderState.term, time, writes })
    // Invalidate cached data: since this node last led, its entries may have been replaced and its records refetched.
    this.#view.batches.invalidateAll()
    leaderState.isLeading = true
    leaderState.termStartIndex = replica.journal.last
  }

  /**
   * Before the leader serves, appends an entry that tells change stream readers to reread all records, because some may
   * be lost (strong.md, rule 41).
   */
  appendLossMarker(replica: Replica, leaderState: LeaderState): void {
    this.becomeLeader(replica, leaderState, true)
    leaderState.hasMerged = true
    // A repair has merged records from several corrupt replicas, so some writes may be lost. The entry just appended
    // tells change stream readers to reread all records. Make every snapshot include that entry, so that no replica
    // gets the merged records without it.
    replica.maybeAppliedIndex = leaderState.termStartIndex
  }

  // Replicating entries and snapshots to followers

  /** Returns the other voting replicas and the learners. */
  followersOf({ learners }: Replica, leaderState: LeaderState): readonly MemberNumber[] {
    if (leaderState.followers?.learners !== learners) {
      const members = new Set([...leaderState.partitionConfig.owners, ...learners])
      members.delete(this.#deps.self)
      leaderState.followers = { learners, members: [...members] }
    }
    return leaderState.followers.members
  }

  /**
   * Drops the progress of all members that are not in `followers`, and cancels their snapshots, which would otherwise
   * block other snapshots.
   */
  removeOtherProgress(leaderState: LeaderState, followers: readonly MemberNumber[]): void {
    for (const each of leaderState.progress) {
      if (followers.includes(each.member)) continue
      this.#endSnapshot(each)
      each.inFlightBytes = 0
    }
    leaderState.progress = leaderState.progress.filter(({ member }) => followers.includes(member))
  }

  /** The flow control state of each peer to which this node has replicated. */
  get windows(): Iterable<PeerWindow> {
    return this.#windows.values()
  }

  #windowOf(member: MemberNumber): PeerWindow {
    const window = this.#windows.get(member) ?? new PeerWindow()
    this.#windows.set(member, window)
    return window
  }

  /**
   * Records a heartbeat round trip, which sets the peer's resend timeout. Resending any sooner would make a slow node
   * slower. Returns whether the peer had been unresponsive.
   */
  recordRoundTrip(member: MemberNumber, ms: number): boolean {
    const { now, config } = this.#deps
    const window = this.#windowOf(member)
    const wasUnresponsive = now.monotonicMs - window.heartbeatAckedAtMs > config.leaseMs
    window.responseTimeMs = 2 * ms
    window.heartbeatAckedAtMs = now.monotonicMs
    return wasUnresponsive
  }

  #progressOf(replica: Replica, leaderState: LeaderState, member: MemberNumber): Progress {
    let progress = leaderState.progressOf(member)
    if (progress === undefined) {
      replica.unpack()
      progress = new Progress(member, replica.partition, this.#windowOf(member), replica.journal.last)
      leaderState.progress = leaderState.progress.concat(progress)
    }
    return progress
  }

  /**
   * Sends a follower whatever is due: entries, the commit index, a probe or a snapshot chunk. Returns whether the
   * follower is caught up, with nothing left to send or await. `refuses` means that its disk is rejecting writes.
   */
  replicate(replica: Replica, leaderState: LeaderState, member: MemberNumber, refuses: boolean): boolean {
    const { partition, journal, commit } = replica
    const { term } = leaderState
    const { now, config } = this.#deps
    const progress = this.#progressOf(replica, leaderState, member)
    if (progress.snapshot !== undefined) {
      this.#sendChunk(replica, leaderState, member, progress, progress.snapshot)
      return false
    }
    progress.needsSnapshot = false
    if (replica.needsRepair && this.#withholdsAppends(replica, leaderState, progress)) return false
    // A follower that has lost entries counts its log as intact again only after an append carries the follower's own
    // boot number. That must not happen before this leader has reported possible losses, which it does when the term's
    // first entry commits. Until then, send 0 as the boot number.
    const boot = commit < leaderState.termStartIndex ? 0 : (this.#boots.get(member) ?? 0)
    const isCaughtUp = progress.matchIndex === journal.last && progress.applied === commit && progress.boot >= boot
    const isUnresponsive = (refuses || progress.timeouts > timeoutsMax) && commit === journal.last
    const timeoutAtMs = isUnresponsive
      ? progress.sentAtMs + probeIntervalFactor * config.retryMs
      : this.#timeoutAtMs(replica, progress)
    const hasTimedOut = !isCaughtUp && now.monotonicMs >= timeoutAtMs
    if (hasTimedOut) progress.timeouts++
    const probesFirst =
      hasTimedOut && !isUnresponsive && progress.timeouts <= timeoutsMax && hasMuchInFlight(replica, progress)
    if (hasTimedOut && !probesFirst) {
      progress.inFlightBytes = 0
      // To probe the follower, resend only the newest entry, which is probably all that it is missing. If it is missing
      // more, its rejection says where its log ends. An older entry would not work as a probe, because a follower
      // ignores entries that it has trimmed.
      const probes = progress.timeouts > timeoutsMax || progress.matchIndex === -1
      if (isUnresponsive) progress.nextIndex = journal.last + 1
      else progress.nextIndex = probes ? Math.max(journal.last, journal.base + 1) : progress.matchIndex + 1
    }
    const isNewLearner =
      progress.nextIndex === 1 && commit > newLearnerEntriesMax && !leaderState.partitionConfig.owners.includes(member)
    // If the follower has part of an interrupted snapshot, resume that snapshot instead of sending the journal from
    // entry 1. To accept entry 1, the follower would first have to erase the records that it has received.
    const resumes = progress.nextIndex === 1 && commit > 0 && progress.resume !== undefined
    if (progress.nextIndex <= journal.base && this.#backlog.isLoading) return false
    if ((progress.nextIndex <= journal.base && !this.#canUseBacklog(replica, progress)) || isNewLearner || resumes) {
      this.#beginSnapshot(replica, leaderState, progress)
      return false
    }
    // Flow control: limit the bytes in flight to a slow follower. Each partition has a guaranteed allowance
    // (`#shareBytes`), so that no partition waits for another.
    const share = this.#shareBytes - progress.inFlightBytes
    const budgetBytes = hasTimedOut ? share : Math.max(share, config.messageBytes - progress.window.inFlightBytes)
    // Send the commit index as soon as the term's first entry commits, because the previous leader needs it to reply to
    // its last write commands.
    const isAwaited =
      progress.commit < leaderState.termStartIndex &&
      commit >= leaderState.termStartIndex &&
      !leaderState.continuesPreviousTerm
    if (!hasTimedOut && !isAwaited && (progress.nextIndex > journal.last || budgetBytes <= 0)) return isCaughtUp
    progress.sentAtMs = now.monotonicMs
    const prevIndex = progress.nextIndex - 1
    const bytesMax = probesFirst ? 0 : budgetBytes
    const fromBacklog = prevIndex < journal.base ? this.#backlog.entriesAfter(replica, prevIndex, bytesMax) : undefined
    if (prevIndex < journal.base && fromBacklog === undefined) return false
    const entries = fromBacklog?.entries ?? journal.entriesAfter(prevIndex, bytesMax)
    this.#deps.send(replica, member, {
      kind: 'append',
      partition,
      term,
      prevIndex,
      prevTerm: fromBacklog?.prevTerm ?? journal.termAt(prevIndex)!,
      entries,
      commit,
      last: journal.last,
      followerBoot: boot,
    })
    progress.nextIndex = prevIndex + entries.length + 1
    let bytes = progress.inFlightBytes
    for (const entry of entries) bytes += entryBytes(entry)
    progress.inFlightBytes = bytes
    progress.commit = commit
    progress.boot = boot
    return false
  }

  /**
   * Returns whether this leader, which is repairing its own records, must send no appends to the follower. An append
   * makes a follower with a damaged journal erase its records (strong.md, rule 31), and the leader's repair may still
   * need those records. A follower reports such damage in its promise (`PrepareAck`), so this method requests a promise
   * if it has none.
   */
  #withholdsAppends(
    replica: Replica,
    { isResigning, partitionConfig, term, promises }: LeaderState,
    progress: Progress,
  ): boolean {
    const { now } = this.#deps
    const { member } = progress
    if (isResigning || !partitionConfig.owners.includes(member)) return false
    progress.needsSnapshot = promises.get(member)?.damaged === true
    if (promises.has(member)) return progress.needsSnapshot
    if (now.monotonicMs >= this.#timeoutAtMs(replica, progress)) {
      progress.sentAtMs = now.monotonicMs
      this.#deps.send(replica, member, { kind: 'prepare', partition: replica.partition, term })
    }
    return true
  }

  /**
   * Whether the `Backlog` still has the entries that a follower needs and the journal has trimmed, so that no snapshot
   * is required (strong.md, rule 42).
   */
  #canUseBacklog(replica: Replica, progress: Progress): boolean {
    if (progress.resume !== undefined) return false
    const base = this.#backlog.baseOf(replica)
    // A follower that rejects an append reports only its applied index. After a power loss, its journal extends far
    // beyond that index, so it may need only entries that the backlog still has. Try sending from the oldest entry that
    // this node has.
    if (base < progress.rejectedIndex) progress.nextIndex = Math.max(progress.nextIndex, base + 1)
    return progress.nextIndex > base
  }

  /** Whether the partition can commit nothing until the member has its snapshot. */
  #quorumWaitsFor({ leaderState }: Replica, member: MemberNumber): boolean {
    const { self, now, config } = this.#deps
    if (leaderState === undefined || !leaderState.partitionConfig.owners.includes(member)) return false
    const acknowledges = (replica: MemberNumber): boolean => {
      const progress = leaderState.progressOf(replica)
      if (progress === undefined) return replica === self
      const isResponsive = now.monotonicMs - progress.window.heartbeatAckedAtMs < 2 * config.leaseMs
      return isResponsive && progress.snapshot === undefined && progress.timeouts <= timeoutsMax
    }
    return (
      leaderState.partitionConfig.owners.filter(acknowledges).length < majorityOf(leaderState.partitionConfig.owners)
    )
  }

  #beginSnapshot(replica: Replica, leaderState: LeaderState, progress: Progress): void {
    const { member, resume } = progress
    const { now, config } = this.#deps
    progress.needsSnapshot = replica.needsRepair
    if (replica.damaged || replica.needsRepair) return
    // Wait for the term's first entry to commit, because only a snapshot that starts after that commit can be resumed.
    // A voting replica may need its snapshot before that entry can commit, so it waits only briefly.
    const mayWait =
      !leaderState.partitionConfig.owners.includes(member) ||
      (resume !== undefined && now.monotonicMs < leaderState.requestedAtMs + config.chunkRetryMs)
    if (replica.commit < leaderState.termStartIndex && mayWait) return
    const wake = () => this.#markDirty(replica)
    progress.snapshot = new SnapshotSender(replica, ++this.#snapshots, this.#shareBytes / 8, this.#passes, resume, wake)
    progress.snapshot.isUrgent = () => this.#quorumWaitsFor(replica, member)
    progress.resume = undefined
    wake()
  }

  /** Returns the time at which the last message to the follower counts as lost. */
  #timeoutAtMs({ journal }: Replica, { matchIndex, sentAtMs, window }: Progress): number {
    if (sentAtMs === Number.NEGATIVE_INFINITY) return sentAtMs
    const { retryMs, leaseMs } = this.#deps.config
    // Exponential backoff: wait for as long as the follower's heartbeat acknowledgement was overdue at the last send.
    // While the follower stays silent, this doubles the timeout each time.
    const unresponsiveMs = sentAtMs - window.heartbeatAckedAtMs - leaseMs / 4
    const slowMs = Math.min(Math.max(window.responseTimeMs, unresponsiveMs), probeIntervalFactor * retryMs)
    // A follower with all entries only needs the commit index, which the next entry will probably carry, so wait
    // longer.
    return sentAtMs + Math.max((matchIndex === journal.last ? commitDelayFactor : 1) * retryMs, slowMs)
  }

  /** Returns when `replicate` must be called again if no message arrives. */
  resendAtMs(replica: Replica, { progress }: LeaderState): number {
    const { now, config } = this.#deps
    let atMs = now.monotonicMs + config.chunkRetryMs
    for (const each of progress)
      if (each.snapshot === undefined && each.applied < replica.commit)
        atMs = Math.min(atMs, this.#timeoutAtMs(replica, each))
    return Math.max(atMs, now.monotonicMs + config.retryMs)
  }

  #sendChunk(
    replica: Replica,
    { term }: LeaderState,
    to: MemberNumber,
    progress: Progress,
    snapshot: SnapshotSender,
  ): void {
    const { now, config } = this.#deps
    const { sending, queued, chunkAckedAtMs } = progress.window
    const isQueued = snapshot.hasBegun && !sending.has(snapshot) && sending.size >= sharesMax
    const isStuck =
      now.monotonicMs - (isQueued ? chunkAckedAtMs : snapshot.waitsSinceMs) > snapshotTimeoutFactor * config.retryMs
    if (isStuck || !snapshot.addNewEntries()) {
      this.#abortSnapshot(progress)
      return
    }
    if (isQueued && snapshot.hasUnsentChunk) queued.add(snapshot)
    else queued.delete(snapshot)
    const chunk = isQueued ? undefined : snapshot.chunkToSend(now.monotonicMs, config.chunkRetryMs)
    if (chunk === undefined) return
    if (sending.size === 0) progress.window.chunkAckedAtMs = now.monotonicMs
    if (snapshot.hasBegun) sending.add(snapshot)
    const { partition, time, journal } = replica
    this.#deps.send(replica, to, { kind: 'snapshotChunk', partition, term, time, last: journal.last, ...chunk })
  }

  /** Cancels the snapshot and forgets the follower's position, so that the follower is probed again. */
  #abortSnapshot(progress: Progress): void {
    this.#endSnapshot(progress)
    progress.matchIndex = -1
  }

  #endSnapshot(progress: Progress): void {
    if (progress.snapshot === undefined) return
    this.#passes.leave(progress.snapshot)
    releaseChunkSlot(progress.window, progress.snapshot)
    progress.snapshot = undefined
  }

  /**
   * Handles an `AppendAck`. Returns whether the partition needs processing, because there may be entries to commit or
   * to send.
   */
  onAppendAck(replica: Replica, from: MemberNumber, term: number, matchIndex: number, applied: number): boolean {
    // Ignore the acknowledgement of an entry that this leader has never sent.
    if (matchIndex > replica.journal.last) return false
    const { leaderState } = replica
    if (leaderState === undefined || !leaderState.isLeading || leaderState.term !== term) return false
    const progress = this.#progressOf(replica, leaderState, from)
    this.recordMatch(progress, matchIndex, applied)
    return replica.commit < matchIndex || progress.nextIndex <= replica.journal.last
  }

  recordMatch(progress: Progress, matchIndex: number, applied: number): void {
    if (progress.snapshot !== undefined && matchIndex >= progress.snapshot.from.number) {
      progress.window.chunkAckedAtMs = this.#deps.now.monotonicMs
      this.#endSnapshot(progress)
    }
    progress.window.recordMatch(progress.partition, matchIndex, applied)
  }

  /**
   * Handles a follower's rejection of entry `number` in a multi-partition batch (`Block`). The partition falls back to
   * `Append` messages until the follower responds to one.
   */
  onRefused(progress: Progress, number: number): void {
    if (progress.timeouts > 0 || progress.matchIndex < 0 || progress.matchIndex >= number) return
    progress.timeouts = 1
    progress.nextIndex = progress.matchIndex + 1
    progress.inFlightBytes = 0
  }

  onAppendReject(replica: Replica, from: MemberNumber, { term, prevIndex, applied, resume }: AppendReject): void {
    if (applied > replica.journal.last) return
    const { leaderState } = replica
    if (leaderState === undefined || !leaderState.isLeading || leaderState.term !== term) return
    const progress = this.#progressOf(replica, leaderState, from)
    if (progress.snapshot !== undefined || progress.nextIndex <= prevIndex) return
    // If the rejection follows a timeout, a message was probably lost and the follower still has the entries that it
    // acknowledged, so keep `matchIndex`. If that guess is wrong, the follower rejects again. In all other cases,
    // resend from the follower's applied index.
    const { matchIndex, timeouts } = progress
    if (timeouts === 0 || timeouts > timeoutsMax || matchIndex < applied || matchIndex >= prevIndex) {
      progress.matchIndex = applied
      progress.timeouts = 0
    }
    progress.resume = resume
    progress.rejectedIndex = prevIndex
    progress.nextIndex = Math.min(progress.matchIndex, replica.journal.last) + 1
    progress.inFlightBytes = 0
  }

  onChunkAck(replica: Replica, from: MemberNumber, { term, snapshot, nextChunk }: ChunkAck): void {
    const { leaderState } = replica
    if (leaderState === undefined || leaderState.term !== term) return
    const progress = leaderState.progressOf(from)
    if (progress?.snapshot?.id !== snapshot) return
    const { window } = progress
    releaseChunkSlot(window, progress.snapshot)
    window.chunkAckedAtMs = this.#deps.now.monotonicMs
    progress.snapshot.onChunkAck(nextChunk, Math.ceil(chunkGrowthMax / (1 + window.sending.size + window.queued.size)))
  }

  /**
   * Handles a follower's restart by resending the commit index immediately, because the follower may have to reapply
   * entries. `wasKnown` means that an earlier process of the follower had acknowledged a heartbeat.
   */
  onRestart(replica: Replica, from: MemberNumber, wasKnown: boolean): void {
    const progress = replica.leaderState?.progressOf(from)
    if (progress === undefined) return
    // Abort any snapshot to the restarted follower. The follower would ignore the remaining chunks, and those
    // unacknowledged chunks would block the snapshots of other partitions.
    if (wasKnown && progress.snapshot !== undefined) this.#abortSnapshot(progress)
    progress.applied = 0
    progress.sentAtMs = Number.NEGATIVE_INFINITY
  }

  /**
   * Handles a request from a follower that may have lost entries or has damaged records, by probing again how far its
   * log matches. `isNew` is true for its first such request since a restart.
   */
  onResyncRequest(replica: Replica, from: MemberNumber, isNew: boolean): void {
    const progress = replica.leaderState?.progressOf(from)
    if (progress === undefined) return
    progress.boot = 0
    if (isNew) progress.matchIndex = -1
  }

  /** Records the boot number of a resync request. Returns whether the number is new. */
  recordBoot(from: MemberNumber, boot: number): boolean {
    if (boot <= (this.#boots.get(from) ?? 0)) return false
    this.#boots.set(from, boot)
    return true
  }

  // Advancing the commit index and answering reads

  /**
   * Commits and applies the entries that a majority has, provided that the last of them is of the current term
   * (strong.md, rule 21). While the store is throttled, they wait, and so do their clients.
   */
  maybeCommit(replica: Replica, leaderState: LeaderState): void {
    const { journal, commit } = replica
    if (journal.last === commit || this.#deps.store.isThrottled()) return
    const end = this.quorumMatchIndex(replica, leaderState)
    if (end <= commit || journal.termAt(end) !== leaderState.term) return
    const { owners } = leaderState.partitionConfig
    let copies = 0
    for (const member of owners) if (this.#matchIndexOf(member) >= end) copies++
    invariant(
      2 * copies > owners.length,
      'partition %s: entry %s must be on a majority before it commits, not on %s of %s replicas',
      replica.partition,
      end,
      copies,
      owners.length,
    )
    if (commit < leaderState.termStartIndex) {
      if (leaderState.lostAfter !== undefined) this.#deps.sink.mayHaveLost(replica.partition, leaderState.lostAfter)
      leaderState.lostAfter = undefined
      this.#data.setLogIntact(replica, true)
      replica.isRejoining = false
      replica.leaderCommit = 0
    }
    this.#data.apply(replica, end, true)
  }

  /** Returns the highest index that a majority of the voting replicas has. */
  quorumMatchIndex(replica: Replica, leaderState: LeaderState): number {
    this.#countedState = leaderState
    this.#ownMatchIndex = this.#durableIndex(replica, leaderState)
    return reachedByMajority(leaderState.partitionConfig.owners, this.#matchIndexOf)
  }

  readonly #matchIndexOf = (member: MemberNumber): number =>
    member === this.#deps.self ? this.#ownMatchIndex : (this.#countedState!.progressOf(member)?.matchIndex ?? 0)

  /** Returns the leader's own match index: its last entry that is as durable as `durability` requires. */
  #durableIndex({ journal, termLsn }: Replica, leaderState: LeaderState): number {
    const { storage, config } = this.#deps
    const { lsn, syncedLsn } = storage
    if (config.durability === 'process') return syncedLsn >= termLsn ? journal.last : 0
    if (syncedLsn >= leaderState.syncing.lsn) {
      leaderState.syncedIndex = leaderState.syncing.end
      leaderState.syncing = { lsn, end: journal.last }
    }
    return syncedLsn >= lsn ? journal.last : leaderState.syncedIndex
  }

  /** Whether the leader currently holds leases from a majority. */
  hasLease(replica: Replica, leaderState: LeaderState): boolean {
    const { leases, now } = this.#deps
    const clockMs = leases.leaseClockMs(now)
    if (clockMs >= leaderState.leasedUntilMs)
      leaderState.leasedUntilMs = leases.quorumLeaseUntilMs(replica, leaderState)
    return clockMs < leaderState.leasedUntilMs
  }

  /**
   * Answers the pending reads that have a lease and depend only on committed entries. The lease is checked after the
   * reads have run (strong.md, rule 24). Other reads keep waiting until their deadline.
   */
  answerReads(replica: Replica, leaderState: LeaderState): void {
    const { reads } = leaderState
    if (reads.length === 0) return
    const { sink, now } = this.#deps
    const hasLease = this.hasLease(replica, leaderState)
    let kept = 0
    for (let i = 0; i < reads.length; i += 4) {
      const id = reads[i]!
      const number = reads[i + 1]!
      const last = reads[i + 2]!
      const deadlineMs = reads[i + 3]!
      if (hasLease && number <= replica.commit) sink.answer(id, 'ok')
      else if (hasLease)
        replica.waiters.push({ id, number, term: replica.journal.termAt(number)!, wrote: false, deadlineMs })
      else if (deadlineMs <= now.monotonicMs) sink.answer(id, 'elsewhere')
      else {
        reads[kept++] = id
        reads[kept++] = number
        reads[kept++] = last
        reads[kept++] = deadlineMs
      }
    }
    // Popping keeps the array's capacity for the next reads, unlike assigning `length`.
    while (reads.length > kept) reads.pop()
  }

  /**
   * Resolves the reads that are waiting for a lease check when the leader steps down (strong.md, rule 24). Such a read
   * is normally retried at the next leader. But if this leader has appended an entry after the read, the read waits for
   * that entry. If the entry commits, the read's original reply is valid.
   */
  drainReads({ journal, commit, waiters }: Replica, { reads }: LeaderState): void {
    const { sink } = this.#deps
    for (let i = 0; i < reads.length; i += 4) {
      const id = reads[i]!
      const number = reads[i + 2]! + 1
      const deadlineMs = reads[i + 3]!
      if (number > journal.last) sink.answer(id, 'elsewhere')
      else if (number <= commit) sink.answer(id, 'ok')
      else waiters.push({ id, number, term: journal.termAt(number)!, wrote: false, deadlineMs })
    }
  }
}

/**
 * Stops counting the snapshot towards the limit on chunks in flight to the peer, and wakes the next snapshot that is
 * waiting to send.
 */
function releaseChunkSlot({ sending, queued }: PeerWindow, snapshot: SnapshotSender): void {
  queued.delete(snapshot)
  const [next] = queued
  if (!sending.delete(snapshot) || next === undefined) return
  queued.delete(next)
  next.wake()
}

function hasMuchInFlight({ journal }: Replica, { matchIndex, nextIndex, inFlightBytes }: Progress): boolean {
  if (matchIndex < journal.base) return matchIndex >= 0 && inFlightBytes > resendBytesMax
  let bytes = 0
  for (let number = matchIndex + 1; number < nextIndex && bytes <= resendBytesMax; number++)
    bytes += entryBytes(journal.entry(number)!)
  return bytes > resendBytesMax
}
