import type { Store, StoreEvent, StoreStats } from '@caskade/engine'
import { allocatedBytes, type Cancel, every, type Runtime } from '@caskade/engine/internal'
import type { ReplicaScrubProgress } from '../multi-master/convergence/replica-scrub.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { NodeSink } from '../port/node-sink.js'
import { treatmentOf } from '../store/store-error-policy.js'
import { fileBytesFor } from '../strong/journal/journal-size-policy.js'
import type { journalSizesFor } from '../strong/journal/strong-deps.js'
import { combinedStats } from './combined-stats.js'
import type { MemberMarkerWriter } from './member-marker.js'
import type { StrongDisk } from './open-strong-disk.js'

/** A progress report from verifying a member's files: the bytes checked since the previous report. */
export interface CheckedBytes {
  readonly bytes: number
  /** Description of the corruption found since the previous progress report, if any. */
  readonly damage?: string | undefined
}

/** The corruption that a member knows of in its files. */
export interface MemberDamage {
  /** Number of corrupt partitions whose records the member is fetching again from other replicas. */
  readonly partitions: number
  /**
   * Description of corruption that cannot be repaired automatically, because it is in the node's own metadata or in
   * records that no other node has.
   */
  readonly lasting: string | undefined
  /** Number of partitions for which the member has reported, since it started, that writes may have been lost. */
  readonly partitionsWithLosses: number
  /** Directories under `lost/` with records that may be the last copy of acknowledged writes. */
  readonly keptRecords?: readonly string[]
}

export interface MemberFilesDeps {
  readonly node: CoordinatedNode
  readonly runtime: Runtime
  readonly disk: StrongDisk
  /** The state store, which holds the node's own state and the multi-master buckets. */
  readonly state: Store
  readonly journalDirectory: string
  readonly journalSizes: ReturnType<typeof journalSizesFor>
  readonly markerWriter: MemberMarkerWriter
  /** Rewrites the node's votes and other essential metadata (see `EngineReplicaStore.rewriteMeta`). */
  readonly rewriteMeta: () => void
  readonly event: NodeSink['event']
  /** Wakes the node, so that it processes its pending work soon. */
  readonly wake: () => void
}

/** Number of journal bytes to verify before yielding, because the verification runs on the main thread. */
const journalStepBytes = 256 << 10
/** An idle node's journal has at most two files, and a preallocated one. */
const idleJournalFiles = 3
/** Interval for checking whether the corrupt multi-master records have been replaced. */
const checkEveryMs = 200
/** Retry delay after corruption could not be removed, for example because the disk is full. */
const healAgainMs = 5000

/**
 * Verifies the checksums of a member's files, and starts healing any corruption. It covers the journal, the record
 * store, the state store and the member marker. `NodeStores` creates it, and the server's scrub and status use it as
 * `RunningNode.files`.
 *
 * Corrupt strong partitions are healed by the replication code. This class itself drives the healing of the state
 * store, whose multi-master records are refetched from other replicas.
 */
export class MemberFiles {
  /** Corruption in the state store that could not be removed. */
  #lastingDamage: string | undefined
  /** Description of manifest corruption that the last call of `check` found and could not repair. */
  #manifestDamage: string | undefined
  readonly #deps: MemberFilesDeps
  #isClosed = false
  /** Set while corrupt multi-master records are being replaced and their tables rewritten. */
  #cancelHealing: Cancel | undefined
  /** Set while corruption is being removed from the state store's write-ahead log. */
  #cancelHealingLog: Cancel | undefined

  constructor(deps: MemberFilesDeps) {
    this.#deps = deps
    const healing = deps.state.healing!
    healing.verifyLogReads()
    healing.onDamage = ({ message }, isInLog) => {
      if (isInLog) this.#healLog(message)
      return isInLog
    }
  }

