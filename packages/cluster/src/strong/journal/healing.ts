import type { LostKeys } from '@caskade/engine'
import type { FollowerRole } from './follower-role.js'
import type { StrongStore } from './journal-storage.js'
import { allKeys, rangesOf, unionOf } from './key-ranges.js'
import type { LeaderRole } from './leader-role.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { keysOutside } from './resume-point.js'
import { keepsLogIntact, repairsInPlace } from './store-loss.js'
import type { StrongDeps } from './strong-deps.js'

/** If the store could not remove its damage, for example because the disk is full, it is asked again after so long. */
const discardAgainMs = 5000

/** The store has damage that is being removed. Until then no command may use the store, and no owner learns. */
export const isHealing = (store: StrongStore): boolean => store.damage !== undefined && store.willHeal

export interface HealingNode {
  readonly replicas: () => Iterable<Replica>
  /** Ends the leadership of this node, if it has any. */
  readonly stepDown: (replica: Replica) => void
  /** The partition is looked at when the turn ends. */
  readonly markDirty: (replica: Replica) => void
  /** See `RangeRepair.begin`. */
  readonly repair: (replica: Replica) => void
}

/**
 * What a node does about damage in its store (rules 29, 38 and 39).
 *
 * A block of the store has keys of all partitions. So the node first notes in its journal that all keys of all its
 * partitions are damaged. When that is synced, the store removes the damage, and tells which keys it has lost. A crash in
 * between makes the node repair too much, but never too little.
 *
 * `RangeRepair` then fetches these keys. Before protocol 8, each partition gives up its journal and gets a snapshot of them.
 */
export class Healing {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #followerRole: FollowerRole
  readonly #node: HealingNode
  /** Partitions that have no other owner. While there is one, damage stays: an error is better than a missing record. */
  readonly #soleReplicaPartitions = new Set<number>()
  /** Partitions that were damaged, until they are whole again. */
  readonly #recovering = new Set<Replica>()
  /** Partitions with nothing wrong but the damage that the store is removing. */
  #otherwiseIntact = new Set<Replica>()
  /** The partitions are noted as damaged once the journal has synced up to it. `undefined`: they are not noted yet. */
  #lsn: number | undefined
  #discardsAtMs = 0
  /** The store verifies all its files before it removes the damage. */
  #checksAll = false
  /** The sink has heard of the present damage. */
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

  /** Call it when the partitions have been restored from the journal. */
  begin(): void {
    this.#deps.store.willHeal = true
    for (const replica of this.#node.replicas()) {
      if (replica.damaged || replica.needsRepair || (replica.partial && !replica.hasIntactLog))
        this.#recovering.add(replica)
      if (replica.needsRepair) this.#node.repair(replica)
    }
  }

  /** How many partitions are damaged, or are being learned again. */
  get partitions(): number {
    return this.#recovering.size
  }

  /** Call it when the rows of a partition have changed. */
  adopt({ partition, partitionConfigs }: Replica): void {
    const { self, store } = this.#deps
    if (partitionConfigs.some(({ owners }) => owners.length === 1 && owners[0] === self))
      this.#soleReplicaPartitions.add(partition)
    else this.#soleReplicaPartitions.delete(partition)
    store.willHeal = this.#lsn !== undefined || this.#soleReplicaPartitions.size === 0
  }

  /** The records of the partition cannot be trusted. `isJournalIntact`: its entries can. */
  distrust(replica: Replica, isJournalIntact = true): void {
    const { partial, hasIntactLog } = replica
    if (isJournalIntact && repairsInPlace(this.#deps.storage)) {
      this.#markAllKeys(replica)
      replica.unrepaired = allKeys
      return
    }
    replica.intactKeys = undefined
    this.#otherwiseIntact.delete(replica)
    if (partial) this.#followerRole.deleteRecords(replica)
    else
      this.#data.save(replica, {
        damaged: true,
        hasIntactLog: hasIntactLog && isJournalIntact && keepsLogIntact(this.#deps.storage),
      })
    replica.storeLsn = 0
    this.#stopServing(replica, isJournalIntact)
  }

