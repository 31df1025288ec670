import { type Catalog, hybridTimeOf } from '@caskade/engine'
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
import type { ReplicaData } from './replica-data.js'
import { SnapshotSender } from './snapshot-sender.js'
import type { StorePasses } from './store-passes.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import type { AppendReject, ChunkAck } from './strong-message.js'
import { noWrites } from './write-list.js'

/** A receiver that has not taken a piece for so many times `retryMs` gets no more of a snapshot. */
const snapshotTimeoutFactor = 100

/** After so many times `retryMs`, followers hear that an entry is committed, if no other entry follows it. */
const commitDelayFactor = 4

/** After so many messages without an answer, a follower is probably down, or its disk is full. */
const timeoutsMax = 10

/** Such a follower is only asked what it has, after so many times `retryMs`, unless an entry waits for a majority. */
const probeIntervalFactor = 20

/** More bytes of entries than these are repeated only when the follower says that it lacks them: it may just be slow. */
const resendBytesMax = 1024

/** A node gets the pieces of at most so many snapshots at the same time. */
const sharesMax = 16

/** A learner without records gets a snapshot rather than more entries than these: many of them may be overwritten. */
const newLearnerEntriesMax = 16

/** What a leader does: runs commands, has the other owners follow, and answers. */
export class LeaderRole {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #passes: StorePasses
  readonly #backlog: Backlog
  /** The partition is looked at when the turn ends. */
  readonly #markDirty: (replica: Replica) => void
  readonly #view: CommandView
  readonly #pending: PendingKeys
  /** Whose command runs. */
  #running: Replica | undefined
  /** The latest boot of other nodes whose machines went down. */
  readonly #boots = new Map<MemberNumber, number>()
  /** For `#matchIndexOf`: a new closure for each write would cost more. */
  #countedState: LeaderState | undefined
  #ownMatchIndex = 0
  #snapshots: number
  readonly #windows = new Map<MemberNumber, PeerWindow>()
  /** So much may always be under way to a node for one partition. A piece of a snapshot has an eighth of it. */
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

  /** See `CommandView.adopt`. */
  adopt(catalog: Catalog | undefined, partitions: number): void {
    this.#view.adopt(catalog, partitions)
  }

  // Commands

  /** The store for a command in this partition; `undefined` if this node cannot run it now. `end` must follow. */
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

  /** See `StrongNode.readNow`. */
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

  /** See `StrongNode.endNow`. */
  endNow(): boolean {
    const replica = this.running
    if (this.#view.hasWritten) return false
    const { table, leases, now } = this.#deps
    const untilMs = table.numbers[replica.partition * lineLength + column.readsUntilMs]!
    const isFree =
      leases.leaseClockMs(now) < untilMs ||
      this.#canReadNow(replica) ||
      this.#canAnswerNow(replica, replica.leaderState!)
    return this.#view.lastReadIndex <= replica.commit && isFree
  }

  /** Rule 24. An earlier command that waits for a lease may run again, and write: later reads must not overtake it. */
  #canAnswerNow(replica: Replica, leaderState: LeaderState): boolean {
    return leaderState.reads.length === 0 && this.hasLease(replica, leaderState)
  }

  /** Of the command that runs. */
  get view(): CommandView {
    return this.#view
  }

  /** Whose command runs, or has run. */
  get running(): Replica {
    return this.#running!
  }

