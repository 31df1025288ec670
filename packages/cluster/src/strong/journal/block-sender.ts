import type { MemberNumber } from '../../port/identity.js'
import { ByteWriter } from '../../wire/byte-writer.js'
import { entryOverheadBytes, type SealedEntry } from './entry.js'
import type { EntryRing } from './entry-ring.js'
import type { LeaderRole } from './leader-role.js'
import type { LeaderState } from './leader-state.js'
import { column, lineLength } from './partition-table.js'
import type { PeerWindow, Progress } from './progress.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { ReplicaScheduler } from './replica-scheduler.js'
import type { StrongDeps } from './strong-deps.js'
import type { Block, BlockAck } from './strong-message.js'

/**
 * How long an unacknowledged batch of entries (block) is remembered after its timeout, as a multiple of `retryMs`. An
 * acknowledgement that arrives later is ignored.
 */
const ackTimeoutFactor = 20

/**
 * Maximum number of `FollowerQueue` lists that are cached, so that partitions with the same followers can share one
 * list.
 */
const groupsMax = 256

interface SentBlock {
  readonly number: number
  readonly sentAtMs: number
  /** The serial numbers under which the `EntryRing` holds the entries of this batch. */
  readonly entries: readonly number[]
}

interface UnackedBlock extends SentBlock {
  readonly bytes: number
  /**
   * The earlier batches of log entries that this batch tells the follower are committed. Entries of the partitions in
   * `uncommitted` are not covered by that announcement.
   */
  readonly announced: readonly SentBlock[]
  readonly uncommitted: readonly number[]
  /**
   * The `EntryRing` serial number of the oldest log entry that must be kept for this batch of entries or for a later
   * batch.
   */
  readonly oldest: number
  isOverdue: boolean
}

/** A batch of entries that was sent to a follower, which has not yet been told that the batch is committed. */
interface UnannouncedBlock extends SentBlock {
  /** Number of entries at the start of this batch that are known to be committed. */
  committed: number
}

/** The batches of entries (blocks) in flight to one follower, and the next batch being built. */
class FollowerQueue {
  readonly member: MemberNumber
  readonly window: PeerWindow
  /** `EntryRing` serial numbers of the entries for the follower's next batch. */
  entries: number[] = []
  bytes = 0
  /**
   * `last` is the number of the last batch of entries sent to the follower. `lastAnnounced` is the number of the last
   * batch that the follower has been told is committed.
   */
  last = 0
  lastAnnounced = 0
  /**
   * Sent batches of entries that the follower has not acknowledged (`unacked`), and those whose commit it has not been
   * told about (`unannounced`). Both are oldest first.
   */
  readonly unacked: UnackedBlock[] = []
  readonly unannounced: UnannouncedBlock[] = []

  constructor({ member, window }: Progress) {
    this.member = member
    this.window = window
  }
}

const none: readonly never[] = []

/**
 * Replication fast path at the leader (strong.md, rules 35 to 37). In each event loop turn, a caught-up follower gets
 * one batch (a block) with the new entries of all partitions, and replies once. No partition is processed individually.
 * `StrongNode` calls `add` for each write, and `commit` and `send` at the end of each turn.
 *
 * Blocks are never retransmitted. After a rejection or timeout, the affected partitions are marked dirty, and
 * `LeaderRole`, the per-partition slow path, resends their entries. That works because both classes update the same
 * follower `Progress`. Entries held only as bytes (packed) therefore need no timer other than their block's timeout.
 */
