import type { ColdReceiver, SendCold } from '../../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { storeErrorOf } from '../../store/store-error.js'
import { messageType } from '../../wire/message-type.js'
import type { HintStore } from '../replication/hint-store.js'
import type { Messenger } from '../replication/messenger.js'
import type { MintingEpoch } from '../replication/minting-epoch.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'
import { gainedBuckets, type RoutingTable } from '../replication/route.js'
import { CatchUps } from './catch-ups.js'
import { DeletedValueRemover } from './deleted-value-remover.js'
import type { FenceClock } from './fence-clock.js'
import { HiddenValues } from './hidden-values.js'
import { LossReports } from './loss-reports.js'
import { LostReplicas } from './lost-replicas.js'
import { PartitionDrop } from './partition-drop.js'
import { PartitionHandoff } from './partition-handoff.js'
import { PartitionTrees } from './partition-trees.js'
import { PullScheduler } from './pull-scheduler.js'
import { handlePull } from './pull-source.js'
import { Refetch } from './refetch.js'
import { decodePullRequest, decodeRepairReport, encodePullResponse } from './repair-format.js'
import { RepairRounds } from './repair-rounds.js'
import { ReplicaPoll } from './replica-poll.js'
import { ReplicaScrub, type ReplicaScrubProgress } from './replica-scrub.js'
import { TombstoneCollection } from './tombstone-collection.js'
import { Verification } from './verification.js'

export const repairTypes = [messageType.pull, messageType.pulled, messageType.repairReport]

/** Maximum number of scrubs whose results are kept. Several nodes may start scrubs concurrently. */
const scrubsMax = 16

/**
 * The background repair of multi-master partitions: anti-entropy, tombstone collection, recovery from corruption and
 * power cuts, scrubs, and dropping partitions that have moved away (docs/internals/cluster/repair.md).
 *
 * This class only owns and connects the components. `MultiMasterNode` passes it timer ticks, topology changes and
 * repair messages, and only members' messages are accepted. Scans advance in small batches, so that they do not block
 * the event loop.
 */
export class Repair implements ColdReceiver {
  readonly trees: PartitionTrees
  readonly pulls: PullScheduler
  readonly collection: TombstoneCollection
  readonly poll: ReplicaPoll
  readonly fenceClock: FenceClock
  readonly losses: LossReports
  readonly verification: Verification
  readonly catchUps: CatchUps
  readonly lostReplicas: LostReplicas
  readonly #hints: HintStore
  readonly #hidden: HiddenValues
  readonly #scrubs = new Map<string, ReplicaScrub>()
  readonly #refetch: Refetch
  readonly #rounds: RepairRounds
  readonly #drop: PartitionDrop
  readonly #deps: MultiMasterDeps
  readonly #send: SendCold
  /** Partitions that remain to be scanned for corruption. */
  #unscanned: number[] = []