  /** The command has run, and wrote nothing. The sink gets the answer. */
  endRead(id: number, deadlineMs: number): void {
    const replica = this.running
    replica.invalidateFastPaths()
    replica.leaderState!.reads.push(id, this.#view.lastReadIndex, replica.journal.last, deadlineMs)
  }

  /** The command has run. Returns its entry, which is not in the journal yet. */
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

  /** Adds that entry as an object. The sink gets the answer. If the storage throws, the command wrote nothing, and gets none. */
  append(sealed: SealedEntry, id: number, deadlineMs: number): void {
    const replica = this.running
    const { number, term } = sealed
    const entry = sealed.toEntry()
    this.#data.append(replica, entry)
    if (this.#view.wroteHidden) {
      replica.invalidateFastPaths()
      replica.locks!.trackEntry(entry, number, replica.commit, this.#deps.now.monotonicMs)
    }
    replica.leaderState!.pendingBytes += writesLength(entry)
    replica.waiters.push({ id, number, term, wrote: true, deadlineMs })
  }

  /** The command has failed, and wrote nothing. */
  abort(): void {
    this.#view.clear()
  }

  /** Rule 15. */
  becomeLeader(
    replica: Replica,
    leaderState: LeaderState,
    hasLost = leaderState.lostAfter !== undefined || leaderState.hasAdoptedDamage,
  ): void {
    const time = Math.max(replica.time + 1, hybridTimeOf(this.#deps.now.wallMs))
    const writes = hasLost ? this.#view.historyResetWrites(replica, time) : noWrites
    this.#data.append(replica, { term: leaderState.term, time, writes })
    // Since it has last led, its entries may have been replaced, and its records learned again.
    this.#view.batches.invalidateAll()
    leaderState.isLeading = true
    leaderState.termStartIndex = replica.journal.last
  }

  /** Rule 41: before it serves, the leader tells readers of the history that records may be lost. */
  appendLossMarker(replica: Replica, leaderState: LeaderState): void {
    if (replica.commit >= leaderState.termStartIndex) leaderState.lostAfter = undefined
    this.becomeLeader(replica, leaderState, true)
    leaderState.hasMerged = true
    // No other owner may take the merged records without that entry.
    replica.maybeAppliedIndex = leaderState.termStartIndex
  }

  // Followers

  /** The other owners and learners. */
  followersOf({ learners }: Replica, leaderState: LeaderState): readonly MemberNumber[] {
    if (leaderState.followers?.learners !== learners) {
      const members = new Set([...leaderState.partitionConfig.owners, ...learners])
      members.delete(this.#deps.self)
      leaderState.followers = { learners, members: [...members] }
    }
    return leaderState.followers.members
  }

  /** Otherwise the snapshots of members that are not followed any more would hold up those of others. */
  removeOtherProgress(leaderState: LeaderState, followers: readonly MemberNumber[]): void {
    for (const each of leaderState.progress) {
      if (followers.includes(each.member)) continue
      this.#endSnapshot(each)
      each.inFlightBytes = 0
    }
    leaderState.progress = leaderState.progress.filter(({ member }) => followers.includes(member))
  }

  #windowOf(member: MemberNumber): PeerWindow {
    const window = this.#windows.get(member) ?? new PeerWindow()
    this.#windows.set(member, window)
    return window
  }

  /**
   * The answer to a heartbeat has taken so long. Repeating entries sooner would make a slow node slower. Returns whether
   * the node was silent before.
   */
  recordRoundTrip(member: MemberNumber, ms: number): boolean {
    const { now, config } = this.#deps
    const window = this.#windowOf(member)
    const wasSilent = now.monotonicMs - window.heartbeatAckedAtMs > config.leaseMs
    window.responseTimeMs = 2 * ms
    window.heartbeatAckedAtMs = now.monotonicMs
    return wasSilent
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

  /** Returns whether the member is level: there is nothing to send, and nothing to wait for. `refuses`: its disk is full. */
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
    // Nobody becomes whole through this leader before it has reported what may be lost.
    const boot = commit < leaderState.termStartIndex ? 0 : (this.#boots.get(member) ?? 0)
    const isCaughtUp = progress.matchIndex === journal.last && progress.applied === commit && progress.boot >= boot
    const isSilent = (refuses || progress.timeouts > timeoutsMax) && commit === journal.last
    const timeoutAtMs = isSilent
      ? progress.sentAtMs + probeIntervalFactor * config.retryMs
      : this.#timeoutAtMs(replica, progress)
    const hasTimedOut = !isCaughtUp && now.monotonicMs >= timeoutAtMs
    if (hasTimedOut) progress.timeouts++
    const probesFirst =
      hasTimedOut && !isSilent && progress.timeouts <= timeoutsMax && hasMuchInFlight(replica, progress)
    if (hasTimedOut && !probesFirst) {
      progress.inFlightBytes = 0
      // It probably lacks only the newest entry. If not, it says what it has. It does not answer entries that it has
      // forgotten.
      const probes = progress.timeouts > timeoutsMax || progress.matchIndex === -1
      if (isSilent) progress.nextIndex = journal.last + 1
      else progress.nextIndex = probes ? Math.max(journal.last, journal.base + 1) : progress.matchIndex + 1
    }
    const isNewLearner =
      progress.nextIndex === 1 && commit > newLearnerEntriesMax && !leaderState.partitionConfig.owners.includes(member)
    // It would have to erase its records before it takes the first entry.
    const resumes = progress.nextIndex === 1 && commit > 0 && progress.resume !== undefined
    if (progress.nextIndex <= journal.base && this.#backlog.isLoading) return false
    if ((progress.nextIndex <= journal.base && !this.#canUseBacklog(replica, progress)) || isNewLearner || resumes) {
      this.#beginSnapshot(replica, leaderState, progress)
      return false
    }
    // A slow owner is not sent more than it can take. Each partition has its share, so that none waits for another one.
    const share = this.#shareBytes - progress.inFlightBytes
    const budgetBytes = hasTimedOut ? share : Math.max(share, config.messageBytes - progress.window.inFlightBytes)
    // The leader before this one answers its last writes when it hears that the first entry is committed.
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
   * An append makes an owner with a damaged journal erase its records (rule 31), which the repair of this leader may need.
   * Returns whether the member must get none. Its promise tells that, so it is asked for one.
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

  /** Rule 42: whether a follower that lacks entries from before the journal can do without a snapshot. */
  #canUseBacklog(replica: Replica, progress: Progress): boolean {
    if (!this.#backlog.isEnabled || progress.resume !== undefined) return false
    const base = this.#backlog.baseOf(replica)
    // After a power cut, its journal has many more entries than it has applied. It may have the oldest one that is kept.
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
    // Resume points need the first entry to be committed. An owner may be needed for that, so it waits only a moment.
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

  /** From then on, what was sent last counts as lost. */
  #timeoutAtMs({ journal }: Replica, { matchIndex, sentAtMs, window }: Progress): number {
    if (sentAtMs === Number.NEGATIVE_INFINITY) return sentAtMs
    const { retryMs, leaseMs } = this.#deps.config
    // While it answers no heartbeats, each pause is twice as long as the one before.
    const silentMs = sentAtMs - window.heartbeatAckedAtMs - leaseMs / 4
    const slowMs = Math.min(Math.max(window.responseTimeMs, silentMs), probeIntervalFactor * retryMs)
    // If it has all entries, it only has to hear that they are committed. The next entry will probably say so.
    return sentAtMs + Math.max((matchIndex === journal.last ? commitDelayFactor : 1) * retryMs, slowMs)
  }

  /** When `replicate` should be called again if no message comes. */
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

  /** The follower is asked again what it has. */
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

  /** See `AppendAck`. Returns whether the leader may have to do something about it. */
  onAppendAck(replica: Replica, from: MemberNumber, term: number, matchIndex: number, applied: number): boolean {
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

  /** The follower has refused the entry `number` of a block. It gets no more in blocks until it has answered another message. */
  onRefused(progress: Progress, number: number): void {
    if (progress.timeouts > 0 || progress.matchIndex < 0 || progress.matchIndex >= number) return
    progress.timeouts = 1
    progress.nextIndex = progress.matchIndex + 1
    progress.inFlightBytes = 0
  }

  onAppendReject(replica: Replica, from: MemberNumber, { term, prevIndex, applied, resume }: AppendReject): void {
    const { leaderState } = replica
    if (leaderState === undefined || !leaderState.isLeading || leaderState.term !== term) return
    const progress = this.#progressOf(replica, leaderState, from)
    if (progress.snapshot !== undefined || progress.nextIndex <= prevIndex) return
    // After a loss it probably has what it acknowledged. If not, it says so again.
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
    releaseChunkSlot(progress.window, progress.snapshot)
    progress.window.chunkAckedAtMs = this.#deps.now.monotonicMs
    progress.snapshot.onChunkAck(nextChunk)
  }

  /**
   * The node has been started again. It may have to apply entries again, and hears at once how many there are.
   * `wasKnown`: an earlier process of it has answered.
   */
  onRestart(replica: Replica, from: MemberNumber, wasKnown: boolean): void {
    const progress = replica.leaderState?.progressOf(from)
    if (progress === undefined) return
    // The new process ignores the rest of the snapshot, which would hold up those of other partitions.
    if (wasKnown && progress.snapshot !== undefined) this.#abortSnapshot(progress)
    progress.applied = 0
    progress.sentAtMs = Number.NEGATIVE_INFINITY
  }

  /** The machine of this node went down, and it may have forgotten entries. It is asked again what it has. */
  onResyncRequest(replica: Replica, from: MemberNumber, isNew: boolean): void {
    const progress = replica.leaderState?.progressOf(from)
    if (progress === undefined) return
    progress.boot = 0
    if (isNew) progress.matchIndex = -1
  }

  /** Returns whether this boot was not known. */
  recordBoot(from: MemberNumber, boot: number): boolean {
    if (boot <= (this.#boots.get(from) ?? 0)) return false
    this.#boots.set(from, boot)
    return true
  }

  // Answers

  /** Rule 21. */
  maybeCommit(replica: Replica, leaderState: LeaderState): void {
    const { journal, commit } = replica
    if (journal.last === commit) return
    const end = this.quorumMatchIndex(replica, leaderState)
    if (end <= commit || journal.termAt(end) !== leaderState.term) return
    if (commit < leaderState.termStartIndex) {
      if (leaderState.lostAfter !== undefined) this.#deps.sink.mayHaveLost(replica.partition, leaderState.lostAfter)
      this.#data.setLogIntact(replica, true)
      replica.isRejoining = false
      replica.leaderCommit = 0
    }
    this.#data.apply(replica, end)
  }

  /** A majority of the owners has the entries up to this one. */
  quorumMatchIndex(replica: Replica, leaderState: LeaderState): number {
    this.#countedState = leaderState
    this.#ownMatchIndex = this.#durableIndex(replica, leaderState)
    return reachedByMajority(leaderState.partitionConfig.owners, this.#matchIndexOf)
  }

  readonly #matchIndexOf = (member: MemberNumber): number =>
    member === this.#deps.self ? this.#ownMatchIndex : (this.#countedState!.progressOf(member)?.matchIndex ?? 0)

  /** The leader may count its own entries up to this one. */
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

  /** Whether leases of a majority run now. */
  hasLease(replica: Replica, leaderState: LeaderState): boolean {
    const { leases, now } = this.#deps
    const clockMs = leases.leaseClockMs(now)
    if (clockMs >= leaderState.leasedUntilMs)
      leaderState.leasedUntilMs = leases.quorumLeaseUntilMs(replica, leaderState)
    return clockMs < leaderState.leasedUntilMs
  }

  /** Rule 24: the clock is looked at after the reads. */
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
    // Unlike a new length, this keeps the memory for the next reads.
    while (reads.length > kept) reads.pop()
  }

  /**
   * Rule 24: this node leads no more, and its reads run again at the next leader. But if a write came after a read, the
   * read waits for it, and keeps its reply if the write is committed.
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

/** No piece of this snapshot is under way any more, so another snapshot may send one. */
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
