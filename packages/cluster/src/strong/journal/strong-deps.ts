import type { Catalog } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import type { PaceConfig } from '../../rebalance/planned-pace.js'
import type { JournalStorage, SaveResult, StrongStore } from './journal-storage.js'
import type { LeaseConfig, Leases } from './leases.js'
import type { PartitionTable } from './partition-table.js'
import type { Replica } from './replica.js'
import type { PartitionMessage, StrongMessage } from './strong-message.js'

export interface StrongConfig extends LeaseConfig, PaceConfig {
  /**
   * `process`: an acknowledged write survives the end of a process at every owner. `machine`: also that of the machine.
   */
  readonly durability: 'process' | 'machine'
  /** After this time without an answer, a message is sent again. Longer than an answer usually takes. */
  readonly retryMs: number
  /** The same for a piece of a snapshot, which is long and may wait behind others. */
  readonly chunkRetryMs: number
  /** Entries in one message: about so many bytes. Not much more is under way to a node that is behind. */
  readonly messageBytes: number
  /** So much of the log is kept for owners that are behind. Older entries go to the `Backlog`. */
  readonly keptBytes: number
  /** After so much new log, the oldest part is given back. */
  readonly checkpointBytes: number
  /** A leader takes no more writes for a partition while entries of so many bytes are not committed. */
  readonly pendingBytesMax: number
  /** So many records are read for snapshots in one turn: about a millisecond. */
  readonly scannedPerTurn: number
}

/**
 * - `ok`: the command has run, and its reply will never be undone.
 * - `elsewhere`: it has not run, and never will: it may be passed on to the leader.
 * - `uncertain`: it may have run, or may still run.
 */
export type CommitOutcome = 'ok' | 'elsewhere' | 'uncertain'

export interface StrongSink {
  send(to: MemberNumber, messages: readonly StrongMessage[]): void
  /** The reply to the command with this id may go out, or not. */
  answer(id: number, answer: CommitOutcome): void
  /** The topology should note that the row of this term is settled. Repeated until it has. */
  settled(partition: number, term: number): void
  /** The leader of this term lacks records that `better` has: the topology should name that one. Repeated. */
  unfit(partition: number, term: number, better: MemberNumber): void
  /** The disk has refused a write, for example because it is full. What was under way is tried again. */
  storageFailed(error: unknown): void
  /** Too few owners remember everything: writes after entry `number` may be lost. After damage, also earlier ones. */
  mayHaveLost(partition: number, number: number): void
  /**
   * Acknowledged writes are lost. `overwritten`: the leader lacks entries that this owner has applied, so some owner has gone
   * back to an old copy of its disk. `damaged`: no owner has sound records.
   */
  hasLost(partition: number, why: 'overwritten' | 'damaged'): void
  /** The store has met damage. `willHeal`: other nodes own all of its partitions too. */
  damaged(where: string, willHeal: boolean): void
  /** The node has saved records that may be the last copy of acknowledged writes, or has failed to. */
  recordsSaved?(result: SaveResult): void
  /** All partitions that were damaged are whole again. */
  healed(): void
  /** Entries that a replica lacks are no longer kept, so it will need snapshots. */
  backlogDropped?(reason: string): void
}

/** What topology and membership say of the other replicas. */
export interface ReplicaMembership {
  readonly isDead: (member: MemberNumber) => boolean
  /** See `isGivenUp`. */
  readonly isGivenUp: (member: MemberNumber) => boolean
  /** See `awaitedReplicas`. This node is left out. */
  readonly awaitedIn: (partition: number) => readonly MemberNumber[]
}

export const defaultStrongConfig: StrongConfig = {
  durability: 'process',
  leaseMs: 500,
  clockDrift: 0.1,
  retryMs: 50,
  chunkRetryMs: 1000,
  messageBytes: 1 << 20,
  keptBytes: 64 << 20,
  checkpointBytes: 64 << 20,
  pendingBytesMax: 16 << 20,
  scannedPerTurn: 1000,
  passBytesPerSecond: 16 << 20,
}

/** On a disk of less than 4 GiB the journal is kept shorter, which leaves the space to the records. */
export function journalSizesFor(diskBytes: number): Pick<StrongConfig, 'keptBytes' | 'checkpointBytes'> {
  const fitted = (bytes: number): number => Math.min(bytes, Math.max(Math.floor(diskBytes / 64), bytes / 4))
  return {
    keptBytes: fitted(defaultStrongConfig.keptBytes),
    checkpointBytes: fitted(defaultStrongConfig.checkpointBytes),
  }
}

/** What the parts of a `StrongNode` share. */
export interface StrongDeps {
  readonly self: MemberNumber
  /** Higher at each start of the node. */
  readonly boot: number
  readonly config: StrongConfig
  readonly storage: JournalStorage
  readonly store: StrongStore
  readonly sink: StrongSink
  readonly leases: Leases
  readonly table: PartitionTable
  /** The member has lost its data for good, and never answers again. */
  readonly isGone: (member: MemberNumber) => boolean
  readonly membership: ReplicaMembership
  /** The time of the present input. */
  now: Now
  /** Of the topology. */
  catalog?: Catalog | undefined
  /** See `advanceExpiryClock`. */
  expiryClockMs: number
  /** `lsn`: what the message says must be on disk before it leaves, besides the promise. */
  send(replica: Replica, to: MemberNumber, message: PartitionMessage, lsn?: number): void
  /** For a message about many partitions. Its `lsn` must cover their promises. */
  sendToNode(to: MemberNumber, message: StrongMessage, lsn?: number): void
}

/**
 * The time by which a command judges what has expired, if the clock says `wallMs`. The clock may be put back, but what has
 * expired stays so. The next leader hears of this time from heartbeats, and from promises.
 */
export function advanceExpiryClock(deps: StrongDeps, wallMs: number): number {
  deps.expiryClockMs = Math.max(deps.expiryClockMs, wallMs)
  return deps.expiryClockMs
}
