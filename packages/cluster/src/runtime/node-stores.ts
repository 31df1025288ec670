import { statfsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { openRecordLog, openStore, type Store, type StoreEvent } from '@caskade/engine'
import type { Runtime } from '@caskade/engine/internal'
import { crashesName } from '../health/health-format.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import { storedIdentity } from '../node/identity-store.js'
import { EngineReplicaStore, replicaEngineOptions } from '../store/engine-replica-store.js'
import type { ReplicaStore } from '../store/replica-store.js'
import type { FormatGate } from './format-gate.js'
import { defaultBacklogBytesMax, LogBacklog } from './log-backlog.js'
import { damageEvents, memberDiskDeps } from './member-disk.js'
import { MemberFiles } from './member-files.js'
import { type MemberMarker, MemberMarkerWriter } from './member-marker.js'
import { openStrongDisk, type StrongDisk, type StrongDiskDeps } from './open-strong-disk.js'
import type { RunningNodeOptions } from './running-node-options.js'
import { endStoredTransactions } from './stored-transactions.js'

export interface StoresNode {
  readonly runtime: Runtime
  readonly formats: FormatGate
  wake(): void
  /** For the note of a member. `undefined`: it is none. */
  markerFields(): Omit<MemberMarker, 'sequence'> | undefined
}

export interface DiskOrigin {
  /** The records were there before any journal. */
  readonly isAdopted: boolean
  /** The node gets its records from the others. */
  readonly isEmpty: boolean
  /** It was a member before this start. */
  readonly hasRestarted: boolean
}

/** Opens and closes the three stores of a node: its own state, its journals and its records. */
export class NodeStores {
  records: Store | undefined
  state: EngineReplicaStore | undefined
  /** Below `state`. */
  stateStore: Store | undefined
  disk: StrongDisk | undefined
  backlog: LogBacklog | undefined
  /** What is open, in the order of opening. */
  readonly opened: { close(): Promise<void> }[] = []
  readonly #options: RunningNodeOptions
  readonly #node: StoresNode
  #markerWriter: MemberMarkerWriter | undefined
  #files: MemberFiles | undefined
  /** From before there are `#files`. */
  readonly #stateEvents: StoreEvent[] = []

  constructor(options: RunningNodeOptions, node: StoresNode) {
    this.#options = options
    this.#node = node
  }

  add<T extends { close(): Promise<void> }>(opened: T): T {
    this.opened.push(opened)
    return opened
  }

  /** Only the records, without journals. */
  async openStandalone(): Promise<void> {
    const beforeFlush = async () => this.disk?.storage.syncStoreSequence()
    this.records = this.add(await this.#options.openRecords({ beforeFlush, isMember: true }))
    this.records.catalog?.takeBack()
    endStoredTransactions(this.records)
  }

  async openState(): Promise<{ engine: Store; state: ReplicaStore }> {
    const engine = this.add(
      await openStore(join(this.#options.directory, 'node'), {
        ...this.#options.stateOptions,
        ...replicaEngineOptions,
        readOnly: false,
        isMember: true,
        softDeletes: true,
        onEvent: (event) => {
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
    // A node must never forget who it is, or how it has voted. Hints are as durable as the records in them.
    const markerWriter = new MemberMarkerWriter(
      this.#options.directory,
      engine,
      this.#node.markerFields,
      this.#node.runtime,
    )
    this.#markerWriter = markerWriter
    const mustReachDisk = (name: string) => {
      if (name.startsWith('hint/') || name.startsWith('hidden/') || name === crashesName) return false
      markerWriter.changed()
      return true
    }
    const state = new EngineReplicaStore(engine, { onDurable: this.#node.wake, onSyncFailed: failed, mustReachDisk })
    const close = async () => {
      try {
        await markerWriter.close()
        state.markClosed()
        await engine.sync()
      } catch (error) {
        // For example because the disk is full. The next start takes this for the end of the machine.
        this.#options.sink.event('stop-not-noted', { reason: String(error) })
      }
    }
    this.add({ close })
    // See `EngineReplicaStore`.
    await engine.sync()
    this.state = state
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
        ...(onEvent && { onEvent }),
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

  /** Size of the volume, or `Infinity` if its file system does not tell. */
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
    // Entries of an earlier membership could have the same numbers and terms as new ones.
    if (!hasRestarted) await rm(directory, { recursive: true, force: true })
    const onUnreadable = (error: unknown): void => sink.event('backlog-dropped', { reason: String(error) })
    return new LogBacklog({
      directory,
      bytesMax,
      runtime: this.#node.runtime,
      encryption: stateOptions?.encryption,
      wake: this.#node.wake,
      onUnreadable,
    })
  }

  async #memberDiskDeps(): Promise<Partial<StrongDiskDeps>> {
    const { storedTopology } = await import('../coordination/topology-exchange.js')
    const state = this.state!
    return memberDiskDeps(
      join(this.#options.directory, 'journal'),
      storedTopology(state)!,
      storedIdentity(state)!.member,
    )
  }

  /** From now on, damage in any of them is healed. */
  watchFiles(node: CoordinatedNode): MemberFiles {
    this.#files = new MemberFiles({
      node,
      runtime: this.#node.runtime,
      disk: this.disk!,
      state: this.stateStore!,
      markerWriter: this.#markerWriter!,
      rewriteMeta: () => this.state!.rewriteMeta(),
      event: this.#options.sink.event,
      wake: this.#node.wake,
    })
    for (const event of this.#stateEvents.splice(0)) this.#files.onStateEvent(event)
    return this.#files
  }

  /** Closes what was opened after the first `count`, last first. */
  async closeAfter(count: number): Promise<void> {
    for (const opened of this.opened.splice(count).reverse()) await opened.close()
  }
}

/** Returns the latest time that the store has used. The next open must not take it for a store alone. */
async function handOverCatalog({ catalog }: Store): Promise<number> {
  const time = catalog?.handOver() ?? 0
  if (catalog?.value !== undefined) await catalog.change((same) => same)
  return time
}
