import type { LostKeys } from '@caskade/engine'
import type { FollowerRole } from './follower-role.js'
import type { StrongStore } from './journal-storage.js'
import { allKeys, rangesOf, unionOf } from './key-ranges.js'
import type { LeaderRole } from './leader-role.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import type { StrongDeps } from './strong-deps.js'

/** Delay before asking the store again to remove its corruption, if it failed, for example because the disk is full. */
const discardAgainMs = 5000

/**
 * Whether the store has corruption that is about to be removed. Meanwhile no command may use the store, and no snapshot
 * is received.
 */
export const isHealing = (store: StrongStore): boolean => store.damage !== undefined && store.willHeal

export interface HealingNode {
  readonly replicas: () => Iterable<Replica>
  /** Gives up this node's leadership of the partition, if any. */
  readonly stepDown: (replica: Replica) => void
  /** Schedules the partition for processing at the end of the event loop turn. */
  readonly markDirty: (replica: Replica) => void
  /** Starts repairing the partition's damaged ranges. See `RangeRepair.begin`. */
  readonly repair: (replica: Replica) => void
}

/**
 * Handles corruption in a node's store or journal (strong.md, rules 29, 38 and 39). `StrongNode` calls `work` in each
 * turn while `hasWork` is true.
 *
 * A table block mixes keys of all partitions, so the node first logs all keys of all its partitions as damaged. Only
 * after that is fsynced does the store remove the corruption and report which keys it lost. A crash in between can make
 * the node repair too much, but never too little.
 *
 * `RangeRepair` then fetches the lost keys.
 */
