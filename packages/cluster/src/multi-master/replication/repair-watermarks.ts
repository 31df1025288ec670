import type { Bucket } from '../../port/topology.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import { readU48, writeU48 } from '../causality/vector-bytes.js'

const fenceName = 'fenced'
const repairedPrefix = 'repaired/'
const incompletePrefix = 'incomplete/'

/** What a node stores about repair (docs/cluster/repair.md). A method that throws a store's error has no effect. */
export class RepairWatermarks {
  /** This node mints nothing with a stamp up to this time, and accepts no late write with such a stamp. */
  fencedMs: number
  /** By partition: all owners have everything stamped up to this time. */
  readonly repairedMs: Float64Array
  /** Partitions of which this node has lost records, and which it has not refetched yet. */
  readonly incomplete = new Set<number>()
  readonly #store: ReplicaStore

  constructor(store: ReplicaStore, partitions: number) {
    this.#store = store
    this.fencedMs = readU48(store.getMeta(fenceName) ?? bytesOf(0), 0)
    this.repairedMs = new Float64Array(partitions)
    for (const { name, bytes } of store.scanMeta(repairedPrefix, undefined, partitions))
      this.repairedMs[Number(name.slice(repairedPrefix.length))] = readU48(bytes, 0)
    for (const { name } of store.scanMeta(incompletePrefix, undefined, partitions))
      this.incomplete.add(Number(name.slice(incompletePrefix.length)))
  }

  /** Writes the fence even if it has not risen: metadata takes all earlier writes to the disk, at any durability. */
  raiseFence(throughMs: number): void {
    const fencedMs = Math.max(this.fencedMs, throughMs)
    this.#store.putMeta(fenceName, bytesOf(fencedMs))
    this.fencedMs = fencedMs
  }

  markRepaired(partition: number, throughMs: number): void {
    this.#store.putMeta(repairedPrefix + partition, bytesOf(throughMs))
    this.repairedMs[partition] = throughMs
  }

  /**
   * If an owner lacks a record that is stamped up to this time, it was deleted and collected. 0 while the bucket's `n`
   * changes: owners that were added may lack records that still exist.
   */
  repairedMsFor(partition: number, { n, change }: Bucket): number {
    return change === undefined || change.ownersMin === n ? this.repairedMs[partition]! : 0
  }

  markIncomplete(partition: number): void {
    this.#store.putMeta(incompletePrefix + partition, new Uint8Array(0))
    this.incomplete.add(partition)
  }

  markComplete(partition: number): void {
    this.#store.removeMeta(incompletePrefix + partition)
    this.incomplete.delete(partition)
  }
}

function bytesOf(ms: number): Uint8Array {
  const bytes = new Uint8Array(6)
  writeU48(bytes, 0, ms)
  return bytes
}
