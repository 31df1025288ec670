import type { CaskadeError, Store, StoreEvent, StoreStats } from '@caskade/engine'
import { type Cancel, every, type Runtime } from '@caskade/engine/internal'
import type { ReplicaScrubProgress } from '../multi-master/convergence/replica-scrub.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { NodeSink } from '../port/node-sink.js'
import { combinedStats } from './combined-stats.js'
import type { MemberMarkerWriter } from './member-marker.js'
import type { StrongDisk } from './open-strong-disk.js'

/** A step of a check of all files. */
export interface CheckedBytes {
  readonly bytes: number
  /** Where a file is damaged. */
  readonly damage?: string | undefined
}

/** What a member knows of damage in its files. */
export interface MemberDamage {
  /** So many partitions it is learning again. */
  readonly partitions: number
  /** Where damage is that does not heal: in the node's own state, or in records that no other node has. */
  readonly lasting: string | undefined
  /** In so many partitions it has reported since its start that writes may be lost. */
  readonly partitionsWithLosses: number
  /** Directories under `lost/` with records that may be the last copy of acknowledged writes. */
  readonly keptRecords?: readonly string[]
}

export interface MemberFilesDeps {
  readonly node: CoordinatedNode
  readonly runtime: Runtime
  readonly disk: StrongDisk
  /** The store with the node's own state and the multi-master buckets. */
  readonly state: Store
  readonly markerWriter: MemberMarkerWriter
  /** See `EngineReplicaStore.rewriteMeta`. */
  readonly rewriteMeta: () => void
  readonly event: NodeSink['event']
  /** The node has something to do. */
  readonly wake: () => void
}

/** The journal is checked on the main thread, in steps of so many bytes. */
const journalStepBytes = 256 << 10
/** So often the node looks whether the damaged multi-master records have been replaced. */
const checkEveryMs = 200
/** If damage could not be removed, for example because the disk is full. */
const healAgainMs = 5000

/** Verifies the checksums of all files of a member, and begins the healing of what is damaged. */
export class MemberFiles {
  /** In the store with the node's state. */
  #lastingDamage: string | undefined
  /** Of a manifest that the last check could not write anew. */
  #manifestDamage: string | undefined
  readonly #deps: MemberFilesDeps
  #isClosed = false
  /** Multi-master records are being replaced, and then their damaged tables are rewritten. */
  #cancelHealing: Cancel | undefined
  /** Damage in the log of that store is being removed. */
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
    // Until the damaged partitions have been found, and the damaged blocks are gone.
    const isBusy =
      this.#cancelHealing !== undefined || this.#cancelHealingLog !== undefined || strong?.isHealing === true
    return {
      partitions: Math.max(partitions, node?.repair.damagedPartitions ?? 0, Number(isBusy)),
      lasting: ofOnlyCopy ?? node?.repair.blockedReason ?? this.#lastingDamage ?? this.#manifestDamage,
      partitionsWithLosses: Math.max(withLosses, node?.repair.partitionsWithLosses ?? 0),
      keptRecords: this.#deps.disk.store.kept.directories,
    }
  }

  /** See `StrongNode.distrust`. */
  distrust(partitions: readonly number[]): boolean {
    const { node, event, wake } = this.#deps
    event('store-damaged', {
      where: `the copies of ${partitions.length} partitions differ from those of the other owners`,
    })
    wake()
    return node.strong?.distrust(partitions) ?? false
  }

  /** See `Repair.scrub`. */
  compareBuckets(id: string): ReplicaScrubProgress | undefined {
    this.#deps.wake()
    return this.#deps.node.node?.repair.scrub(id)
  }

  /** The store of the strong partitions, and the one with the node's state and the multi-master buckets. */
  get stores(): Store[] {
    return [this.#deps.disk.store.records, this.#deps.state]
  }

  /** `Store.stats` of both stores together. */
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
    // Damaged segments of the journal heal with its records.
    const journalDamages = disk.storage.verifyStructure().filter(({ message }) => !damages.has(message))
    const manifestDamages = [...journalDamages, ...this.stores.flatMap(({ healing }) => healing!.checkManifest())]
    this.#manifestDamage = manifestDamages.find(({ isHealed }) => isHealed !== true)?.message
    for (const { message } of manifestDamages) yield { bytes: 0, damage: message }
    yield* this.#checkJournal(known)
    yield { bytes: 0, damage: await markerWriter.check() }
    // The store tells the node of its damage.
    yield* disk.store.records.healing!.checkFiles()
    for await (const file of state.healing!.checkFiles()) {
      if (file.damage !== undefined && this.#cancelHealingLog === undefined) this.#healState(file.damage)
      yield file
    }
  }

  /** `known`: so many damages it had before the check. */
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

  /** Call it with each event of the store that has the node's state, also with those of its opening. */
  onStateEvent({ name, details }: StoreEvent): void {
    const { node, disk, event } = this.#deps
    if (name === 'tables-set-aside' && this.#lastingDamage === undefined) this.#healState(String(details.reason))
    // What a power cut takes comes back with the usual repair.
    if (name !== 'tail-cut' || details.hasLaterFrames === undefined || disk.storage.hadPowerLoss) return
    event('store-damaged', { where: `${details.file} at offset ${details.offset}` })
    node.node?.repair.refetchAll()
  }

  /** A read that is still under way may have called it, so the work begins later. */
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
        // An attempt that fails may have dropped writes too.
        if (!this.#isClosed) node.node?.repair.refetchAll()
        wake()
      }
      this.#cancelHealingLog = undefined
      event('damage-healed', {})
    }
    const failed = (error: unknown) => {
      event('damage-not-removed', { message: String(error) })
      this.#cancelHealingLog = undefined
      if (!this.#isClosed) this.#healLog(where, healAgainMs)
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

  /** The keys of the damaged blocks have been deleted, so a compaction leaves these blocks out. */
  async #dropDamagedBlocks(): Promise<void> {
    const { state, event } = this.#deps
    try {
      await state.compactRange()
      this.#lastingDamage = undefined
      event('damage-healed', {})
    } catch (error) {
      if ((error as CaskadeError).code === 'CASKADE_CORRUPTION') this.#lastingDamage = (error as Error).message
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