  #markAllKeys(replica: Replica): void {
    this.#data.save(replica, { damagedRanges: allKeys })
    this.#node.repair(replica)
    this.#stopServing(replica, true)
  }

  #stopServing(replica: Replica, isJournalIntact: boolean): void {
    const { leaderState } = replica
    this.#recovering.add(replica)
    // A leader serves no more, but still commits the writes that wait. It must send no snapshot.
    if (leaderState?.isLeading === true && isJournalIntact) {
      leaderState.isResigning = true
      this.#leaderRole.removeOtherProgress(leaderState, [])
    } else this.#node.stepDown(replica)
    this.#node.markDirty(replica)
  }

  /** No entry of this node can be trusted. It learns all partitions again that have another owner. */
  distrustJournal(): void {
    for (const replica of this.#node.replicas())
      if (!this.#soleReplicaPartitions.has(replica.partition)) this.distrust(replica, false)
    this.#followerRole.isForked = false
    this.#data.dropLog()
    this.#deps.storage.sync()
  }

  /**
   * Rule 34. Call it when damage was met. Returns whether it was in an entry of the journal. An owner that needs an applied
   * entry gets a snapshot instead.
   */
  dropUnreadableEntries(): boolean {
    const replicas = [...this.#node.replicas()].filter(({ journal }) => journal.unreadable > 0)
    for (const replica of replicas) {
      const { journal, commit } = replica
      const number = journal.unreadable
      journal.unreadable = 0
      if (number <= commit) journal.trimUpTo(number)
      else {
        // If the disk refuses this, the entry stays, and is met again.
        this.distrust(replica, false)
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

  /** Call it in each turn while there is work. If the storage throws, the next call goes on. */
  work(): void {
    const { store, storage, sink, now } = this.#deps
    if (this.#followerRole.isForked) this.distrustJournal()
    if (store.damage === undefined) return
    if (!this.#isReported) sink.damaged(store.damage, store.willHeal)
    this.#isReported = true
    if (!store.willHeal) return
    if (this.#lsn === undefined) {
      this.#markPartitions()
      storage.sync()
      this.#lsn = storage.lsn
      this.#discardsAtMs = 0
    }
    if (storage.syncedLsn < this.#lsn || now.monotonicMs < this.#discardsAtMs) return
    this.#discardsAtMs = now.monotonicMs + discardAgainMs
    store.discardDamaged(this.#checksAll, (lost) => this.#discarded(lost))
  }

  #markPartitions(): void {
    if (repairsInPlace(this.#deps.storage)) {
      for (const replica of this.#node.replicas()) this.#markAllKeys(replica)
      this.#otherwiseIntact.clear()
      this.#checksAll = false
      return
    }
    // Earlier damage has other keys. And a disk that fails twice should have all its files checked.
    const intact = this.#recovering.size > 0 ? [] : [...this.#node.replicas()].filter(({ partial }) => !partial)
    for (const replica of this.#node.replicas()) this.distrust(replica)
    this.#otherwiseIntact = new Set(intact)
    this.#checksAll = intact.length === 0
  }

  #discarded(lost: LostKeys | undefined): void {
    const ranges = rangesOf(lost)
    for (const replica of this.#node.replicas())
      if (replica.needsRepair) replica.unrepaired = unionOf(replica.unrepaired, ranges)
    const intactKeys = lost && keysOutside(lost)
    for (const replica of this.#otherwiseIntact) replica.intactKeys = intactKeys
    this.#lsn = undefined
    this.#isReported = false
    this.#deps.store.willHeal = this.#soleReplicaPartitions.size === 0
    for (const replica of this.#node.replicas()) this.#node.markDirty(replica)
  }

  /** Call it now and then. */
  checkProgress(): void {
    if (this.#recovering.size === 0 || isHealing(this.#deps.store)) return
    for (const replica of this.#recovering) {
      const { hasIntactLog, damaged, needsRepair, partial, isInConfig, partitionConfig, learners } = replica
      // It only erases such a partition, and fetches nothing.
      const isDropped = partitionConfig !== undefined && !isInConfig && !learners.includes(this.#deps.self)
      // A learner repairs its ranges when its snapshot is complete. Its copy does not count before that anyway.
      if (hasIntactLog && !damaged && (needsRepair ? partial && !isInConfig : !partial || isDropped))
        this.#recovering.delete(replica)
    }
    if (this.#recovering.size === 0) this.#deps.sink.healed()
  }
}