export class Healing {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #followerRole: FollowerRole
  readonly #node: HealingNode
  /**
   * Partitions whose only replica is this node. While there are any, the store does not remove corrupt data, because a
   * read error is better than a silently missing record.
   */
  readonly #soleReplicaPartitions = new Set<number>()
  /** Partitions that were damaged and have not fully recovered yet. */
  readonly #recovering = new Set<Replica>()
  /**
   * Journal LSN that must be fsynced before the partitions are durably marked as damaged, or `undefined` if they are
   * not marked yet.
   */
  #lsn: number | undefined
  #discardsAtMs = 0
  /** Whether the current corruption has been reported through `sink.damaged`. */
  #isReported = false

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    leaderRole: LeaderRole,
    followerRole: FollowerRole,
    node: HealingNode,
  ) {
    this.#deps = deps
    this.#data = data
    this.#leaderRole = leaderRole
    this.#followerRole = followerRole
    this.#node = node
  }

  /** Resumes recoveries that a restart interrupted. Call it after the replicas have been restored from the journal. */
  begin(): void {
    this.#deps.store.willHeal = true
    for (const replica of this.#node.replicas()) {
      if (replica.damaged || replica.needsRepair || (replica.partial && !replica.hasIntactLog))
        this.#recovering.add(replica)
      if (replica.needsRepair) this.#node.repair(replica)
    }
  }

  /** Number of partitions that are damaged or still recovering. */
  get partitions(): number {
    return this.#recovering.size
  }

  /** Tracks whether this node is the partition's only replica. Call it when the partition's configurations change. */
  adopt({ partition, partitionConfigs }: Replica): void {
    const { self, store } = this.#deps
    if (partitionConfigs.some(({ owners }) => owners.length === 1 && owners[0] === self))
      this.#soleReplicaPartitions.add(partition)
    else this.#soleReplicaPartitions.delete(partition)
    store.willHeal = this.#lsn !== undefined || this.#soleReplicaPartitions.size === 0
  }

  /** Marks all records of the partition for repair, and stops serving it. */
  distrust(replica: Replica): void {
    this.#markAllKeys(replica)
    replica.unrepaired = allKeys
  }

  /** Marks the partition's journal as damaged, and with it the records. */
  #distrustEntries(replica: Replica): void {
    if (replica.partial) this.#followerRole.deleteRecords(replica)
    else this.#data.save(replica, { damaged: true, hasIntactLog: false })
    replica.storeLsn = 0
    this.#stopServing(replica, false)
  }

  #markAllKeys(replica: Replica): void {
    this.#data.save(replica, { damagedRanges: allKeys })
    this.#node.repair(replica)
    this.#stopServing(replica, true)
  }

  #stopServing(replica: Replica, isJournalIntact: boolean): void {
    const { leaderState } = replica
    this.#recovering.add(replica)
    // A leader stops serving but still commits its pending writes. Dropping its followers' progress cancels its
    // snapshots.
    if (leaderState?.isLeading === true && isJournalIntact) {
      leaderState.isResigning = true
      this.#leaderRole.removeOtherProgress(leaderState, [])
    } else this.#node.stepDown(replica)
    this.#node.markDirty(replica)
  }

  /**
   * Marks all journal entries of this node as untrustworthy. Every partition that has another replica is fetched again
   * from scratch.
   */
  #distrustJournal(): void {
    for (const replica of this.#node.replicas())
      if (!this.#soleReplicaPartitions.has(replica.partition)) this.#distrustEntries(replica)
    this.#followerRole.isForked = false
    this.#data.dropLog()
    this.#deps.storage.sync()
  }

  /**
   * Removes journal entries that could not be read, and returns whether there were any (strong.md, rule 34). Call it
   * after a corruption error. A follower that needs a removed applied entry gets a snapshot instead.
   */
  dropUnreadableEntries(): boolean {
    const replicas = [...this.#node.replicas()].filter(({ journal }) => journal.unreadable > 0)
    for (const replica of replicas) {
      const { journal, commit } = replica
      const number = journal.unreadable
      journal.unreadable = 0
      if (number <= commit) journal.trimUpTo(number)
      else {
        // If this write fails, the entry stays in the journal, and the next read finds the corruption again.
        this.#distrustEntries(replica)
        this.#data.truncateAfter(replica, number - 1)
        replica.recoveredCommit = Math.min(replica.recoveredCommit, number - 1)
      }
      this.#data.dropLog()
      this.#node.markDirty(replica)
    }
    return replicas.length > 0
  }

  get hasWork(): boolean {
    return this.#deps.store.damage !== undefined || this.#followerRole.isForked
  }

  /**
   * Advances the corruption repair by one step. Call it in each event loop turn while `hasWork` is true. If the storage
   * throws, the next call retries.
   */
  work(): void {
    const { store, storage, sink, now } = this.#deps
    if (this.#followerRole.isForked) this.#distrustJournal()
    if (store.damage === undefined) return
    if (!this.#isReported) sink.damaged(store.damage, store.willHeal)
    this.#isReported = true
    if (!store.willHeal) return
    if (this.#lsn === undefined) {
      for (const replica of this.#node.replicas()) this.#markAllKeys(replica)
      storage.sync()
      this.#lsn = storage.lsn
      this.#discardsAtMs = 0
    }
    if (storage.syncedLsn < this.#lsn || now.monotonicMs < this.#discardsAtMs) return
    this.#discardsAtMs = now.monotonicMs + discardAgainMs
    store.discardDamaged((lost) => this.#discarded(lost))
  }

  #discarded(lost: LostKeys | undefined): void {
    const ranges = rangesOf(lost)
    for (const replica of this.#node.replicas())
      if (replica.needsRepair) replica.unrepaired = unionOf(replica.unrepaired, ranges)
    this.#lsn = undefined
    this.#isReported = false
    this.#deps.store.willHeal = this.#soleReplicaPartitions.size === 0
    for (const replica of this.#node.replicas()) this.#node.markDirty(replica)
  }

  /**
   * Removes recovered partitions from `#recovering`, and calls `sink.healed` when none is left. Call it periodically.
   */
  checkProgress(): void {
    if (this.#recovering.size === 0 || isHealing(this.#deps.store)) return
    for (const replica of this.#recovering) {
      const { hasIntactLog, damaged, needsRepair, partial, isInConfig, partitionConfig, learners } = replica
      // A partition that has moved away is only deleted, so there is nothing to fetch.
      const isDropped = partitionConfig !== undefined && !isInConfig && !learners.includes(this.#deps.self)
      // A learner that is still receiving a snapshot counts as recovered, even if it has damaged key ranges. It repairs
      // those ranges after the snapshot, and until then its records are unusable anyway.
      if (hasIntactLog && !damaged && (needsRepair ? partial && !isInConfig : !partial || isDropped))
        this.#recovering.delete(replica)
    }
    if (this.#recovering.size === 0) this.#deps.sink.healed()
  }
}