  constructor(deps: MultiMasterDeps, hints: HintStore, epoch: MintingEpoch, messenger: Messenger, send: SendCold) {
    const { watermarks } = deps.local
    this.#deps = deps
    this.#send = send
    this.#hints = hints
    this.lostReplicas = new LostReplicas(deps)
    this.trees = new PartitionTrees(deps.store, deps.routes, deps.config.pageRecordsMax)
    const random = deps.random()
    this.poll = new ReplicaPoll(deps, messenger, random)
    this.#hidden = new HiddenValues(deps, this.poll)
    this.pulls = new PullScheduler(
      deps,
      this.trees,
      new DeletedValueRemover(deps, this.poll, this.#hidden),
      send,
      random,
    )
    this.collection = new TombstoneCollection(deps, this.trees)
    this.losses = new LossReports(deps)
    this.verification = new Verification(deps, this.pulls, this.losses)
    this.catchUps = new CatchUps(deps, this.pulls)
    this.#refetch = new Refetch(deps, {
      losses: this.losses,
      trees: this.trees,
      pulls: this.pulls,
      epoch,
      invalidate: (partition) => this.#invalidate(partition),
    })
    this.#drop = new PartitionDrop(deps, this.trees, epoch, new PartitionHandoff(deps, hints))
    this.#rounds = new RepairRounds(deps, {
      pulls: this.pulls,
      send,
      blocked: () => [...hints.partitions.keys(), ...this.#drop.unchecked, ...watermarks.incomplete],
      onRepaired: (partition) => this.collection.schedule(partition),
    })
    this.fenceClock = this.#rounds.fenceClock
  }

  get wakeAtMs(): number {
    // Wake immediately while any store scan is running, because a scan reads only one batch of records per event loop
    // turn.
    if (this.#isScanning || this.collection.cursors.size > 0) return 0
    let atMs = Math.min(this.#drop.wakeAtMs, this.#refetch.wakeAtMs, this.#rounds.wakeAtMs, this.pulls.wakeAtMs)
    if (this.#scrubs.size > 0) for (const scrub of this.#scrubs.values()) atMs = Math.min(atMs, scrub.wakeAtMs)
    return Math.min(atMs, this.poll.table.wakeAtMs, this.#hidden.wakeAtMs, this.verification.wakeAtMs)
  }

  onTimer(now: Now): void {
    if (this.trees.isBuilding) this.trees.build()
    else if (this.#unscanned.length > 0) this.trees.rebuild(this.#unscanned.pop()!)
    else if (this.#deps.local.indexes.isVerifying) this.#deps.local.indexes.verifyStep()
    else if (this.collection.cursors.size > 0) this.collection.step()
    this.#drop.onTimer(now)
    this.#refetch.onTimer(now)
    this.verification.onTimer(now)
    this.#rounds.onTimer(now)
    if (this.#scrubs.size > 0) for (const scrub of this.#scrubs.values()) scrub.onTimer(now)
    this.#hidden.onTimer(now)
    this.poll.onTimer(now)
    this.pulls.onTimer(now)
  }

  /**
   * Scans all partitions after the store has reported a corrupt block. Partitions that fail to read are recovered from
   * other replicas.
   */
  findDamage(): void {
    this.#unscanned = [...this.#deps.routes.topology.claim.keys()]
    this.#deps.local.marks?.onDamage(false)
    this.#deps.local.indexes.verify()
  }

  /**
   * Marks replicated partitions as incomplete, so that they serve no clients until recovered from other replicas. Call
   * this before the store discards writes, and call `refetchAll` afterwards, even after an error.
   *
   * @throws the store's errors
   */
  prepareLoss(): void {
    this.#refetch.prepareLoss()
    const { indexes } = this.#deps.local
    indexes.isLosingWrites = true
    indexes.rebuild()
    indexes.settle()
  }

  /** Refetches all replicated partitions after the store has lost writes, which may belong to any partition. */
  refetchAll(): void {
    this.#deps.local.marks?.onDamage(true)
    this.#deps.local.indexes.isLosingWrites = false
    this.#deps.local.indexes.rebuild()
    this.#refetch.onLostWrites()
    this.#drop.checkAll()
    // A hint that is counted but lost would block the collection of its partition's tombstones.
    storeErrorOf(() => this.#hints.recount())
  }

  /** Refetches these partitions, whose records may be outdated. `reason` explains a loss in the log. */
  refetch(partitions: readonly number[], reason: string): void {
    this.#refetch.start(partitions, reason)
  }

  /**
   * Withdraws this node's claims to have every write from `stampMs` on, because a member has stored such writes
   * without knowing this node's fence. Repair would otherwise take those writes for deleted values.
   *
   * @throws the store's errors
   */
  onUnfencedWrites(stampMs: number, member: MemberNumber): void {
    const { local, routes, sink } = this.#deps
    if (stampMs > local.watermarks.fencedMs) return
    const partitions = local.watermarks.repairedMs.filter((ms) => ms >= stampMs).length
    for (const partition of routes.topology.claim.keys()) this.#invalidate(partition)
    this.#rounds.discardReport(member)
    local.watermarks.withdrawFrom(stampMs)
    if (partitions > 0) sink.event('repaired-time-withdrawn', { member, partitions, timeMs: stampMs })
  }

  /** Whether this node may still hold records of partitions that it does not own. */
  get hasForeignRecords(): boolean {
    return this.#drop.unchecked.size > 0
  }

  #invalidate(partition: number): void {
    this.pulls.invalidate(partition)
    this.#rounds.invalidate(partition)
  }

  /** Starts the scrub with this id unless it exists, and returns its progress. See `ReplicaScrub`. */
  scrub(id: string): ReplicaScrubProgress {
    if (!this.#scrubs.has(id)) this.#scrubs.set(id, new ReplicaScrub(this.#deps, this.pulls))
    if (this.#scrubs.size > scrubsMax) this.#scrubs.delete(this.#scrubs.keys().next().value!)
    return this.#scrubs.get(id)!.progress
  }

  /** Describes damage that this node cannot currently repair, if any. */
  get blockedReason(): string | undefined {
    const [awaited] = this.verification.awaited.values()
    return (
      this.#refetch.blockedReason ??
      (awaited === undefined
        ? undefined
        : `it has lost its last multi-master writes, and only node ${awaited} may have some of them. Conditional writes ` +
          'wait until that node is back, removed or given up')
    )
  }

  /** Number of partitions in which acknowledged writes may have been lost. */
  get partitionsWithLosses(): number {
    const { losses, verification } = this
    return new Set([...losses.partitions, ...this.#refetch.withMissingWrites, ...verification.awaited.keys()]).size
  }

  /** Number of partitions that are being recovered from corruption or waiting for it. */
  get damagedPartitions(): number {
    return this.#refetch.partitions
  }

  isDamaged(partition: number): boolean {
    const { incomplete } = this.#deps.local.watermarks
    return this.trees.unreadable.has(partition) || incomplete.has(partition) || this.verification.awaited.has(partition)
  }

  get isHealing(): boolean {
    return this.#isScanning || this.damagedPartitions > 0
  }

  get #isScanning(): boolean {
    return this.#unscanned.length > 0 || this.trees.isBuilding || this.#deps.local.indexes.isVerifying
  }

  /** Switches to the topology in `deps.routes`. `before` is the previous one. */
  adopt(before: RoutingTable): void {
    const { routes, self, local } = this.#deps
    storeErrorOf(() => local.watermarks.forget(gainedBuckets(before, routes, self)))
    this.trees.adopt(routes)
    this.#drop.adopt()
    this.lostReplicas.adopt(before)
  }

  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void {
    if (member === 0) return
    if (type === messageType.pulled) this.pulls.onResponse(member, body, now)
    else if (type === messageType.repairReport) this.#rounds.onReport(member, decodeRepairReport(body), now)
    else
      this.#send(
        from,
        messageType.pulled,
        encodePullResponse(handlePull(this.#deps, this.trees, decodePullRequest(body))),
      )
  }
}
