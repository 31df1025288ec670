import type { MemberNumber } from '../../port/identity.js'
import type { PartitionConfig, PartitionConfigs } from '../../port/partition-config.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { type EntryId, noEntry } from './entry.js'
import type { IncomingSnapshot } from './follower-role.js'
import { type KeyRanges, noRanges } from './key-ranges.js'
import type { LeaderState } from './leader-state.js'
import type { GrantedLease } from './leases.js'
import type { Locks } from './locks.js'
import type { PartitionJournal } from './partition-journal.js'
import { column, PartitionTable } from './partition-table.js'
import type { ResumePoint, RetainedKeys } from './resume-point.js'
import type { RangeDeleter } from './store-pass.js'

/** What a node knows of one strong partition that it owns, owned or learns. */
export class Replica {
  readonly partition: number
  readonly #table: PartitionTable
  readonly #line: number
  readonly journal: PartitionJournal
  /** The highest promised term: entries and questions of lower terms are refused. It outlives the partition's data. */
  promisedTerm = 0
  /** The leader of the promised term. 0: not known after a start. */
  leader: MemberNumber = 0
  /** The highest term for which a promise was asked. While it is higher than `promisedTerm`, no leases are granted. */
  requestedTerm = 0
  /** The leader of this term needs no lease any more. */
  releasedTerm = 0
  /** An earlier process may have applied entries up to this one. Before they are applied again, the records are mixed. */
  maybeAppliedIndex = 0
  /** The journal says that an earlier process has applied entries up to this one. */
  recoveredCommit = 0
  /** The last entry that the store has on disk. */
  lastSynced: EntryId = noEntry
  /** False after the machine went down and may have forgotten entries that were acknowledged. */
  hasIntactLog = true
  /** Since the start of the node, it has once had all entries of a leader. */
  wasCaughtUp = false
  /** True from the start of the node until it has led the partition, or has caught up with its leader. */
  isRejoining = false
  /** The commit number in the leader's latest append, and since when this node has been behind that number. */
  leaderCommit = 0
  laggingSinceMs = 0
  /** The store has some records of the partition, but not those of any entry: they must be removed first. */
  partial = false
  /** With it, these records may stay: a later snapshot brings the rest. */
  resume: ResumePoint | undefined
  /** The records cannot be trusted, and unless it is whole, nor can the journal. Both go as soon as another node leads. */
  damaged = false
  /** Keys whose records cannot be trusted, as the journal has them (rule 39). */
  damagedRanges: KeyRanges = noRanges
  /** The part of them that is still to be fetched. The rest waits for a sync of the store. */
  unrepaired: KeyRanges = noRanges
  /** While it is damaged: the keys whose records are as its entries have left them, if this process knows any. */
  intactKeys: RetainedKeys | undefined
  /** While it is damaged: owners that are too far behind to take over its entries. */
  laggingReplicas: readonly MemberNumber[] = []
  /** The checkpoint that has its records as of the entry `commit`: see `LastCopySaver`. */
  checkpoint: { readonly commit: number; readonly progress: { readonly isDurable: boolean } } | undefined
  partitionConfigs: PartitionConfigs = []
  /** The last of the rows, and whether this node is one of its owners. */
  partitionConfig: PartitionConfig | undefined
  isInConfig = false
  /** Nodes that get the entries but do not count. */
  learners: readonly MemberNumber[] = []
  leaderState: LeaderState | undefined
  /** See `locksOf`. */
  locks: Locks | undefined
  /** Removes the records that were given up. */
  rangeDeleter: RangeDeleter | undefined
  /** The records that an eraser leaves, or that damage has left, are on disk once this write of the store is. */
  storeLsn = 0
  /** A snapshot is arriving. */
  incomingSnapshot: IncomingSnapshot | undefined
  /** Answers that wait for an entry to be committed. None while the partition is packed. */
  readonly waiters: CommitWaiter[] = []
  /** Messages about the partition may leave once this is synced: the promise. */
  promiseLsn = 0
  /** The last term of the journal, and a reservation of its times, are on disk once this is synced. */
  termLsn = 0
  /** Something has happened in this turn that `StrongNode` must look at when it ends. */
  isDirty = false
  /** Something is under way, so `StrongNode` looks at it now and then. */
  isActive = false
  /** A command has read in this turn, and wrote nothing. */
  hasReads = false
  /** Without an input, there is nothing to do before this time. */
  idleUntilMs = 0
  /** The last lease on the partition, if no more are granted. Otherwise: see `Leases`. */
  lastLease: GrantedLease | undefined
  /** See `CommandView.absentVersion`. */
  removals = 0
  /** When a record that was written since `removals` has risen is gone, at the earliest. */
  nextRemovalAtMs = Number.POSITIVE_INFINITY

