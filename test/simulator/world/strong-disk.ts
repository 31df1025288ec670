import type { DiskSpace } from '@caskade/cluster/internal'
import { type Entry, ModelJournalStorage, ModelStrongStore } from '@caskade/cluster/testing'
import type { SeededRandom } from '@caskade/engine/testing'
import type { After } from './disk.js'

/** The journals and records of a node's strong partitions. They outlive its processes. */
export class StrongDisk {
  storage = new ModelJournalStorage()
  store = new ModelStrongStore(this.storage)
  /** The most that background work has read in one turn. */
  readonly scannedMax = { records: 0, bytes: 0 }
  /** It has lost or damaged something at some time. */
  wasHarmed = false
  /** Whose syncs do not end. Those of the store also wait for the journal. */
  hangs = { journal: false, store: false }
  /** What the node measures as its space for copies. Absent: it is unlimited. */
  space: (() => DiskSpace) | undefined
  /** Called after each block that `store` has applied. */
  onBlock: ModelStrongStore['onBlock']
  readonly #random: SeededRandom
  readonly #syncMs: readonly [min: number, max: number]
  readonly #after: After
  readonly #onDurable: () => void
  readonly #onApply: (partition: number, number: number, entry: Entry) => void
  #isSyncing = false
  /** Counts starts. A sync of an earlier process has no effect. */
  #starts = 0

  constructor(
    random: SeededRandom,
    syncMs: readonly [min: number, max: number],
    after: After,
    onDurable: () => void,
    onApply: (partition: number, number: number, entry: Entry) => void,
  ) {
    this.#random = random
    this.#syncMs = syncMs
    this.#after = after
    this.#onDurable = onDurable
    this.#onApply = onApply
    this.replace()
  }

  /** Call it after each turn of the node: starts the syncs that it has asked for. */
  work(): void {
    const { storage, store } = this
    this.#recordScanned()
    if (this.#isSyncing || this.hangs.journal || !(storage.isSyncing || (store.isSyncing && !this.hangs.store))) return
    this.#isSyncing = true
    const start = this.#starts
    const [min, max] = this.#syncMs
    this.#after(min + this.#random.next() * (max - min), () => {
      if (start !== this.#starts) return
      this.#isSyncing = false
      storage.completeSync()
      if (!this.hangs.store) store.completeSync()
      this.#onDurable()
    })
  }

  #recordScanned(): void {
    const { store, scannedMax } = this
    scannedMax.records = Math.max(scannedMax.records, store.scanned.records)
    scannedMax.bytes = Math.max(scannedMax.bytes, store.scanned.bytes)
    store.scanned = { records: 0, bytes: 0 }
  }

  /** The process has ended. In half of the cases the machine goes down too, and what is not synced is lost in part. */
  crash(): void {
    this.stop()
    if (!this.#random.chance(0.5)) this.loseUnsynced()
  }

  /** Between two processes. It makes no difference whether the machine has restarted. */
  loseUnsynced(): void {
    this.wasHarmed = true
    this.storage.crash(this.#random.next())
    this.store.crash(this.#random.next())
  }

  stop(): void {
    this.#recordScanned()
    this.storage.crashProcess()
    this.store.crashProcess()
    this.#starts++
    this.#isSyncing = false
  }

  replace(): void {
    const { isFull } = this.storage
    this.storage = new ModelJournalStorage()
    this.store = new ModelStrongStore(this.storage)
    this.storage.syncsImmediately = false
    this.storage.isFull = isFull
    this.store.onApply = this.#onApply
    this.store.onBlock = (bytes, start, end) => this.onBlock?.(bytes, start, end)
  }
}
