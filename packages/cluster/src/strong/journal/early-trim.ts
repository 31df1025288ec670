import type { MemberNumber } from '../../port/identity.js'
import type { Backlog } from './backlog.js'
import { fileBytesFor, LogFileSize } from './journal-size-policy.js'
import type { Replica } from './replica.js'
import type { StrongDeps } from './strong-deps.js'

const everyMember = (): boolean => true

/**
 * Keeps the log of a small node in proportion to its data (strong.md, "The size of the log"). It sizes the log's files,
 * tells `ReplicaData` how far a checkpoint may trim beyond `keptBytes`, and asks for a checkpoint when that frees a file.
 *
 * An entry is trimmed early only after every replica and learner of its partition has reported it as fsynced. A member
 * that is away, or is receiving a snapshot, therefore finds as much of the log as with fixed sizes.
 */
export class EarlyTrim {
  /** Whether a checkpoint should begin. `ReplicaData` clears it when it has trimmed the log. */
  isDue = false
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #backlog: Backlog
  readonly #fileSize: LogFileSize | undefined
  #asksAtMs = 0

  constructor(deps: StrongDeps, replicas: readonly (Replica | undefined)[], backlog: Backlog) {
    const { earlyTrim, checkpointBytes } = deps.config
    this.#deps = deps
    this.#replicas = replicas
    this.#backlog = backlog
    this.#fileSize = earlyTrim && new LogFileSize(earlyTrim, checkpointBytes)
  }

  /** Whether the store is small enough for early trims. */
  get isEnabled(): boolean {
    const { config, store } = this.#deps
    if (config.earlyTrim === undefined) return false
    return Number.isFinite(fileBytesFor(config.earlyTrim, config.checkpointBytes, store.liveBytes, 0))
  }

  /** Resizes the log's files, and sets `isDue`. Call it with each heartbeat. */
  poll(): void {
    const { storage, store, now, config, membership } = this.#deps
    this.isDue = false
    if (this.#fileSize === undefined) return
    const fileBytes = this.#fileSize.update(now.monotonicMs, storage.written, store.liveBytes)
    storage.resize(fileBytes)
    const freesFile = (offset: number): boolean => storage.bytesBefore(offset) > fileBytes / 2
    if (!freesFile(storage.lsn) || !this.isEnabled) return
    this.isDue = freesFile(this.neededOffset())
    // Each response may cost its sender an fsync, so do not ask while the log must stay for a dead member anyway.
    if (this.isDue || now.monotonicMs < this.#asksAtMs || !freesFile(this.neededOffset(membership.isDead))) return
    this.#asksAtMs = now.monotonicMs + config.chunkRetryMs
    this.#backlog.positions.refresh()
  }

  /** Returns the offset of the oldest entry that is not applied here, or that one of the selected members may need. */
  neededOffset(selects: (member: MemberNumber) => boolean = everyMember): number {
    let offset = this.#deps.storage.lsn
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      const { journal } = replica
      const number = Math.max(this.#lowestPosition(replica, selects), journal.base) + 1
      if (number <= journal.last) offset = Math.min(offset, journal.offsetOf(number))
    }
    return offset
  }

  #lowestPosition(replica: Replica, selects: (member: MemberNumber) => boolean): number {
    const { partition, partitionConfig, learners, commit } = replica
    if (partitionConfig === undefined) return 0
    const { self, membership } = this.#deps
    let lowest = commit
    for (const member of [...partitionConfig.owners, ...learners]) {
      const number = this.#backlog.positions.reported(member, partition)
      if (member !== self && number < lowest && selects(member) && !membership.isGivenUp(member)) lowest = number
    }
    return lowest
  }
}