export class BlockSender {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #scheduler: Pick<ReplicaScheduler, 'markDirty' | 'quiesce'>
  readonly #ring: EntryRing
  readonly #queues: FollowerQueue[] = []
  /**
   * The followers' queues, indexed by partition. Used only for partitions on the replication fast path, which hold
   * their uncommitted entries only as bytes (packed). Partitions with the same followers share one list.
   */
  readonly #queuesByPartition: (readonly FollowerQueue[])[] = []
  readonly #groups: (readonly FollowerQueue[])[] = []
  readonly #writer = new ByteWriter()
  /**
   * Entries to try to commit at the end of this event loop turn: a follower has acknowledged them, or their partition
   * has no followers.
   */
  #ackedSerials: number[] = []

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    leaderRole: LeaderRole,
    replicas: readonly (Replica | undefined)[],
    scheduler: Pick<ReplicaScheduler, 'markDirty' | 'quiesce'>,
  ) {
    this.#deps = deps
    this.#data = data
    this.#leaderRole = leaderRole
    this.#replicas = replicas
    this.#scheduler = scheduler
    this.#ring = deps.table.ring
  }

  /**
   * Appends a command's entry to the journal and adds it to each follower's next batch. `id` and `deadlineMs` are as
   * for `LeaderRole.append`.
   */
  add(replica: Replica, entry: SealedEntry, id: number, deadlineMs: number): void {
    const wasPacked = this.#deps.table.isPacked(entry.partition)
    const isPacked = !this.#leaderRole.view.wroteHidden && (wasPacked || this.#pack(replica))
    if (!isPacked || this.#data.reserveTime(entry.time) > 0) {
      this.#leaderRole.append(entry, id, deadlineMs)
      if (!this.#addUnpacked(replica, entry)) this.#scheduler.markDirty(replica)
      return
    }
    const serial = this.#data.appendPacked(entry, id, deadlineMs)
    const queues = this.#queuesByPartition[entry.partition]!
    if (queues.length === 0) this.#ackedSerials.push(serial)
    let added = 0
    for (let i = 0; i < queues.length; i++) if (this.#addTo(queues[i]!, entry, serial, 0)) added++
    if (added < queues.length) this.#scheduler.markDirty(replica)
    else if (!wasPacked) this.#scheduler.quiesce(replica)
  }

  /**
   * Tries to put the partition on the replication fast path, and returns whether it did. On that path, uncommitted
   * entries exist only as bytes rather than as objects (see `Replica.unpack`).
   *
   * The partition qualifies only if no entry or read is pending, and if its next entries can commit on the followers'
   * batch acknowledgements alone, without an fsync at the leader.
   */
  #pack(replica: Replica): boolean {
    const { self, table } = this.#deps
    const { partition, journal, commit } = replica
    if (replica.isDirty || commit < journal.last) return false
    const { progress, termStartIndex, partitionConfig, reads, term } = replica.leaderState!
    if (this.#needsSync(replica) || replica.waiters.length > 0 || reads.length > 0 || replica.locks!.hasLockedKeys)
      return false
    if (progress.length !== partitionConfig.owners.length - 1 || !partitionConfig.owners.includes(self)) return false
    // Do not switch to batched replication while a new learner has no `Progress` yet. The learner would not get one,
    // because `LeaderRole.replicate` creates it, and that method is not called as long as batched replication succeeds.
    if (this.#leaderRole.followersOf(replica, replica.leaderState!).length !== progress.length) return false
    for (const { member, window } of progress)
      if (!partitionConfig.owners.includes(member) || !window.isCaughtUp(partition, commit + 1, termStartIndex))
        return false
    while (this.#queuesByPartition.length <= partition) this.#queuesByPartition.push(none)
    if (!matchesProgress(this.#queuesByPartition[partition]!, progress))
      this.#queuesByPartition[partition] = this.#groupFor(progress)
    table.numbers[partition * lineLength + column.packedTerm] = term
    return true
  }

  #groupFor(progress: readonly Progress[]): readonly FollowerQueue[] {
    const known = this.#groups.find((queues) => matchesProgress(queues, progress))
    const group = known ?? progress.map((each) => this.#queueOf(each.member) ?? this.#addQueue(each))
    if (known === undefined && this.#groups.length < groupsMax) this.#groups.push(group)
    return group
  }

  #needsSync({ termLsn }: Replica): boolean {
    return this.#deps.config.durability === 'machine' || termLsn > this.#deps.storage.syncedLsn
  }

  /**
   * Adds an entry to each follower's next batch, for a partition that is not on the fast path and so holds its
   * uncommitted entries as objects. Returns false if the batches are not enough to replicate and commit the entry, so
   * that `LeaderRole` must process the partition too.
   */
  #addUnpacked(replica: Replica, entry: SealedEntry): boolean {
    const { progress, termStartIndex, partitionConfig } = replica.leaderState!
    if (replica.commit < termStartIndex || progress.length === 0) return false
    const serial = this.#ring.add(entry)
    let added = 0
    for (const each of progress)
      if (this.#addTo(this.#queueOf(each.member) ?? this.#addQueue(each), entry, serial, termStartIndex)) added++
    return added === progress.length && partitionConfig.owners.length > 1 && !this.#needsSync(replica)
  }

  /**
   * Adds an entry to one follower's next batch. Returns false if the follower is not caught up (see
   * `PeerWindow.isCaughtUp`) or has too many bytes in flight.
   */
  #addTo(
    queue: FollowerQueue,
    { partition, number, start, end }: SealedEntry,
    serial: number,
    termStartIndex: number,
  ): boolean {
    const { config, now } = this.#deps
    const { window } = queue
    const isFull = window.inFlightBytes >= (config.blockBytesMax ?? config.messageBytes)
    if (isFull || !window.isCaughtUp(partition, number, termStartIndex)) return false
    const bytes = entryOverheadBytes + end - start
    queue.entries.push(serial)
    queue.bytes += bytes
    window.inFlightBytes += bytes
    window.newestBlock = queue.last + 1
    window.recordSent(partition, now.monotonicMs)
    return true
  }

  #queueOf(member: MemberNumber): FollowerQueue | undefined {
    const queues = this.#queues
    for (let i = 0; i < queues.length; i++) if (queues[i]!.member === member) return queues[i]
    return undefined
  }

  #addQueue(progress: Progress): FollowerQueue {
    const queue = new FollowerQueue(progress)
    this.#queues.push(queue)
    return queue
  }

  #replicaOf(serial: number): Replica {
    return this.#replicas[this.#ring.partition(serial)]!
  }

  /**
   * Returns the leader state under which the entry was created, or `undefined` if this node no longer leads in that
   * term.
   */
  #leaderStateOf(serial: number): LeaderState | undefined {
    const { leaderState } = this.#replicaOf(serial)
    return leaderState?.term === this.#ring.term(serial) ? leaderState : undefined
  }

  // Updating the followers' progress from their acknowledgements

  /**
   * Handles a follower's acknowledgement of a batch, which covers all its entries except those of the partitions listed
   * in `refused` (strong.md, rule 36).
   */
  onBlockAck(from: MemberNumber, { boot, number, refused, applied }: BlockAck): void {
    const queue = this.#queueOf(from)
    if (queue === undefined || boot !== this.#deps.boot) return
    const block = removeUnacked(queue, number)
    if (block === undefined) return
    const isRefused = refused.length === 0 ? undefined : new Set(refused)
    const ring = this.#ring
    const { entries } = block
    for (let i = 0; i < entries.length; i++) {
      const serial = entries[i]!
      if (isRefused?.has(ring.partition(serial))) this.#recordRefusal(queue, number, serial)
      else if (this.#recordMatch(queue, number, serial, false) && !ring.isCommitted(serial))
        this.#ackedSerials.push(serial)
    }
    this.#recordApplied(queue, block, applied)
  }

  #recordRefusal({ member, window }: FollowerQueue, block: number, serial: number): void {
    const replica = this.#replicaOf(serial)
    const progress = window.isCurrentBlock(replica.partition, block)
      ? replica.leaderState?.progressOf(member)
      : undefined
    if (progress !== undefined) this.#leaderRole.onRefused(progress, this.#ring.number(serial))
    this.#scheduler.markDirty(replica)
  }

  /**
   * Advances the follower's match index to the entry that it has acknowledged. `block` is the number of the batch that
   * carried the entry. If that batch was sent before the follower's current `Progress` was created, the acknowledgement
   * is ignored and the result is false.
   */
  #recordMatch({ member, window }: FollowerQueue, block: number, serial: number, isApplied: boolean): boolean {
    const partition = this.#ring.partition(serial)
    const number = this.#ring.number(serial)
    const applied = isApplied ? number : 0
    const isCurrent = window.isCurrentBlock(partition, block)
    if (!isCurrent) this.#scheduler.markDirty(this.#replicaOf(serial))
    else if (!window.hasSnapshot(partition)) window.recordMatch(partition, number, applied)
    else this.#leaderRole.recordMatch(this.#replicaOf(serial).leaderState!.progressOf(member)!, number, applied)
    return isCurrent
  }

  /**
   * Updates the follower's applied indexes when it acknowledges a batch of entries. `announced` lists the earlier
   * batches that this batch declared committed, and `applied` is how many of their entries the follower has applied.
   *
   * If the follower has not applied them all, their partitions are marked dirty instead, so that `LeaderRole` processes
   * each partition individually.
   */
  #recordApplied(queue: FollowerQueue, { announced, uncommitted }: UnackedBlock, applied: number): void {
    let count = 0
    for (const { entries } of announced) count += entries.length
    if (uncommitted.length > 0 || applied !== count) this.#markAllDirty(announced)
    else
      for (const { number, entries } of announced)
        for (let i = 0; i < entries.length; i++) this.#recordMatch(queue, number, entries[i]!, true)
  }

  #markAllDirty(blocks: readonly SentBlock[]): void {
    for (const { entries } of blocks) for (const serial of entries) this.#scheduler.markDirty(this.#replicaOf(serial))
  }

  // Committing and sending at the end of each event loop turn

  /**
   * Commits and applies the entries that reached a majority in this event loop turn. If the store is throttled, they are
   * left to `LeaderRole`.
   */
  commit(): void {
    const acked = this.#ackedSerials
    if (acked.length === 0) return
    this.#ackedSerials = []
    try {
      if (!this.#deps.store.isThrottled()) this.#data.applyEntries(acked.filter(this.#hasMajority))
    } finally {
      for (let i = 0; i < acked.length; i++)
        if (this.#needsProcessing(acked[i]!)) this.#scheduler.markDirty(this.#replicaOf(acked[i]!))
    }
  }

  #needsProcessing(serial: number): boolean {
    const { table } = this.#deps
    const partition = this.#ring.partition(serial)
    const isApplied = table.numbers[partition * lineLength + column.commit]! >= this.#ring.number(serial)
    return !isApplied || (!table.isPacked(partition) && this.#replicaOf(serial).isActive)
  }

  readonly #hasMajority = (serial: number): boolean => {
    // Skip an entry that is already committed. `commit` checks an entry twice if two followers acknowledged it in the
    // same event loop turn.
    if (this.#ring.isCommitted(serial) || !this.#isOnMajority(serial)) return false
    this.#ring.markCommitted(serial)
    return true
  }

  /** Whether the entry is of the leader's current term and a majority of the replicas has it (strong.md, rule 21). */
  #isOnMajority(serial: number): boolean {
    const partition = this.#ring.partition(serial)
    const number = this.#ring.number(serial)
    if (this.#deps.table.numbers[partition * lineLength + column.packedTerm] !== this.#ring.term(serial)) {
      const leaderState = this.#leaderStateOf(serial)
      return (
        leaderState !== undefined && this.#leaderRole.quorumMatchIndex(this.#replicaOf(serial), leaderState) >= number
      )
    }
    const queues = this.#queuesByPartition[partition]!
    let copies = 1
    for (let i = 0; i < queues.length; i++) if (queues[i]!.window.hasMatched(partition, number)) copies++
    return 2 * copies > queues.length + 1
  }

  /**
   * Sends each follower its batch of entries for this event loop turn. Call it after `commit`, but before the
   * partitions marked dirty are processed individually, because the per-partition messages must be sent after the
   * batches.
   */
  send(): void {
    const { now, config } = this.#deps
    // A batch of entries has timed out if it was sent at or before `overdueMs`.
    const overdueMs = now.monotonicMs - config.retryMs
    // Count the newest entries that the `EntryRing` must keep, starting with those that wait for the next `commit`
    // call. Such entries exist if a partition has no followers, and a reply sent during the last `commit` triggered
    // another command.
    let needed = this.#ackedSerials.length > 0 ? this.#ring.countFrom(this.#ackedSerials[0]!) : 0
    for (const queue of this.#queues) {
      this.#markOverdue(queue, overdueMs)
      const hasWaited = queue.unannounced.length > 0 && queue.unannounced[0]!.sentAtMs <= overdueMs
      if (queue.entries.length > 0 || hasWaited) this.#deps.sendToNode(queue.member, this.#nextBlock(queue, overdueMs))
      const oldest = queue.unacked.length > 0 ? queue.unacked[0]!.oldest : oldestUnannounced(queue)
      if (oldest !== undefined) needed = Math.max(needed, this.#ring.countFrom(oldest))
    }
    this.#ring.keepNewest(needed)
  }

  #markOverdue(queue: FollowerQueue, overdueMs: number): void {
    const { unacked } = queue
    for (let i = 0; i < unacked.length && unacked[i]!.sentAtMs <= overdueMs; i++) {
      const block = unacked[i]!
      if (!block.isOverdue) this.#markAllDirty([block, ...block.announced])
      block.isOverdue = true
    }
    const expiredMs = overdueMs - ackTimeoutFactor * this.#deps.config.retryMs
    while (unacked.length > 0 && unacked[0]!.sentAtMs <= expiredMs) removeUnacked(queue, unacked[0]!.number)
  }

  /**
   * Builds the follower's next `Block` message, which carries the new entries and announces which earlier batches are
   * committed. A batch that has timed out is announced even if only partly committed. The message then lists the
   * partitions whose entries are still uncommitted (strong.md, rule 37).
   */
  #nextBlock(queue: FollowerQueue, overdueMs: number): Block {
    const { entries, bytes, unannounced, lastAnnounced: committedAfter } = queue
    const oldest = oldestUnannounced(queue) ?? entries[0]!
    let uncommitted: readonly number[] = none
    let count = 0
    for (; count < unannounced.length; count++) {
      const block = unannounced[count]!
      while (block.committed < block.entries.length && this.#isCommitted(block.entries[block.committed]!))
        block.committed++
      if (block.committed === block.entries.length) continue
      if (block.sentAtMs > overdueMs) break
      const partitions = block.entries
        .filter((serial) => !this.#isCommitted(serial))
        .map((serial) => this.#ring.partition(serial))
      uncommitted = [...new Set([...uncommitted, ...partitions])]
    }
    const announced = count === 0 ? none : unannounced.splice(0, count)
    const number = ++queue.last
    const { boot, now } = this.#deps
    const sentAtMs = now.monotonicMs
    if (entries.length > 0) unannounced.push({ number, sentAtMs, entries, committed: 0 })
    queue.unacked.push({ number, sentAtMs, entries, bytes, announced, uncommitted, oldest, isOverdue: false })
    queue.lastAnnounced = announced.at(-1)?.number ?? committedAfter
    queue.entries = []
    queue.bytes = 0
    return {
      kind: 'block',
      boot,
      number,
      committedAfter,
      committedUpTo: queue.lastAnnounced,
      uncommitted,
      entries: this.#bytesOf(entries),
    }
  }

  #bytesOf(entries: readonly number[]): Uint8Array {
    const ring = this.#ring
    const writer = this.#writer
    writer.clear()
    for (let first = 0, end = 1; first < entries.length; first = end++) {
      while (end < entries.length && ring.follows(entries[end]!, entries[end - 1]!)) end++
      const bytes = ring.bytes(entries[first]!)
      const from = ring.from(entries[first]!)
      const to = ring.to(entries[end - 1]!)
      if (end - first === entries.length) return bytes.subarray(from, to)
      writer.slice(bytes, from, to)
    }
    return writer.copy()
  }

  #isCommitted(serial: number): boolean {
    const ring = this.#ring
    if (ring.isCommitted(serial)) return true
    const commit = this.#deps.table.numbers[ring.partition(serial) * lineLength + column.commit]!
    return commit >= ring.number(serial) && this.#leaderStateOf(serial) !== undefined
  }

  /** Number of sent batches that a follower has not acknowledged, or has not been told are committed. */
  get openBlocks(): number {
    const numbersOf = ({ unacked, unannounced }: FollowerQueue) =>
      [...unacked, ...unannounced].map(({ number }) => number)
    return this.#queues.reduce((sum, queue) => sum + new Set(numbersOf(queue)).size, 0)
  }

  /** Monotonic time at which `commit` and `send` must run even without any input. */
  get wakeAtMs(): number {
    if (this.#ackedSerials.length > 0) return 0
    let oldestMs = Number.POSITIVE_INFINITY
    for (const { entries, unacked, unannounced } of this.#queues) {
      if (entries.length > 0) return 0
      const waiting = unacked.find(isInTime)
      if (waiting !== undefined) oldestMs = Math.min(oldestMs, waiting.sentAtMs)
      if (unannounced.length > 0) oldestMs = Math.min(oldestMs, unannounced[0]!.sentAtMs)
    }
    return oldestMs + this.#deps.config.retryMs
  }
}

const oldestUnannounced = ({ unannounced }: FollowerQueue): number | undefined =>
  unannounced.length > 0 ? unannounced[0]!.entries[0] : undefined

const matchesProgress = (queues: readonly FollowerQueue[], progress: readonly Progress[]): boolean =>
  queues.length === progress.length && queues.every(({ member }, i) => member === progress[i]!.member)

const isInTime = ({ isOverdue }: UnackedBlock) => !isOverdue

/**
 * Stops waiting for the acknowledgement of a batch, and subtracts its size from the follower's bytes in flight. Returns
 * the batch if it was still awaited.
 */
function removeUnacked({ unacked, window }: FollowerQueue, number: number): UnackedBlock | undefined {
  let at = 0
  while (at < unacked.length && unacked[at]!.number !== number) at++
  const block = at === 0 ? unacked.shift() : unacked.splice(at, 1)[0]
  if (block !== undefined) window.release(block.bytes)
  return block
}
