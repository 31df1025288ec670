import type { LostKeys } from '@caskade/engine'
import type { Following } from './following.js'
import type { StrongStore } from './journal-storage.js'
import { allKeys, rangesOf, unionOf } from './key-ranges.js'
import type { Leading } from './leading.js'
import type { Owner } from './owner.js'
import type { OwnerData } from './owner-data.js'
import { keysBesides } from './resume-point.js'
import { repairsInPlace, staysWhole } from './store-loss.js'
import type { StrongParts } from './strong-parts.js'

/** If the store could not remove its damage, for example because the disk is full, it is asked again after so long. */
const discardAgainMs = 5000

/** The store has damage that is being removed. Until then no command may use the store, and no owner learns. */
export const isHealing = (store: StrongStore): boolean => store.damage !== undefined && store.willHeal

export interface HealingNode {
  readonly owners: () => Iterable<Owner>
  /** Ends the leadership of this node, if it has any. */
  readonly leave: (owner: Owner) => void
  /** The partition is looked at when the turn ends. */
  readonly touch: (owner: Owner) => void
  /** See `RangeRepair.begin`. */
  readonly repair: (owner: Owner) => void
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
  readonly #parts: StrongParts
  readonly #data: OwnerData
  readonly #leading: Leading
  readonly #following: Following
  readonly #node: HealingNode
  /** Partitions that have no other owner. While there is one, damage stays: an error is better than a missing record. */
  readonly #alone = new Set<number>()
  /** Partitions that were damaged, until they are whole again. */
  readonly #learning = new Set<Owner>()
  /** Partitions with nothing wrong but the damage that the store is removing. */
  #otherwiseSound = new Set<Owner>()
  /** The partitions are noted as damaged once the journal has synced up to it. `undefined`: they are not noted yet. */
  #lsn: number | undefined
  #discardsAtMs = 0
  /** The store verifies all its files before it removes the damage. */
  #checksAll = false
  /** The sink has heard of the present damage. */
  #isReported = false

  constructor(parts: StrongParts, data: OwnerData, leading: Leading, following: Following, node: HealingNode) {
    this.#parts = parts
    this.#data = data
    this.#leading = leading
    this.#following = following
    this.#node = node
  }

  /** Call it when the partitions have been restored from the journal. */
  begin(): void {
    this.#parts.store.willHeal = true
    for (const owner of this.#node.owners()) {
      if (owner.damaged || owner.needsRepair || (owner.partial && !owner.whole)) this.#learning.add(owner)
      if (owner.needsRepair) this.#node.repair(owner)
    }
  }

  /** How many partitions are damaged, or are being learned again. */
  get partitions(): number {
    return this.#learning.size
  }

  /** Call it when the rows of a partition have changed. */
  adopt({ partition, rows }: Owner): void {
    const { self, store } = this.#parts
    if (rows.some(({ owners }) => owners.length === 1 && owners[0] === self)) this.#alone.add(partition)
    else this.#alone.delete(partition)
    store.willHeal = this.#lsn !== undefined || this.#alone.size === 0
  }

  /** The records of the partition cannot be trusted. `isJournalSound`: its entries can. */
  distrust(owner: Owner, isJournalSound = true): void {
    const { partial, whole } = owner
    if (isJournalSound && repairsInPlace(this.#parts.storage)) {
      this.#markAllKeys(owner)
      owner.unrepaired = allKeys
      return
    }
    owner.soundKeys = undefined
    this.#otherwiseSound.delete(owner)
    if (partial) this.#following.erase(owner)
    else this.#data.save(owner, { damaged: true, whole: whole && isJournalSound && staysWhole(this.#parts.storage) })
    owner.storeLsn = 0
    this.#stopServing(owner, isJournalSound)
  }

  #markAllKeys(owner: Owner): void {
    this.#data.save(owner, { damagedRanges: allKeys })
    this.#node.repair(owner)
    this.#stopServing(owner, true)
  }

  #stopServing(owner: Owner, isJournalSound: boolean): void {
    const { leaderState } = owner
    this.#learning.add(owner)
    // A leader serves no more, but still commits the writes that wait. It must send no snapshot.
    if (leaderState?.leads === true && isJournalSound) {
      leaderState.isResigning = true
      this.#leading.forgetOthers(leaderState, [])
    } else this.#node.leave(owner)
    this.#node.touch(owner)
  }

  /** No entry of this node can be trusted. It learns all partitions again that have another owner. */
  distrustJournal(): void {
    for (const owner of this.#node.owners()) if (!this.#alone.has(owner.partition)) this.distrust(owner, false)
    this.#following.isForked = false
    this.#data.dropLog()
    this.#parts.storage.sync()
  }

  /**
   * Rule 34. Call it when damage was met. Returns whether it was in an entry of the journal. An owner that needs an applied
   * entry gets a snapshot instead.
   */
  dropUnreadableEntries(): boolean {
    const owners = [...this.#node.owners()].filter(({ journal }) => journal.unreadable > 0)
    for (const owner of owners) {
      const { journal, commit } = owner
      const number = journal.unreadable
      journal.unreadable = 0
      if (number <= commit) journal.trimUpTo(number)
      else {
        // If the disk refuses this, the entry stays, and is met again.
        this.distrust(owner, false)
        this.#data.cut(owner, number - 1)
        owner.committedBefore = Math.min(owner.committedBefore, number - 1)
      }
      this.#data.dropLog()
      this.#node.touch(owner)
    }
    return owners.length > 0
  }

  get hasWork(): boolean {
    return this.#parts.store.damage !== undefined || this.#following.isForked
  }

  /** Call it in each turn while there is work. If the storage throws, the next call goes on. */
  work(): void {
    const { store, storage, sink, now } = this.#parts
    if (this.#following.isForked) this.distrustJournal()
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
    if (repairsInPlace(this.#parts.storage)) {
      for (const owner of this.#node.owners()) this.#markAllKeys(owner)
      this.#otherwiseSound.clear()
      this.#checksAll = false
      return
    }
    // Earlier damage has other keys. And a disk that fails twice should have all its files checked.
    const sound = this.#learning.size > 0 ? [] : [...this.#node.owners()].filter(({ partial }) => !partial)
    for (const owner of this.#node.owners()) this.distrust(owner)
    this.#otherwiseSound = new Set(sound)
    this.#checksAll = sound.length === 0
  }

  #discarded(lost: LostKeys | undefined): void {
    const ranges = rangesOf(lost)
    for (const owner of this.#node.owners()) if (owner.needsRepair) owner.unrepaired = unionOf(owner.unrepaired, ranges)
    const soundKeys = lost && keysBesides(lost)
    for (const owner of this.#otherwiseSound) owner.soundKeys = soundKeys
    this.#lsn = undefined
    this.#isReported = false
    this.#parts.store.willHeal = this.#alone.size === 0
    for (const owner of this.#node.owners()) this.#node.touch(owner)
  }

  /** Call it now and then. */
  noteProgress(): void {
    if (this.#learning.size === 0 || isHealing(this.#parts.store)) return
    for (const owner of this.#learning) {
      const { whole, damaged, needsRepair, partial, isOwner, row, learners } = owner
      // It only erases such a partition, and fetches nothing.
      const isDropped = row !== undefined && !isOwner && !learners.includes(this.#parts.self)
      // A learner repairs its ranges when its snapshot is complete. Its copy does not count before that anyway.
      if (whole && !damaged && (needsRepair ? partial && !isOwner : !partial || isDropped)) this.#learning.delete(owner)
    }
    if (this.#learning.size === 0) this.#parts.sink.healed()
  }
}