  get damage(): MemberDamage {
    const { strong, node } = this.#deps.node
    const { partitions = 0, ofOnlyCopy, withLosses = 0 } = strong?.damage ?? {}
    // Report at least one damaged partition as long as any corruption repair is running. That includes the time before
    // the affected partitions are identified, and the final removal of corrupt SSTable blocks.
    const isBusy =
      this.#cancelHealing !== undefined || this.#cancelHealingLog !== undefined || strong?.isHealing === true
    return {
      partitions: Math.max(partitions, node?.repair.damagedPartitions ?? 0, Number(isBusy)),
      lasting: ofOnlyCopy ?? node?.repair.blockedReason ?? this.#lastingDamage ?? this.#manifestDamage,
      partitionsWithLosses: Math.max(withLosses, node?.repair.partitionsWithLosses ?? 0),
      keptRecords: this.#deps.disk.store.kept.directories,
    }
  }

  /**
   * Marks strong partitions as damaged because this node's records differ from the other replicas', so that it fetches
   * them from those replicas again. Returns false if that could not be recorded.
   */
  distrust(partitions: readonly number[]): boolean {
    const { node, event, wake } = this.#deps
    event('store-damaged', {
      where: `the records of ${partitions.length} partitions differ from those of the other replicas`,
    })
    wake()
    return node.strong?.distrust(partitions) ?? false
  }

  /**
   * Starts the scrub with this id, which compares the replicas of multi-master buckets, unless it has already started.
   * Returns its progress.
   */
  compareBuckets(id: string): ReplicaScrubProgress | undefined {
    this.#deps.wake()
    return this.#deps.node.node?.repair.scrub(id)
  }

