import type { ColdReceiver, SendCold } from '../../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { messageType } from '../../wire/message-type.js'
import type { HintStore } from '../replication/hint-store.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import type { SharedParts } from '../replication/shared-parts.js'
import { LeftWrites } from './left-writes.js'
import { PartitionDrop } from './partition-drop.js'
import { PartitionTrees } from './partition-trees.js'
import { answerPull } from './pull-source.js'
import { Pulls } from './pulls.js'
import { Refetch } from './refetch.js'
import { decodePull, decodeRepairReport, encodePulled } from './repair-format.js'
import { RepairRounds } from './repair-rounds.js'
import { TombstoneCollection } from './tombstone-collection.js'

export const repairTypes = [messageType.pull, messageType.pulled, messageType.repairReport]

/** Makes the owners of each partition equal, in the background. It only connects the parts that do so. */
export class Repair implements ColdReceiver {
  readonly trees: PartitionTrees
  readonly pulls: Pulls
  readonly collection: TombstoneCollection
  readonly #refetch: Refetch
  readonly #rounds: RepairRounds
  readonly #drop: PartitionDrop
  readonly #parts: SharedParts
  readonly #send: SendCold
  readonly #epoch: MintingEpoch
  /** Partitions that are still to be read in search of damage. */
  #unread: number[] = []

  constructor(parts: SharedParts, hints: HintStore, epoch: MintingEpoch, send: SendCold) {
    const { stamps } = parts.local
    this.#parts = parts
    this.#send = send
    this.#epoch = epoch
    this.trees = new PartitionTrees(parts.store, parts.routes)
    this.pulls = new Pulls(parts, this.trees, send)
    this.collection = new TombstoneCollection(parts, this.trees)
    this.#refetch = new Refetch(parts, this.trees, this.pulls, epoch)
    this.#drop = new PartitionDrop(parts, this.trees, epoch, new LeftWrites(parts, hints))
    this.#rounds = new RepairRounds(parts, {
      pulls: this.pulls,
      send,
      blocked: () => [...hints.partitions.keys(), ...this.#drop.unchecked, ...stamps.incomplete],
      repaired: (partition) => this.collection.look(partition),
    })
    // The fence outlives the process: the clock must be past it, whatever the wall clock says.
    parts.clock.raise(stamps.fencedMs + 1)
  }

  get wakeAtMs(): number {
    // One page per turn until all scans have ended.
    if (this.trees.isBuilding || this.#unread.length > 0 || this.collection.cursors.size > 0) return 0
    return Math.min(this.#drop.wakeAtMs, this.#refetch.wakeAtMs, this.#rounds.wakeAtMs, this.pulls.wakeAtMs)
  }

  onTimer(now: Now): void {
    if (this.trees.isBuilding) this.trees.build()
    else if (this.#unread.length > 0) this.trees.readAgain(this.#unread.pop()!)
    else if (this.collection.cursors.size > 0) this.collection.step()
    this.#drop.onTimer(now)
    this.#refetch.onTimer(now)
    this.#rounds.onTimer(now)
    this.pulls.onTimer(now)
  }

  /** The store has a damaged block. Reads all partitions, and refetches those that it finds damaged. */
  findDamage(): void {
    this.#unread = [...this.#parts.routes.topology.claim.keys()]
  }

  /** Call it before the store gives up writes of any partitions, and `refetchAll` afterwards. @throws the store's errors */
  prepareLoss(): void {
    this.#epoch.raise()
  }

  /** The store has lost writes, of any partitions. */
  refetchAll(): void {
    const { routes, self } = this.#parts
    const { claim, buckets } = routes.topology
    if (buckets.length === 0) return
    for (const [partition, owners] of claim.entries()) if (owners.includes(self)) this.#refetch.onLostWrites(partition)
  }

  /** See `Refetch.irreparable`. */
  get irreparablePartition(): number | undefined {
    return this.#refetch.irreparable
  }

  /** See `Refetch.withLosses`. */
  get partitionsWithLosses(): number {
    return this.#refetch.withLosses.size
  }

  /** See `Refetch.partitions`. */
  get damagedPartitions(): number {
    return this.#refetch.partitions
  }

  isDamaged(partition: number): boolean {
    return this.trees.unreadable.has(partition) || this.#parts.local.stamps.incomplete.has(partition)
  }

  get isHealing(): boolean {
    return this.#unread.length > 0 || this.trees.isBuilding || this.damagedPartitions > 0
  }

  adopt(): void {
    this.trees.adopt(this.#parts.routes)
    this.#drop.adopt()
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member === 0) return
    if (type === messageType.pulled) this.pulls.onAnswer(member, body, now)
    else if (type === messageType.repairReport) this.#rounds.onReport(member, decodeRepairReport(body))
    else this.#send(from, messageType.pulled, encodePulled(answerPull(this.#parts, this.trees, decodePull(body))))
  }
}
