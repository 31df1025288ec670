import { statfsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { openRecordLog, openStore, type Store, type StoreEvent } from '@caskade/engine'
import { type GatheringLog, lazyImport, openWitnesses, type Runtime, settleTime } from '@caskade/engine/internal'
import { crashesName } from '../health/health-format.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import { generationsName } from '../node/generation-format.js'
import { storedIdentity } from '../node/identity-store.js'
import { gates } from '../port/protocol.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import type { ReplicaStore } from '../store/replica-store.js'
import { journalSizesFor } from '../strong/journal/strong-deps.js'
import type { FormatGate } from './format-gate.js'
import { defaultBacklogBytesMax, LogBacklog } from './log-backlog.js'
import { damageEvents, memberDiskDeps } from './member-disk.js'
import { MemberFiles } from './member-files.js'
import { type MemberMarker, MemberMarkerWriter } from './member-marker.js'
import { openStrongDisk, type StrongDisk, type StrongDiskDeps } from './open-strong-disk.js'
import type { RunningNodeOptions } from './running-node-options.js'
import { SkippedWrites } from './skipped-writes.js'
import { endStoredTransactions } from './stored-transactions.js'

const loadTopologyExchange = lazyImport(() => import('../coordination/topology-exchange.js'))

/** Metadata that its owner fsyncs in the background, so that requests do not wait for it. */
const backgroundSynced = [crashesName, generationsName]

export interface StoresNode {
  readonly runtime: Runtime
  readonly formats: FormatGate
  wake(): void
  /** Returns the content for the `MEMBER` file, or `undefined` if the node is not a member. */
  markerFields(): Omit<MemberMarker, 'sequence'> | undefined
}

export interface DiskOrigin {
  /** Whether the record store is already open because the node has been running standalone, without a journal. */
  readonly isAdopted: boolean
  /** Whether the node is joining, and will get its records from other members. */
  readonly isEmpty: boolean
  /** Whether the node was already a member before this start. */
  readonly hasRestarted: boolean
}

/**
 * Opens and closes the storage of a `RunningNode`: the state store, the journal, the record store and the backlog. A
 * standalone node opens only the record store, and the rest follows when it becomes a member.
 *
 * Everything is closed in the reverse order of `opened`, which also lists other resources that the node adds.
 */
export class NodeStores {
  records: Store | undefined
  state: EngineReplicaStore | undefined
  /** The engine store underneath `state`. */
  stateStore: Store | undefined
  disk: StrongDisk | undefined
  backlog: LogBacklog | undefined
  /** The open resources, in the order of opening. */
  readonly opened: { close(): Promise<void> }[] = []
  readonly #options: RunningNodeOptions
  readonly #node: StoresNode
  #markerWriter: MemberMarkerWriter | undefined
  #files: MemberFiles | undefined
  /** Events of the state store, buffered until `#files` exists. */
  readonly #stateEvents: StoreEvent[] = []

  constructor(options: RunningNodeOptions, node: StoresNode) {
    this.#options = options
    this.#node = node
  }

  add<T extends { close(): Promise<void> }>(opened: T): T {
    this.opened.push(opened)
    return opened
  }

  /** Opens only the record store, without a journal, for a standalone node. */
  async openStandalone(): Promise<void> {
    const beforeFlush = async () => this.disk?.storage.syncStoreSequence()
    this.records = this.add(await this.#options.openRecords({ beforeFlush, isMember: true }))
    this.records.catalog?.takeBack()
    endStoredTransactions(this.records)
    await settleTime(this.records, (reason) => this.#options.sink.event('time-not-resumed', { reason }))
  }

  async openState(): Promise<{ engine: Store; state: ReplicaStore }> {
    const { recordsDirectory } = this.#options
    const skipped =
      recordsDirectory === undefined ? undefined : new SkippedWrites(recordsDirectory, this.#node.runtime.wallMs())
    const engine = this.add(
      await openStore(join(this.#options.directory, 'node'), {
        ...this.#options.stateOptions,
        ...replicaEngineOptions,
        readOnly: false,
        isMember: true,
        softDeletes: true,
        onEvent: (event) => {
          skipped?.onEvent(event)
          this.#options.stateOptions?.onEvent?.(event)
          this.#options.sink.stateEvent?.(event)
          if (this.#files === undefined) this.#stateEvents.push(event)
          else this.#files.onStateEvent(event)
        },
      }),
    )
    this.#node.formats.state = engine
    this.stateStore = engine
    const { failed } = this.#options.sink
    // A node must never forget its identity or votes. Writes of such metadata are therefore always fsynced, and also
    // trigger an update of the `MEMBER` file. Hints (for hinted handoff) are exempt, because they need only the
    // durability of ordinary records.
    const markerWriter = new MemberMarkerWriter(
      this.#options.directory,
      engine,
      this.#node.markerFields,
      this.#node.runtime,
    )
    this.#markerWriter = markerWriter
    const mustReachDisk = (name: string) => {
      if (name.startsWith('hint/') || name.startsWith('hidden/') || backgroundSynced.includes(name)) return false
      markerWriter.changed()
      return true
    }
    const state = new EngineReplicaStore(engine, {
      onDurable: this.#node.wake,
      onSyncFailed: failed,
      mustReachDisk,
      witness: { witnesses: openWitnesses(), syncsWrites: this.#options.stateOptions?.durability === 'sync' },
    })
    const close = async () => {
      try {
        await markerWriter.close()
        state.markClosed()
        await engine.sync()
      } catch (error) {
        // The clean shutdown was not recorded, for example because the disk is full. The next start assumes a power
        // loss.
        this.#options.sink.event('stop-not-noted', { reason: String(error) })
      }
    }
    this.add({ close })
    // Opening the store removed its clean shutdown flag. Make that durable before the node acknowledges anything, or a
    // later power loss could look like a clean shutdown (see `EngineReplicaStore`).
    await engine.sync()
    this.state = state
    if (skipped?.hasCopies === true) {
      const topology = (await loadTopologyExchange()).storedTopology(state)
      if (topology !== undefined) skipped.dropIfReplicated(topology)
    }
    return { engine, state }
  }

  async openDisk({ isAdopted, isEmpty, hasRestarted }: DiskOrigin): Promise<StrongDisk> {
    const openRecords = isAdopted ? async () => this.records! : this.#options.openRecords
    const { directory, partitions, sink } = this.#options
    const { onEvent, encryption } = this.#options.stateOptions ?? {}
    const openLog: StrongDiskDeps['openLog'] = async (damage) => {
      const log = await openRecordLog(join(directory, 'journal'), {
        ...damage,
        isMember: true,
        encryption,
        onEvent(event) {
          sink.journalEvent?.(event)
          onEvent?.(event)
        },
      })
      this.#node.formats.journal = log
      return log
    }
    const adoptedTime = isAdopted ? await handOverCatalog(this.records!) : 0
    const disk = await openStrongDisk(
      {
        openLog,
        openRecords,
        isAdopted,
        adoptedTime,
        isEmpty,
        ...(hasRestarted && (await this.#memberDiskDeps())),
      },
      {
        partitions,
        onSynced: this.#node.wake,
        onSyncFailed: sink.failed,
        ...damageEvents(sink.event),
      },
    )
    this.disk = this.add(disk)
    this.records = disk.store.records
    this.#node.formats.records = this.records
    this.backlog = this.add(await this.#openBacklog(hasRestarted))
    return disk
  }

  /** Size of the volume in bytes, or `Infinity` if the file system does not report it. */
  get diskBytes(): number {
    try {
      const { blocks, bsize } = statfsSync(this.#options.directory)
      return blocks * bsize || Infinity
    } catch {
      return Infinity
    }
  }

  async #openBacklog(hasRestarted: boolean): Promise<LogBacklog> {
    const { stateOptions, sink, backlogBytesMax: bytesMax = defaultBacklogBytesMax } = this.#options
    const directory = join(this.#options.directory, 'backlog')
    // Discard any log entries kept for absent replicas during an earlier membership, because they could have the same
    // numbers and terms as new entries.
    if (!hasRestarted) await rm(directory, { recursive: true, force: true })
    const onUnreadable = (error: unknown): void => sink.event('backlog-dropped', { reason: String(error) })
    return new LogBacklog({
      directory,
      bytesMax,
      journal: this.#node.formats.journal as GatheringLog,
      copiesRecords: () => this.#node.formats.protocol >= gates.manifestV8.protocol,
      runtime: this.#node.runtime,
      encryption: stateOptions?.encryption,
      wake: this.#node.wake,
      onUnreadable,
    })
  }

  async #memberDiskDeps(): Promise<Partial<StrongDiskDeps>> {
    const { storedTopology } = await loadTopologyExchange()
    const state = this.state!
    return memberDiskDeps(
      join(this.#options.directory, 'journal'),
      storedTopology(state)!,
      storedIdentity(state)!.member,
    )
  }

  /** Starts healing any corruption that is found in the stores, and returns the `MemberFiles` that does so. */
  watchFiles(node: CoordinatedNode): MemberFiles {
    this.#files = new MemberFiles({
      node,
      runtime: this.#node.runtime,
      disk: this.disk!,
      state: this.stateStore!,
      journalDirectory: join(this.#options.directory, 'journal'),
      journalSizes: journalSizesFor(this.diskBytes, this.#options.stateOptions?.garbageRatio),
      markerWriter: this.#markerWriter!,
      rewriteMeta: () => this.state!.rewriteMeta(),
      event: this.#options.sink.event,
      wake: this.#node.wake,
    })
    for (const event of this.#stateEvents.splice(0)) this.#files.onStateEvent(event)
    return this.#files
  }

  /** Closes the stores and other resources in `opened`, newest first, but leaves the first `count` open. */
  async closeAfter(count: number): Promise<void> {
    for (const opened of this.opened.splice(count).reverse()) await opened.close()
  }
}

/**
 * Hands control of the store's catalog (its index and history settings) to the cluster, and persists the handover, so
 * that the next open does not treat the store as standalone. Returns the latest hybrid time that the store has used.
 */
async function handOverCatalog({ catalog }: Store): Promise<number> {
  const time = catalog?.handOver() ?? 0
  if (catalog?.value !== undefined) await catalog.change((same) => same)
  return time
}
