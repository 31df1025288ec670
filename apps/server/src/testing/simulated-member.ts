import type { ClusterClock, Now, Topology } from '@caskade/cluster/internal'
import {
  type ClusterHistory,
  type CoordinatedNode,
  type ModelStrongStore,
  MultiMasterRequests,
  NodeRequests,
  type ReplicaStore,
} from '@caskade/cluster/testing'
import type { KeyRange, ScanOptions, Store } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'

/**
 * The simulator's interface for one simulated process. Scheduled tasks wait while the process is paused, and are
 * dropped once it has ended.
 */
export interface ProcessHost {
  /**
   * The process's wall clock, as corrected to agree with the other members. Absent if the simulation runs without
   * health checks.
   */
  readonly clock?: ClusterClock | undefined
  readonly warmupBytesLeft?: () => number
  now(): Now
  act(task: () => void): void
  after(ms: number, task: () => void): void
  /** Reports an invariant violation to the simulator. */
  failed(error: unknown): void
}

/**
 * Replaces `RunningNode` in the simulator: it offers the same requests, but on the simulator's disk, network and clock.
 */
export class SimulatedMember extends NodeRequests {
  readonly isAlone = false
  readonly records: Store
  readonly requests: MultiMasterRequests
  replicaStore: ReplicaStore | undefined
  history: ClusterHistory | undefined
  declare core: CoordinatedNode | undefined
  declare readonly progress: NodeRequests['progress']
  protected readonly wake: () => void
  readonly #store: ModelStrongStore

  constructor(host: ProcessHost, store: ModelStrongStore, random: () => number) {
    super(runtimeOf(host, random), undefined, host.clock)
    this.#store = store
    this.records = engineOver(store, this.runtime, this.clusterClock)
    this.onCollection = undefined
    store.writeListener = undefined
    this.requests = new MultiMasterRequests(() => host.after(0, () => this.requests.run(this.core!, this.now)))
    this.wake = () => {
      this.submittedAt = undefined
      host.act(() => {})
    }
  }

  get settings(): Topology['settings'] {
    return this.topology!.settings
  }

  async beginCluster(): Promise<void> {}

  async syncState(): Promise<void> {
    // The model fsyncs for metadata, even while it defers other fsyncs.
    this.replicaStore!.putMeta('synced', new Uint8Array())
    const { ticket } = this.replicaStore!
    this.replicaStore!.sync()
    while (this.replicaStore!.durableTicket < ticket) await this.runtime.sleep(1)
  }

  spaceReport(): object {
    return {}
  }

  heldUpMs(): number {
    return 0
  }

  set onCollection(listener: ModelStrongStore['onCollection']) {
    this.#store.onCollection = listener
  }

  /** A step takes no simulated time, so most calls pause. Faults and queries then meet unfinished builds. */
  override buildIndexes(): number | undefined {
    return this.runtime.random() < 0.96 ? undefined : super.buildIndexes()
  }

  /**
   * Scans a key range or the change history like `NodeRequests.list`, but returns artificially few results per call.
   * Background tasks then need many calls, between which faults can occur, and history reads end at many different
   * positions.
   */
  override readonly list: NodeRequests['list'] = (range, timeoutMs) => {
    const chance = this.runtime.random()
    const short =
      range.history === undefined
        ? { limit: Math.min(range.limit, 10 + Math.floor(chance * 40)) }
        : chance < 1 / 3 && { bytesMax: Math.min(range.bytesMax, 300) }
    return super.list({ ...range, ...short }, timeoutMs)
  }
}

function runtimeOf(host: ProcessHost, random: () => number): Runtime {
  const digits = () => Math.floor(random() * 2 ** 24)
  return {
    nowMs: () => host.now().monotonicMs,
    wallMs: () => host.now().wallMs,
    after(ms, task) {
      let isCancelled = false
      host.after(Math.max(ms, 1), () => isCancelled || task())
      return () => {
        isCancelled = true
      }
    },
    soon: (task) => host.after(0, task),
    sleep: (ms) => new Promise((resolve) => host.after(Math.max(ms, 1), resolve)),
    nextTurn: () => new Promise((resolve) => host.after(0, resolve)),
    random,
    uniqueName: () => `${digits()}-${digits()}`,
  }
}

/**
 * Adapts the simulator's model of a store to the part of the engine's `Store` interface that the server's features use.
 */
function engineOver(store: ModelStrongStore, runtime: Runtime, clock: ClusterClock | undefined): Store {
  const { records } = store
  // Always pass `keysOnly`, even if it is false. The simulator's store counts the records that the replication protocol
  // scans, and leaves a scan out of that count if this option is present.
  const borrowRange = (range: ScanOptions) => records.borrowRange({ keysOnly: false, ...range })
  const methods = {
    isFormatRaised: true,
    capabilities: { ordered: true },
    clock: {
      now: runtime.wallMs,
      hasExpired: (expiresAt: number) => expiresAt <= runtime.wallMs(),
      get offsetMs() {
        return clock?.time.offsetMs ?? 0
      },
      get steps() {
        return clock?.time.steps ?? []
      },
    },
    borrow(source: Uint8Array, start: number, end: number) {
      const record = records.borrow(source, start, end)
      return record?.expiresAt && record.expiresAt <= runtime.wallMs() ? undefined : record
    },
    getEntry: (key: Uint8Array) => records.getEntry(key),
    set writeListener(listener: Store['writeListener']) {
      store.writeListener = listener
    },
    // The simulator's store has no write-ahead log whose bytes could be counted. Report the current time instead, so
    // that the store appears to be written to constantly.
    get logged() {
      return { bytesWritten: runtime.nowMs() }
    },
    borrowRange,
    scan: (range: ScanOptions) => Array.from(borrowRange(range), ({ keyBytes }) => records.getEntry(keyBytes)),
    approximateSize: (range: KeyRange) => [...borrowRange(range)].reduce((sum, { bytes }) => sum + bytes.length, 0),
    prepareScan: () => true,
    stats: () => ({ writesRefused: store.fullError()?.message }),
    backpressure() {},
    async compactRange() {},
  }
  return methods as unknown as Store
}