  constructor(partition: number, journal: PartitionJournal, table = new PartitionTable()) {
    this.partition = partition
    this.journal = journal
    this.#table = table
    this.#line = journal.moveTo(table, partition)
    this.invalidateFastPaths()
  }

  get needsRepair(): boolean {
    return this.damagedRanges.length > 0
  }

  /** The last entry that is known to be committed. It has been applied. */
  get commit(): number {
    // `trunc` gives a small integer. Otherwise each field that keeps the number would need memory of its own.
    return Math.trunc(this.#table.numbers[this.#line + column.commit]!)
  }

  set commit(number: number) {
    this.#table.numbers[this.#line + column.commit] = number
  }

  /** The time of that entry. 0: not known, as after a start. */
  get appliedTime(): number {
    return this.#table.numbers[this.#line + column.appliedTime]!
  }

  set appliedTime(time: number) {
    this.#table.numbers[this.#line + column.appliedTime] = time
  }

  /** The highest hybrid time of an entry. */
  get time(): number {
    return this.#table.numbers[this.#line + column.time]!
  }

  set time(time: number) {
    this.#table.numbers[this.#line + column.time] = time
  }

  /** The most that this process has acknowledged in the promised term. */
  get acknowledged(): number {
    return this.#table.numbers[this.#line + column.acknowledged]!
  }

  set acknowledged(number: number) {
    this.#table.numbers[this.#line + column.acknowledged] = number
  }

  /** The owner was found fit to take blocks of this term: see `BlockReceiver`. */
  set blockTerm(term: number) {
    this.#table.numbers[this.#line + column.blockTerm] = term
  }

  /** The leader was found free to answer reads at once until then: see `LeaderRole.readNow`. */
  set readsUntilMs(clockMs: number) {
    this.#table.numbers[this.#line + column.readsUntilMs] = clockMs
  }

  /** Call it when anything changes that these two findings or packing rest on. They are made again when they are needed. */
  invalidateFastPaths(): void {
    this.blockTerm = -1
    this.readsUntilMs = Number.NEGATIVE_INFINITY
    this.unpack()
  }

  /**
   * While all goes well at its leader, a partition is packed: the entries that are not committed, and the answers that wait
   * for them, are only rows of the `EntryRing`. This makes objects of them, for all code besides that of blocks.
   */
  unpack(): void {
    if (this.#table.isPacked(this.partition)) this.#unpack()
  }

  #unpack(): void {
    const { numbers, ring } = this.#table
    const line = this.#line
    if (this.leaderState !== undefined) this.leaderState.pendingBytes += Math.trunc(numbers[line + column.packedBytes]!)
    numbers[line + column.packedTerm] = 0
    numbers[line + column.packedBytes] = 0
    const { journal, commit, waiters } = this
    if (journal.last === commit) return
    const serials = [numbers[line + column.packedLast]! | 0]
    while (serials.length < journal.last - commit) serials.push(ring.previous(serials.at(-1)!))
    journal.cacheEntries(serials.reverse().map((serial) => ring.entry(serial)))
    for (const serial of serials) {
      const deadlineMs = ring.deadlineMs(serial)
      waiters.push({
        id: ring.id(serial),
        number: ring.number(serial),
        term: ring.term(serial),
        wrote: true,
        deadlineMs,
      })
    }
  }
}

export interface CommitWaiter {
  readonly id: number
  /** Number and term of the entry. If another one is committed under this number, it never will be. */
  readonly number: number
  readonly term: number
  /** Whether the command made the entry, or only read it. */
  readonly wrote: boolean
  readonly deadlineMs: number
}

/** Damage may have taken entries from the middle of its journal. */
export const hasDamagedJournal = ({ damaged, hasIntactLog }: Pick<Replica, 'damaged' | 'hasIntactLog'>): boolean =>
  damaged && !hasIntactLog

export function partitionCopyOf(member: MemberNumber, replica: Replica): PartitionCopy {
  const { partition, promisedTerm, requestedTerm, journal, appliedTime, leaderState, hasIntactLog } = replica
  const damaged = replica.damaged || replica.needsRepair
  const term = Math.max(promisedTerm, requestedTerm)
  const last = { number: journal.last, term: journal.lastTerm }
  // After the end of the machine, the journal has committed entries that are still to be applied again.
  const time =
    replica.commit < replica.recoveredCommit ? (journal.entry(replica.recoveredCommit)?.time ?? 0) : appliedTime
  return { member, partition, term, last, time, leads: leaderState?.isLeading === true, whole: hasIntactLog, damaged }
}