  /**
   * The record store of the strong partitions, and the state store with the node's own state and the multi-master
   * buckets.
   */
  get stores(): Store[] {
    return [this.#deps.disk.store.records, this.#deps.state]
  }

  /**
   * Resolves to whether the journal is larger than it will be a few seconds after the last write. That needs a small
   * store (see `EarlyTrim`), and no dead member for which the entries must stay.
   */
  async canJournalShrink(): Promise<boolean> {
    const { node, disk, journalDirectory, journalSizes } = this.#deps
    const { earlyTrim, checkpointBytes } = journalSizes
    if (earlyTrim === undefined || node.strong?.dead.length !== 0) return false
    const fileBytes = fileBytesFor(earlyTrim, checkpointBytes, disk.store.records.liveBytes, 0)
    return (await allocatedBytes(journalDirectory)) > idleJournalFiles * fileBytes
  }

  /** Returns the combined `Store.stats` of both stores. */
  stats(): StoreStats {
    const { disk, state, node } = this.#deps
    return combinedStats(disk.store.records.stats(), state.stats(), (node.node?.topology.buckets.length ?? 0) > 0)
  }

  /** `Store.backpressure` for writers to multi-master buckets. */
  bucketBackpressure(): Promise<void> | undefined {
    return this.#deps.state.backpressure()
  }

  /** Approximate size of the stores' files. */
  get bytes(): number {
    return this.stores.reduce((sum, store) => sum + store.stats().diskBytes, 0)
  }

  async *check(): AsyncGenerator<CheckedBytes> {
    const { disk, state, markerWriter } = this.#deps
    const { damages } = disk.storage
    const known = damages.size
    // Leave out the journal corruption that has been reported before (`damages`). The earlier report has already
    // triggered a recovery, which also repairs the corrupt segments.
    const journalDamages = disk.storage.verifyStructure().filter(({ message }) => !damages.has(message))
    const manifestDamages = [...journalDamages, ...this.stores.flatMap(({ healing }) => healing!.checkManifest())]
    this.#manifestDamage = manifestDamages.find(({ isHealed }) => isHealed !== true)?.message
    for (const { message } of manifestDamages) yield { bytes: 0, damage: message }
    yield* this.#checkJournal(known)
    yield { bytes: 0, damage: await markerWriter.check() }
    // Only verify the record store's files. That store reports corruption to the node itself, so no repair has to be
    // started here.
    yield* disk.store.records.healing!.checkFiles()
    for await (const file of state.healing!.checkFiles()) {
      if (file.damage !== undefined && this.#cancelHealingLog === undefined) this.#healState(file.damage)
      yield file
    }
  }

  /**
   * Verifies the journal's checksums, yielding periodically. `known` is the number of entries that the journal's
   * `damages` had before the verification began. Only corruption beyond those is reported.
   */
  *#checkJournal(known: number): Generator<CheckedBytes> {
    const { disk, node, wake } = this.#deps
    const { damages } = disk.storage
    let bytes = 0
    for (const length of disk.storage.check()) {
      bytes += length
      if (bytes < journalStepBytes) continue
      yield { bytes }
      bytes = 0
    }
    const damage = [...damages][known]
    if (damage !== undefined) node.strong?.distrust()
    wake()
    yield { bytes, damage }
  }

  /**
   * Starts healing if an event of the state store reveals corruption. Call it with each event, including those emitted
   * while the store was opening.
   */
  onStateEvent({ name, details }: StoreEvent): void {
    const { node, disk, event } = this.#deps
    if (name === 'tables-set-aside' && this.#lastingDamage === undefined) this.#healState(String(details.reason))
    // If the engine had to truncate its write-ahead log, treat that as corruption only if there was no power loss. A
    // power loss is expected to drop writes, and regular anti-entropy restores them.
    if (name !== 'tail-cut' || details.hasLaterFrames === undefined || disk.storage.hadPowerLoss) return
    event('store-damaged', { where: `${details.file} at offset ${details.offset}` })
    node.node?.repair.refetchAll()
  }

  /**
   * Removes corruption from the write-ahead log of the node's state store. The removal is deferred with a timer,
   * because this method may be called from inside the read that found the corruption.
   */
  #healLog(where: string, afterMs = 0): void {
    if (this.#cancelHealingLog !== undefined) return
    const { node, event, wake, state, rewriteMeta } = this.#deps
    const heal = async () => {
      event('store-damaged', { where })
      try {
        node.node?.repair.prepareLoss()
        rewriteMeta()
        await state.healing!.discardDamagedLog()
      } finally {
        // Fetch the multi-master records from other replicas even if `discardDamagedLog` failed, because it may have
        // dropped writes before failing.
        if (!this.#isClosed) node.node?.repair.refetchAll()
        wake()
      }
      this.#cancelHealingLog = undefined
      event('damage-healed', {})
    }
    const failed = (error: unknown) => {
      event('damage-not-removed', { message: String(error) })
      this.#cancelHealingLog = undefined
      if (!this.#isClosed && treatmentOf(error) !== 'stop') this.#healLog(where, healAgainMs)
    }
    this.#cancelHealingLog = this.#deps.runtime.after(afterMs, () => heal().catch(failed))
  }

  #healState(where: string): void {
    const { node, event, wake } = this.#deps
    if (this.#cancelHealing !== undefined) return
    event('store-damaged', { where })
    node.node?.repair.findDamage()
    wake()
    this.#cancelHealing = every(this.#deps.runtime, checkEveryMs, () => {
      if (node.node?.repair.isHealing === true) return
      this.#cancelHealing?.()
      void this.#dropDamagedBlocks()
    })
  }

  /**
   * Compacts the state store to remove its corrupt SSTable blocks. The keys in those blocks have been deleted by then,
   * so the compaction skips the blocks instead of failing on them.
   */
  async #dropDamagedBlocks(): Promise<void> {
    const { state, event } = this.#deps
    try {
      await state.compactRange()
      this.#lastingDamage = undefined
      event('damage-healed', {})
    } catch (error) {
      if (treatmentOf(error) === 'heal') this.#lastingDamage = (error as Error).message
      event('damage-not-removed', { message: String(error) })
    } finally {
      this.#cancelHealing = undefined
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelHealing?.()
    this.#cancelHealingLog?.()
  }
}
