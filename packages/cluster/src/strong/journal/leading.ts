import { type Catalog, hybridTimeOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { majorityOf, reachedByMajority } from '../../port/row.js'
import type { Backlog } from './backlog.js'
import { CommandView } from './command-view.js'
import { entryBytes, type SealedEntry, writesLength } from './entry.js'
import { serves } from './leader-recovery.js'
import type { LeaderState } from './leader-state.js'
import { type Locks, locksOf } from './locks.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import { column, lineLength } from './partition-table.js'
import { PendingKeys } from './pending-keys.js'
import { Flow, Progress } from './progress.js'
import { SnapshotSender } from './snapshot-sender.js'
import type { StorePasses } from './store-passes.js'
import type { Lacks, Taken } from './strong-message.js'
import { judgingMs, type StrongParts } from './strong-parts.js'
import { noWrites } from './write-list.js'

/** A receiver that has not taken a piece for so many times `retryMs` gets no more of a snapshot. */
const snapshotPatience = 100

/** After so many times `retryMs`, followers hear that an entry is committed, if no other entry follows it. */
const commitPatience = 4

/** After so many messages without an answer, a follower is probably down, or its disk is full. */
const lossesMax = 10

/** Such a follower is only asked what it has, after so many times `retryMs`, unless an entry waits for a majority. */
const silencePatience = 20

/** More bytes of entries than these are repeated only when the follower says that it lacks them: it may just be slow. */
const repeatedBytesMax = 1024

/** A node gets the pieces of at most so many snapshots at the same time. */
const sharesMax = 16

/** A learner without records gets a snapshot rather than more entries than these: many of them may be overwritten. */
const learnedEntriesMax = 16

/** What a leader does: runs commands, has the other owners follow, and answers. */
export class Leading {
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #pass: StorePasses
  readonly #backlog: Backlog
  /** The partition is looked at when the turn ends. */
  readonly #touch: (owner: Owner) => void
  readonly #view: CommandView
  readonly #pending: PendingKeys
  /** Whose command runs. */
  #running: Owner | undefined
  /** The latest boot of other nodes whose machines went down. */
  readonly #boots = new Map<MemberNumber, number>()
  /** For `#endOf`: a new closure for each write would cost more. */
  #counted: LeaderState | undefined
  #ownEnd = 0
  #snapshots: number
  readonly #flows = new Map<MemberNumber, Flow>()
  /** So much may always be under way to a node for one partition. A piece of a snapshot has an eighth of it. */
  readonly #shareBytes: number

  constructor(parts: StrongParts, data: OwnerData, pass: StorePasses, backlog: Backlog, touch: (owner: Owner) => void) {
    this.#backlog = backlog
    this.#touch = touch
    this.#parts = parts
    this.#data = data
    this.#pass = pass
    this.#pending = new PendingKeys(parts.table)
    this.#view = new CommandView(
      parts.store.records,
      (partition) => parts.store.hiddenPrefix(partition),
      (key, start, end) => parts.store.partitionOf(key, start, end),
    )
    this.#shareBytes = Math.ceil(parts.config.messageBytes / sharesMax)
    this.#snapshots = parts.boot * 2 ** 30
  }

  /** See `CommandView.adopt`. */
  adopt(catalog: Catalog | undefined, partitions: number): void {
    this.#view.adopt(catalog, partitions)
  }

  // Commands

  /** The store for a command in this partition; `undefined` if this node cannot run it now. `end` must follow. */
  begin(owner: Owner): CommandView | undefined {
    const { table, config, now } = this.#parts
    const { partition } = owner
    const line = partition * lineLength
    let locks: Locks | undefined
    if (!table.isPacked(partition)) {
      const { leaderState } = owner
      if (leaderState === undefined || !serves(owner, leaderState) || leaderState.pendingBytes > config.pendingBytesMax)
        return undefined
      locks = locksOf(owner, this.#parts)
    } else if (table.numbers[line + column.packedBytes]! > config.pendingBytesMax) return undefined
    this.#view.begin(owner, this.#pending, judgingMs(this.#parts, now.wallMs), locks, table.numbers[line + column.time])
    this.#running = owner
    return this.#view
  }

  /** See `StrongNode.readNow`. */
  readNow(owner: Owner, partition: number, source: Uint8Array, start: number, end: number): CommandView | undefined {
    const { table, leases, now } = this.#parts
    const { numbers } = table
    const line = partition * lineLength
    if (!(leases.heldClockMs(now) < numbers[line + column.readsUntilMs]!) && !this.#readsNow(owner)) return undefined
    const pending = this.#pending
    if (pending.mayHave(partition, source, start, end) && pending.find(owner, source, start, end)) return undefined
    if (this.#view.loader?.load(source, start, end) !== undefined) return undefined
    this.#view.begin(owner, undefined, judgingMs(this.#parts, now.wallMs), undefined, numbers[line + column.time])
    return this.#view
  }

  #readsNow(owner: Owner): boolean {
    const { leaderState } = owner
    if (leaderState === undefined || !serves(owner, leaderState) || !this.#answersNow(owner, leaderState)) return false
    if (locksOf(owner, this.#parts).isAny) return false
    owner.readsUntilMs = leaderState.leasedUntilMs
    return true
  }

  /** See `StrongNode.endNow`. */
  endNow(): boolean {
    const owner = this.running
    if (this.#view.hasWritten) return false
    const { table, leases, now } = this.#parts
    const untilMs = table.numbers[owner.partition * lineLength + column.readsUntilMs]!
    const isFree =
      leases.heldClockMs(now) < untilMs || this.#readsNow(owner) || this.#answersNow(owner, owner.leaderState!)
    return this.#view.seen <= owner.commit && isFree
  }

  /** Rule 24. An earlier command that waits for a lease may run again, and write: later reads must not overtake it. */
  #answersNow(owner: Owner, leaderState: LeaderState): boolean {
    return leaderState.reads.length === 0 && this.isHeld(owner, leaderState)
  }

  /** Of the command that runs. */
  get view(): CommandView {
    return this.#view
  }

  /** Whose command runs, or has run. */
  get running(): Owner {
    return this.#running!
  }

  /** The command has run, and wrote nothing. The sink gets the answer. */
  endRead(id: number, deadlineMs: number): void {
    const owner = this.running
    owner.forgetFindings()
    owner.leaderState!.reads.push(id, this.#view.seen, owner.journal.last, deadlineMs)
  }

  /** The command has run. Returns its entry, which is not in the journal yet. */
  seal(): SealedEntry {
    const owner = this.running
    const view = this.#view
    const { numbers } = this.#parts.table
    const line = owner.partition * lineLength
    view.derive()
    const term = Math.trunc(numbers[line + column.packedTerm]!) || owner.leaderState!.term
    const entry = view.seal(
      Math.trunc(numbers[line + column.last]!) + 1,
      term,
      Math.trunc(numbers[line + column.commit]!),
    )
    this.#pending.expect(entry)
    view.clear(true)
    return entry
  }

  /** Adds that entry as an object. The sink gets the answer. If the storage throws, the command wrote nothing, and gets none. */
  append(sealed: SealedEntry, id: number, deadlineMs: number): void {
    const owner = this.running
    const { number, term } = sealed
    const entry = sealed.keep()
    this.#data.append(owner, entry)
    if (this.#view.wroteHidden) {
      owner.forgetFindings()
      owner.locks!.note(entry, number, owner.commit, this.#parts.now.monotonicMs)
    }
    owner.leaderState!.pendingBytes += writesLength(entry)
    owner.waits.push({ id, number, term, wrote: true, deadlineMs })
  }

  /** The command has failed, and wrote nothing. */
  abort(): void {
    this.#view.clear()
  }

  /** Rule 15. */
  lead(
    owner: Owner,
    leaderState: LeaderState,
    hasLost = leaderState.lostAfter !== undefined || leaderState.hasKeptDamage,
  ): void {
    const time = Math.max(owner.time + 1, hybridTimeOf(this.#parts.now.wallMs))
    const writes = hasLost ? this.#view.resetOf(owner, time) : noWrites
    this.#data.append(owner, { term: leaderState.term, time, writes })
    // Since it has last led, its entries may have been replaced, and its records learned again.
    this.#view.batches.invalidateAll()
    leaderState.leads = true
    leaderState.first = owner.journal.last
  }

  /** Rule 41: before it serves, the leader tells readers of the history that records may be lost. */
  noteLoss(owner: Owner, leaderState: LeaderState): void {
    if (owner.commit >= leaderState.first) leaderState.lostAfter = undefined
    this.lead(owner, leaderState, true)
    leaderState.hasMerged = true
    // No other owner may take the merged records without that entry.
    owner.appliedBefore = leaderState.first
  }

  // Followers

  /** The other owners and learners. */
  followersOf({ learners }: Owner, leaderState: LeaderState): readonly MemberNumber[] {
    if (leaderState.followers?.learners !== learners) {
      const members = new Set([...leaderState.row.owners, ...learners])
      members.delete(this.#parts.self)
      leaderState.followers = { learners, members: [...members] }
    }
    return leaderState.followers.members
  }

  /** Otherwise the snapshots of members that are not followed any more would hold up those of others. */
  forgetOthers(leaderState: LeaderState, followers: readonly MemberNumber[]): void {
    for (const each of leaderState.progress) {
      if (followers.includes(each.member)) continue
      this.#endSnapshot(each)
      each.unanswered = 0
    }
    leaderState.progress = leaderState.progress.filter(({ member }) => followers.includes(member))
  }

  #flowTo(member: MemberNumber): Flow {
    const flow = this.#flows.get(member) ?? new Flow()
    this.#flows.set(member, flow)
    return flow
  }

  /**
   * The answer to a heartbeat has taken so long. Repeating entries sooner would make a slow node slower. Returns whether
   * the node was silent before.
   */
  noteRoundTrip(member: MemberNumber, ms: number): boolean {
    const { now, config } = this.#parts
    const flow = this.#flowTo(member)
    const wasSilent = now.monotonicMs - flow.heardAtMs > config.leaseMs
    flow.answerMs = 2 * ms
    flow.heardAtMs = now.monotonicMs
    return wasSilent
  }

  #progressOf(owner: Owner, leaderState: LeaderState, member: MemberNumber): Progress {
    let known = leaderState.progressOf(member)
    if (known === undefined) {
      owner.unpack()
      known = new Progress(member, owner.partition, this.#flowTo(member), owner.journal.last)
      leaderState.progress = leaderState.progress.concat(known)
    }
    return known
  }

  /** Returns whether the member is level: there is nothing to send, and nothing to wait for. `refuses`: its disk is full. */
  replicate(owner: Owner, leaderState: LeaderState, member: MemberNumber, refuses: boolean): boolean {
    const { partition, journal, commit } = owner
    const { term } = leaderState
    const { now, config } = this.#parts
    const progress = this.#progressOf(owner, leaderState, member)
    if (progress.snapshot !== undefined) {
      this.#sendPiece(owner, leaderState, member, progress, progress.snapshot)
      return false
    }
    progress.needsSnapshot = false
    if (owner.needsRepair && this.#sparesRecords(owner, leaderState, progress)) return false
    // Nobody becomes whole through this leader before it has reported what may be lost.
    const boot = commit < leaderState.first ? 0 : (this.#boots.get(member) ?? 0)
    const isLevel = progress.has === journal.last && progress.applied === commit && progress.boot >= boot
    const isSilent = (refuses || progress.losses > lossesMax) && commit === journal.last
    const lostAtMs = isSilent ? progress.sentAtMs + silencePatience * config.retryMs : this.#lostAtMs(owner, progress)
    const isLost = !isLevel && now.monotonicMs >= lostAtMs
    if (isLost) progress.losses++
    const asksFirst = isLost && !isSilent && progress.losses <= lossesMax && hasMuchUnderWay(owner, progress)
    if (isLost && !asksFirst) {
      progress.unanswered = 0
      // It probably lacks only the newest entry. If not, it says what it has. It does not answer entries that it has
      // forgotten.
      const asks = progress.losses > lossesMax || progress.has === -1
      if (isSilent) progress.next = journal.last + 1
      else progress.next = asks ? Math.max(journal.last, journal.base + 1) : progress.has + 1
    }
    const isNewLearner = progress.next === 1 && commit > learnedEntriesMax && !leaderState.row.owners.includes(member)
    // It would have to erase its records before it takes the first entry.
    const resumes = progress.next === 1 && commit > 0 && progress.resume !== undefined
    if (progress.next <= journal.base && this.#backlog.isLoading) return false
    if ((progress.next <= journal.base && !this.#goesOnWithEntries(owner, progress)) || isNewLearner || resumes) {
      this.#beginSnapshot(owner, leaderState, progress)
      return false
    }
    // A slow owner is not sent more than it can take. Each partition has its share, so that none waits for another one.
    const share = this.#shareBytes - progress.unanswered
    const room = isLost ? share : Math.max(share, config.messageBytes - progress.flow.bytes)
    // The leader before this one answers its last writes when it hears that the first entry is committed.
    const isAwaited = progress.commit < leaderState.first && commit >= leaderState.first && !leaderState.goesOn
    if (!isLost && !isAwaited && (progress.next > journal.last || room <= 0)) return isLevel
    progress.sentAtMs = now.monotonicMs
    const before = progress.next - 1
    const bytesMax = asksFirst ? 0 : room
    const old = before < journal.base ? this.#backlog.after(owner, before, bytesMax) : undefined
    if (before < journal.base && old === undefined) return false
    const entries = old?.entries ?? journal.after(before, bytesMax)
    this.#parts.send(owner, member, {
      kind: 'append',
      partition,
      term,
      before,
      beforeTerm: old?.beforeTerm ?? journal.termAt(before)!,
      entries,
      commit,
      last: journal.last,
      toBoot: boot,
    })
    progress.next = before + entries.length + 1
    let bytes = progress.unanswered
    for (const entry of entries) bytes += entryBytes(entry)
    progress.unanswered = bytes
    progress.commit = commit
    progress.boot = boot
    return false
  }

  /**
   * An append makes an owner with a damaged journal erase its records (rule 31), which the repair of this leader may need.
   * Returns whether the member must get none. Its promise tells that, so it is asked for one.
   */
  #sparesRecords(owner: Owner, { isResigning, row, term, promises }: LeaderState, progress: Progress): boolean {
    const { now } = this.#parts
    const { member } = progress
    if (isResigning || !row.owners.includes(member)) return false
    progress.needsSnapshot = promises.get(member)?.damaged === true
    if (promises.has(member)) return progress.needsSnapshot
    if (now.monotonicMs >= this.#lostAtMs(owner, progress)) {
      progress.sentAtMs = now.monotonicMs
      this.#parts.send(owner, member, { kind: 'ask', partition: owner.partition, term })
    }
    return true
  }

  /** Rule 42: whether a follower that lacks entries from before the journal can do without a snapshot. */
  #goesOnWithEntries(owner: Owner, progress: Progress): boolean {
    if (!this.#backlog.isOn || progress.resume !== undefined) return false
    const base = this.#backlog.baseOf(owner)
    // After a power cut, its journal has many more entries than it has applied. It may have the oldest one that is kept.
    if (base < progress.lacked) progress.next = Math.max(progress.next, base + 1)
    return progress.next > base
  }

  /** Whether the partition can commit nothing until the member has its snapshot. */
  #quorumWaitsFor({ leaderState }: Owner, member: MemberNumber): boolean {
    const { self, now, config } = this.#parts
    if (leaderState === undefined || !leaderState.row.owners.includes(member)) return false
    const acknowledges = (owner: MemberNumber): boolean => {
      const progress = leaderState.progressOf(owner)
      if (progress === undefined) return owner === self
      const isHeard = now.monotonicMs - progress.flow.heardAtMs < 2 * config.leaseMs
      return isHeard && progress.snapshot === undefined && progress.losses <= lossesMax
    }
    return leaderState.row.owners.filter(acknowledges).length < majorityOf(leaderState.row.owners)
  }

  #beginSnapshot(owner: Owner, leaderState: LeaderState, progress: Progress): void {
    const { member, resume } = progress
    const { now, config } = this.#parts
    progress.needsSnapshot = owner.needsRepair
    if (owner.damaged || owner.needsRepair) return
    // Resume points need the first entry to be committed. An owner may be needed for that, so it waits only a moment.
    const mayWait =
      !leaderState.row.owners.includes(member) ||
      (resume !== undefined && now.monotonicMs < leaderState.askedAtMs + config.pieceRetryMs)
    if (owner.commit < leaderState.first && mayWait) return
    const wake = () => this.#touch(owner)
    progress.snapshot = new SnapshotSender(owner, ++this.#snapshots, this.#shareBytes / 8, this.#pass, resume, wake)
    progress.snapshot.isUrgent = () => this.#quorumWaitsFor(owner, member)
    progress.resume = undefined
    wake()
  }

  /** From then on, what was sent last counts as lost. */
  #lostAtMs({ journal }: Owner, { has, sentAtMs, flow }: Progress): number {
    if (sentAtMs === Number.NEGATIVE_INFINITY) return sentAtMs
    const { retryMs, leaseMs } = this.#parts.config
    // While it answers no heartbeats, each pause is twice as long as the one before.
    const silentMs = sentAtMs - flow.heardAtMs - leaseMs / 4
    const slowMs = Math.min(Math.max(flow.answerMs, silentMs), silencePatience * retryMs)
    // If it has all entries, it only has to hear that they are committed. The next entry will probably say so.
    return sentAtMs + Math.max((has === journal.last ? commitPatience : 1) * retryMs, slowMs)
  }

  /** When `replicate` should be called again if no message comes. */
  repeatsAtMs(owner: Owner, { progress }: LeaderState): number {
    const { now, config } = this.#parts
    let atMs = now.monotonicMs + config.pieceRetryMs
    for (const each of progress)
      if (each.snapshot === undefined && each.applied < owner.commit) atMs = Math.min(atMs, this.#lostAtMs(owner, each))
    return Math.max(atMs, now.monotonicMs + config.retryMs)
  }

  #sendPiece(
    owner: Owner,
    { term }: LeaderState,
    to: MemberNumber,
    progress: Progress,
    snapshot: SnapshotSender,
  ): void {
    const { now, config } = this.#parts
    const { sending, queued, takenAtMs } = progress.flow
    const isQueued = snapshot.hasBegun && !sending.has(snapshot) && sending.size >= sharesMax
    const isStuck = now.monotonicMs - (isQueued ? takenAtMs : snapshot.waitsSinceMs) > snapshotPatience * config.retryMs
    if (isStuck || !snapshot.follow()) {
      this.#giveUpSnapshot(progress)
      return
    }
    if (isQueued && snapshot.hasUnsentPiece) queued.add(snapshot)
    else queued.delete(snapshot)
    const piece = isQueued ? undefined : snapshot.next(now.monotonicMs, config.pieceRetryMs)
    if (piece === undefined) return
    if (sending.size === 0) progress.flow.takenAtMs = now.monotonicMs
    if (snapshot.hasBegun) sending.add(snapshot)
    const { partition, time, journal } = owner
    this.#parts.send(owner, to, { kind: 'piece', partition, term, time, last: journal.last, ...piece })
  }

  /** The follower is asked again what it has. */
  #giveUpSnapshot(progress: Progress): void {
    this.#endSnapshot(progress)
    progress.has = -1
  }

  #endSnapshot(progress: Progress): void {
    if (progress.snapshot === undefined) return
    this.#pass.leave(progress.snapshot)
    makeRoom(progress.flow, progress.snapshot)
    progress.snapshot = undefined
  }

  /** See `Appended`. Returns whether the leader may have to do something about it. */
  onAppended(owner: Owner, from: MemberNumber, term: number, has: number, applied: number): boolean {
    const { leaderState } = owner
    if (leaderState === undefined || !leaderState.leads || leaderState.term !== term) return false
    const progress = this.#progressOf(owner, leaderState, from)
    this.noteHas(progress, has, applied)
    return owner.commit < has || progress.next <= owner.journal.last
  }

  noteHas(progress: Progress, has: number, applied: number): void {
    if (progress.snapshot !== undefined && has >= progress.snapshot.from.number) {
      progress.flow.takenAtMs = this.#parts.now.monotonicMs
      this.#endSnapshot(progress)
    }
    progress.flow.noteHas(progress.partition, has, applied)
  }

  /** The follower has refused the entry `number` of a block. It gets no more in blocks until it has answered another message. */
  onRefused(progress: Progress, number: number): void {
    if (progress.losses > 0 || progress.has < 0 || progress.has >= number) return
    progress.losses = 1
    progress.next = progress.has + 1
    progress.unanswered = 0
  }

  onLacks(owner: Owner, from: MemberNumber, { term, before, applied, resume }: Lacks): void {
    const { leaderState } = owner
    if (leaderState === undefined || !leaderState.leads || leaderState.term !== term) return
    const progress = this.#progressOf(owner, leaderState, from)
    if (progress.snapshot !== undefined || progress.next <= before) return
    // After a loss it probably has what it acknowledged. If not, it says so again.
    const { has, losses } = progress
    if (losses === 0 || losses > lossesMax || has < applied || has >= before) {
      progress.has = applied
      progress.losses = 0
    }
    progress.resume = resume
    progress.lacked = before
    progress.next = Math.min(progress.has, owner.journal.last) + 1
    progress.unanswered = 0
  }

  onTaken(owner: Owner, from: MemberNumber, { term, snapshot, next }: Taken): void {
    const { leaderState } = owner
    if (leaderState === undefined || leaderState.term !== term) return
    const progress = leaderState.progressOf(from)
    if (progress?.snapshot?.id !== snapshot) return
    makeRoom(progress.flow, progress.snapshot)
    progress.flow.takenAtMs = this.#parts.now.monotonicMs
    progress.snapshot.taken(next)
  }

  /**
   * The node has been started again. It may have to apply entries again, and hears at once how many there are.
   * `wasKnown`: an earlier process of it has answered.
   */
  onRestart(owner: Owner, from: MemberNumber, wasKnown: boolean): void {
    const progress = owner.leaderState?.progressOf(from)
    if (progress === undefined) return
    // The new process ignores the rest of the snapshot, which would hold up those of other partitions.
    if (wasKnown && progress.snapshot !== undefined) this.#giveUpSnapshot(progress)
    progress.applied = 0
    progress.sentAtMs = Number.NEGATIVE_INFINITY
  }

  /** The machine of this node went down, and it may have forgotten entries. It is asked again what it has. */
  onHello(owner: Owner, from: MemberNumber, isNew: boolean): void {
    const progress = owner.leaderState?.progressOf(from)
    if (progress === undefined) return
    progress.boot = 0
    if (isNew) progress.has = -1
  }

  /** Returns whether this boot was not known. */
  noteBoot(from: MemberNumber, boot: number): boolean {
    if (boot <= (this.#boots.get(from) ?? 0)) return false
    this.#boots.set(from, boot)
    return true
  }

  // Answers

  /** Rule 21. */
  advance(owner: Owner, leaderState: LeaderState): void {
    const { journal, commit } = owner
    if (journal.last === commit) return
    const end = this.reachedEnd(owner, leaderState)
    if (end <= commit || journal.termAt(end) !== leaderState.term) return
    if (commit < leaderState.first) {
      if (leaderState.lostAfter !== undefined) this.#parts.sink.mayHaveLost(owner.partition, leaderState.lostAfter)
      this.#data.markWhole(owner, true)
      owner.isReturning = false
      owner.leaderCommit = 0
    }
    this.#data.apply(owner, end)
  }

  /** A majority of the owners has the entries up to this one. */
  reachedEnd(owner: Owner, leaderState: LeaderState): number {
    this.#counted = leaderState
    this.#ownEnd = this.#durableEnd(owner, leaderState)
    return reachedByMajority(leaderState.row.owners, this.#endOf)
  }

  readonly #endOf = (member: MemberNumber): number =>
    member === this.#parts.self ? this.#ownEnd : (this.#counted!.progressOf(member)?.has ?? 0)

  /** The leader may count its own entries up to this one. */
  #durableEnd({ journal, termLsn }: Owner, leaderState: LeaderState): number {
    const { storage, config } = this.#parts
    const { lsn, syncedLsn } = storage
    if (config.durability === 'process') return syncedLsn >= termLsn ? journal.last : 0
    if (syncedLsn >= leaderState.syncing.ticket) {
      leaderState.synced = leaderState.syncing.end
      leaderState.syncing = { ticket: lsn, end: journal.last }
    }
    return syncedLsn >= lsn ? journal.last : leaderState.synced
  }

  /** Whether leases of a majority run now. */
  isHeld(owner: Owner, leaderState: LeaderState): boolean {
    const { leases, now } = this.#parts
    const clockMs = leases.heldClockMs(now)
    if (clockMs >= leaderState.leasedUntilMs) leaderState.leasedUntilMs = leases.heldUntilMs(owner, leaderState)
    return clockMs < leaderState.leasedUntilMs
  }

  /** Rule 24: the clock is looked at after the reads. */
  answerReads(owner: Owner, leaderState: LeaderState): void {
    const { reads } = leaderState
    if (reads.length === 0) return
    const { sink, now } = this.#parts
    const isHeld = this.isHeld(owner, leaderState)
    let kept = 0
    for (let i = 0; i < reads.length; i += 4) {
      const id = reads[i]!
      const number = reads[i + 1]!
      const last = reads[i + 2]!
      const deadlineMs = reads[i + 3]!
      if (isHeld && number <= owner.commit) sink.answer(id, 'ok')
      else if (isHeld) owner.waits.push({ id, number, term: owner.journal.termAt(number)!, wrote: false, deadlineMs })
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
  leaveReads({ journal, commit, waits }: Owner, { reads }: LeaderState): void {
    const { sink } = this.#parts
    for (let i = 0; i < reads.length; i += 4) {
      const id = reads[i]!
      const number = reads[i + 2]! + 1
      const deadlineMs = reads[i + 3]!
      if (number > journal.last) sink.answer(id, 'elsewhere')
      else if (number <= commit) sink.answer(id, 'ok')
      else waits.push({ id, number, term: journal.termAt(number)!, wrote: false, deadlineMs })
    }
  }
}

/** No piece of this snapshot is under way any more, so another snapshot may send one. */
function makeRoom({ sending, queued }: Flow, snapshot: SnapshotSender): void {
  queued.delete(snapshot)
  const [next] = queued
  if (!sending.delete(snapshot) || next === undefined) return
  queued.delete(next)
  next.wake()
}

function hasMuchUnderWay({ journal }: Owner, { has, next, unanswered }: Progress): boolean {
  if (has < journal.base) return has >= 0 && unanswered > repeatedBytesMax
  let bytes = 0
  for (let number = has + 1; number < next && bytes <= repeatedBytesMax; number++)
    bytes += entryBytes(journal.entry(number)!)
  return bytes > repeatedBytesMax
}
